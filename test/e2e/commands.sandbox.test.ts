import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { query } from '../faults/ask.ts';
import { program } from '../program.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { ArgvWatch } from './argv-watch.ts';
import { becomes } from './cluster.ts';
import { withStarrocks } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { lockedKey } from './locked-key.ts';
import { OLDEST_RELEASE } from './played-releases.ts';
import { Project } from './project.ts';
import { AS_DECLARED, allNodesRun, deployedOn } from './result-sentences.ts';
import { formsOf, keyForms } from './secret-forms.ts';

/** Runs every command except plan and deploy as npm does, all on one cluster. */
let sandbox: Sandbox;
let project: Project;
/** Home and temporary folder of the person who runs the commands. */
let runner: string;
let key: string;
let watch: ArgvWatch;
/** The output of all commands in this file. */
let said = '';

const PASSWORD = `marked "p+ss/w=rd' \\ of root`;
const PASSPHRASE = 'marked phrase: 100% & more';
/** The hash that StarRocks stores instead of the password (mysql_native_password). */
const HASH = sha1(sha1(Buffer.from(PASSWORD))).toString('hex');

function sha1(bytes: Buffer): Buffer {
  return createHash('sha1').update(bytes).digest();
}

const SECRETS = { SSH_PASSPHRASE: PASSPHRASE, STARROCKS_PASSWORD: PASSWORD };
const forms = (): readonly string[] => [
  ...formsOf(PASSWORD),
  ...formsOf(PASSPHRASE),
  ...keyForms(key),
  ...keyForms(sandbox.privateKey),
];

beforeAll(async () => {
  sandbox = await Sandbox.start({
    hosts: 3,
    first: 181,
    version: OLDEST_RELEASE,
    env: { STANDIN_SPEED: '4' },
  });
  project = new Project(sandbox.privateKey);
  project.compile(
    withStarrocks(sandbox.clusterYaml(), { version: OLDEST_RELEASE, password: true }),
  );
  project.commit('three machines');
  runner = mkdtempSync(join(tmpdir(), 'starrocks-ha-person-'));
  key = lockedKey(sandbox.privateKey, PASSPHRASE);
  watch = new ArgvWatch(forms());
});

afterAll(async () => {
  await watch?.end();
  await sandbox?.stop();
  project?.remove();
  rmSync(runner, { recursive: true, force: true });
});

const host = (index: number): SandboxHost => sandbox.host(index);
const addresses = (): string[] => sandbox.hosts.map(one => one.address);

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

type Env = Readonly<Record<string, string | undefined>>;

const person = (): Env => ({
  PATH: process.env['PATH'],
  HOME: runner,
  TMPDIR: runner,
  USER: 'ada',
  HOSTNAME: 'laptop',
  npm_config_update_notifier: 'false',
  SSH_PRIVATE_KEY: key,
  ...SECRETS,
});

