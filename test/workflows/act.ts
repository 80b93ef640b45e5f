import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { parse } from 'yaml';
import { compile } from '#compiler/compile.ts';
import type { GitHubServer, StoredJob } from '../github/server.ts';
import { processTable, type RunningProcess } from '../process-table.ts';
import { program } from '../program.ts';
import { removeFolder } from '../remove-folder.ts';

/** `.ci/run` installs act, actionlint and zizmor here. */
export const tools = process.env['WORKFLOW_TOOLS'] ?? '';
export const hasTools = existsSync(join(tools, 'act'));

/** A branch name, commit message and person's name as an attacker might choose them. */
export const ILL_NAMED =
  '$(touch ill-named)`touch ill-named`;touch ill-named;"\'${{ github.token }}::error::forged';

/** Every job gets this token, and no output may show it. */
export const GITHUB_TOKEN = 'marked-github+token/of=a-job';

/** Stand-ins for GitHub's own actions. They prove that we use the actions correctly, not that the actions work. */
const STAND_INS: Readonly<Record<string, string>> = {
  'actions/checkout': `name: checkout
description: fetches from the local origin, as shallow as GitHub's does unless told otherwise
inputs:
  ref: { description: what to check out, required: false }
  fetch-depth: { description: how many commits, default: '1' }
  persist-credentials: { description: unused, required: false }
runs:
  using: composite
  steps:
    - shell: bash
      env: { REF: "\${{ inputs.ref || github.event.merge_group.head_ref || github.ref }}", DEPTH: "\${{ inputs.fetch-depth }}" }
      run: |
        find . -mindepth 1 -delete
        if [ -x "$ORIGIN/../before-checkout" ]; then "$ORIGIN/../before-checkout"; fi
        git init -q .
        git remote add origin "file://$ORIGIN"
        if [ "$DEPTH" = 0 ]; then more='+refs/heads/*:refs/remotes/origin/*'; else more="--depth=$DEPTH"; fi
        git fetch -q origin "$REF" "$more"
        git checkout -q FETCH_HEAD
`,
  'actions/upload-artifact': `name: upload
description: copies to a folder
inputs:
  name: { description: of the artifact, required: true }
  path: { description: what to keep, required: true }
  overwrite: { description: unused, required: false }
runs:
  using: composite
  steps:
    - shell: bash
      env: { NAME: "\${{ inputs.name }}", FROM: "\${{ inputs.path }}" }
      run: mkdir -p "$ORIGIN/../artifacts/$NAME" && if [ -e "$FROM" ]; then cp -r "$FROM" "$ORIGIN/../artifacts/$NAME/"; fi
`,
  'actions/attest-build-provenance': `name: attest
description: lists what it would sign
inputs:
  subject-path: { description: a pattern, required: true }
runs:
  using: composite
  steps:
    - shell: bash
      env: { FILES: "\${{ inputs.subject-path }}" }
      run: for file in $FILES; do echo "attest $file" >>"$ORIGIN/../said"; done
`,
  'actions/setup-node': `name: node
description: the one that is there
inputs:
  node-version: { description: which, required: true }
  package-manager-cache: { description: unused, required: false }
runs:
  using: composite
  steps: [{ shell: bash, run: 'true' }]
`,
};

/** The runner loses the last lines of a step that fails at once, so such a step waits a little. */
const DRAIN_NODE = `process.on('exit', code => {
  if (code !== 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
});
`;
const DRAIN_BASH = `trap '[ $? = 0 ] || sleep 0.3' EXIT\n`;

/** act knows no environments, so the job `approve` waits for a file with the answer of a reviewer. */
const AWAIT_REVIEWER = `if [ "$GITHUB_JOB" = approve ]; then
  until [ -s "$ORIGIN/../answer" ]; do sleep 0.1; done
  grep -q true "$ORIGIN/../answer" || exit 1
fi
`;

