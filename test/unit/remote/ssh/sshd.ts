import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { describeUnless } from '../../../left-out.ts';

const program = '/usr/sbin/sshd';

/** sshd runs each command through the login shell of the user who runs the tests. */
function whySshdCannotServe(): string | null {
  if (!existsSync(program)) return `${program} is missing`;
  try {
    execFileSync(userInfo().shell || '/bin/sh', ['-c', 'exit 0'], { stdio: 'ignore' });
    return null;
  } catch {
    return 'this user has no login shell';
  }
}

/** Declares a suite against OpenSSH's own server. */
export const describeWithSshd = (name: string, tests: () => void): void =>
  describeUnless(whySshdCannotServe(), name, tests);

/** OpenSSH servers of the current user, on loopback ports of their own. */
export class Sshds {
  readonly user = userInfo().username;
  readonly folder = mkdtempSync(join(tmpdir(), 'sshd-'));
  readonly #logs = new Map<string, string>();
  readonly #running: ChildProcess[] = [];

  constructor() {
    // OpenSSH's own precondition when root starts it.
    if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true, mode: 0o755 });
    this.key('client');
    this.key('stranger');
  }

  /** Makes a key, once. */
  key(name: string, type = 'ed25519'): { readonly private: string; readonly public: string } {
    const file = join(this.folder, name);
    if (!existsSync(file))
      execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-C', '', '-f', file]);
    return {
      private: readFileSync(file, 'utf8'),
      public: readFileSync(`${file}.pub`, 'utf8').trim(),
    };
  }

  async start(
    name: string,
    ...settings: string[]
  ): Promise<{ readonly port: number; readonly hostKey: string }> {
    const hostKey = this.key(`host-${name}`).public;
    const port = await freePort();
    const authorized = join(this.folder, 'authorized_keys');
    writeFileSync(authorized, `${this.key('client').public}\n`, { mode: 0o600 });
    const config = join(this.folder, `${name}.conf`);
    writeFileSync(
      config,
      [
        `Port ${port}`,
        'ListenAddress 127.0.0.1',
        `HostKey ${join(this.folder, `host-${name}`)}`,
        'PermitUserRC no',
        'StrictModes no',
        'UsePAM no',
        'PidFile none',
        ...settings,
        // The first value of a setting counts.
        `AuthorizedKeysFile ${authorized}`,
        'PasswordAuthentication no',
        'PermitRootLogin prohibit-password',
        '',
      ].join('\n'),
    );
    const child = spawn(program, ['-D', '-e', '-f', config], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#running.push(child);
    await new Promise<void>((resolve, reject) => {
      let said = '';
      child.stderr?.on('data', chunk => {
        said += chunk;
        this.#logs.set(name, said);
        if (said.includes('Server listening')) resolve();
      });
      child.once('exit', () => reject(new Error(`sshd ended: ${said}`)));
    });
    return { port, hostKey };
  }

  /** Returns the lines that a server has logged so far. */
  log(name: string, pattern: RegExp): string[] {
    return (this.#logs.get(name) ?? '').split('\n').filter(line => pattern.test(line));
  }

  /** Signs a key for this user. @returns the settings of a server that takes only such certificates */
  certify(name: string): string[] {
    for (const one of [name, 'authority']) this.key(one);
    execFileSync(
      'ssh-keygen',
      ['-q', '-s', 'authority', '-I', name, '-n', this.user, `${name}.pub`],
      {
        cwd: this.folder,
      },
    );
    return ['AuthorizedKeysFile none', `TrustedUserCAKeys ${join(this.folder, 'authority.pub')}`];
  }

  /** Starts a server, and returns its entry for ~/.ssh/config, with which `ssh` needs no file of the real user. */
  async startJumpHost(name: string, key: string, ...settings: string[]): Promise<string> {
    const { port, hostKey } = await this.start(name, ...settings);
    const known = join(this.folder, `${name}.known`);
    writeFileSync(known, `[127.0.0.1]:${port} ${hostKey}\n`);
    return `Host ${name}
      HostName 127.0.0.1
      Port ${port}
      IdentityFile ${join(this.folder, key)}
      IdentityAgent none
      UserKnownHostsFile ${known}
      StrictHostKeyChecking yes\n`;
  }

  stop(): void {
    for (const child of this.#running) child.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

const listening = (server: Server): Promise<number> =>
  new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      if (address !== null && typeof address === 'object') resolve(address.port);
    });
  });

/** A port on which nothing listens. */
export async function freePort(): Promise<number> {
  const server = createServer();
  const port = await listening(server);
  await new Promise(resolve => server.close(resolve));
  return port;
}

/** A server that does with each connection what the test says. */
export async function tcpServer(
  serve: (socket: Socket) => void,
): Promise<{ readonly port: number; readonly stop: () => void }> {
  const sockets = new Set<Socket>();
  const server = createServer(socket => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    serve(socket);
  });
  const port = await listening(server);
  return {
    port,
    stop: () => {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

/** A way to a port that can be cut, or frozen as a dead network is. */
export async function proxyTo(target: number): Promise<{
  readonly port: number;
  readonly cut: () => void;
  readonly stop: () => void;
}> {
  const pairs: Socket[] = [];
  const { port, stop } = await tcpServer(socket => {
    const onwards = connect(target, '127.0.0.1');
    onwards.on('error', () => socket.destroy());
    onwards.on('close', () => socket.destroy());
    socket.on('close', () => onwards.destroy());
    socket.pipe(onwards).pipe(socket);
    pairs.push(socket);
  });
  const cut = () => {
    for (const socket of pairs.splice(0)) socket.resetAndDestroy();
  };
  return { port, cut, stop };
}
