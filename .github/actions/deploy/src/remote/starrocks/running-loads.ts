import { setTimeout as sleep } from 'node:timers/promises';
import { plural } from '#compiler/diagnostics/wording.ts';
import { BE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import type { SqlConnection } from './client.ts';
import { digitsOnly } from './replicas.ts';
import { emptyRowsOnNotFoundError } from './sql-failure.ts';

/**
 * The transaction states of the loads that a run waits for around a BE's restart. Committed loads need no wait: their
 * replicas are already chosen, and a majority of them is enough.
 */
const UNCOMMITTED = new Set(['PREPARE', 'PREPARED']);

/** Ids of the open transactions, by the id of their database. Each INSERT and each load is one. */
export type OpenTransactionIdsByDatabase = ReadonlyMap<string, readonly string[]>;

/**
 * Reads the ids of all uncommitted load transactions.
 * @param databases the ids of the databases to read; null for all
 */
export async function readOpenLoads(
  sql: SqlConnection,
  databases: readonly string[] | null,
): Promise<OpenTransactionIdsByDatabase> {
  const ids = databases ?? (await sql.query("SHOW PROC '/transactions'")).map(row => row['DbId'] ?? '');
  const found = new Map<string, string[]>();
  for (const id of ids) {
    // The database may have been dropped in the meantime.
    const rows = await sql.query(`SHOW PROC '/transactions/${digitsOnly(id)}/running'`).catch(emptyRowsOnNotFoundError);
    const open = rows.filter(row => UNCOMMITTED.has(row['TransactionStatus'] ?? ''));
    if (open.length > 0)
      found.set(
        id,
        open.map(row => row['TransactionId'] ?? ''),
      );
  }
  return found;
}

/** Lets the caller of a long operation receive its progress messages (`told`) and cancel it (`signal`). */
export interface ProgressAndAbortOptions {
  readonly told?: ((progress: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface Timing {
  readonly limitMs: number;
  /** The minimum wait. It lets a query that an FE has just planned reach its BEs, which finish it before they exit. */
  readonly leastMs: number;
  readonly pollMs: number;
}

/**
 * Waits for the loads that were already running when a BE was taken out of service or came back. A BE that shuts down
 * waits only for the loads that it coordinates, not for the others that write to it.
 */
export class RunningLoadsWaiter {
  readonly #timing: Timing;
  /** Ids of transactions that were still open when an earlier wait timed out. Waits for other BEs ignore them. */
  readonly #overdue = new Set<string>();

  constructor(timing: Timing = { limitMs: BE_STOP_SECONDS * 1000, leastMs: 1000, pollMs: 250 }) {
    this.#timing = timing;
  }

  /** Number of loads that still ran when their wait was over. */
  get overdue(): number {
    return this.#overdue.size;
  }

  /**
   * Waits until the loads that are open now have ended, or the time limit has passed.
   * @param read reads the open loads; it returns null if the leader does not answer
   */
  async wait(
    read: (databases: readonly string[] | null) => Promise<OpenTransactionIdsByDatabase | null>,
    { told, signal }: ProgressAndAbortOptions = {},
  ): Promise<void> {
    const { limitMs, leastMs, pollMs } = this.#timing;
    const began = performance.now();
    const isOver = () => performance.now() - began >= limitMs || signal?.aborted === true;
    let first = await read(null);
    while (first === null && !isOver()) first = await sleep(pollMs).then(() => read(null));
    let left = filterLoads(first ?? new Map(), id => !this.#overdue.has(id));
    while (left.size > 0 && !isOver()) {
      await sleep(pollMs);
      const before = new Set(idsOf(left));
      left = filterLoads((await read([...left.keys()])) ?? left, id => before.has(id));
      if (left.size > 0 && performance.now() - began >= leastMs) told?.(`${plural(idsOf(left).length, 'load')} left`);
    }
    if (signal?.aborted === true) return;
    for (const id of idsOf(left)) this.#overdue.add(id);
    await sleep(Math.max(0, began + leastMs - performance.now()));
  }
}

const idsOf = (loads: OpenTransactionIdsByDatabase): string[] => [...loads.values()].flat();

const filterLoads = (
  loads: OpenTransactionIdsByDatabase,
  isWanted: (id: string) => boolean,
): OpenTransactionIdsByDatabase =>
  new Map(
    [...loads].map(([database, ids]) => [database, ids.filter(isWanted)] as const).filter(([, ids]) => ids.length > 0),
  );