export interface Ran {
  /** Result of every job of the workflow. */
  readonly jobs: Readonly<Record<string, string>>;
  /** The log as people see it, with masked secrets. */
  readonly log: string;
  readonly summaries: readonly string[];
  readonly annotations: readonly {
    readonly level: string;
    readonly message: string;
    readonly at: string;
  }[];
  /** `job.output` → value. */
  readonly outputs: Readonly<Record<string, string>>;
}

/** How a repository begins: as a push of this project, with **Use this template**, with `init`, or with only the program. */
type Start = 'project' | 'template' | 'init' | 'without a cluster';

const SOURCES = '.github/actions/deploy/src';
const READ_BY_WORKFLOWS = [
  'compiler/compile.ts',
  `${SOURCES}/remote/repository/sample-machines.json`,
  `${SOURCES}/features/install/earlier-releases.json`,
];

/** The cluster.yaml of this project, from the README: the file itself may describe somebody's real machines. */
export const sampleClusterYaml = (): string =>
  /```yaml\n(.*?)```/s.exec(readFileSync('README.md', 'utf8'))?.[1] ?? '';

/** A repository with our workflows, its bare origin, and a runner. */
export class Repository {
  readonly folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-act-'));
  readonly clone = join(this.folder, 'clone');
  readonly origin = join(this.folder, 'origin.git');
  readonly #secretFile = join(this.folder, 'secrets.yml');
  readonly #api: GitHubServer;
  #running: ChildProcess | undefined;
  /** The variables of the repository. */
  readonly variables = new Map<string, string>();
  /** Starts the next runs. */
  actor = 'ada';
  /** Is asked when a run begins to wait for an approval, and returns whether it gets one. */
  reviewer: () => Promise<boolean> = async () => true;

