import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { Project } from '../../e2e/project.ts';
import { program } from '../../program.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

let project: Project;
let home: string;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'starrocks-ha-home-'));
  project = new Project(keyPair().private);
  project.compile(`cluster: analytics
starrocks: { version: 3.3.18 }
master_host: 127.0.0.241
defaults: { ssh: { port: 1 } }
hosts: [127.0.0.241, 127.0.0.242, 127.0.0.243]
`);
  project.commit('three machines');
});

afterEach(() => {
  project.remove();
  rmSync(home, { recursive: true });
});

/** A command as a person types it who has no key. */
function command(...args: readonly string[]): {
  readonly code: number | null;
  readonly said: string;
} {
  const { status, stdout, stderr } = start(args);
  return { code: status, said: stdout + stderr };
}

function start(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
  ];
  return spawnSync(process.execPath, [...program(), ...args, ...files], {
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], HOME: home, ...env },
  });
}

it('`trust` fails with E_STALE_GENERATED if cluster.yaml has a machine that is not compiled yet', () => {
  const file = join(project.folder, 'cluster.yaml');
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace('127.0.0.243', '127.0.0.243, 127.0.0.244'),
  );
  const { status, stderr } = spawnSync(process.execPath, [...program(), 'trust'], {
    cwd: project.folder,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], HOME: home },
  });
  expect([status, stderr]).toEqual([
    1,
    expect.stringMatching(/^E_STALE_GENERATED [\s\S]*npm run compile/),
  ]);
});

describe('standard output', () => {
  it.each(['status', 'drift', 'history', 'doctor'])(
    'of %s --json is valid JSON, even if PATH contains a file and a package prints to the console',
    mode => {
      const identity = join(home, 'key');
      writeFileSync(identity, keyPair().private, { mode: 0o600 });
      const noise = join(home, 'noise.cjs');
      writeFileSync(noise, "setImmediate(() => console.log('a package says hello'));\n");
      // A file in PATH is as unexpected as a folder that the user may not read, and root meets it too.
      const env = {
        PATH: `${identity}:${process.env['PATH']}`,
        NODE_OPTIONS: `--require=${noise}`,
      };
      const { stdout, stderr } = start([mode, '--json', '--identity', identity], env);
      expect(() => JSON.parse(stdout), stdout + stderr).not.toThrow();
      expect(stderr).toContain('a package says hello');
      expect(stderr).not.toContain('executable file');
    },
  );
});

describe('with --json, a failure before any report', () => {
  const codesIn = (stdout: string): string[] =>
    JSON.parse(stdout).problems.map(({ code }: { code: string }) => code);

  it.each([
    ['status', 'E_NO_KEY'],
    ['history', 'E_NO_KEY'],
    ['status --hots a', 'E_INPUT'],
    ['stauts', 'E_INPUT'],
    ['deploy --hosts=', 'E_INPUT'],
    ['deploy --plan missing.json', 'E_FILE'],
  ])('of `%s` prints %s as JSON', (line, code) => {
    const { status, stdout, stderr } = start([...line.split(' '), '--json']);
    expect([status, codesIn(stdout), JSON.parse(stdout).outcome]).toEqual([1, [code], 'failed']);
    expect(stderr).not.toBe('');
  });

  it('of `compile` prints one document', () => {
    const words = [...program(), 'compile', '--json', '--cluster', 'missing.yaml'];
    const { status, stdout } = spawnSync(process.execPath, words, { cwd: home, encoding: 'utf8' });
    expect([status, codesIn(stdout)]).toEqual([1, ['E_FILE']]);
  });

  it('is not printed for a word of the program that `exec` runs', () => {
    const words = [...program(), 'exec', 'lsblk', '--json'];
    expect(spawnSync(process.execPath, words, { cwd: home, encoding: 'utf8' })).toMatchObject({
      status: 1,
      stdout: '',
    });
  });
});

describe('without an SSH key', () => {
  it('`deploy` fails with E_NO_KEY and says how to provide a key', () => {
    const { code, said } = command('deploy');
    expect([code, said.replaceAll(home, '~')]).toEqual([
      1,
      expect.stringMatching(/^E_NO_KEY No SSH key was found: .+\n.+--identity FILE`\.\n$/),
    ]);
    expect(said).not.toMatch(/^ {4}at /m);
  });

  it('`doctor` reports the missing key and still checks the local checkout', () => {
    const { code, said } = command('doctor');
    expect(code, said).toBe(2);
    expect(said).toContain('FAIL    here  private key: No SSH key was found: ');
    expect(said).toContain('cluster.yaml compiles to generated/: fresh');
    expect(said).not.toMatch(/^ {4}at /m);
  });
});

describe('--help', () => {
  it('lists every command that is not hidden', () => {
    const { code, said } = command('--help');
    const [, , described = '', named = ''] = said.split('\n\n');
    const listed = [
      ...(described.match(/(?<=^ {2})[a-z]+/gm) ?? []),
      ...(named.match(/(?<=, |. {2})[a-z]+(?=,|$)/gm) ?? []),
    ];
    const visible = COMMANDS.filter(({ group }) => group !== 'hidden').map(({ name }) => name);
    expect([code, listed.toSorted()]).toEqual([0, visible.toSorted()]);
    expect(listed.slice(0, 6)).toEqual(['init', 'compile', 'review', 'plan', 'deploy', 'status']);
    expect(listed).not.toContain('release-files');
  });

  it.each([[[]], [['status']]])('of %j says where the manual is', words => {
    expect(command(...words, '--help').said.match(/\S+\.md\b/g)).toEqual([
      '.github/actions/deploy/README.md',
      '.github/actions/deploy/docs/on-call.md',
    ]);
  });
});

describe('a machine that is down', () => {
  it.each([
    ['status', 1],
    ['plan', 1],
    ['deploy', 1],
    // It differs from what is declared, and that was the question.
    ['drift', 2],
  ])('makes `%s` exit with %i and name that machine', (mode, exit) => {
    const { private: key, public: hostKey } = keyPair();
    project.compile(`cluster: analytics
starrocks: { version: 3.3.18 }
master_host: 127.0.0.241
default_replication_num: 1
hosts:
  - { address: 127.0.0.241, ssh: { port: 1, host_key: ${JSON.stringify(hostKey.trim())} } }
`);
    project.commit('one machine');
    const identity = join(home, 'key');
    writeFileSync(identity, key, { mode: 0o600 });
    const { code, said } = command(
      mode,
      '--identity',
      identity,
      '--known-hosts',
      join(home, 'known_hosts'),
    );
    expect([code, said]).toEqual([
      exit,
      expect.stringContaining('[127.0.0.241]:1 cannot be reached over SSH'),
    ]);
  });
});

it('`repair VERB`, as the alerts spell it for npm, is that verb', () => {
  const direct = command('diagnose');
  expect([direct.said, command('repair', 'diagnose')]).toEqual([
    expect.stringContaining('E_NO_KEY'),
    direct,
  ]);
});
