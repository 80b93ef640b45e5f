import { shellLine } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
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
const ANSWER_MS = 5000;

/**
 * Lets the proxies delay writes. Each change is a command of its own beside the machine's session, because that is busy
 * while its FE stops.
 */
export class ProxyWriteDelay {
  readonly #connections: Pick<MachineConnections, 'exec'>;
  #hosts: readonly CompiledHost[] = [];
  /** The current delay; [] without one. */
  #words: readonly string[] = [];
  #renewal: NodeJS.Timeout | undefined;
  /** The newest command of each machine that has not ended, by its address. */
  readonly #commands = new Map<string, Promise<void>>();
  /** The machines whose last command in this delay has failed. Waiting for them would prolong the delay at the others. */
  readonly #failing = new Set<string>();
  /** Why a proxy did not delay writes, by its address. */
  readonly failures = new Map<string, string>();

  constructor(connections: Pick<MachineConnections, 'exec'>) {
    this.#connections = connections;
  }

  /**
   * Replaces the delay, which lasts until `end`. A proxy obeys 0.1 s after this has returned. Never throws.
   * @returns whether all these proxies obey
   */
  async set(hosts: readonly CompiledHost[], delayed: DelayedWrites): Promise<boolean> {
    const words = typeof delayed === 'string' ? [delayed] : ['tables', ...delayed.map(targetLine)];
    const isSame = this.#words.join() === words.join();
    if (this.#words.length === 0) this.#failing.clear();
    this.#hosts = hosts;
    this.#words = words;

    this.#renewal ??= setInterval(() => this.#renew(), RENEWAL_MS).unref();
    if (!isSame) await this.#tellAll(hosts);
    return hosts.every(({ address }) => !this.#failing.has(address));
  }

  async end(): Promise<void> {
    clearInterval(this.#renewal);
    this.#renewal = undefined;

    const hosts = this.#hosts;
    this.#hosts = [];
    this.#words = [];
    await this.#tellAll(hosts);
  }

  #renew(): void {
    for (const host of this.#hosts) if (!this.#commands.has(host.address)) void this.#tell(host);
  }

  async #tellAll(hosts: readonly CompiledHost[]): Promise<void> {
    const answers = hosts.map(host => {
      const answer = this.#tell(host);
      return this.#failing.has(host.address) ? null : answer;
    });
    await Promise.all(answers);
  }

  /** Sends the delay that holds when the machine's earlier commands have ended. */
  async #tell(host: CompiledHost): Promise<void> {
    const { address } = host;
    const sendCurrent = async (): Promise<void> => {
      const words = this.#words;
      try {
        await this.#send(host, words);
        this.#failing.delete(address);
      } catch (error) {
        this.#failing.add(address);
        if (words.length > 0) this.failures.set(address, errorMessageWithoutPeriod(error));
      }
    };

    const command = this.#commands.get(address)?.then(sendCurrent) ?? sendCurrent();
    this.#commands.set(address, command);
    await command;
    if (this.#commands.get(address) === command) this.#commands.delete(address);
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
