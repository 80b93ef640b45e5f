import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { $ } from 'zx';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { program } from '../program.ts';
import { keyPair } from '../sandbox/key-pair.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { SshAgent } from '../sandbox/ssh-agent.ts';
import { lockedKey } from './locked-key.ts';
import { Project } from './project.ts';
import { AS_DECLARED, allNodesRun } from './result-sentences.ts';

/** Runs the commands of the README as processes, in a person's clone. */
let sandbox: Sandbox;
let project: Project;
let squatter: Server;

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const words = (args: readonly string[]): string[] => [process.execPath, ...program(), ...args];

const command = (...args: string[]): Promise<Ran> => ran(words(args));

/** Runs on a terminal of unknown size; all terminal output arrives as standard output. */
const onTerminal = (...args: string[]): Promise<Ran> => answering(null, ...args);

const inTerminal = (args: readonly string[]): string[] => [
  'script',
  '--quiet',
  '--return',
  '--command',
  words(args).map(shellQuote).join(' '),
  '/dev/null',
];

/** Does the same, with a person who types this line when a question appears. */
const answering = (answer: string | null, ...args: string[]): Promise<Ran> =>
  ran(inTerminal(args), answer);

function ran(
  [program = '', ...args]: readonly string[],
  answer: string | null = null,
  more = {},
): Promise<Ran> {
  const child = spawn(program, args, {
    cwd: resolve('.'),
    // A job of a CI system is not asked.
    env: { ...process.env, CI: '', SSH_PRIVATE_KEY: sandbox.privateKey, ...more },
    stdio: [answer === null ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  });
  let stdout = '';
  let stderr = '';
  child.stdout?.on('data', chunk => {
    stdout += chunk;
    if (answer !== null && /( \[y\/N\]|Passphrase of .+:) $/.test(stdout))
      child.stdin?.write(`${answer}\n`);
  });
  child.stderr?.on('data', chunk => (stderr += chunk));
  return new Promise(done => child.once('close', code => done({ code, stdout, stderr })));
}

const files = (): string[] => [
  '--generated',
  project.generated,
  '--cluster',
  join(project.folder, 'cluster.yaml'),
  '--known-hosts',
  knownHosts(),
];
const knownHosts = (): string => join(project.folder, 'known_hosts');
const compile = () =>
  command('compile', '--cluster', join(project.folder, 'cluster.yaml'), '--out', project.generated);
const git = (...args: string[]) =>
  $({
    cwd: project.folder,
    quiet: true,
  })`git -c user.name=ada -c user.email=ada@example.org ${args}`;

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 2, first: 201, env: { STANDIN_SPEED: '4' } });
  project = new Project(sandbox.privateKey);
  const text = `# the cluster of the test\n${sandbox.clusterYaml('default_replication_num: 2\n').replace(/, host_key: "[^"]*"/g, '')}`;
  writeFileSync(join(project.folder, 'cluster.yaml'), text);
  squatter = createServer().listen(8040, sandbox.hosts[1]?.address);
  await git('init', '-q', '-b', 'main');
});

afterAll(async () => {
  squatter?.close();
  await sandbox?.stop();
  project?.remove();
});

