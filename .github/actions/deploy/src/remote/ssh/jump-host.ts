import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { lastWordsOf } from './last-words.ts';
import {
  ProxyFailure,
  type ProxyWait,
  SURVIVE_CTRL_C,
  streamOfProxy,
  waitForProxy,
} from './proxy-process.ts';
import { askOpenSsh, outsideRepository, type SshSettings, sshConfigOptions } from './ssh-config.ts';

/** Runs "$@" until this program ends, even by SIGKILL, which closes standard input. Then removes the folder $0. */
const WHILE_WE_RUN = `${SURVIVE_CTRL_C}
exec 3<&0
(trap '' HUP TERM; read -r _ <&3; kill $$; rm -f "$0/socket"; rmdir "$0") >/dev/null 2>&1 &
exec "$@" </dev/null 3<&-`;

/** OpenSSH's words for reason 2 of a refused channel. */
const OPENSSH_CONNECT_FAILED = /^connect failed/;

const POLL_MS = 20;

/** The path of a socket has room for about 100 bytes, and `ssh` reads some characters in it as tokens. */
const folderForSockets = (): string => (/^[\w/.-]{1,58}$/.test(tmpdir()) ? tmpdir() : '/tmp');

/** Returns the arguments with which `ssh` logs in to the last host of a ProxyJump, through the others. */
function loginArguments(proxyJump: string): string[] {
  const hops = proxyJump.split(',');
  const [, user, host = '', port] =
    /^(?:(.*)@)?\[?(.*?)\]?(?::(\d+))?$/.exec(hops.pop() ?? '') ?? [];

  return [
    ...(hops.length === 0 ? [] : ['-J', hops.join()]),
    ...(user === undefined ? [] : ['-l', user]),
    ...(port === undefined ? [] : ['-p', port]),
    '--',
    host,
  ];
}

const forwardArguments = ({ hostName, port }: SshSettings): string[] => [
  '-W',
  `[${hostName}]:${port}`,
];

/** @param settings the output of `ssh -G` for the jump host */
function masterOptions(settings: string, silenceSeconds: number): string[] {
  const hasEarlierHop = /^proxy(jump|command) /m.test(settings);

  return [
    // This limit would also run while an earlier hop asks the person.
    ...(hasEarlierHop ? [] : [`ConnectTimeout=${Math.ceil(silenceSeconds)}`]),
    'ControlMaster=yes',
    'ControlPersist=no',
    'ClearAllForwardings=yes',
    'LogLevel=INFO',
    `ServerAliveInterval=${Math.ceil(silenceSeconds)}`,
  ].flatMap(option => ['-o', option]);
}

/** Starts a hop with a login of its own. OpenSSH for Windows cannot share one. */
export const startUnsharedJump = (
  proxyJump: string,
  to: SshSettings,
): ChildProcessWithoutNullStreams =>
  spawn(
    'ssh',
    [...sshConfigOptions(), ...forwardArguments(to), ...loginArguments(proxyJump)],
    outsideRepository(),
  );

/** The jump host has tried to connect to the machine, and has failed. */
export class OnwardFailure extends ProxyFailure {}

/** A login of OpenSSH to a jump host (a ControlMaster), which carries the streams to all machines behind it. */
export class JumpHostLogin {
  readonly #arguments: readonly string[];
  /** null if the login is the person's own. */
  readonly #master: ChildProcessWithoutNullStreams | null;

  private constructor(args: readonly string[], master: ChildProcessWithoutNullStreams | null) {
    this.#arguments = args;
    this.#master = master;
  }

  /**
   * Logs in until this program ends, unless the person has a shared login open.
   * @param silenceSeconds how long the jump host may take to answer; `wait` may also cover a person's typing
   * @throws ProxyFailure
   */
  static async open(
    proxyJump: string,
    silenceSeconds: number,
    wait: ProxyWait,
  ): Promise<JumpHostLogin> {
    // Without -N, `ssh -G` fails for an entry with ForkAfterAuthentication.
    const settings = (await askOpenSsh(['-GN', ...loginArguments(proxyJump)]))?.stdout ?? '';
    // An `ssh` that forks would outlive this program. OpenSSH before 8.7 rejects this option.
    const foreground = /^forkafterauthentication yes/m.test(settings)
      ? ['-o', 'ForkAfterAuthentication=no']
      : [];
    const login = [...foreground, ...loginArguments(proxyJump)];

    const hasSharedLogin = (await askOpenSsh(['-O', 'check', ...login]))?.failure === null;
    if (hasSharedLogin) return new JumpHostLogin([...sshConfigOptions(), ...login], null);

    const folder = await mkdtemp(join(folderForSockets(), 'starrocks-ha-')).catch(
      ({ message }: Error) => {
        throw new ProxyFailure(message);
      },
    );
    const socket = join(folder, 'socket');
    const options = masterOptions(settings, silenceSeconds);
    const words = ['ssh', ...sshConfigOptions(), '-N', '-S', socket, ...options, ...login];
    const master = spawn('/bin/sh', ['-c', WHILE_WE_RUN, folder, ...words], outsideRepository());

    let poll: NodeJS.Timeout | undefined;
    const listens = new Promise<void>(resolve => {
      poll = setInterval(() => existsSync(socket) && resolve(), POLL_MS);
    });
    await waitForProxy(master, listens, wait).finally(() => clearInterval(poll));

    master.unref();
    for (const pipe of [master.stdin, master.stdout, master.stderr]) {
      if (pipe instanceof Socket) pipe.unref();
    }
    master.stderr.setMaxListeners(0);

    // Without the ProxyCommand, `ssh` would try a login of its own once the socket is gone.
    return new JumpHostLogin(
      ['-F', '/dev/null', '-S', socket, '-o', 'ProxyCommand=false', 'jump-host'],
      master,
    );
  }

  /** Calls `listener` when a login of this program has ended. */
  onEnd(listener: () => void): void {
    this.#master?.once('exit', listener);
  }

  /** Opens a stream to a machine's SSH server. @throws ProxyFailure */
  async streamTo(machine: SshSettings, wait: ProxyWait): Promise<Duplex> {
    // Only the master hears why the jump host opens no channel.
    let masterOutput = '';
    const collectOutput = (chunk: Buffer) => {
      masterOutput += chunk;
    };
    this.#master?.stderr.on('data', collectOutput);

    try {
      // This `ssh` asks nothing, and would end at Ctrl-C whatever it inherits. So it gets no terminal.
      const options = { ...outsideRepository(), detached: true };
      return await streamOfProxy(
        spawn('ssh', [...forwardArguments(machine), ...this.#arguments], options),
        wait,
      );
    } catch (error) {
      const reasons = new Set(masterOutput.match(/(?<=open failed: ).*/g));
      const [reason] = reasons;
      // The master does not name the machine. Several reasons belong to several machines, and so does any reason
      // while this request is still unanswered.
      if (reason === undefined || !/open refused by peer/.test(String(error))) throw error;
      if (reasons.size > 1) throw new ProxyFailure([...reasons].map(lastWordsOf).join(', or '));
      throw OPENSSH_CONNECT_FAILED.test(reason)
        ? new OnwardFailure(reason)
        : new ProxyFailure(reason);
    } finally {
      this.#master?.stderr.off('data', collectOutput);
    }
  }
}
