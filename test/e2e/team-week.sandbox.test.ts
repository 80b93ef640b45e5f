/** A team keeps its cluster in a sub-folder, on the branch `trunk`, with real git, pre-commit's hooks and prettier. */
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { $ } from 'zx';
import { PROGRAM_PATH } from '#deploy/features/install/program-files.ts';
import { codeOf, manualPage } from '../check/examples.ts';
import { describeUnless } from '../left-out.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { installCommand } from '../unit/cli/installed.ts';
import { dialogue } from './dialogue.ts';
import { epilogue } from './epilogue.ts';

const FIXERS = [
  ...[
    'trailing-whitespace-fixer',
    'end-of-file-fixer',
    'mixed-line-ending --fix=lf',
    'fix-byte-order-marker',
  ],
  `node "${resolve('node_modules/prettier/bin/prettier.cjs')}" --write --ignore-unknown`,
];
const CHECKS = ['check-added-large-files', 'detect-private-key', 'check-merge-conflict'];

/** The hooks are installed already, so pre-commit downloads nothing. */
function hooksConfig(entries: readonly string[]): string {
  const hook = (entry: string, type: string) => ({
    id: entry,
    name: entry,
    entry,
    language: 'system',
    types: [type],
  });
  const hooks = [
    ...entries.map(entry => hook(entry, 'text')),
    hook('check-yaml', 'yaml'),
    hook('check-json', 'json'),
  ];
  return stringify({ repos: [{ repo: 'local', hooks }] }, { lineWidth: 0 });
}

type Person = 'ann' | 'bob';

let sandbox: Sandbox;
let home: string;
let env: Record<string, string>;

const folderOf = (person: Person): string => join(home, person, 'infra');

async function type(person: Person, lines: string, code = 0): Promise<string> {
  const run = $({
    cwd: folderOf(person),
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    nothrow: true,
    quiet: true,
  });
  const { exitCode, stdall } = await run`sh -ec ${lines}`;
  expect(exitCode, `${lines}\n${stdall}`).toBe(code);
  return stdall;
}

/** A hook that fixes a file refuses the commit, and the person commits again. */
const commit = (person: Person, subject: string): Promise<string> =>
  type(person, `git add -A; git commit -qm '${subject}' || git commit -qam '${subject}'`);

async function edit(person: Person, from: string | RegExp, to: string): Promise<void> {
  const file = join(folderOf(person), 'cluster.yaml');
  const text = readFileSync(file, 'utf8');
  expect(text).toMatch(from);
  writeFileSync(file, text.replace(from, to));
  await type(person, 'npm run compile');
}

const nodes = () =>
  sandbox.hosts.flatMap(({ engine }, at) =>
    engine.containers.map(({ service, startedAt, status }) => ({
      name: `${at} ${service.name}`,
      startedAt,
      status,
    })),
  );

/** Deploys with the program in the repository, and returns the nodes that have started meanwhile. */
async function deploy(person: Person): Promise<string[]> {
  const before = new Map(nodes().map(({ name, startedAt }) => [name, startedAt]));
  expect(await type(person, 'npm run deploy -- --yes')).not.toMatch(
    /has been changed|uncommitted|undoes/,
  );
  return nodes().flatMap(({ name, startedAt }) => (before.get(name) === startedAt ? [] : name));
}

const confOf = (at: number, kind: 'fe' | 'be'): string =>
  readFileSync(
    join(sandbox.hosts[at]?.entry.deploy_dir ?? '', `conf/${kind}/${kind}.conf`),
    'utf8',
  );

const missing = ['pre-commit', 'check-yaml'].find(name => spawnSync(name, ['--help']).status !== 0);