describe('the command line, run on a cluster of two machines', () => {
  it('`compile` exits with 0 and names cluster.json', async () => {
    const { code, stdout } = await compile();
    expect(code).toBe(0);
    expect(stdout).toContain('cluster.json');
  });

  it('`plan` fails on unknown host keys and points to `npm run trust`', async () => {
    const { code, stdout } = await command('plan', ...files());
    expect(code).toBe(1);
    expect(stdout).toContain('E_HOST_KEY_UNKNOWN');
    expect(stdout).toContain('npm run trust');
  });

  it('`trust` shows the fingerprints and writes nothing without --yes', async () => {
    const { code, stdout } = await command(
      'trust',
      '--generated',
      project.generated,
      '--known-hosts',
      knownHosts(),
    );
    expect(code).toBe(0);
    expect(stdout.match(/SHA256:/g)?.length).toBe(2);
    expect(() => readFileSync(knownHosts())).toThrow('ENOENT');
  });

  it('a local file error is reported in one sentence, without a stack trace', async () => {
    // `trust` would create a folder that is only missing.
    writeFileSync(join(project.folder, 'no-folder'), '');
    const nowhere = join(project.folder, 'no-folder', 'known_hosts');
    const trust = await command(
      'trust',
      '--yes',
      '--generated',
      project.generated,
      '--known-hosts',
      nowhere,
    );
    const ports = await command(
      'ports',
      '--generated',
      project.generated,
      '--cluster',
      join(nowhere, 'x'),
    );
    for (const { code, stderr } of [trust, ports]) {
      expect([code, stderr]).toEqual([
        1,
        expect.stringMatching(/^E_(FILE|NO_CLUSTER_FILE) .*no-folder/),
      ]);
      expect(stderr).not.toMatch(/\n\s+at /);
    }
  });

  it('`trust --yes` writes both host keys to known_hosts', async () => {
    await command(
      'trust',
      '--yes',
      '--generated',
      project.generated,
      '--known-hosts',
      knownHosts(),
    );
    expect(readFileSync(knownHosts(), 'utf8').trim().split('\n').length).toBe(2);
    const again = await command(
      'trust',
      '--generated',
      project.generated,
      '--known-hosts',
      knownHosts(),
    );
    expect(again.stdout).toContain('already');
  });

  it('`plan` reports a port in use, and `ports` writes a free one into cluster.yaml and keeps its comments', async () => {
    const planned = await command('plan', ...files());
    expect([planned.code, planned.stdout]).toEqual([
      1,
      expect.stringContaining('be_http_port 8040'),
    ]);
    const { code, stdout, stderr } = await command('ports', ...files());
    expect([code, stdout, stderr]).toEqual([0, expect.stringContaining('be_http_port 8041'), '']);
    const text = readFileSync(join(project.folder, 'cluster.yaml'), 'utf8');
    expect(text).toContain('# the cluster of the test');
    expect(text).toContain('8041');
    expect((await compile()).code).toBe(0);
  });

  it('`plan` exits with 2 before the deploy, `deploy` with 0, and `plan` with 0 afterwards', async () => {
    await git('add', '-A');
    await git('commit', '-q', '-m', 'first');
    const plan = await command('plan', ...files());
    expect([plan.code, plan.stdout]).toEqual([
      2,
      expect.stringContaining('bootstrap the cluster on'),
    ]);
    const deploy = await command('deploy', '--yes', ...files());
    expect([deploy.code, deploy.stdout]).toEqual([0, expect.stringContaining(AS_DECLARED)]);
    // Without a terminal, each operation of a host gets its own line.
    expect(deploy.stderr).toMatch(/^bootstrap the cluster on 127\.0\.0\.201$/m);
    expect(deploy.stderr).not.toContain('\u001b');
    expect((await command('plan', ...files())).code).toBe(0);
    const status = await command('status', ...files());
    expect([status.code, status.stdout]).toEqual([0, expect.stringContaining('| LEADER')]);
  });

  it('`status` uses the key in ssh-agent without any setting, but the GitHub Action never uses the agent', async () => {
    const agent = new SshAgent(sandbox.privateKey);
    const runner = mkdtempSync(join(tmpdir(), 'starrocks-ha-runner-'));
    const env = { SSH_PRIVATE_KEY: '', SSH_AUTH_SOCK: agent.socket, RUNNER_TEMP: runner };
    try {
      const { code, stdout } = await ran(words(['status', ...files()]), null, env);
      expect([code, stdout]).toEqual([0, expect.stringContaining('| LEADER')]);
      const inputs = {
        INPUT_MODE: 'status',
        INPUT_GENERATED: project.generated,
        INPUT_CLUSTER: join(project.folder, 'cluster.yaml'),
        'INPUT_KNOWN-HOSTS': knownHosts(),
      };
      const action = (key: string) =>
        ran(words([]), null, { ...env, ...inputs, 'INPUT_SSH-KEY': key });
      expect(await action('')).toMatchObject({
        code: 1,
        stdout: expect.stringContaining('The input ssh-key is empty'),
      });
      expect(await action(keyPair().private)).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(
          /E_AUTH.+ does not let \S+ in with the key of this run \(SHA256:/,
        ),
      });
    } finally {
      agent.stop();
      rmSync(runner, { recursive: true });
    }
  });

  it('`status` logs in with a key in ~/.ssh when ssh-agent has another key, and asks for the passphrase once', async () => {
    const agent = new SshAgent(keyPair().private);
    const home = mkdtempSync(join(tmpdir(), 'starrocks-ha-home-'));
    mkdirSync(join(home, '.ssh'));
    writeFileSync(join(home, '.ssh', 'id_ed25519'), lockedKey(sandbox.privateKey, 'a secret'), {
      mode: 0o600,
    });
    const env = { SSH_PRIVATE_KEY: '', SSH_AUTH_SOCK: agent.socket, HOME: home };
    try {
      const { code, stdout } = await ran(inTerminal(['status', ...files()]), 'a secret', env);
      expect([code, stdout]).toEqual([0, expect.stringContaining(allNodesRun(2))]);
      expect(stdout.match(/Passphrase of /g)).toHaveLength(1);
      expect(stdout).not.toContain('a secret');
      const alone = await ran(inTerminal(['status', ...files()]), null, env);
      expect([alone.code, alone.stdout]).toEqual([
        1,
        expect.stringMatching(/the\s+passphrase\s+of\s.+\sis\s+missing.+E_AUTH/s),
      ]);
    } finally {
      agent.stop();
      rmSync(home, { recursive: true });
    }
  });

  it('`deploy` refuses a commit that is older than the deployed one', async () => {
    const text = readFileSync(join(project.folder, 'cluster.yaml'), 'utf8');
    writeFileSync(
      join(project.folder, 'cluster.yaml'),
      text.replace('hosts:', 'kafka_host: 10.9.9.9\nhosts:'),
    );
    await compile();
    await git('commit', '-q', '-a', '-m', 'second');
    const live = await onTerminal('deploy', '--yes', ...files());
    expect(live.code).toBe(0);
    // On a terminal, one line is drawn again and again.
    expect(live.stdout.replaceAll('\u001b', 'ESC')).toMatch(/ESC\[1AESC\[Jcluster: \w/);
    await git('checkout', '-q', 'HEAD~1');
    const { code, stdout } = await command('deploy', '--yes', ...files());
    expect([code, stdout]).toEqual([1, expect.stringContaining('E_NOT_A_DESCENDANT')]);
    await git('checkout', '-q', 'main');
  });

  const stopped = (): string[] =>
    sandbox.hosts.flatMap(({ address, engine }) =>
      engine.containers.flatMap(one =>
        one.status === 'running' ? [] : [`${address} ${one.service.name}`],
      ),
    );

  it('`stop` in a script without --yes shows its plan, and fails', async () => {
    const wanted = ['stop', '--reason', 'to see what it would do', ...files()];
    const title = `stop starrocks-be on ${sandbox.host(1).address}`;
    const { code, stdout, stderr } = await command(...wanted);
    expect([code, stdout, stderr]).toEqual([
      1,
      expect.stringContaining(title),
      expect.stringContaining('E_NO_CONSENT'),
    ]);

    const asJson = await command(...wanted, '--json');
    expect([asJson.code, JSON.parse(asJson.stdout)]).toMatchObject([
      1,
      {
        outcome: 'refused',
        problems: [{ code: 'E_NO_CONSENT' }],
        steps: expect.arrayContaining([expect.objectContaining({ title, outcome: 'planned' })]),
      },
    ]);
    expect(stopped()).toEqual([]);
  });

  it('`deploy` in a script needs no --yes while it has nothing to do', async () => {
    const { code, stdout } = await command('deploy', '--json', ...files());
    expect([code, JSON.parse(stdout).outcome]).toEqual([0, 'unchanged']);
  });

  it('`stop` shows what it would stop, and stops the cluster only after a yes', async () => {
    const wanted = ['--reason', 'a new room', ...files()];
    const { code, stdout } = await answering('', 'stop', ...wanted);
    expect([code, stdout]).toEqual([
      2,
      expect.stringMatching(/stops 2 FEs and 2 BEs.+the WHOLE cluster.+Nothing was changed/s),
    ]);
    // The terminal closes before an answer.
    expect((await onTerminal('stop', ...wanted)).code).toBe(2);
    expect(stopped()).toEqual([]);
    const done = await answering('y', 'stop', ...wanted);
    expect([done.code, done.stdout]).toEqual([0, expect.stringContaining('stop finished')]);
    expect(stopped().length).toBe(4);
  });

  it('`deploy` starts the stopped nodes, and asks for confirmation only if there is something to do', async () => {
    const inScript = await command('deploy', ...files());
    expect([inScript.code, inScript.stderr, stopped().length]).toEqual([
      1,
      expect.stringContaining('E_NO_CONSENT'),
      4,
    ]);

    const deploy = await answering('yes', 'deploy', ...files());
    expect([deploy.code, deploy.stdout]).toEqual([0, expect.stringContaining('Do this?')]);
    expect(stopped()).toEqual([]);
    const again = await onTerminal('deploy', ...files());
    expect([again.code, again.stdout]).toEqual([0, expect.not.stringContaining('Do this?')]);
  });

  it('`stop` refuses an empty value for --hosts or --service', async () => {
    for (const empty of [['--hosts', ''], ['--hosts', ' , '], ['--hosts='], ['--service', '']]) {
      const { code, stderr } = await command('stop', '--reason', 'x', ...empty, ...files());
      expect([code, stderr]).toEqual([
        1,
        expect.stringContaining('The value is empty. Check for a variable that is not set'),
      ]);
    }
    expect(stopped()).toEqual([]);
  });

  it('`deploy` fails with E_STALE_GENERATED when generated/ does not match cluster.yaml', async () => {
    const file = join(project.folder, 'cluster.yaml');
    const text = readFileSync(file, 'utf8');
    writeFileSync(file, text.replace('10.9.9.9', '10.9.9.10'));
    const { code, stderr } = await command('deploy', ...files());
    writeFileSync(file, text);
    expect([code, stderr]).toEqual([1, expect.stringContaining('E_STALE_GENERATED')]);
  });
});