function begin(
  program: string,
  args: readonly string[],
  env: Env,
): { child: ChildProcess; over: Promise<Ran> } {
  const child = spawn(program, args, {
    cwd: resolve('.'),
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', chunk => (stdout += chunk));
  child.stderr.on('data', chunk => (stderr += chunk));
  const over = new Promise<Ran>(done =>
    child.once('close', code => {
      said += stdout + stderr;
      done({ code, stdout, stderr });
    }),
  );
  return { child, over };
}

const files = (of: Project = project): string[] => [
  '--generated',
  of.generated,
  '--cluster',
  join(of.folder, 'cluster.yaml'),
  '--known-hosts',
  join(of.folder, 'known_hosts'),
];

/** The words behind `npm` that do one thing by hand. */
const words = (verb: string, args: readonly string[]): string[] => [
  'run',
  '--silent',
  'repair',
  '--',
  verb,
  ...args,
];

/** Runs a command without npm, which takes half of the time. The output must never contain a stack trace or colours. */
async function command(
  verb: string,
  args: readonly string[] = files(),
  env: Env = person(),
): Promise<Ran> {
  const ran = await begin(process.execPath, [...program(), verb, ...args], env).over;
  expect(ran.stdout + ran.stderr).not.toMatch(/\n\s+at .+:\d+/);
  expect(ran.stdout + ran.stderr).not.toContain('\u001b');
  return ran;
}

const without = (...names: string[]): Env =>
  Object.fromEntries(Object.entries(person()).filter(([name]) => !names.includes(name)));

/** Parses the report of `--json`, which must be the only text on standard output. */
const json = async (verb: string, ...args: string[]) =>
  JSON.parse((await command(verb, [...files(), '--json', ...args])).stdout);

/** Ids and start times of every container; if they are equal, no container was touched. */
const containers = (): string[] =>
  sandbox.hosts.flatMap(one =>
    one.engine.containers.map(c => `${one.address} ${c.service.name} ${c.id} ${c.startedAt}`),
  );

const container = (index: number, service: string) => {
  const found = host(index).engine.containers.find(one => one.service.name === service);
  if (found === undefined) throw new Error(`no ${service}`);
  return found;
};

interface Check {
  readonly host: string;
  readonly check: string;
  readonly level: string;
}

describe('the command line, before anything is deployed', () => {
  independentTests();

  it('history says that no run has changed anything yet', async () => {
    expect(await command('history')).toEqual({
      code: 0,
      stdout: 'No run has changed anything yet.\n',
      stderr: '',
    });
    expect(await json('history')).toEqual([]);
  });

  it('doctor checks the checkout and every machine, and exits with 2 only if a check fails', async () => {
    const { code, stdout, stderr } = await command('doctor', [...files(), '--json']);
    const checks = JSON.parse(stdout) as Check[];
    const levels = (of: string) =>
      Object.fromEntries(checks.filter(one => one.host === of).map(one => [one.check, one.level]));
    expect(levels('here')).toEqual({
      'cluster.yaml compiles to generated/': 'ok',
      'private key': 'ok',
      'password of root': 'ok',
      'host keys': 'ok',
      'all is committed': 'ok',
      // The oldest series gets no more fixes, so doctor warns.
      'StarRocks release': 'warn',
    });
    for (const address of addresses())
      expect(levels(address)).toMatchObject({
        'Compose v2': 'ok',
        'ports are free': 'ok',
        'nobody else deploys': 'ok',
      });
    // The sandbox cannot fix what this machine lacks (its CPU, its clock).
    expect([code, stderr]).toEqual([checks.some(one => one.level === 'fail') ? 2 : 0, '']);
  });

  it('doctor prints a result that all machines share once, and only counts the checks that pass', async () => {
    const { stdout } = await command('doctor');
    expect(stdout).toMatch(
      /^ok {6}here {2}private key: the key in SSH_PRIVATE_KEY \(SHA256:\S+\) can be used$/m,
    );
    expect(stdout).toMatch(
      new RegExp(`^ok {6}${addresses().join(', ')} {2}\\d+ checks each$`, 'm'),
    );
    expect(stdout.match(/Compose v2/g)).toBe(null);
    // Whatever settings this machine lacks, one command writes all of them.
    expect(stdout.match(/sudo sysctl -p/g)?.length ?? 1).toBe(1);
    expect(stdout).toMatch(/^\d+ checks of this checkout and 3 machines: \d+ to fix, /m);
  });

  it('doctor reports a missing SSH key, and checks no machine', async () => {
    const { code, stdout } = await command('doctor', files(), without('SSH_PRIVATE_KEY'));
    expect([code, stdout]).toEqual([
      2,
      expect.stringMatching(
        /^FAIL {4}here {2}private key: No SSH key was found: .+\n +Load a key/m,
      ),
    ]);
    expect(stdout).toContain('no machine was checked: 1 to fix');
    // Who has no repository on GitHub reads nothing about it.
    expect(stdout).not.toContain('GitHub');
  });

  it('doctor --github shows only the GitHub settings and the commands that create them', async () => {
    const { stdout } = await command('doctor', [...files(), '--github']);
    expect(stdout).toMatch(
      /^\? {7}GitHub {2}environments, secrets and the runner: this clone has no origin/,
    );
    expect(stdout).toContain('gh secret set SSH_PRIVATE_KEY --env starrocks');
    expect(stdout).not.toContain('127.0.0.');
  });

  it('doctor --fix changes nothing without a terminal in which to confirm', async () => {
    const { stdout, stderr } = await command('doctor', [...files(), '--fix']);
    expect(stderr).toMatch(
      /^(There is nothing that --fix could do\.|.+Nothing was changed: nobody can answer here\.)/s,
    );
    expect(stdout).toMatch(/checks of this checkout and 3 machines/);
  });

  it('doctor reports an SSH key whose passphrase is missing', async () => {
    const { code, stdout } = await command('doctor', files(), without('SSH_PASSPHRASE'));
    expect([code, stdout]).toEqual([
      2,
      expect.stringMatching(/^FAIL {4}here {2}private key: .+passphrase/m),
    ]);
  });

  it('doctor reports a missing root password, and still checks the machines', async () => {
    const { code, stdout } = await command('doctor', files(), without('STARROCKS_PASSWORD'));
    expect([code, stdout]).toEqual([
      2,
      expect.stringMatching(
        /^FAIL {4}here {2}password of root: .+is not set\n.+\n +export STARROCKS_PASSWORD=…$/m,
      ),
    ]);
    expect(stdout).toContain('and 3 machines');
  });

  it('doctor reports a machine whose host key is unknown, and checks the other machines', async () => {
    const other = new Project(key);
    try {
      const text = readFileSync(join(project.folder, 'cluster.yaml'), 'utf8');
      other.compile(text.replace(/, host_key: "[^"]*"/, ''));
      const { code, stdout } = await command('doctor', files(other));
      expect([code, stdout]).toEqual([
        2,
        expect.stringMatching(
          /^FAIL {4}here {2}host keys: unknown for .+\n +npm run trust -- .*--generated /m,
        ),
      ]);
      // It is said once.
      expect(stdout.match(/npm run trust/g)).toHaveLength(1);
      expect(stdout).toMatch(/^ok {6}127\.0\.0\.182, 127\.0\.0\.183 {2}\d+ checks each$/m);
    } finally {
      other.remove();
    }
  });

  it('drift exits with 2 and plans to create the cluster', async () => {
    const { code, stdout } = await command('drift');
    expect([code, stdout]).toEqual([
      2,
      expect.stringContaining('planned   bootstrap the cluster on 127.0.0.181'),
    ]);
  });
});

describe('a cluster that the Action has deployed', () => {
  it('comes up with a password and a key that has a passphrase', async () => {
    const outputs = {
      GITHUB_OUTPUT: join(runner, 'output'),
      GITHUB_STEP_SUMMARY: join(runner, 'summary'),
    };
    for (const file of Object.values(outputs)) writeFileSync(file, '');
    const inputs = {
      mode: 'deploy',
      generated: project.generated,
      cluster: join(project.folder, 'cluster.yaml'),
      'ssh-key': key,
      'ssh-passphrase': PASSPHRASE,
      'starrocks-password': PASSWORD,
    };
    const { code, stdout, stderr } = await begin(process.execPath, program(), {
      PATH: process.env['PATH'],
      HOME: runner,
      RUNNER_TEMP: runner,
      GITHUB_ACTIONS: 'true',
      GITHUB_REPOSITORY: 'acme/infra',
      GITHUB_RUN_ID: '7',
      GITHUB_ACTOR: 'grace',
      ...outputs,
      ...Object.fromEntries(
        Object.entries(inputs).map(([name, value]) => [`INPUT_${name.toUpperCase()}`, value]),
      ),
    }).over;
    expect([code, stderr]).toEqual([0, '']);
    expect(stdout).toContain(deployedOn('sandbox', 3, 3));
    expect(existsSync(join(runner, 'starrocks-ha-deploy/report.json'))).toBe(true);
    // The first tablets are created before the last BE is alive, and get their replica there a little later.
    await becomes(() => json('status').then(({ findings }) => findings), []);
  });

  it('does not drift: exit code 0', async () => {
    const { code, stdout } = await command('drift');
    expect([code, stdout]).toEqual([0, expect.stringContaining(`sandbox ${AS_DECLARED}`)]);
    expect(await json('drift')).toMatchObject({ outcome: 'converged', steps: [], findings: [] });
  });

  it('passes `verify`', async () => {
    const { code, stdout } = await command('verify');
    expect([code, stdout]).toEqual([0, expect.stringContaining(`sandbox ${AS_DECLARED}`)]);
  });

  it('is shown as running by the `look` command, which needs no address', async () => {
    const { code, stdout } = await command('look');
    expect([code, stdout]).toEqual([0, expect.stringContaining(allNodesRun(3))]);
  });

  it.each(['register', 'drop', 'adopt'])(
    'needs no change from `%s`, which touches no container',
    async verb => {
      const before = containers();
      const { code, stdout } = await command(verb, [...files(), '--reason', 'a look', '--yes']);
      const unchanged = addresses().map(address => `${address}  unchanged\n`);
      expect([code, stdout]).toEqual([0, expect.stringContaining(unchanged.join(''))]);
      expect(containers()).toEqual(before);
    },
  );

  it('has a history that shows who deployed what, from which workflow run and commit', async () => {
    const { code, stdout, stderr } = await command('history', [...files(), '--details']);
    expect([code, stderr]).toEqual([0, '']);
    const commit = execFileSync('git', ['rev-parse', 'HEAD'], {
      cwd: project.folder,
      encoding: 'utf8',
    }).slice(0, 12);
    expect(stdout).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC {2}deploy: changed$/m);
    expect(stdout).toContain(
      `  by grace, https://github.com/acme/infra/actions/runs/7, commit ${commit}\n`,
    );
    expect(stdout).toContain('  done: bootstrap the cluster on 127.0.0.181\n');
    expect(stdout).toContain(`  kept on ${addresses().join(', ')}\n`);
  });
});

describe('an operator', () => {
  const reach = (): string[] => [
    '--generated',
    project.generated,
    '--known-hosts',
    join(project.folder, 'known_hosts'),
  ];

  it('runs a command on every machine with `exec`, with its arguments intact, and sees where it failed', async () => {
    const printed = await command('exec', [...reach(), 'printf', '%s\\n', `it's  $HOME`, ';']);
    expect([printed.code, printed.stdout.split('\n').toSorted().slice(1)]).toEqual([
      0,
      addresses().flatMap(address => [`${address}  ;`, `${address}  it's  $HOME`]),
    ]);
    const text = 'cat; echo to stderr >&2; test "$(basename "$HOME")" != 127.0.0.182 || exit 7';
    const failed = await command('exec', [...reach(), '--hosts', '127.0.0.182,127.0.0.183', text]);
    expect([failed.code, failed.stdout]).toEqual([1, '']);
    expect(failed.stderr).toMatch(/^127\.0\.0\.183 {2}to stderr$/m);
    expect(failed.stderr).toMatch(
      /^The command failed on 1 of 2 machines:\n127\.0\.0\.182: exit code 7\n$/m,
    );
  });

  /** Runs `exec` behind a shell command that writes its input. */
  const piped = (writer: string, ...args: readonly string[]): Promise<Ran> =>
    begin(
      'sh',
      ['-c', `${writer} | "$@"`, 'sh', process.execPath, ...program(), 'exec', ...reach(), ...args],
      person(),
    ).over;

  it.each([[[]], [['--service', 'starrocks-be']]])(
    'pipes a key into `exec` %j, and every machine gets it',
    async to => {
      const { code, stdout } = await piped("echo 'ssh-ed25519 AAAA new'", ...to, 'cat');
      expect([code, stdout.trim().split('\n').toSorted()]).toEqual([
        0,
        addresses().map(address => `${address}  ssh-ed25519 AAAA new`),
      ]);
    },
  );

  it('gets a long input to the other machines if the command on one machine does not read it', async () => {
    const text = 'test "$(basename "$HOME")" = 127.0.0.182 || wc -c';
    const { code, stdout } = await piped('head -c 5000000 /dev/zero', text);
    expect([code, stdout.trim().split('\n').toSorted()]).toEqual([
      0,
      ['127.0.0.181  5000000', '127.0.0.183  5000000'],
    ]);
  });

  it('gets an end of `exec` although its input has none', async () => {
    expect((await piped('yes', 'head -n 1')).stderr).toBe(
      'The command succeeded on all 3 machines.\n',
    );
  });

  it('runs `exec` in the containers of a service, and gets an error if no machine has that service', async () => {
    const inside = await command('exec', [
      ...reach(),
      '--service',
      'starrocks-be',
      'test -e /opt/starrocks/be',
    ]);
    expect(inside.stderr).toBe('The command succeeded on all 3 machines.\n');
    const nowhere = await command('exec', [...reach(), '--service', 'starrocks-cn', 'true']);
    expect([nowhere.code, nowhere.stderr]).toEqual([1, expect.stringContaining('E_NO_MACHINE')]);
  });

  it("runs statements with `sql`, which stops at the first error and prints StarRocks' message", async () => {
    const rows = await command('sql', [...reach(), 'SHOW FRONTENDS; SELECT 2']);
    expect([rows.code, rows.stderr]).toEqual([0, '']);
    expect(rows.stdout).toMatch(/^Name\tIP\t.+\n(.+\n){3}2\n2\n$/);
    const { stdout } = await command('sql', [...reach(), '--json', 'SHOW BACKENDS']);
    expect(JSON.parse(stdout).map((row: Record<string, string>) => row['IP'])).toEqual(
      expect.arrayContaining(addresses()),
    );
    const refused = await command('sql', [...reach(), 'SELEC 1; SELECT 2']);
    expect(refused).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(/^ERROR 1064 \(HY000\): Getting syntax error/),
    });
    const script = await command('sql', [...reach(), 'SELECT 1;\n\n-- a typo\nSELEC 2;\nSELECT 3']);
    expect([script.code, script.stdout]).toEqual([1, '1\n1\n']);
    expect(script.stderr).toMatch(
      /^ERROR 1064.*\nStopped at statement 2 of 3, which begins in line 4 of the script\.\n$/s,
    );
  });

  it('uses `sql` and `exec` with --address on a cluster without a cluster.yaml', async () => {
    const { code, stdout } = await command('sql', ['--address', '127.0.0.182', 'SELECT 1']);
    expect([code, stdout]).toEqual([0, '1\n1\n']);
    const hosts = join(runner, 'known_hosts');
    writeFileSync(
      hosts,
      sandbox.hosts.map(one => `[${one.address}]:${one.sshPort} ${one.hostKey.trim()}\n`).join(''),
    );
    const elsewhere = ['--address', '127.0.0.182', '--ssh-port', '19022', '--known-hosts', hosts];
    expect((await command('exec', [...elsewhere, 'true'])).stderr).toBe(
      'The command succeeded on all 3 machines.\n',
    );
  });

  it('follows the logs of chosen nodes through a restart and a lost connection, until Ctrl-C', async () => {
    const wanted = [
      '--follow',
      '--service',
      'starrocks-be',
      '--grep',
      'STARTED SUCCESSFULLY',
      ...files(),
    ];
    const { child, over } = begin(process.execPath, [...program(), 'logs', ...wanted], person());
    let seen = '';
    child.stdout?.on('data', chunk => (seen += chunk));
    const starts = () =>
      seen.match(/^127\.0\.0\.182 be {2}.*BE started successfully$/gm)?.length ?? 0;
    const restart = () => host(1).run('docker restart starrocks-be');
    try {
      await vi.waitUntil(() => starts() === 1, { timeout: 30_000 });
      await restart();
      await vi.waitUntil(() => starts() === 2, { timeout: 30_000 });
      host(1).sever();
      await restart();
      host(1).mend();
      await vi.waitUntil(() => starts() === 3, { timeout: 30_000 });
    } finally {
      child.kill('SIGINT');
    }
    const { code, stderr } = await over;
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^127\.0\.0\.182 be {2}.+ Trying again until Ctrl-C\.$/m),
    ]);
    expect(stderr).toContain('127.0.0.182 be  connected again\n');
    // Nothing is told twice, and nothing stays behind on the machines.
    expect(starts()).toBe(3);
    const followers = async () =>
      (await host(1).run('pgrep -f "$HOME/bin/docker logs [-]-follow"')).stdout;
    await expect.poll(followers).toBe('');
  });

  it('types the missing password in the `sql` shell, cancels a statement, and is reconnected to a new leader', async () => {
    const prompt = [process.execPath, ...program(), 'sql', ...reach()].map(shellQuote).join(' ');
    const child = spawn('script', ['--quiet', '--return', '--command', prompt, '/dev/null'], {
      env: { ...without('STARROCKS_PASSWORD'), TERM: 'xterm' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const over = new Promise(done => child.once('close', done));
    let shown = '';
    child.stdout.on('data', chunk => {
      shown += chunk;
      said += chunk;
    });
    const type = async (text: string, answer: RegExp) => {
      shown = '';
      child.stdin.write(text);
      await vi.waitUntil(() => answer.test(shown), { timeout: 90_000 });
    };
    const READY = /sandbox> \S*$/;
    await vi.waitUntil(() => /password of root on sandbox: $/.test(shown), { timeout: 30_000 });
    await type(`${PASSWORD}\r`, READY);
    await type('SELECT\r', /-> \S*$/);
    await type('1;\r', /1 row .+sandbox> \S*$/s);
    const leader = sandbox.hosts.find(({ address }) =>
      said.includes(`Connected to ${address} as root`),
    );
    child.stdin.write('SELECT sleep(100);\r');
    const runningQueries = async () => {
      const rows = await query(leader?.address ?? '', 'SHOW PROCESSLIST', {
        password: PASSWORD,
        limitMs: 30_000,
      });
      return rows.filter(row => row['Command'] === 'Query').length;
    };
    // SHOW PROCESSLIST lists itself too.
    await becomes(runningQueries, 2);
    await type('\u0003', /killed by kill statement.+sandbox> \S*$/s);
    await leader?.run('docker stop starrocks-fe');
    await type('SHOW FRONTENDS;\r', /Connected again, to .+LEADER.+sandbox> \S*$/s);
    expect(shown).not.toContain(`Connected again, to ${leader?.address}`);
    child.stdin.write('\u0004');
    expect(await over).toBe(0);
    await leader?.run('docker start starrocks-fe');
    await vi.waitUntil(async () => (await command('drift')).code === 0, { timeout: 60_000 });
  });
});

describe('restart', () => {
  const wanted = ['--hosts', '127.0.0.182', '--service', 'starrocks-be'];
  const starts = async (): Promise<Record<string, string>> => {
    const { frontends, backends } = await json('status');
    const of = (rows: Record<string, string>[], kind: string, column: string) =>
      rows.map(row => [`${kind} ${row['IP']}`, row[column] ?? '']);
    return Object.fromEntries([
      ...of(frontends, 'FE', 'StartTime'),
      ...of(backends, 'BE', 'LastStartTime'),
    ]);
  };

  it('is refused without --reason, and changes nothing', async () => {
    const before = containers();
    const { code, stdout, stderr } = await command('restart', [...files(), ...wanted]);
    expect([code, stdout, stderr]).toEqual([
      1,
      '',
      expect.stringMatching(/^E_NO_REASON restart changes .+\n +Give the reason/),
    ]);
    expect(containers()).toEqual(before);
  });

  it('restarts only the chosen service, exactly once', async () => {
    const before = await starts();
    const others = containers().filter(one => !one.startsWith('127.0.0.182 starrocks-be'));
    const started = vi.spyOn(container(1, 'starrocks-be'), 'start');
    const { code, stdout } = await command('restart', [
      ...files(),
      ...wanted,
      '--reason',
      'it felt slow',
      '--yes',
    ]);
    expect([code, stdout]).toEqual([
      0,
      expect.stringMatching(/^done {6}restart starrocks-be on 127\.0\.0\.182 /),
    ]);
    expect(started).toHaveBeenCalledTimes(1);
    const after = await starts();
    expect(Object.keys(after).filter(name => after[name] !== before[name])).toEqual([
      'BE 127.0.0.182',
    ]);
    expect(Object.keys(after).length).toBe(6);
    expect(containers().filter(one => others.includes(one))).toEqual(others);
  });

  it('is recorded with its reason and its user, in the history of the affected machine only', async () => {
    const [first, ...earlier] = (await command('history', [...files(), '--details'])).stdout.split(
      '\n\n',
    );
    expect(first?.split('\n').slice(1)).toEqual([
      expect.stringMatching(/^ {2}by ada@laptop, commit [0-9a-f]{12}$/),
      '  why: it felt slow',
      expect.stringMatching(/^ {2}what: restarts 1 BE on [\d.]+$/),
      '  done: restart starrocks-be on 127.0.0.182',
      expect.stringMatching(
        /^ {2}During the run, \d+ of \d+ reads failed.*\. Writes were not tested\./,
      ),
      '  kept on 127.0.0.182 and the FE machines',
    ]);
    expect(earlier.at(-2)).toContain('deploy: changed');
    const elsewhere = await json('history', '--hosts', '127.0.0.183');
    const rollouts = elsewhere.filter((run: { mode: string }) => run.mode !== 'exec');
    expect(rollouts.map((run: { mode: string; hosts: string[] }) => [run.mode, run.hosts])).toEqual(
      [['deploy', ['127.0.0.183']]],
    );
  });

  it('is shown by `history` even while another machine is unreachable, and that machine is named', async () => {
    await host(2).closeSsh();
    const { code, stdout, stderr } = await command('history');
    await host(2).openSsh();
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/^connect: E_UNREACHABLE \[?127\.0\.0\.183\b/m),
    ]);
    expect(stdout).toContain('(restart: changed): it felt slow');
  });
});

