import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import type { Duplex } from 'node:stream';
import { Semaphore } from '../../base/async-limits.ts';
import { JumpHostLogin, startUnsharedJump } from './jump-host.ts';
import { ProxyFailure, type ProxyWait, startProxyCommand, streamOfProxy } from './proxy-process.ts';
import { expandSshTokens, type SshSettings } from './ssh-config.ts';

/** Runs a proxy's first login, during which the proxy may ask the person for a second factor. */
export type AttendProxy = <T>(
  name: string,
  wait: ProxyWait,
  login: (wait: ProxyWait) => Promise<T>,
) => Promise<T>;

/** The ProxyCommand would hand over a connected socket, which Node.js cannot receive. */
export class FdpassFailure extends ProxyFailure {}

/** sshd begins to drop connections when ten logins are under way (MaxStartups). */
const PARALLEL_STARTS = 8;

/** Names a machine's proxy; null if it has none. Leaves out the text of a command, which may hold a password. */
export function proxyNameOf({ proxyJump, proxyCommand }: SshSettings): string | null {
  if (proxyJump !== null) return `ProxyJump ${proxyJump}`;
  return proxyCommand === null ? null : 'the ProxyCommand';
}

/** Opens streams through the proxies of ~/.ssh/config, with as few logins and questions as each kind allows. */
export class SshProxies {
  readonly #attend: AttendProxy;
  readonly #jumpLogins = new Map<string, Promise<JumpHostLogin>>();
  readonly #provenJumps = new Set<string>();
  readonly #startSlots = new Semaphore(PARALLEL_STARTS);
  #firstStart: Promise<unknown> | null = null;

  constructor(attend: AttendProxy) {
    this.#attend = attend;
  }

  /** Opens a stream to the SSH server of a machine that has a proxy. @throws ProxyFailure */
  async streamTo(machine: SshSettings, wait: ProxyWait): Promise<Duplex> {
    const { proxyJump, proxyCommand, user } = machine;
    const name = proxyNameOf(machine) ?? '';

    if (proxyJump === null) {
      if (machine.proxyUseFdpass)
        throw new FdpassFailure('this program does not support ProxyUseFdpass');

      const command = expandSshTokens(proxyCommand ?? '', machine);
      if (command === null) {
        throw new ProxyFailure(
          `a shell would misread the user name ${user}, so write it there in place of %r`,
        );
      }
      return this.#start(name, () => startProxyCommand(command), wait);
    }

    const hops = expandSshTokens(proxyJump, machine) ?? proxyJump;
    if (process.platform === 'win32')
      return this.#start(name, () => startUnsharedJump(hops, machine), wait);

    const login = await (this.#jumpLogins.get(hops) ?? this.#logIn(name, hops, wait));
    return login.streamTo(machine, wait);
  }

  /** A login that has never worked is not repeated for the next machine: wrong logins get an address banned. */
  #logIn(name: string, hops: string, wait: ProxyWait): Promise<JumpHostLogin> {
    const login = this.#attend(name, wait, attended =>
      JumpHostLogin.open(hops, wait.limitSeconds, attended),
    );
    const forget = () => this.#jumpLogins.delete(hops);
    this.#jumpLogins.set(hops, login);

    login.then(
      openLogin => {
        this.#provenJumps.add(hops);
        openLogin.onEnd(forget);
      },
      () => this.#provenJumps.has(hops) && forget(),
    );

    return login;
  }

  /** The first proxy runs alone, so that the others find the session for which it has asked the person. */
  async #start(
    name: string,
    start: () => ChildProcessWithoutNullStreams,
    wait: ProxyWait,
  ): Promise<Duplex> {
    if (this.#firstStart !== null) {
      await this.#firstStart;
      return this.#startSlots.run(() => streamOfProxy(start(), wait));
    }

    const stream = this.#attend(name, wait, attended => streamOfProxy(start(), attended));
    this.#firstStart = stream.catch(() => undefined);
    return stream;
  }
}
