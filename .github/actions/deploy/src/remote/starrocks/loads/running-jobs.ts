import { setTimeout as sleep } from 'node:timers/promises';
import {
  type KnownOrUnknown,
  knownValue,
  mapKnown,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { BE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import { DeployError } from '../../../base/error.ts';
import {
  jobsRunningProblem,
  loadsText,
  sinceText,
} from '../../../planner/world/loads/jobs-running.ts';
import type { OpenTransaction } from '../../../planner/world/replicas/drain-facts.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  queryFeOrFailureReason,
  withStreamsToNodePort,
} from '../cluster-state.ts';
import type { Database } from '../databases.ts';
import { httpGet } from '../nodes/node-http.ts';
import type { SqlConnection } from '../session/client.ts';
import type { SqlRow } from '../session/rows.ts';
import { errorMessageWithoutPeriod, SqlFailure } from '../session/sql-failure.ts';
import { WRITE_CHECK_DATABASE } from '../write-check-tables.ts';
import { databasesOf, readOpenTransactions } from './open-transactions.ts';

/** The work that the restart of a BE or of the leader would set back. */
export interface RunningJobs {
  /** The numbers of jobs that show no transaction, such as backups and schema changes, by kind. */
  readonly counts: ReadonlyMap<string, number>;
  /** The transactions that still write, the oldest first; null if they are unread. */
  readonly loads: readonly OpenTransaction[] | null;
}

/** The loads that count as jobs. `long` is for a node that a blacklist keeps out of new loads before it stops. */
export type CountedLoads = 'long' | 'all';

/** A load is long once it has run for longer than a node takes to stop. */
export const isLongLoad = ({ age_seconds }: OpenTransaction): boolean =>
  age_seconds > BE_STOP_SECONDS;

/** Broker and Spark loads. Each has a transaction too, which tells an old load from a new one. */
const BATCH_LOAD = 'load';

/**
 * Patterns for the lines of the leader's /metrics page that count running jobs (MetricRepo.java). These cover all
 * databases, so one request is enough. `readWritingLoads` finds the loads.
 */
const JOB_METRICS: readonly (readonly [kind: string, sample: RegExp])[] = [
  ['schema change', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="SCHEMA_CHANGE").*\} (\d+)/],
  ['rollup', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="ROLLUP").*\} (\d+)/],
  [
    BATCH_LOAD,
    /^starrocks_fe_job\{(?=.*type="(?:BROKER|SPARK)")(?=.*state="(?:ETL|LOADING)").*\} (\d+)/,
  ],
];

const METRICS_BYTES = 16 * 2 ** 20;

/** Counts running jobs. Unknown if none is found, and the leader did not report every kind. */
export async function observeRunningJobs(
  leader: MachineRoute,
  { http_port, ...options }: FeQueryOptions & { readonly http_port: number },
  counted: CountedLoads,
): Promise<KnownOrUnknown<RunningJobs>> {
  const place = { host: leader.address, port: http_port, path: '/metrics' };
  const reading = withStreamsToNodePort(leader, http_port, options, async connect => {
    const { status, body } = await httpGet(await connect(), place, METRICS_BYTES);
    return status === 200 ? knownValue(body) : unknownWithReason(`/metrics answers with ${status}`);
  });

  const [metrics, backups] = await Promise.all([
    reading.catch(error => unknownWithReason(errorMessageWithoutPeriod(error))),
    queryFeOrFailureReason(leader, options, countRunningBackups),
  ]);
  const loads = await queryFeOrFailureReason(leader, options, sql =>
    readWritingLoads(sql, counted),
  );
  return combineJobs([mapKnown(metrics, countJobsInMetrics), backups], loads);
}

export function combineJobs(
  countedJobs: readonly KnownOrUnknown<ReadonlyMap<string, number>>[],
  loads: KnownOrUnknown<readonly OpenTransaction[]>,
): KnownOrUnknown<RunningJobs> {
  const counts = new Map(countedJobs.flatMap(part => (part.known ? [...part.value] : [])));
  if (loads.known) counts.delete(BATCH_LOAD);

  // A stop may pass loads, so they must not hide that other jobs are unread.
  const unread = [...countedJobs, loads].find(part => !part.known);
  if (unread?.known === false && counts.size === 0) return unread;
  return knownValue({ counts, loads: loads.known ? loads.value : null });
}

export function countJobsInMetrics(metrics: string): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const line of metrics.split('\n')) {
    for (const [kind, sample] of JOB_METRICS) {
      const count = Number(sample.exec(line)?.[1] ?? 0);
      if (count > 0) counts.set(kind, (counts.get(kind) ?? 0) + count);
    }
  }
  return counts;
}

