import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { connect as tcp } from 'node:net';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { DeployError, type Problem } from '#deploy/base/error.ts';
import {
  openSshConnection,
  type SshConnection,
  type SshConnectOptions,
} from '#deploy/remote/ssh/connection.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { Keyring, type SshCredentials } from '#deploy/remote/ssh/credentials.ts';
import { fetchHostKey } from '#deploy/remote/ssh/host-key.ts';
import { keyFingerprint } from '#deploy/remote/ssh/known-hosts.ts';
import { loginKeyFromSshAgent, PrivateKeyFile } from '#deploy/remote/ssh/login-key.ts';
import { isPortClosed } from '#deploy/remote/ssh/tcp.ts';
import { lockedKey } from '../../../e2e/locked-key.ts';
import { SshAgent } from '../../../sandbox/ssh-agent.ts';
import { problemOf } from '../../problem-of.ts';
import { describeWithSshd, freePort, proxyTo, Sshds, tcpServer } from './sshd.ts';

const limits = { timeoutMs: 10_000, maxBytes: 2 ** 20 };

describeWithSshd('a connection to a real sshd', () => {
  let sshds: Sshds;
  let there: { readonly port: number; readonly hostKey: string };
  const open: SshConnection[] = [];
  const agents: SshAgent[] = [];
  const blob = (text: string): Buffer => Buffer.from(text.split(' ')[1] ?? '', 'base64');
  /** ssh-agent with the keys of these names. */
  const withAgent = (...names: readonly string[]): Keyring => {
    const agent = new SshAgent(...names.map(name => sshds.key(name).private));
    agents.push(agent);
    return new Keyring(
      names.map(name => loginKeyFromSshAgent(agent.socket, blob(sshds.key(name).public))),
    );
  };
  const strangers = (count: number) =>
    Array.from({ length: count }, (_, index) => `stranger-${index}`);

  beforeAll(async () => {
    sshds = new Sshds();
    there = await sshds.start('plain');
  });
  afterAll(() => {
    for (const connection of open) connection.close();
    for (const agent of agents) agent.stop();
    sshds.stop();
  });

  const options = (more: Partial<SshConnectOptions> = {}): SshConnectOptions => ({
    credentials: { privateKey: sshds.key('client').private, passphrase: null },
    knownHosts: [],
    counters: newSshCounters(),
    signal: new AbortController().signal,
    bastionConnections: new Map(),
    limitSeconds: 10,
    ...more,
  });
  type Access = Parameters<typeof openSshConnection>[0];
  const access = (more: Partial<Access> = {}): Access => ({
    address: '10.0.0.1',
    host: '127.0.0.1',
    port: there.port,
    user: sshds.user,
    sudo: false,
    host_key: there.hostKey,
    bastion: null,
    ...more,
  });
  async function connected(
    more: Partial<Access> = {},
    also: Partial<SshConnectOptions> = {},
  ): Promise<SshConnection> {
    const connection = await openSshConnection(access(more), options(also));
    open.push(connection);
    return connection;
  }

  it('runs a command and returns its exit code, stdout and stderr', async () => {
    const connection = await connected();
    expect(await connection.exec('echo out; echo é 漢 >&2; exit 7', limits)).toEqual({
      exitCode: 7,
      stdout: 'out\n',
      stderr: 'é 漢\n',
    });
  });

  it('returns the complete output of a command, even 3 MB', async () => {
    const connection = await connected();
    const { stdout } = await connection.exec('head -c 3000000 /dev/zero | tr "\\0" x', {
      ...limits,
      maxBytes: 4e6,
    });
    expect(stdout.length).toBe(3_000_000);
  });

  it('returns no exit code for a command that a signal killed', async () => {
    const connection = await connected();
    expect((await connection.exec('kill -KILL $$', limits)).exitCode).toBeNull();
  });

  it('offers the post-quantum key exchange first if Node has it, and only strong ones after it', async () => {
    await connected(
      await sshds
        .start('talkative', 'LogLevel DEBUG2')
        .then(({ port, hostKey }) => ({ port, host_key: hostKey })),
    );
    const offered = () =>
      sshds
        .log('talkative', /KEX algorithms: .*ext-info-c/)[0]
        ?.match(/: (\S+),ext-info-c/)?.[1]
        ?.split(',');
    await expect
      .poll(offered)
      .toEqual([
        ...('encapsulate' in crypto ? ['mlkem768x25519-sha256'] : []),
        'curve25519-sha256',
        'curve25519-sha256@libssh.org',
        'ecdh-sha2-nistp256',
        'ecdh-sha2-nistp384',
        'ecdh-sha2-nistp521',
        'diffie-hellman-group16-sha512',
        'diffie-hellman-group14-sha256',
      ]);
  });

  it.each(['rsa', 'ecdsa'])('logs in with the %s key of a workflow', async type => {
    const credentials = { privateKey: sshds.key(`secret-${type}`, type).private, passphrase: null };
    const { port, hostKey } = await sshds.start(
      `takes-${type}`,
      `AuthorizedKeysFile ${sshds.folder}/secret-${type}.pub`,
    );
    const connection = await connected({ port, host_key: hostKey }, { credentials });
    expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
  });

  it('logs in to a server that wants two keys', async () => {
    const keys = `AuthorizedKeysFile ${sshds.folder}/client.pub ${sshds.folder}/stranger.pub`;
    const { port, hostKey } = await sshds.start(
      'two-keys',
      keys,
      'AuthenticationMethods publickey,publickey',
    );
    const connection = await connected(
      { port, host_key: hostKey },
      { credentials: withAgent('client', 'stranger') },
    );
    expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
  });

  it('counts connections, commands and forwards', async () => {
    const counters = newSshCounters();
    const connection = await connected({}, { counters });
    await connection.exec('true', limits);
    await connection.exec('true', limits);
    (await connection.forward('127.0.0.1', there.port)).destroy();
    expect(counters).toEqual({
      connections: 1,
      exchanges: 2,
      forwards: 1,
      requestsByOperation: {},
    });
  });

  it("runs many commands without Node's warning about leaking listeners", async () => {
    const warnings: string[] = [];
    const hear = (warning: Error) => void warnings.push(warning.message);
    // sshd may still count the closed sessions of one round when the next begins, and by default allows only ten.
    const roomy = await sshds.start('roomy', 'MaxSessions 18');
    process.on('warning', hear);
    const connection = await connected({ port: roomy.port, host_key: roomy.hostKey });
    for (let round = 0; round < 3; round += 1) {
      await Promise.all(Array.from({ length: 6 }, () => connection.exec('true', limits)));
    }
    process.off('warning', hear);
    expect(warnings).toEqual([]);
  });

  it('fails with a MaxSessions hint if the server accepts the login but opens no session', async () => {
    const shy = await sshds.start('shy', 'MaxSessions 0');
    const connection = await connected({ port: shy.port, host_key: shy.hostKey });
    for (const work of [connection.exec('true', limits), connection.open('true')]) {
      const refused = await problemOf(work);
      expect(refused).toMatchObject({ code: 'E_SSH_CHANNEL', host: '10.0.0.1' });
      expect(refused.message).toMatch(
        /^10\.0\.0\.1 accepts the login but runs no command: .*open failed/,
      );
      expect(refused.hint).toContain('MaxSessions');
    }
  });

  describe('whose server refuses the login', () => {
    const place =
      'into ~/.ssh/authorized_keys of that user on that machine, or correct `ssh.user`.';
    const inTerminal = '`--identity FILE` chooses another key.';
    const refused = async (credentials: SshCredentials): Promise<Problem> => {
      const { message, ...rest } = await problemOf(connected({}, { credentials }));
      const start = `[127.0.0.1]:${there.port} does not let ${sshds.user} in with `;
      expect(message.slice(0, start.length)).toBe(start);
      return { ...rest, message: message.slice(start.length) };
    };

    it('names the key by its fingerprint, and in a terminal also by its file', async () => {
      const { private: privateKey, public: text } = sshds.key('stranger');
      const mark = keyFingerprint(blob(text));
      const common = { code: 'E_AUTH', host: '10.0.0.1', step: 'connect' };
      expect(await refused({ privateKey, passphrase: null })).toEqual({
        ...common,
        message: `the key of this run (${mark}).`,
        hint: `Put its public key ${place}`,
      });
      const own = new PrivateKeyFile('/home/ada/.ssh/id_rsa', privateKey, null, async () => null);
      expect(await refused(new Keyring([own]))).toEqual({
        ...common,
        message: `the key in /home/ada/.ssh/id_rsa (${mark}).`,
        hint: `Put its public key ${place} ${inTerminal}`,
      });
    });

    it('says how many keys ssh-agent offered', async () => {
      const hint = `Put the public key of one of them ${place} ${inTerminal}`;
      const message = 'the 2 keys in ssh-agent.';
      expect(await refused(withAgent('stranger-1', 'stranger-2'))).toMatchObject({
        code: 'E_AUTH',
        message,
        hint,
      });
    });

    it('names keys that `ssh` could use but this program cannot', async () => {
      const { keys } = withAgent('stranger');
      expect(await refused(new Keyring(keys, ['the certificate in ssh-agent']))).toMatchObject({
        message: 'the key in ssh-agent.',
        hint: `Put its public key ${place} \`ssh\` may log in with the certificate in ssh-agent, but this program cannot. ${inTerminal}`,
      });
    });

    it('says what ssh-agent answered when it did not sign', async () => {
      const gone = withAgent('client');
      agents.pop()?.stop();
      expect(await refused(gone)).toMatchObject({
        code: 'E_AUTH',
        message: 'the key in ssh-agent: Failed to connect to agent.',
        hint: expect.stringMatching(/^The machine knows this key\. Load it with `ssh-add FILE`/),
      });
    });
  });

  it('logs in with whichever ssh-agent key the server accepts, also through a bastion', async () => {
    const gate = { host: '127.0.0.1', port: there.port, user: sshds.user, host_key: there.hostKey };
    const connection = await connected(
      { bastion: gate },
      { credentials: withAgent('stranger', 'client') },
    );
    expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
  });

  it.each(['rsa', 'ecdsa'])(
    'logs in with an %s key from ssh-agent or a file, with and without a passphrase',
    async type => {
      const known = await sshds.start(type);
      const key = sshds.key(`client-${type}`, type);
      appendFileSync(join(sshds.folder, 'authorized_keys'), `${key.public}\n`);
      const locked = new PrivateKeyFile(
        'locked',
        lockedKey(key.private, 'a secret'),
        null,
        async () => 'a secret',
      );
      const open = new PrivateKeyFile('open', key.private, null, async () => null);
      for (const own of [...withAgent(`client-${type}`).keys, open, locked]) {
        const credentials = new Keyring([own]);
        const connection = await connected(
          { port: known.port, host_key: known.hostKey },
          { credentials },
        );
        expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
      }
    },
  );

  describe("with more keys than the server's MaxAuthTries", () => {
    it('tries the remaining keys in a second login, and starts with the working key on other machines', async () => {
      const counters = newSshCounters();
      const credentials = withAgent(...strangers(7), 'client');
      const hosts = await Promise.all(
        [1, 2, 3, 4].map(() => connected({}, { credentials, counters })),
      );
      for (const host of hosts) expect((await host.exec('echo in', limits)).stdout).toBe('in\n');
      expect(counters.connections).toBe(5);
    });

    it('stops before the server refuses this address, and says how to choose a key', async () => {
      const strict = await sshds.start('strict', 'MaxAuthTries 2');
      const counters = newSshCounters();
      const credentials = withAgent(...strangers(7), 'client');
      const refused = await problemOf(
        connected({ port: strict.port, host_key: strict.hostKey }, { credentials, counters }),
      );
      expect(refused).toMatchObject({ code: 'E_AUTH', host: '10.0.0.1', step: 'connect' });
      expect(refused.message).toContain(
        'with the 8 keys in ssh-agent: its server stopped after 6 of them.',
      );
      expect(refused.hint).toMatch(/^Choose the right key with `--identity FILE`/);
      expect(counters.connections).toBe(3);
    });
  });

  describe('with a key that has a passphrase', () => {
    const asked = vi.fn<() => Promise<string | null>>();
    beforeEach(() => void asked.mockReset());
    const locked = (name: string): PrivateKeyFile =>
      new PrivateKeyFile(
        `/home/ada/.ssh/${name}`,
        lockedKey(sshds.key(name).private, 'a secret'),
        null,
        asked,
      );

    it('asks for the passphrase once for all machines that accept the key', async () => {
      asked.mockResolvedValue('a secret');
      const credentials = new Keyring([locked('stranger'), locked('client')]);
      const hosts = await Promise.all([1, 2, 3].map(() => connected({}, { credentials })));
      for (const host of hosts) expect((await host.exec('echo in', limits)).stdout).toBe('in\n');
      expect(asked).toHaveBeenCalledTimes(1);
    });

    it('does not ask for the passphrase if another key logs in', async () => {
      const credentials = new Keyring([
        locked('stranger'),
        ...withAgent('client').keys,
        locked('client'),
      ]);
      await connected({}, { credentials });
      expect(asked).not.toHaveBeenCalled();
    });

    it('goes on with the next key if nobody gives the passphrase, and says at the end what was missing', async () => {
      asked.mockResolvedValue(null);
      const refused = await problemOf(
        connected({}, { credentials: new Keyring([locked('client'), locked('stranger')]) }),
      );
      expect(refused).toMatchObject({ code: 'E_AUTH' });
      expect(refused.message).toMatch(
        /: the passphrase of \/home\/ada\/\.ssh\/client is missing\.$/,
      );
      const both = new Keyring([locked('client'), ...withAgent('client').keys]);
      expect(
        (await (await connected({}, { credentials: both })).exec('echo in', limits)).stdout,
      ).toBe('in\n');
    });

    it('asks for the passphrase first if the public key cannot be read without it', async () => {
      asked.mockResolvedValue('a secret');
      const old = join(sshds.folder, 'old');
      execFileSync('ssh-keygen', ['-q', '-t', 'rsa', '-m', 'PEM', '-N', 'a secret', '-f', old]);
      const key = new PrivateKeyFile(old, readFileSync(old, 'utf8'), null, asked);
      const refused = await problemOf(connected({}, { credentials: new Keyring([key]) }));
      expect([refused.code, asked.mock.calls.length]).toEqual(['E_AUTH', 1]);
      expect(key.publicKey).toEqual(blob(readFileSync(`${old}.pub`, 'utf8')));
    });
  });

  it('fails with E_KEY_FORMAT and names the machine if the private key is invalid', async () => {
    expect(
      await problemOf(connected({}, { credentials: { privateKey: 'nonsense', passphrase: null } })),
    ).toMatchObject({
      code: 'E_KEY_FORMAT',
      host: '10.0.0.1',
    });
  });

  it('fails before the login if the host key is unknown or has changed', async () => {
    expect(await problemOf(connected({ host_key: null }))).toMatchObject({
      code: 'E_HOST_KEY_UNKNOWN',
      host: '10.0.0.1',
      step: 'connect',
    });
    const other = sshds.key('another').public;
    expect(await problemOf(connected({ host_key: other }))).toMatchObject({
      code: 'E_HOST_KEY_CHANGED',
      host: '10.0.0.1',
    });
  });

  it('fails with E_SSH_ALGORITHMS if the server has no host key of the pinned type', async () => {
    const counters = newSshCounters();
    const { code } = await problemOf(
      connected({ host_key: sshds.key('rsa-host', 'rsa').public }, { counters }),
    );
    expect(code).toBe('E_SSH_ALGORITHMS');
    expect(counters.connections).toBe(1);
  });

  it('accepts a host key that is pinned by the fingerprint of the fetched key', async () => {
    const { blob } = await fetchHostKey({ host: '127.0.0.1', port: there.port }, 10);
    expect(blob.toString('base64')).toBe(there.hostKey.split(' ')[1]);
    const connection = await connected({ host_key: keyFingerprint(blob) });
    expect((await connection.exec('true', limits)).exitCode).toBe(0);
  });

  it('retries a closed port, and then reports the machine as unreachable', async () => {
    const counters = newSshCounters();
    const refused = await problemOf(connected({ port: await freePort() }, { counters }));
    expect(refused).toMatchObject({ code: 'E_UNREACHABLE', host: '10.0.0.1', step: 'connect' });
    expect(refused.message).toContain('ECONNREFUSED');
    expect(counters.connections).toBe(4);
  });

  it('times out if the server accepts the TCP connection and sends nothing', async () => {
    const silent = await tcpServer(() => undefined);
    const refused = await problemOf(connected({ port: silent.port }, { limitSeconds: 0.3 }));
    expect(refused).toMatchObject({ code: 'E_SSH_TIMEOUT', host: '10.0.0.1' });
    expect(
      (await problemOf(fetchHostKey({ host: '127.0.0.1', port: silent.port }, 0.3))).code,
    ).toBe('E_UNREACHABLE');
    silent.stop();
  });

  it('starts a second login if the first one stalls, long before the timeout', async () => {
    let logins = 0;
    const lossy = await tcpServer(socket => {
      logins += 1;
      if (logins > 1) socket.pipe(tcp(there.port, '127.0.0.1')).pipe(socket);
    });
    const connection = await connected({ port: lossy.port }, { limitSeconds: 8 });
    expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
    expect(logins).toBe(2);
    connection.close();
    lossy.stop();
  });

  it.each([
    ['at once', (): string => ''],
    ['after its greeting', (): string => 'SSH-2.0-OpenSSH_9.2\r\n'],
  ])(
    'retries a server that hangs up %s, and then reports the early hang-up',
    async (_, greeting) => {
      const rude = await tcpServer(socket => socket.end(greeting()));
      const counters = newSshCounters();
      const refused = await problemOf(connected({ port: rude.port }, { counters }));
      expect(refused).toMatchObject({ code: 'E_CONNECTION_REFUSED_EARLY', host: '10.0.0.1' });
      expect(counters.connections).toBe(4);
      expect((await problemOf(fetchHostKey({ host: '127.0.0.1', port: rude.port }, 5))).code).toBe(
        'E_UNREACHABLE',
      );
      rude.stop();
    },
  );

  it('retries a server that answers "Not allowed at this time" until it accepts the login', async () => {
    let refusals = 0;
    const strict = await tcpServer(socket => {
      refusals += 1;
      if (refusals > 5) socket.pipe(tcp(there.port, '127.0.0.1')).pipe(socket);
      else socket.end('Not allowed at this time\r\n');
    });
    const connection = await connected({ port: strict.port });
    expect((await connection.exec('echo in', limits)).stdout).toBe('in\n');
    expect(refusals).toBe(6);
    connection.close();
    strict.stop();
  });

  it('quotes a server that keeps refusing logins, and hints at PerSourcePenalties and MaxStartups', async () => {
    const strict = await tcpServer(socket => socket.end('Not allowed at this time\r\n'));
    const clock = vi
      .spyOn(performance, 'now')
      .mockReturnValueOnce(0)
      .mockReturnValueOnce(29_000)
      .mockReturnValue(31_000);
    const refused = await problemOf(connected({ port: strict.port }));
    expect(clock).toHaveBeenCalledTimes(3);
    clock.mockRestore();
    expect(refused).toMatchObject({ code: 'E_CONNECTION_REFUSED_EARLY', host: '10.0.0.1' });
    expect(refused.message).toContain(
      'before the login was done: it says "Not allowed at this time".',
    );
    expect(refused.hint).toMatch(/PerSourcePenalties.+MaxStartups/);
    const silent = await problemOf(fetchHostKey({ host: '127.0.0.1', port: strict.port }, 5));
    expect(silent.message).toContain('shows no host key: it says "Not allowed at this time".');
    strict.stop();
  });

  it('aborts pending and new logins at once when the run is cancelled', async () => {
    const silent = await tcpServer(() => undefined);
    const cancel = new AbortController();
    const login = problemOf(
      connected({ port: silent.port }, { signal: cancel.signal, limitSeconds: 60 }),
    );
    cancel.abort();
    expect((await login).code).toBe('E_CANCELLED');
    expect((await problemOf(connected({}, { signal: cancel.signal }))).code).toBe('E_CANCELLED');
    silent.stop();
  });

  it('fails a command that takes too long or prints too much, and stays usable', async () => {
    const connection = await connected();
    expect((await problemOf(connection.exec('sleep 30', { ...limits, timeoutMs: 200 }))).code).toBe(
      'E_SSH_TIMEOUT',
    );
    expect((await problemOf(connection.exec('yes', { ...limits, maxBytes: 1000 }))).code).toBe(
      'E_SSH_OUTPUT',
    );
    expect((await connection.exec('echo fine', limits)).stdout).toBe('fine\n');
  });

  describe('that is cut', () => {
    it('fails every command and closes every stream, and the error names the machine', async () => {
      const way = await proxyTo(there.port);
      const connection = await connected({ port: way.port });
      const { stream } = await connection.open('echo up; cat');
      await once(stream, 'data');
      const running = problemOf(connection.exec('echo begun; sleep 30', limits));
      const closed = new Promise<void>(resolve => void stream.once('close', resolve));
      way.cut();
      expect(await running).toMatchObject({ code: 'E_CONNECTION_LOST', host: '10.0.0.1' });
      await closed;
      expect((await problemOf(connection.exec('true', limits))).code).toBe('E_CONNECTION_LOST');
      expect((await problemOf(connection.open('true'))).code).toBe('E_CONNECTION_LOST');
      expect(
        isPortClosed(await connection.forward('127.0.0.1', 1).catch((error: unknown) => error)),
      ).toBe(false);
      connection.close();
      way.stop();
    });

    it('fails every port forward from that moment on with E_CONNECTION_LOST', async () => {
      const way = await proxyTo(there.port);
      const connection = await connected({ port: way.port });
      const asked: Promise<string>[] = [];
      const ask = () =>
        connection.forward('127.0.0.1', there.port).then(
          stream => {
            stream.destroy();
            return 'open';
          },
          (error: unknown) => (error instanceof DeployError ? error.problem.code : String(error)),
        );
      await new Promise<void>(resolve => {
        // Whoever asks before what comes next, and between all that an end brings with it.
        const spin = () => {
          asked.push(ask());
          if (asked.length === 20) way.cut();
          if (asked.length < 300) setImmediate(spin);
          else resolve();
        };
        spin();
      });
      const codes = new Set(await Promise.all(asked));
      expect([...codes].filter(code => code !== 'open')).toEqual(['E_CONNECTION_LOST']);
      way.stop();
    });

    it('leaves no command or port forward hanging that began at that moment', async () => {
      const way = await proxyTo(there.port);
      const connection = await connected({ port: way.port });
      const begun = [
        problemOf(connection.exec('true', limits)),
        problemOf(connection.open('cat')),
        connection.forward('127.0.0.1', there.port).catch(() => 'refused'),
      ];
      way.cut();
      await Promise.all(begun.map(one => one.catch(() => undefined)));
      expect((await problemOf(connection.exec('true', limits))).code).toBe('E_CONNECTION_LOST');
      way.stop();
    });
  });

  it('is reported as lost if the server is silent for twice the timeout', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const connection = await connected();
    const { stream } = await connection.open('echo $PPID; cat');
    const server = Number(String(await once(stream, 'data')));
    process.kill(server, 'SIGSTOP');
    try {
      let over = false;
      const running = problemOf(connection.exec('true', limits)).finally(() => {
        over = true;
      });
      const after = async (seconds: number) => {
        vi.advanceTimersByTime(seconds * 1000);
        await turn();
        return over;
      };
      expect(await after(19)).toBe(false);
      await after(1);
      expect(await running).toMatchObject({ code: 'E_CONNECTION_LOST', host: '10.0.0.1' });
      expect((await problemOf(connection.open('true'))).code).toBe('E_CONNECTION_LOST');
    } finally {
      process.kill(server, 'SIGKILL');
      vi.useRealTimers();
    }
  });

  it('recognises a port forward that fails because the target port is closed', async () => {
    const connection = await connected();
    const refusal = await connection
      .forward('127.0.0.1', await freePort())
      .catch((error: unknown) => error);
    expect(refusal).toMatchObject({ reason: 2 });
    expect(isPortClosed(refusal)).toBe(true);
  });

  it('runs a large script as one argument of sh -c', async () => {
    const connection = await connected();
    const script = `${'# padding\n'.repeat(6000)}echo "$1"`;
    const { stdout } = await connection.exec(`sh -c '${script}' sh 'a b'`, limits);
    expect(stdout).toBe('a b\n');
  });

  describe('through a bastion', () => {
    const bastion = (port: number, more: object = {}) => ({
      host: '127.0.0.1',
      port,
      user: sshds.user,
      host_key: null,
      ...more,
    });

    it('shares one bastion connection between all hosts behind it', async () => {
      const gate = await sshds.start('gate');
      const counters = newSshCounters();
      const bastions = new Map();
      const through = { bastion: bastion(gate.port, { host_key: gate.hostKey }) };
      const hosts = await Promise.all(
        [1, 2, 3].map(() => connected(through, { counters, bastionConnections: bastions })),
      );
      const said = await Promise.all(hosts.map(host => host.exec('echo there', limits)));
      expect(said.map(one => one.stdout)).toEqual(['there\n', 'there\n', 'there\n']);
      expect(counters.connections).toBe(4);
      expect(bastions.size).toBe(1);
    });

    it('reconnects to the bastion after that connection was lost', async () => {
      const gate = await sshds.start('fragile');
      const way = await proxyTo(gate.port);
      const bastions = new Map();
      const through = { bastion: bastion(way.port, { host_key: gate.hostKey }) };
      const first = await connected(through, { bastionConnections: bastions });
      const running = problemOf(first.exec('sleep 30', limits));
      way.cut();
      expect((await running).code).toBe('E_CONNECTION_LOST');
      const second = await connected(through, { bastionConnections: bastions });
      expect((await second.exec('echo again', limits)).stdout).toBe('again\n');
      way.stop();
    });

    it('ends an open command when the machine behind the bastion hangs up', async () => {
      const gate = await sshds.start('steady');
      const way = await proxyTo(there.port);
      const connection = await connected({
        port: way.port,
        bastion: bastion(gate.port, { host_key: gate.hostKey }),
      });
      const { stream } = await connection.open('cat');
      stream.resume();
      way.cut();
      await expect.poll(() => stream.readableEnded).toBe(true);
      way.stop();
    });

    it('names the machine and the bastion if the bastion fails, and does not cache the failure', async () => {
      const bastions = new Map();
      const gate = await sshds.start('locked', 'AllowTcpForwarding no');
      const untrusted = await problemOf(
        connected({ bastion: bastion(gate.port) }, { bastionConnections: bastions }),
      );
      expect(untrusted).toMatchObject({ code: 'E_HOST_KEY_UNKNOWN', host: '10.0.0.1' });
      expect(untrusted.message).toContain(`bastion [127.0.0.1]:${gate.port}`);
      expect(bastions.size).toBe(0);
      const through = { bastion: bastion(gate.port, { host_key: gate.hostKey }) };
      const forbidden = await problemOf(connected(through, { bastionConnections: bastions }));
      expect(forbidden).toMatchObject({ code: 'E_UNREACHABLE', host: '10.0.0.1' });
      expect(forbidden.hint).toContain('AllowTcpForwarding');
    });

    it('times out if the target behind the bastion hangs', async () => {
      const gate = await sshds.start('patient');
      const silent = await tcpServer(() => undefined);
      const through = {
        port: silent.port,
        bastion: bastion(gate.port, { host_key: gate.hostKey }),
      };
      const bastions = new Map();
      await connected({ bastion: through.bastion }, { bastionConnections: bastions });
      const refused = await problemOf(
        connected(through, { bastionConnections: bastions, limitSeconds: 0.3 }),
      );
      expect(refused).toMatchObject({ code: 'E_SSH_TIMEOUT', host: '10.0.0.1' });
      silent.stop();
    });
  });

  it('retries and logs in if the server drops it because of MaxStartups', async () => {
    const narrow = await sshds.start('narrow', 'MaxStartups 1:100:1');
    const counters = newSshCounters();
    const hosts = await Promise.all(
      [1, 2].map(() => connected({ port: narrow.port, host_key: narrow.hostKey }, { counters })),
    );
    for (const host of hosts) expect((await host.exec('true', limits)).exitCode).toBe(0);
    expect(counters.connections).toBeGreaterThanOrEqual(2);
  });

  it('leaves no process behind on the machine once it is closed', async () => {
    const connection = await connected();
    const { stream } = await connection.open('echo $$; cat');
    const [chunk] = (await once(stream, 'data')) as [Buffer];
    const pid = chunk.toString().trim();
    const closed = new Promise<void>(resolve => void stream.once('close', resolve));
    stream.end();
    await closed;
    expect(() => execFileSync('kill', ['-0', pid], { stdio: 'ignore' })).toThrow();
    connection.close();
  });

  it('releases its socket on close, even if the machine no longer answers', async () => {
    let freeze = (): void => undefined;
    let closed: Promise<void> = Promise.resolve();
    const way = await tcpServer(socket => {
      const onwards = tcp(there.port, '127.0.0.1');
      socket.pipe(onwards).pipe(socket);
      freeze = () => {
        socket.unpipe();
        onwards.unpipe();
        // What is written to a socket that was let go of breaks it.
        const tries = setInterval(() => socket.write('x'), 50);
        closed = new Promise(resolve => void socket.once('close', resolve)).then(() =>
          clearInterval(tries),
        );
      };
    });
    const connection = await connected({ port: way.port });
    freeze();
    connection.close();
    await closed;
    way.stop();
  });
});