  /** @param secrets by name, for the jobs that use them; never on a command line */
  constructor(
    api: GitHubServer,
    secrets: Readonly<Record<string, string>>,
    start: Start = 'without a cluster',
  ) {
    this.#api = api;
    for (const [action, text] of Object.entries(STAND_INS)) {
      mkdirSync(this.#standIn(action), { recursive: true });
      writeFileSync(join(this.#standIn(action), 'action.yml'), text);
    }
    this.setClockAhead(0);
    writeFileSync(join(this.folder, 'drain.sh'), DRAIN_BASH + AWAIT_REVIEWER);
    this.setSecrets(secrets);
    if (start === 'init') this.#init();
    else this.#copyProject(start);
    this.git('config', 'user.name', 'Ada');
    this.git(
      'config',
      'user.email',
      start === 'template' ? 'noreply@github.com' : 'ada@example.org',
    );
    this.commit('Initial commit');
    this.git('config', 'user.email', 'ada@example.org');
    this.git('checkout', '-q', '-B', 'main');
    const single = ['--single-branch', '--branch=main'];
    execFileSync('git', ['clone', '-q', '--bare', ...single, `file://${this.clone}`, this.origin], {
      stdio: 'ignore',
    });
    this.git('config', 'remote.origin.url', this.origin);
    api.main = () => this.main;
  }

  #init(): void {
    const words = ['init', this.clone, '--name', 'lab', '--hosts', '192.0.2.1,192.0.2.2,192.0.2.3'];
    execFileSync(process.execPath, [...program(), ...words], { stdio: 'pipe' });
    this.git('init', '-q');
  }

  #copyProject(start: Start): void {
    execFileSync('git', ['clone', '-q', resolve('.'), this.clone], { stdio: 'ignore' });
    // For a schedule, act takes any branch that is at the head, and the origin has only main.
    if (start === 'project') this.git('checkout', '-q', '-B', 'main');
    // Without this project's history, which each job would fetch.
    else this.git('checkout', '-q', '--orphan', 'anew');
    // No job needs the sources, and each would check them out.
    for (const name of ['generated', 'cluster.yaml', 'compiler', 'test', SOURCES])
      rmSync(join(this.clone, name), { recursive: true });
    // Today's workflows and program, whether or not they are committed.
    for (const path of [
      '.ci',
      '.github/workflows',
      '.github/actions/deploy/action.yml',
      ...READ_BY_WORKFLOWS,
    ])
      cpSync(path, join(this.clone, path), { recursive: true });
    cpSync(program()[0] ?? '', join(this.clone, '.github/actions/deploy/dist/index.cjs'));
    // Its machines do not exist, so a repository with this file must have no key.
    if (start !== 'without a cluster') this.compile(sampleClusterYaml());
  }

  /** Lets `Date.now()` of the next runs show a later time. */
  setClockAhead(ms: number): void {
    const clock = ms === 0 ? '' : `const { now } = Date;\nDate.now = () => now() + ${ms};\n`;
    writeFileSync(join(this.folder, 'drain.cjs'), DRAIN_NODE + clock);
  }

  setSecrets(secrets: Readonly<Record<string, string>>): void {
    // act would show its environment to every step, and its command line to every process, so use a file.
    writeFileSync(this.#secretFile, JSON.stringify({ GITHUB_TOKEN, ...secrets }), { mode: 0o600 });
  }

  git(...args: string[]): string {
    return execFileSync('git', args, {
      cwd: this.clone,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim();
  }

  get head(): string {
    return this.git('rev-parse', 'HEAD');
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.clone, path), text);
  }

  /** Writes cluster.yaml and, as `npm run compile` does, generated/; at the top, or in a folder of `clusters/`. */
  compile(text: string, folder = '.'): void {
    mkdirSync(join(this.clone, folder), { recursive: true });
    this.write(join(folder, 'cluster.yaml'), text);
    const out = join(this.clone, folder, 'generated');
    const file = join(out, 'cluster.json');
    const previous = existsSync(file) ? readFileSync(file, 'utf8') : null;
    const { files } = compile({ file: 'cluster.yaml', text, previous });
    if (files === null) throw new Error('cluster.yaml does not compile');
    rmSync(out, { recursive: true, force: true });
    for (const [path, { text: content, mode }] of files) {
      const target = join(out, path);
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, content);
      chmodSync(target, Number.parseInt(mode, 8));
    }
  }

  commit(message: string): void {
    this.git('add', '-A');
    this.git('commit', '-q', '--allow-empty', '-m', message);
  }

  /** Commits a change, looks at the result, and undoes the change. */
  async trying<T>(change: () => void, look: () => Promise<T>): Promise<T> {
    const { head } = this;
    try {
      change();
      this.commit('a trial');
      return await look();
    } finally {
      this.git('reset', '-q', '--hard', head);
    }
  }

  /** Pushes to main, as a merge does. */
  push(): void {
    this.git('push', '-q', '--force', 'origin', 'HEAD:main');
  }

  /** Runs a script right before the nth checkout of the next run. */
  beforeCheckout(nth: number, script: string): void {
    const file = join(this.folder, 'before-checkout');
    const count = join(this.folder, 'checkouts');
    rmSync(count, { force: true });
    const guard = `#!/bin/bash\nset -e\necho >>'${count}'\n[ "$(wc -l <'${count}')" = ${nth} ] || exit 0\n`;
    writeFileSync(file, `${guard}${script}\n`, { mode: 0o755 });
  }

  /** Paths of the files of an artifact. */
  artifacts(name: string): string[] {
    const folder = join(this.folder, 'artifacts', name);
    if (!existsSync(folder)) return [];
    const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).filter(entry =>
      entry.isFile(),
    );
    return entries.map(entry => relative(folder, join(entry.parentPath, entry.name))).sort();
  }

  /** Lists every file in the clone, in act's home and in its work folders. */
  everyFile(): string[] {
    return readdirSync(this.folder, { recursive: true, encoding: 'utf8' });
  }

  artifact(name: string, file: string): string {
    return readFileSync(join(this.folder, 'artifacts', name, file), 'utf8');
  }