/** A load may begin while a node stops, so waiting cannot protect one that is younger than this. */
const MOMENT_MS = 1000;

/**
 * Reads the loads that still write. A prepared transaction is in the journal and has its rows on the BEs, so it survives
 * every restart. A short load counts if it outlasts a moment, so that a stream of tiny INSERTs holds no restart back.
 */
export async function readWritingLoads(
  sql: SqlConnection,
  counted: CountedLoads,
  momentMs = MOMENT_MS,
): Promise<OpenTransaction[]> {
  const writing = (await readOpenTransactions(sql, null)).filter(load => !load.is_prepared);
  const loads = writing.filter(
    load => isLongLoad(load) || (counted === 'all' && isAwaitedByClient(load)),
  );
  if (loads.every(isLongLoad)) return loads;

  await sleep(momentMs);
  const ids = new Set(loads.map(({ id }) => id));
  return (await readOpenTransactions(sql, databasesOf(loads))).filter(
    ({ id, is_prepared }) => ids.has(id) && !is_prepared,
  );
}

export const isAwaitedByClient = ({ is_repeated, database }: OpenTransaction): boolean =>
  is_repeated !== true && ![STATISTICS_DATABASE, WRITE_CHECK_DATABASE].includes(database.name);

/**
 * Maps the types of BE tasks (TTaskType) to the job that they belong to. A restore also begins with MAKE_SNAPSHOT, and
 * counts as a backup during that phase.
 */
const JOB_KIND_BY_TASK: Readonly<Record<string, string>> = {
  MAKE_SNAPSHOT: 'backup',
  UPLOAD: 'backup',
  DOWNLOAD: 'restore',
  MOVE: 'restore',
};

/**
 * Counts the backups and restores that run now. The leader's metrics are wrong for that: a failed job counts there
 * until that FE restarts, and a job that began under another leader may not count at all.
 * @param sql a connection to the leader, because each FE answers SHOW RESTORE only with its own work
 */
export async function countRunningBackups(
  sql: SqlConnection,
): Promise<ReadonlyMap<string, number>> {
  const backups = await lastJobs(sql, 'SHOW BACKUP');
  const restores = await lastJobs(sql, 'SHOW RESTORE');
  const running = new Map([
    ['backup', backups?.filter(isJobRunning).length ?? 0],
    ['restore', restores?.filter(isJobRunning).length ?? 0],
  ]);

  // Fall back to the BEs' task counts if a list could not be read. A user without REPOSITORY on SYSTEM or EXPORT on a
  // table also sees tasks, but no jobs.
  const mayMissJobs =
    backups === null || restores === null || (backups.length === 0 && running.get('restore') === 0);
  if (mayMissJobs) {
    const tasks = await sql.query("SHOW PROC '/tasks'");
    for (const { TaskType: type = '', TotalNum: count } of tasks) {
      const kind = JOB_KIND_BY_TASK[type];
      if (kind !== undefined && Number(count) > 0) running.set(kind, running.get(kind) || 1);
    }
  }

  return new Map([...running].filter(([, count]) => count > 0));
}

/** Whether a row of SHOW BACKUP or SHOW RESTORE describes a job that has not ended. */
export const isJobRunning = (job: SqlRow): boolean =>
  job['State'] !== 'FINISHED' && job['State'] !== 'CANCELLED';

/** Returns the last job of each database; null if the statement fails. */
async function lastJobs(sql: SqlConnection, statement: string): Promise<readonly SqlRow[] | null> {
  try {
    return await sql.query(statement);
  } catch (error) {
    if (error instanceof SqlFailure) return null;
    throw error;
  }
}