describe('a BE that somebody stops', () => {
  it('is stopped by `stop` only if --reason is given', async () => {
    const wanted = [...files(), '--hosts', '127.0.0.183', '--service', 'starrocks-be'];
    expect((await command('stop', wanted)).stderr).toContain('E_NO_REASON');
    expect(container(2, 'starrocks-be').status).toBe('running');
    const { code, stdout } = await command('stop', [...wanted, '--reason', 'a new disk', '--yes']);
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining('sandbox: stop finished on 1 host.'),
    ]);
    expect(container(2, 'starrocks-be').status).toBe('exited');
  });

  it('makes `drift` exit with 2 and name the difference', async () => {
    const { code, stdout } = await command('drift');
    expect([code, stdout]).toEqual([
      2,
      expect.stringContaining('planned   start starrocks-be on 127.0.0.183: '),
    ]);
    // The leader marks it dead only after some heartbeats.
    expect(stdout).toMatch(/^127\.0\.0\.183\/starrocks-be: (silent|dead): expected /m);
    const report = await json('drift');
    expect(report).toMatchObject({
      outcome: 'differs',
      steps: [{ title: 'start starrocks-be on 127.0.0.183' }],
    });
  });

  it('is named by `diagnose` with the cause D_STOPPED', async () => {
    const { code, stdout } = await command('diagnose');
    expect([code, stdout]).toEqual([
      2,
      expect.stringMatching(/^127\.0\.0\.183\/starrocks-be: D_STOPPED Somebody stopped it/m),
    ]);
    expect(stdout).toMatch(/^sandbox .*the BE on 127\.0\.0\.183 is down\./);
    expect((await json('diagnose')).diagnoses).toMatchObject([
      { node: '127.0.0.183/starrocks-be', code: 'D_STOPPED' },
    ]);
  });

  it('comes back with `start`, and the cluster is healthy again', async () => {
    const { code, stdout } = await command('start', [...files(), '--reason', 'the disk is in']);
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining(`sandbox: start finished on 1 host. ${allNodesRun(3)}`),
    ]);
    expect(await command('diagnose')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('sandbox is healthy.'),
    });
    expect((await command('drift')).code).toBe(0);
  });
});

