import { shellLine } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { Semaphore } from '../../../base/async-limits.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import { errorMessageWithoutPeriod } from '../../starrocks/session/sql-failure.ts';
import type { MachineConnections } from '../session/connections.ts';
import delayWritesScript from './delay-writes.sh';

/** The target of a load. Without a table, it stands for all tables of the database. */
export interface LoadTarget {
  readonly database: string;
  readonly table?: string;
}

/** The proxies delay new Stream Loads into these tables, all new Stream Loads, or all writes that need the leader. */
export type DelayedWrites = readonly LoadTarget[] | 'loads' | 'writes';

/** A delay ends by itself after this time, so that a run that dies does not keep the clients waiting. */
const LEASE_SECONDS = 20;
const RENEWAL_MS = 5000;
/** A machine that does not answer must not prolong the delay at the others. */
const ANSWER_MS = 5000;

/**
 * Lets the proxies delay writes. Each change is a command of its own beside the machine's session, because that is busy
 * while its FE stops.
 */
export class ProxyWriteDelay {
  readonly #connections: Pick<MachineConnections, 'exec'>;
  readonly #oneAtATime = new Semaphore(1);
  #current: { readonly hosts: readonly CompiledHost[]; readonly words: string[] } | null = null;
  #renewal: NodeJS.Timeout | undefined;
  /** Why a proxy did not delay writes, by its address. */
  readonly failures = new Map<string, string>();

  constructor(connections: Pick<MachineConnections, 'exec'>) {
    this.#connections = connections;
  }

  /** Replaces the delay, which lasts until `end`. A proxy obeys 0.1 s after this has returned. Never throws. */
  async set(hosts: readonly CompiledHost[], delayed: DelayedWrites): Promise<void> {
    const words = typeof delayed === 'string' ? [delayed] : ['tables', ...delayed.map(targetLine)];
    const isSame = this.#current?.words.join() === words.join();
    this.#current = { hosts, words };
    if (isSame) return;

    this.#renewal ??= setInterval(() => void this.#sendCurrent(), RENEWAL_MS).unref();
    await this.#sendCurrent();
  }

  async end(): Promise<void> {
    clearInterval(this.#renewal);
    this.#renewal = undefined;

    const hosts = this.#current?.hosts ?? [];
    this.#current = null;
    await this.#oneAtATime.run(() => Promise.allSettled(hosts.map(host => this.#send(host, []))));
  }

  #sendCurrent(): Promise<unknown> {
    return this.#oneAtATime.run(() => {
      const { hosts = [], words = [] } = this.#current ?? {};
      const sendTo = (host: CompiledHost) =>
        this.#send(host, words).catch(error =>
          this.failures.set(host.address, errorMessageWithoutPeriod(error)),
        );
      return Promise.all(hosts.map(sendTo));
    });
  }

  async #send(host: CompiledHost, words: readonly string[]): Promise<void> {
    const script = ['sh', '-c', minifyScript(delayWritesScript), 'sh'];
    const command = shellLine([...script, host.deploy_dir, String(LEASE_SECONDS), ...words]);

    const { exitCode, stderr } = await this.#connections.exec(host, command, ANSWER_MS);
    if (exitCode !== 0) throw new Error(stderr.trim().split('\n').at(-1));
  }
}

const targetLine = ({ database, table = '' }: LoadTarget): string =>
  `${encodeURIComponent(database)}/${encodeURIComponent(table)}`;