describeUnless(missing === undefined ? null : `${missing} is missing`, "a team's week", () => {
  beforeAll(async () => {
    sandbox = await Sandbox.start({ hosts: 3, network: '127.0.97' });
    home = mkdtempSync(join(tmpdir(), 'starrocks-ha-week-'));
    env = {
      ...installCommand(home),
      SSH_PRIVATE_KEY: sandbox.privateKey,
      NO_COLOR: '1',
      GIT_EDITOR: 'true',
    };
    writeFileSync(
      join(home, '.gitconfig'),
      '[user]\nname = Ann\nemail = ann@example.org\n[init]\ndefaultBranch = trunk\n',
    );
    writeFileSync(join(home, '.npmrc'), 'update-notifier=false\n');
    mkdirSync(folderOf('ann'), { recursive: true });
    await type(
      'ann',
      'git init -q ..; git init -q --bare ~/origin; git remote add origin ~/origin; pre-commit install',
    );
  });

  afterAll(async () => {
    await sandbox?.stop();
    rmSync(home, { recursive: true, force: true });
  });

  it('Monday: the fixers and prettier change none of the files of the program', async () => {
    const settings = ['', ', be_conf: { tablet_max_versions: 900 }', ', be_conf: { num_cores: 2 }'];
    writeFileSync(
      join(folderOf('ann'), 'cluster.yaml'),
      sandbox
        .clusterYaml('', (_, at) => settings[at] ?? '')
        .replace('defaults: {', '$& fe_conf: { qe_slow_log_ms: 3000 },'),
    );
    writeFileSync(join(home, 'ann/.pre-commit-config.yaml'), hooksConfig(FIXERS));
    await type('ann', 'starrocks-ha init; npm run compile; git add -A');
    await type('ann', 'pre-commit run --all-files', 1);
    expect(await type('ann', 'git diff --name-only .')).toBe(
      'infra/README.md\ninfra/cluster.yaml\n',
    );
  });

  it("the checks refuse the bundle until they have the manual's line, and the first deploy works", async () => {
    const config = join(home, 'ann/.pre-commit-config.yaml');
    writeFileSync(config, hooksConfig([...FIXERS, ...CHECKS]));
    expect(await type('ann', 'git add -A; pre-commit run check-added-large-files', 1)).toContain(
      PROGRAM_PATH,
    );
    appendFileSync(config, `${codeOf(manualPage('pull-requests.md'), 'text')[0]}\n`);
    await commit('ann', 'The clustr');
    await type('ann', 'npm run compile -- --check; npm run review');
    expect(await deploy('ann')).toHaveLength(6);
  });

  it('Tuesday: after an amended commit, a deploy restarts nothing', async () => {
    await type('ann', "git commit -q --amend -m 'The cluster'");
    expect(await deploy('ann')).toEqual([]);
    await type(
      'ann',
      'git push -qu origin trunk; git clone -q --no-local ~/origin ~/bob; cd ~/bob; pre-commit install',
    );
  });

  it("Wednesday: a deployed branch is rebased on a colleague's change, and deploys only that", async () => {
    await type('ann', 'git switch -qc cores');
    await edit('ann', 'num_cores: 2', 'num_cores: 4');
    await commit('ann', 'More cores');
    expect(await deploy('ann')).toEqual(['2 starrocks-be']);
    await edit('bob', 'qe_slow_log_ms: 3000', 'qe_slow_log_ms: 2000');
    await commit('bob', 'Log more queries');
    await type('bob', 'git tag slow-log; git push -q');
    await type('ann', 'git pull -q --rebase origin trunk', 1);
    await type('ann', 'npm run compile; git add -A; git rebase --continue');
    expect(await deploy('ann')).toEqual([]);
    expect(confOf(0, 'fe')).toContain('qe_slow_log_ms = 2000');
  });

  it('Thursday: a branch without that change is refused, and works once it has the squash merge', async () => {
    await type('ann', 'git switch -q trunk; git pull -q; git merge -q --squash cores');
    await commit('ann', 'More cores (#1)');
    await type('ann', 'git push -q');
    await type('bob', 'git switch -qc versions');
    expect(await type('bob', 'npm run deploy -- --yes', 1)).toContain('E_NOT_A_DESCENDANT');
    await type('bob', 'git pull -q origin trunk');
    await edit('bob', 'tablet_max_versions: 900', 'tablet_max_versions: 800');
    await commit('bob', 'Fewer versions');
    expect(await deploy('bob')).toEqual([]);
    expect(confOf(1, 'be')).toContain('tablet_max_versions = 800');
  });

  it('Friday: the revert of an older change keeps the later ones, and restarts nothing', async () => {
    await type(
      'bob',
      'git revert --no-commit slow-log || git diff --quiet --diff-filter=U cluster.yaml; npm run compile',
    );
    await commit('bob', 'Log fewer queries again');
    await type('bob', 'git push -q origin HEAD:trunk');
    expect(await deploy('bob')).toEqual([]);
    expect(confOf(0, 'fe') + confOf(1, 'be') + confOf(2, 'be')).toMatch(
      /_ms = 3000.*versions = 800.*cores = 4/s,
    );
  });

  it('with a second cluster, the printed command starts a stopped node', async () => {
    await type('bob', 'starrocks-ha init --cluster staging --hosts 127.0.97.99; npm run compile');
    await commit('bob', 'Staging');
    const stop = `stop --cluster sandbox --hosts ${sandbox.hosts[2]?.address} --reason test --yes`;
    await type('bob', `starrocks-ha ${stop} --service starrocks-be`);
    const said = await type('bob', 'starrocks-ha diagnose --cluster sandbox || true');
    const [, printed] = /`(starrocks-ha start.*?)`/.exec(said) ?? [];
    const answers = { 'Why?': 'test', '[y/N]': 'y' };
    const { code, text } = await dialogue(['sh', '-c', printed ?? 'false'], answers, {
      cwd: folderOf('bob'),
      env,
    });
    expect([code, nodes().filter(({ status }) => status !== 'running')], said + text).toEqual([
      0,
      [],
    ]);
  });

  it('a deploy without a step warns of an uncommitted `maintenance: true`, and commits it in a terminal', async () => {
    await edit('bob', /^( +)be_conf: \{ num_cores/m, '$1maintenance: true,\n$&');
    expect(await type('bob', 'starrocks-ha deploy --cluster sandbox --yes')).toContain(
      'This change is uncommitted',
    );
    const words = ['starrocks-ha', 'deploy', '--cluster', 'sandbox'];
    const answer = (reply: string) =>
      dialogue(words, { 'Commit it?': reply }, { cwd: folderOf('bob'), env });
    expect((await answer('n')).text).toContain('the next deploy from main reverts it');
    const { code, text, questions } = await answer('y');
    expect([code, questions, await type('bob', 'git status --porcelain')], text).toEqual([
      0,
      ['Commit it?'],
      '',
    ]);
  });

  it('the week ends without the second cluster, and with all machines in service', async () => {
    await type(
      'bob',
      'git revert --no-edit HEAD; git rm -rq clusters; rm -rf clusters; npm run compile',
    );
    await commit('bob', 'No staging');
    const before = nodes();
    await type('bob', 'starrocks-ha deploy --yes');
    expect(nodes()).toEqual(before);
  });

  epilogue(() => ({ hosts: sandbox.hosts, project: { folder: folderOf('bob'), env } }));
});