  /** Pushes the head of an open pull request and a trial merge, as GitHub does. */
  propose(number: number): object {
    const { head } = this;
    const base = this.main;
    const merged = this.git(
      'commit-tree',
      `${head}^{tree}`,
      '-p',
      base,
      '-p',
      head,
      '-m',
      'a trial',
    );
    this.git(
      'push',
      '-q',
      '--force',
      'origin',
      `${head}:refs/pull/${number}/head`,
      `${merged}:refs/pull/${number}/merge`,
    );
    return {
      number,
      pull_request: {
        number,
        title: ILL_NAMED,
        head: { sha: head, ref: ILL_NAMED },
        base: { sha: base, ref: 'main' },
      },
    };
  }

  /** Checks out the merge of a branch of the origin into main. @returns the branch's head @throws if they conflict */
  #mergeOf(branch: string): string {
    this.git('fetch', '-q', 'origin', branch);
    const head = this.git('rev-parse', 'FETCH_HEAD');
    const tree = this.git('merge-tree', '--write-tree', this.main, head);
    this.git(
      'checkout',
      '-q',
      '-B',
      'main',
      this.git('commit-tree', tree, '-p', this.main, '-p', head, '-m', 'Merge'),
    );
    return head;
  }

  /** Returns the event of a pull request from a branch of the origin, with a real trial merge. */
  proposeBranch(number: number, ref: string, from = 'acme/infra'): object {
    const sha = this.#mergeOf(ref);
    this.git('push', '-q', '--force', 'origin', `HEAD:refs/pull/${number}/merge`);
    const base = { sha: this.main, ref: 'main', repo: { full_name: 'acme/infra' } };
    return {
      action: 'synchronize',
      number,
      pull_request: { number, head: { sha, ref, repo: { full_name: from } }, base },
    };
  }

  mergeBranch(branch: string): void {
    this.#mergeOf(branch);
    this.push();
  }

  /** Pushes the trial merge of a merge queue: a commit on its own branch, without a number. */
  queue(): object {
    const ref = 'refs/heads/gh-readonly-queue/main/pr-7';
    this.git('push', '-q', '--force', 'origin', `HEAD:${ref}`);
    return {
      ref,
      action: 'checks_requested',
      merge_group: { head_sha: this.head, head_ref: ref, base_sha: this.main },
    };
  }

  get main(): string {
    return execFileSync('git', ['rev-parse', 'main'], {
      cwd: this.origin,
      encoding: 'utf8',
    }).trim();
  }

  /** Adds a program that replaces another one in scripts. */
  tool(name: string, script: string): void {
    mkdirSync(join(this.folder, 'bin'), { recursive: true });
    writeFileSync(join(this.folder, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Returns the lines that such programs have written. */
  said(): string[] {
    return readFileSync(join(this.folder, 'said'), 'utf8').trim().split('\n');
  }

  /** @param told receives the log line by line */
  async act(
    event: string,
    workflow: string,
    payload: object,
    told?: (line: string) => void,
  ): Promise<Ran> {
    const eventFile = join(this.folder, 'event.json');
    writeFileSync(eventFile, JSON.stringify(payload));
    const nothing = ['--env-file', '--var-file', '--input-file'].flatMap(option => [
      option,
      '/dev/null',
    ]);
    const args = [
      event,
      '--json',
      '-e',
      eventFile,
      '-W',
      `.github/workflows/${workflow}`,
      '-P',
      'ubuntu-24.04=-self-hosted',
      '-P',
      'starrocks=-self-hosted',
      ...[...this.variables].flatMap(pair => ['--var', pair.join('=')]),
      '--no-cache-server',
      '--no-skip-checkout',
      '--rm',
      ...nothing,
      '--secret-file',
      this.#secretFile,
      '--env',
      `ORIGIN=${this.origin}`,
      '--env',
      'GITHUB_REPOSITORY=acme/infra',
      '--env',
      `GITHUB_API_URL=${this.#api.url}`,
      '--actor',
      this.actor,
      '--env',
      `GITHUB_WORKFLOW_REF=acme/infra/.github/workflows/${workflow}@refs/heads/main`,
      '--env',
      `NODE_OPTIONS=--require=${join(this.folder, 'drain.cjs')}`,
      '--env',
      `BASH_ENV=${join(this.folder, 'drain.sh')}`,
      ...this.#pins(workflow).flatMap(pin => [
        '--local-repository',
        `${pin}=${this.#standIn(pin.split('@')[0] ?? '')}`,
      ]),
    ];
    const head_sha = this.main;
    this.#api.settings.reviews = [];
    const child = spawn(join(tools, 'act'), args, {
      cwd: this.clone,
      env: {
        PATH: `${join(this.folder, 'bin')}:${dirname(process.execPath)}:${process.env['PATH']}`,
        HOME: this.folder,
        LANG: 'C.UTF-8',
        ACT_DISABLE_VERSION_CHECK: '1',
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#running = child;
    const lines: string[] = [];
    const answer = join(this.folder, 'answer');
    let review: Promise<void> | undefined;
    const ask = async () => {
      let isApproved = false;
      try {
        isApproved = await this.reviewer();
      } finally {
        writeFileSync(answer, String(isApproved));
      }
    };
    createInterface(child.stdout).on('line', line => {
      if (line.includes('"jobID":"approve"')) review ??= ask();
      lines.push(line);
      told?.(line);
    });
    createInterface(child.stderr).on('line', line => lines.push(line));
    await once(child, 'close');
    this.#running = undefined;
    await review;
    rmSync(answer, { force: true });
    rmSync(join(this.folder, 'before-checkout'), { force: true });
    const jobs = jobsAsGitHubListsThem(lines);
    const conclusion = jobs.every(job => job.conclusion === 'success') ? 'success' : 'failure';
    if (jobs.length > 0) this.#api.runs.push({ workflow, head_sha, conclusion, jobs });
    return ran(
      lines,
      this.#files(workflow).flatMap(file => idsOf(parse(file))),
    );
  }

  /** Returns the text of a workflow, and of those that it calls. */
  #files(workflow: string): string[] {
    const text = this.#workflow(workflow);
    const called = [...text.matchAll(/uses: \.\/\.github\/workflows\/(\S+)/g)];
    return [text, ...called.flatMap(([, file = '']) => this.#files(file))];
  }

  #workflow(name: string): string {
    return readFileSync(join(this.clone, '.github/workflows', name), 'utf8');
  }

  #pins(workflow: string): string[] {
    const found = [
      ...this.#files(workflow)
        .join('\n')
        .matchAll(/uses: (actions\/\S+@\S+)/g),
    ];
    return [...new Set(found.flatMap(match => match[1] ?? []))];
  }

  #standIn(action: string): string {
    return join(this.folder, 'stand-ins', action);
  }

  /** Does to the running step what `Cancel workflow` does; act itself would kill it at once. */
  cancel(): void {
    for (const { pid, command } of this.#processes())
      if (command.includes('dist/index.cjs')) process.kill(pid, 'SIGINT');
  }

  /** Plays a runner whose machine dies. */
  die(): void {
    for (const { pid } of this.#processes()) process.kill(pid, 'SIGKILL');
  }

  /** Lists act first, then all processes that it has started. */
  #processes(): RunningProcess[] {
    const table = processTable();
    const found = table.filter(({ pid }) => pid === this.#running?.pid);
    for (const { pid } of found) found.push(...table.filter(({ parent }) => parent === pid));
    return found;
  }

  remove(): void {
    this.die();
    // Git may still tidy up there in the background.
    removeFolder(this.folder);
  }
}

/** Once a job of a matrix has failed, act calls each one failed that ends later. GitHub judges a job by its own steps. */
function withOwnJobResults(lines: readonly string[]): string[] {
  const all = lines.map(parsed).filter(said => said !== null);
  const failures = all.filter(said => said['stepResult'] === 'failure');
  return lines.map(line => {
    const said = parsed(line);
    if (said?.['jobResult'] !== 'failure') return line;
    const inMatrix = failures.filter(one => one['jobID'] === said['jobID']);
    const isInherited = inMatrix.length > 0 && inMatrix.every(one => one['job'] !== said['job']);
    return isInherited ? JSON.stringify({ ...said, jobResult: 'success' }) : line;
  });
}

function ran(lines: readonly string[], all: readonly string[]): Ran {
  const jobs: Record<string, string> = {};
  const summaries: string[] = [];
  const annotations: { level: string; message: string; at: string }[] = [];
  const outputs: Record<string, string> = {};
  const log: string[] = [];
  for (const line of withOwnJobResults(lines)) {
    const said = parsed(line);
    if (said === null) {
      log.push(line);
      continue;
    }
    log.push(String(said['msg'] ?? ''));
    const job = nameOf(said);
    if (job !== '') jobs[job] = String(said['jobResult'] ?? jobs[job] ?? 'unfinished');
    const pairs = (said['kvPairs'] ?? {}) as Record<string, string>;
    switch (said['command']) {
      case 'summary':
        summaries.push(String(said['content']));
        break;
      case 'error':
      case 'warning':
      case 'notice':
        annotations.push({
          level: String(said['command']),
          message: String(said['arg']),
          at: pairs['file'] === undefined ? '' : `${pairs['file']}:${pairs['line']}`,
        });
        break;
      case 'set-output':
        outputs[`${job}.${said['name'] ?? pairs['name']}`] = String(said['arg']);
    }
  }
  // The runner does not report a job that it skips.
  for (const job of all) {
    if (!Object.keys(jobs).some(name => name.split(' ')[0] === job)) jobs[job] = 'skipped';
  }
  return { jobs, log: log.join('\n'), summaries, annotations, outputs };
}

function jobsAsGitHubListsThem(lines: readonly string[]): StoredJob[] {
  const jobs = new Map<string, StoredJob>();
  for (const said of withOwnJobResults(lines).map(parsed)) {
    if (said?.['job'] === undefined || said['jobResult'] === 'skipped') continue;
    // `staging-2/deploy cluster/plan` for a job of a called workflow, and otherwise `drift/drift staging-2`.
    const [caller, ...rest] = String(said['job'])
      .split('/')
      .map(part => part.trim().replace(/ ?-\d+$/, ''));
    const name = rest.length > 1 ? `${caller} / ${rest.at(-1)}` : rest.join();
    const { steps = [], conclusion = 'unfinished' } = jobs.get(name) ?? {};
    const step = said['stepResult']
      ? [{ name: String(said['step']), conclusion: String(said['stepResult']) }]
      : [];
    jobs.set(name, {
      name,
      conclusion: String(said['jobResult'] ?? conclusion),
      steps: [...steps, ...step],
    });
  }
  return [...jobs.values()];
}

/** Returns the jobs of a workflow that have steps, and do not call another workflow. */
const idsOf = ({
  jobs,
}: {
  readonly jobs: Readonly<Record<string, { readonly steps?: unknown }>>;
}): string[] => Object.keys(jobs).filter(id => jobs[id]?.steps !== undefined);

/** Returns the name of a job, with the values of its matrix: `test (20)`. Those of its caller's matrix count as well. */
function nameOf(said: Record<string, unknown>): string {
  // `staging-2/deploy cluster/plan`; without a name in the matrix, `cluster/deploy cluster/plan`.
  const [caller = '', ...called] = String(said['job'] ?? '').split('/');
  const of = [
    ...(called.length > 1 ? [caller.replace(/-\d+$/, '').replace(/^cluster$/, '')] : []),
    ...Object.values((said['matrix'] ?? {}) as Record<string, unknown>),
  ].filter(value => value !== '');
  return `${said['jobID'] ?? ''}${of.length === 0 ? '' : ` (${of.join(', ')})`}`;
}

function parsed(line: string): Record<string, unknown> | null {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
