import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { $ } from 'zx';
import { freePlace, Sandbox } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { asDeclaredOn, deployedOn } from './result-sentences.ts';

/** `npm start` as a person types it; its machines are 127.0.0.31 and the next ones. */
let temporary: string;
let running: Started | null = null;

beforeAll(() => {
  temporary = mkdtempSync(join(tmpdir(), 'starrocks-ha-start-'));
});

afterEach(() => {
  running?.signal('SIGKILL');
  running = null;
});

afterAll(() => {
  rmSync(temporary, { recursive: true, force: true });
});

const environment = (): NodeJS.ProcessEnv => ({
  ...process.env,
  TMPDIR: temporary,
  NO_COLOR: '1',
  // npm itself leaves a cache in TMPDIR.
  NODE_DISABLE_COMPILE_CACHE: '1',
});

/** Runs in its own process group, as a program in a terminal does. */
class Started {
  readonly #child;
  readonly ended: Promise<number | null>;
  said = '';

  constructor(...args: string[]) {
    this.#child = spawn('npm', ['start', ...args], {
      env: environment(),
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    });
    this.#child.stdout.on('data', chunk => (this.said += chunk));
    this.#child.stderr.on('data', chunk => (this.said += chunk));
    this.ended = new Promise(resolve => this.#child.once('close', resolve));
  }

  /** Signals the whole group, as a terminal does at Ctrl-C. */
  signal(name: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, name);
  }

  /** Waits for this text. @throws Error with all output if the process ends first */
  async says(text: string): Promise<void> {
    const told = new Promise<void>(resolve => {
      this.#child.stdout.on('data', () => this.said.includes(text) && resolve());
    });
    const over = this.ended.then(() => {
      throw new Error(this.said);
    });
    await Promise.race([told, over]);
  }
}

const start = (...args: string[]): Started => {
  running = new Started(...args);
  return running;
};

/** Finds what the sandbox left. Each of its processes has the folder in its environment or arguments. */
function left(): string[] {
  const processes = readdirSync('/proc').filter(name => {
    if (!/^\d+$/.test(name)) return false;
    try {
      return ['environ', 'cmdline'].some(file =>
        readFileSync(join('/proc', name, file), 'utf8').includes(temporary),
      );
    } catch {
      return false;
    }
  });
  return [...processes, ...readdirSync(temporary)];
}

/** Reads the table below a heading, which looks like that of MySQL's client. Returns its rows by column name. */
function table(said: string, heading: string): Record<string, string>[] {
  const lines = said
    .slice(said.indexOf(`\n${heading}\n`))
    .split('\n')
    .slice(2);
  const drawn = lines.slice(
    0,
    lines.findIndex(line => !/^[|+]/.test(line)),
  );
  const [names = [], ...rows] = drawn
    .filter(line => line.startsWith('|'))
    .map(line =>
      line
        .split('|')
        .slice(1, -1)
        .map(cell => cell.trim()),
    );
  return rows.map(row => Object.fromEntries(names.map((name, index) => [name, row[index] ?? ''])));
}

const addresses = [31, 32, 33, 34].map(last => `127.0.0.${last}`);

describe('npm start', () => {
  independentTests();

  it('deploys a demo of three machines, adds a fourth, prints the node tables, and cleans up', async () => {
    const program = start();
    expect([await program.ended, program.said]).toEqual([
      0,
      expect.stringContaining('stopped and removed'),
    ]);
    const frontends = table(program.said, 'SHOW FRONTENDS');
    const backends = table(program.said, 'SHOW BACKENDS');
    expect(frontends.map(row => row['IP']).sort()).toEqual(addresses);
    expect(frontends.map(row => row['Role']).sort()).toEqual([
      'FOLLOWER',
      'FOLLOWER',
      'FOLLOWER',
      'LEADER',
    ]);
    for (const row of frontends) {
      expect(row).toMatchObject({
        QueryPort: '9030',
        Join: 'true',
        Alive: 'true',
        Version: expect.stringMatching(/^4\.1\./),
      });
      expect(Number(row['ReplayedJournalId'])).toBeGreaterThan(0);
    }
    expect(backends.map(row => row['IP']).sort()).toEqual(addresses);
    for (const row of backends)
      expect(row).toMatchObject({ BackendId: expect.stringMatching(/^\d+$/), Alive: 'true' });
    const [first, second] = program.said.split('2. One more machine');
    expect(first).toContain(asDeclaredOn(3));
    expect(second).toContain(deployedOn('sandbox', 4, 4));
    await expect.poll(left).toEqual([]);
  });

  it('-- --keep leaves the demo cluster running, its printed commands work, and Ctrl-C removes everything', async () => {
    const program = start('--', '--keep');
    await program.says('-u root -p');
    const login = { host: '127.0.0.31', port: 9030, user: 'root' };
    await expect(createConnection(login)).rejects.toThrow('Access denied');
    const client = await createConnection({
      ...login,
      password: /-u root -p(\w+)/.exec(program.said)?.[1] ?? '',
    });
    const [rows] = await client.query('SHOW FRONTENDS');
    await expect(client.query('SHOW DATABASES')).rejects.toThrow('this StarRocks is simulated');
    client.destroy();
    expect(rows).toHaveLength(4);
    const advice = program.said.split('\n').filter(line => /^ {2}(cd|npm run) /.test(line));
    expect(advice.slice(1)).toEqual(['  npm run status', '  npm run compile', '  npm run deploy']);
    const ownCluster = readFileSync('generated/cluster.json', 'utf8');
    const followed = await $({
      quiet: true,
      nothrow: true,
      env: environment(),
    })`sh -ec ${advice.join('\n')}`;
    expect([followed.exitCode, followed.stdout]).toEqual([
      0,
      expect.stringContaining('4 FEs and 4 BEs'),
    ]);
    expect(readFileSync('generated/cluster.json', 'utf8')).toBe(ownCluster);
    expect(left()).not.toEqual([]);
    program.signal('SIGINT');
    await program.ended;
    expect(program.said).toContain('Everything is stopped and removed.');
    await expect.poll(left).toEqual([]);
  });
});

describe('the demo sandbox of `npm start`', () => {
  independentTests();

  /** No other test has hosts there. */
  const network = '127.0.77';

  it('uses free addresses beside other sandboxes, and other ports if a program listens on all addresses', async () => {
    const servers = await Promise.all(
      [31, 71, 111, 151, 191].map(async last => {
        const server = createServer();
        await new Promise<void>(done => server.listen(9030, `${network}.${last}`, done));
        return server;
      }),
    );
    const taken = await freePlace(4, network);
    servers[1]?.close();
    const beside = await freePlace(4, network);
    for (const server of servers) server.close();
    expect([taken, beside]).toEqual([
      { first: 31, shift: 100 },
      { first: 71, shift: 0 },
    ]);
  });

  it('hides the StarRocks processes of this machine, which would make a deploy refuse', async () => {
    const [, pattern = ''] =
      /grep -lE '([^']+)' \/proc/.exec(
        readFileSync('.github/actions/deploy/src/remote/machine/observation/observe.sh', 'utf8'),
      ) ?? [];
    const sandbox = await Sandbox.start({ hosts: 1, network, hidesOthers: true });
    // With the whole name in this command, the stories beside this one would take its shell for an FE.
    const write = 'printf com.starrocks.%s StarRocksFE >process';
    const found = async (more: string) =>
      (await sandbox.host(0).run(`${write}; grep -lE '${more}' process`)).stdout;
    expect([await found(pattern), await found('com.*FE')]).toEqual(['', 'process\n']);
    await sandbox.stop();
  });
});