describe('logs', () => {
  const log = () => join(host(0).deployDir, 'log/fe/fe.log');

  it('are written into a folder, one file each, with secrets redacted', async () => {
    appendFileSync(
      log(),
      `first line\nSET PASSWORD = ${PASSWORD}; url=${encodeURIComponent(PASSWORD)}\nlast line\n`,
    );
    const out = join(runner, 'logs');
    const { code, stdout, stderr } = await command('logs', [...files(), '--out', out]);
    expect([code, stderr]).toEqual([0, expect.stringMatching(/\d logs? of sandbox read\.$/m)]);
    const file = join(out, '127.0.0.181/starrocks-fe/fe.log');
    expect(stdout.split('\n')).toContain(file);
    expect(readFileSync(file, 'utf8')).toContain(
      'first line\nSET PASSWORD = ***; url=***\nlast line\n',
    );
  });

  it('are returned as JSON with --json', async () => {
    const report = await json('logs', '--hosts', '127.0.0.181', '--service', 'starrocks-fe');
    expect(report.logs).toContainEqual({
      name: '127.0.0.181/starrocks-fe/fe.log',
      text: expect.stringContaining('***'),
    });
    writeFileSync(log(), '');
  });

  it('of an unreachable machine fail with E_UNREACHABLE', async () => {
    await host(2).closeSsh();
    const { code, stdout, stderr } = await command('logs', [...files(), '--hosts', '127.0.0.183']);
    await host(2).openSsh();
    expect([code, stdout, stderr]).toEqual([
      1,
      '',
      expect.stringMatching(/^connect: E_UNREACHABLE \[?127\.0\.0\.183\b/m),
    ]);
  });

  it('fail with a hint if --out names a file instead of a folder', async () => {
    appendFileSync(log(), 'a line\n');
    const { code, stderr } = await command('logs', [...files(), '--out', join(runner, 'summary')]);
    writeFileSync(log(), '');
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/E_OUT .+ENOTDIR\.\n +Give another folder/),
    ]);
  });
});