/** Lets the caller of a long operation receive its progress messages (`onProgress`) and cancel it (`signal`). */
export interface ProgressAndAbortOptions {
  readonly onProgress?: ((progress: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Reads the open loads, or returns null if the leader does not answer. */
export type LoadsReader = (
  databases: readonly Database[] | null,
) => Promise<readonly OpenTransaction[] | null>;

interface Timing {
  readonly limitMs: number;
  /** The minimum wait. It lets a query that an FE has just planned reach its BEs, which finish it before they exit. */
  readonly minimumWaitMs: number;
  readonly pollMs: number;
}

/**
 * Waits for the loads that were already running when a BE was taken out of service or came back. A BE that shuts down
 * waits only for the loads that it coordinates, not for the others that write to it.
 */
export class RunningLoadsWaiter {
  readonly #timing: Timing;
  /** Transactions that were still open when an earlier wait timed out, by id. Waits for other BEs ignore them. */
  readonly #overdue = new Map<string, OpenTransaction>();
  /** Loads that began while a BE was away, and outlasted the wait after its return. */
  #loadsWithoutBackend: readonly OpenTransaction[] = [];
  #sawLoadAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    timing: Timing = { limitMs: BE_STOP_SECONDS * 1000, minimumWaitMs: 1000, pollMs: 250 },
  ) {
    this.#timing = timing;
  }

  /** The loads that still ran when their wait was over, as they were then. */
  get overdue(): readonly OpenTransaction[] {
    return [...this.#overdue.values()];
  }

  /** @param timeMs a time of `performance.now` */
  hasMetLoadSince(timeMs: number): boolean {
    return this.#sawLoadAtMs >= timeMs;
  }

  /** As `wait`, after a BE is back. No load fails if it outlasts this wait, because the next stop waits for it again. */
  async waitAfterReturn(read: LoadsReader, watcher?: ProgressAndAbortOptions): Promise<void> {
    const overdueBefore = new Set(this.#overdue.keys());
    await this.wait(read, watcher);

    const outlasting = this.overdue.filter(({ id }) => !overdueBefore.has(id));
    this.#loadsWithoutBackend = [...this.#loadsWithoutBackend, ...outlasting];
    for (const { id, is_prepared } of outlasting) if (!is_prepared) this.#overdue.delete(id);
  }

  /**
   * Returns the open loads that began without a BE, prepared or not: their commit will outdate its replicas. Returns []
   * once after the last one has ended, and null from then on.
   */
  async loadsWithoutBackend(read: LoadsReader): Promise<readonly OpenTransaction[] | null> {
    const before = this.#loadsWithoutBackend;
    if (before.length === 0) return null;

    const openIds = new Set(((await read(databasesOf(before))) ?? before).map(({ id }) => id));
    this.#loadsWithoutBackend = before.filter(({ id }) => openIds.has(id));
    return this.#loadsWithoutBackend;
  }

  /**
   * Waits until the loads that are open now have ended, or the time limit has passed.
   * @param protectedMs set if no load may be interrupted: the wait for those that still write may then last this long.
   * A prepared transaction has all its rows, so it needs no protection.
   * @throws DeployError E_JOBS_RUNNING if a protected load outlasts the wait
   */
  async wait(
    read: LoadsReader,
    { onProgress, signal }: ProgressAndAbortOptions = {},
    protectedMs?: number,
  ): Promise<void> {
    const { limitMs, minimumWaitMs, pollMs } = this.#timing;
    const beganAtMs = performance.now();
    const elapsedMs = () => performance.now() - beganAtMs;
    const isOver = () => elapsedMs() >= limitMs || signal?.aborted === true;
    const since = sinceText(Date.now());
    const refusal = (loads: string) =>
      new DeployError(jobsRunningProblem(loads, Math.round(elapsedMs() / 1000)));

    let initial = await read(null);
    while (initial === null && !isOver()) initial = await sleep(pollMs).then(() => read(null));

    if (initial === null && protectedMs !== undefined && signal?.aborted !== true)
      throw refusal('any loads that the leader did not show');

    const isProtected = ({ is_prepared }: OpenTransaction): boolean =>
      protectedMs !== undefined && !is_prepared;
    const isAwaited = (load: OpenTransaction): boolean =>
      !isOver() ||
      (isProtected(load) && elapsedMs() < (protectedMs ?? 0) && signal?.aborted !== true);

    let pending = (initial ?? []).filter(load => isProtected(load) || !this.#overdue.has(load.id));
    if (pending.length > 0) this.#sawLoadAtMs = performance.now();
    while (pending.some(isAwaited)) {
      // A load that has lasted long is not asked about as often.
      await sleep(Math.min(Math.max(pollMs, elapsedMs() / 4), 8 * pollMs));
      const pendingIds = new Set(pending.map(({ id }) => id));
      pending = ((await read(databasesOf(pending))) ?? pending).filter(({ id }) =>
        pendingIds.has(id),
      );

      const [oldest] = pending;
      if (oldest !== undefined && elapsedMs() >= minimumWaitMs)
        onProgress?.(
          `${plural(pending.length, 'load')} left, the oldest ${oldest.label} in ${oldest.database.name} ${since}`,
        );
    }
    if (signal?.aborted === true) return;

    const unfinished = pending.filter(isProtected);
    if (unfinished.length > 0) throw refusal(loadsText(unfinished));

    for (const load of pending) this.#overdue.set(load.id, load);
    await sleep(Math.max(0, minimumWaitMs - elapsedMs()));
  }
}