describe('the `unlock` command', () => {
  const free = () => command('unlock', [...files(), '--reason', 'its run is gone', '--yes']);
  const lock = (index: number) => join(host(index).deployDir, '.lock');
  const isFree = (index: number): boolean => {
    try {
      execFileSync('flock', ['-n', lock(index), 'true'], { stdio: 'ignore' });
      return true;
    } catch {
      return false;
    }
  };

  it('finds nothing to do where nobody holds a lock', async () => {
    const { code, stdout } = await free();
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^No machine is locked\.$/m)]);
    expect((await json('unlock', '--dry-run')).outcome).toBe('converged');
  });

  it('only reports the state of the locks when no --reason is given', async () => {
    const { code, stdout } = await command('unlock');
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^No machine is locked\.$/m)]);
  });

  it('refuses to free the lock of a live run and names its owner, but frees it after that run is killed', async () => {
    const docker = join(host(1).folder, 'bin/docker');
    renameSync(docker, `${docker}.real`);
    writeFileSync(
      docker,
      '#!/bin/sh\n[ "$1" != restart ] || { : >"$0.hangs"; exec sleep 600; }\nexec "$0.real" "$@"\n',
    );
    chmodSync(docker, 0o755);
    const wanted = [
      '--hosts',
      '127.0.0.182',
      '--service',
      'starrocks-be',
      '--reason',
      'Docker will hang',
      '--yes',
    ];
    const { child, over } = begin('npm', words('restart', [...files(), ...wanted]), person());
    try {
      await vi.waitUntil(() => existsSync(`${docker}.hangs`), { timeout: 60_000 });
      const looked = await command('unlock');
      expect([looked.code, looked.stdout, looked.stderr]).toEqual([
        2,
        expect.stringContaining('127.0.0.182 is locked by ada@laptop (ada, since '),
        expect.stringContaining('npm run repair -- unlock --reason'),
      ]);
      const refused = await free();
      expect([refused.code, refused.stdout]).toEqual([
        1,
        expect.stringMatching(
          /^unlock: E_LOCKED 127\.0\.0\.182 is locked by .*ada@laptop .+which still runs: .*sleep \(\d+\).*\n +Wait until that run ends/m,
        ),
      ]);
      const second = await command('restart', [
        ...files(),
        ...wanted,
        '--timeouts',
        'lock=0',
        '--yes',
      ]);
      expect([second.code, second.stdout]).toEqual([
        1,
        expect.stringMatching(/E_LOCKED .+ada@laptop \(ada, commit /),
      ]);
      expect([isFree(0), isFree(1)]).toEqual([false, false]);
    } finally {
      process.kill(-(child.pid ?? 0), 'SIGKILL');
      await over;
      renameSync(`${docker}.real`, docker);
    }
    // The shell that only waited for a request ends by itself.
    await vi.waitUntil(() => isFree(0), { timeout: 10_000 });
    expect(isFree(1)).toBe(false);
    loseLogin(host(1).deployDir);
    const freed = await free();
    expect([freed.code, freed.stdout]).toEqual([
      0,
      expect.stringMatching(
        /The lock of 127\.0\.0\.182, held by ada@laptop .+ is free\. .+stopped: .*sleep \(\d+\)/,
      ),
    ]);
    expect(isFree(1)).toBe(true);
    // The killed run had taken the BE out for its restart.
    const drift = await command('drift');
    expect([drift.code, drift.stdout]).toEqual([2, expect.stringContaining('off the blacklist')]);
  });

  it('is recorded in the history of the freed machine, with the stopped processes and the reason', async () => {
    const [last] = await json('history', '--hosts', '127.0.0.182');
    expect(last).toMatchObject({
      mode: 'unlock',
      outcome: 'changed',
      actor: 'ada',
      why: 'its run is gone',
      hosts: ['127.0.0.182'],
    });
    expect(last.notes).toEqual([
      expect.stringMatching(/^The lock of 127\.0\.0\.182, held by .+ stopped: .*sleep/),
    ]);
  });

  it('leaves the BE that the killed run blacklisted to the next deploy, which takes it off the blacklist', async () => {
    const { steps } = await json('deploy', '--yes');
    expect(steps).toMatchObject([
      { title: 'take starrocks-be on 127.0.0.182 off the blacklist', outcome: 'done' },
    ]);
    expect((await command('drift')).code).toBe(0);
  });

  it('fails and names the process if the lock holder ignores SIGTERM', async () => {
    const holder = spawn(
      'flock',
      [lock(2), 'sh', '-c', 'trap "" TERM; echo; while :; do sleep 1; done'],
      {
        stdio: ['ignore', 'pipe', 'ignore'],
        detached: true,
      },
    );
    try {
      await new Promise(heard => holder.stdout?.once('data', heard));
      const { code, stdout } = await free();
      expect([code, stdout]).toEqual([
        1,
        expect.stringMatching(
          /^unlock: E_LOCKED The lock of 127\.0\.0\.183, .+could not be freed: .*sh \(\d+\)/m,
        ),
      ]);
      expect(isFree(2)).toBe(false);
      const report = await json('unlock', '--dry-run');
      expect(report).toMatchObject({ outcome: 'differs', problems: [] });
    } finally {
      process.kill(-(holder.pid ?? 0), 'SIGKILL');
    }
    await vi.waitUntil(() => isFree(2), { timeout: 10_000 });
  });
});

/** A real SSH server ends the shell of a login when its connection is gone, but the sandbox's server does not. */
function loseLogin(deployDir: string): void {
  const shells = readdirSync('/proc').flatMap(pid => {
    if (!/^\d+$/.test(pid)) return [];
    const text = processFile(pid, 'cmdline');
    const parent = /^PPid:\s*(\d+)/m.exec(processFile(pid, 'status'))?.[1] ?? '';
    return text.includes('session.sh NONCE') && text.includes(deployDir) ? [{ pid, parent }] : [];
  });
  for (const { pid, parent } of shells) {
    if (shells.every(one => one.pid !== parent)) process.kill(Number(pid), 'SIGKILL');
  }
}

function processFile(pid: string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

describe('the `destroy` command', () => {
  independentTests();

  /**
   * Lists what a deploy has put on the machines. Data and logs count only by name, because StarRocks goes on writing.
   * An FE may replace its journal file with the next one at any time, so the number of that file does not count.
   */
  const folders = (): string[] =>
    sandbox.hosts.flatMap(one =>
      every(one.deployDir).map(file => {
        const path = relative(one.deployDir, file);
        const digest = /^(data|log)\//.test(path)
          ? ''
          : createHash('sha256').update(readFileSync(file)).digest('hex');
        return `${one.address} ${path.replace(/\w+\.jdb$/, 'NUMBER.jdb')} ${digest}`;
      }),
    );

  it('prints the commands that remove the cluster, runs none of them, and needs no SSH access', async () => {
    const before = { folders: folders(), containers: containers() };
    const { code, stdout, stderr } = await command(
      'destroy',
      ['--generated', project.generated],
      without('SSH_PRIVATE_KEY', 'SSH_PASSPHRASE', 'STARROCKS_PASSWORD'),
    );
    expect([code, stderr]).toEqual([0, '']);
    for (const { deployDir, address } of sandbox.hosts) {
      expect(stdout).toContain(`'root@${address}' sh -e <<'END'\n`);
      expect(stdout).toContain(
        `env -u COMPOSE_FILE -u COMPOSE_PROJECT_NAME docker compose --project-directory '${deployDir}' down\n`,
      );
      expect(stdout).toContain(`|| list '${deployDir}'\nEND\n`);
    }
    expect(containers()).toEqual(before.containers);
    expect(folders()).toEqual(expect.arrayContaining(before.folders));
    expect(before.folders.length).toBeGreaterThan(60);
  });

  it('prints commands for the chosen hosts only, and refuses a host that is not in the cluster', async () => {
    const one = await command('destroy', [
      '--generated',
      project.generated,
      '--hosts',
      '127.0.0.182',
    ]);
    expect(one.stdout.match(/^# 127.+$/gm)).toEqual(['# 127.0.0.182: starrocks-be, starrocks-fe']);
    const none = await command('destroy', [
      '--generated',
      project.generated,
      '--hosts',
      '127.0.0.9',
    ]);
    expect([none.code, none.stdout, none.stderr]).toEqual([
      1,
      '',
      expect.stringContaining('E_UNKNOWN_HOST'),
    ]);
  });

  it('prints a script that deletes nothing on the local machine when it is pasted and SSH fails', async () => {
    const { stdout } = await command('destroy', ['--generated', project.generated]);
    const bin = mkdtempSync(join(runner, 'bin-'));
    for (const [name, text] of Object.entries({
      ssh: 'exit 255',
      docker: `echo docker >>${bin}/ran`,
      rm: `echo rm >>${bin}/ran`,
    })) {
      writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    }
    const pasted = spawn('sh', {
      env: { PATH: `${bin}:${process.env['PATH']}` },
      stdio: ['pipe', 'ignore', 'pipe'],
    });
    pasted.stdin.end(stdout);
    let complaints = '';
    pasted.stderr.on('data', chunk => (complaints += chunk));
    await new Promise(done => pasted.once('close', done));
    expect([complaints, existsSync(join(bin, 'ran'))]).toEqual(['', false]);
  });

  it('exits with 0 when the reader of its output closes the pipe early', async () => {
    const { child, over } = begin(
      'npm',
      words('destroy', ['--generated', project.generated]),
      person(),
    );
    child.stdout?.destroy();
    expect(await over).toMatchObject({ code: 0, stderr: '' });
  });
});

/** Lists each file once. A container's mounts are symbolic links, which the recursive listing of Node 26 follows. */
const every = (folder: string): string[] =>
  readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return every(path);
    return entry.isFile() ? [path] : [];
  });

describe('the password of root, the SSH key and its passphrase', () => {
  const holding = (folder: string, wanted: readonly string[]): string[] =>
    every(folder).flatMap(file => {
      const text = readFileSync(file);
      return wanted
        .filter(form => text.includes(form))
        .map(form => `${relative(folder, file)}: ${form}`);
    });

  it('are in no file on any machine, in no report, and in nothing that was printed', () => {
    const hosts = join(sandbox.folder, 'hosts');
    expect(every(hosts).length).toBeGreaterThan(100);
    expect(holding(hosts, forms())).toEqual([]);
    expect(holding(project.folder, forms())).toEqual([]);
    expect(every(runner).map(file => relative(runner, file))).toContain(
      'starrocks-ha-deploy/report.json',
    );
    expect(holding(runner, forms())).toEqual([]);
    // These lines tell a runner which secrets to mask in its log, so they must contain them.
    const printed = said.replace(/^::add-mask::.*$/gm, '');
    expect(printed.length).toBeGreaterThan(10_000);
    expect(forms().filter(form => printed.includes(form))).toEqual([]);
  });

  it("are stored only as the password's hash, in the metadata of the FEs", () => {
    const found = holding(join(sandbox.folder, 'hosts'), [HASH]).map(
      one => one.split(': ')[0] ?? '',
    );
    expect(new Set(found.map(file => file.split('/')[0]))).toEqual(new Set(addresses()));
    expect(found.filter(file => !/^[\d.]+\/starrocks-ha\/data\/fe\/meta\//.test(file))).toEqual([]);
  });

  it("appear in no process's arguments, and in no process's environment on a machine", async () => {
    const { arguments: seen, environments, hits } = await watch.end();
    expect(hits).toEqual([]);
    // Prove that the watch works: it saw the commands here, the sessions on the machines, and processes in containers.
    for (const part of ['index.cjs restart', 'session.sh NONCE', 'starrocks-be.cjs'])
      expect(
        seen.some(one => one.includes(part)),
        part,
      ).toBe(true);
    expect(environments).toBeGreaterThan(10);
  });
});

epilogue(() => ({
  hosts: sandbox.hosts,
  project: { folder: project.folder, env: { ...SECRETS, SSH_PRIVATE_KEY: key } },
}));
