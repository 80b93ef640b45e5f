import type { SqlConnection } from './client.ts';
import { type FeQueryOptions, type MachineRoute, queryFeOrNull, withStreamsToNodePort } from './cluster-state.ts';
import { httpGet } from './http-get.ts';
import type { SqlRow } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';

/** Numbers of running jobs that the restart of a BE or of the leader would set back, by kind. */
export type RunningJobs = ReadonlyMap<string, number>;

/**
 * Patterns for the lines of the leader's /metrics page that count running jobs (MetricRepo.java). These cover all
 * databases, so one request is enough. Stream loads and INSERTs are left out: they are short, and on a busy cluster
 * some always run.
 */
const JOB_METRICS: readonly (readonly [kind: string, sample: RegExp])[] = [
  ['schema change', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="SCHEMA_CHANGE").*\} (\d+)/],
  ['rollup', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="ROLLUP").*\} (\d+)/],
  ['load', /^starrocks_fe_job\{(?=.*type="(?:BROKER|SPARK)")(?=.*state="(?:ETL|LOADING)").*\} (\d+)/],
];

const METRICS_BYTES = 16 * 2 ** 20;

/** Counts running jobs. Leaves out a kind that the leader does not report, for example if its metrics need a login. */
export async function observeRunningJobs(
  leader: MachineRoute,
  { http_port, ...options }: FeQueryOptions & { readonly http_port: number },
): Promise<RunningJobs> {
  const place = { host: leader.address, port: http_port, path: '/metrics' };
  const metrics = withStreamsToNodePort(leader, http_port, options, async connect => {
    const { status, body } = await httpGet(await connect(), place, METRICS_BYTES);
    return status === 200 ? body : '';
  });
  const [text, copied] = await Promise.all([
    metrics.catch(() => ''),
    queryFeOrNull(leader, options, countRunningBackups),
  ]);
  return new Map([...countJobsInMetrics(text), ...(copied ?? [])]);
}

export function countJobsInMetrics(metrics: string): RunningJobs {
  const found = new Map<string, number>();
  for (const line of metrics.split('\n')) {
    for (const [kind, sample] of JOB_METRICS) {
      const count = Number(sample.exec(line)?.[1] ?? 0);
      if (count > 0) found.set(kind, (found.get(kind) ?? 0) + count);
    }
  }
  return found;
}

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
export async function countRunningBackups(sql: SqlConnection): Promise<ReadonlyMap<string, number>> {
  const backups = await lastJobs(sql, 'SHOW BACKUP');
  const restores = await lastJobs(sql, 'SHOW RESTORE');
  const running = new Map([
    ['backup', backups.filter(isJobRunning).length],
    ['restore', restores.filter(isJobRunning).length],
  ]);
  // Fall back to the BEs' task counts: a user without REPOSITORY on SYSTEM or EXPORT on a table sees tasks, but no
  // jobs.
  if (backups.length === 0 && running.get('restore') === 0) {
    const tasks = await sql.query("SHOW PROC '/tasks'");
    for (const { TaskType: type = '', TotalNum: count } of tasks) {
      const kind = JOB_KIND_BY_TASK[type];
      if (kind !== undefined && Number(count) > 0) running.set(kind, 1);
    }
  }
  return new Map([...running].filter(([, count]) => count > 0));
}

/** Whether a row of SHOW BACKUP or SHOW RESTORE describes a job that has not ended. */
export const isJobRunning = (job: SqlRow): boolean => job['State'] !== 'FINISHED' && job['State'] !== 'CANCELLED';

/** Returns the last job of each database; none if the statement fails. */
async function lastJobs(sql: SqlConnection, statement: string): Promise<readonly SqlRow[]> {
  try {
    return await sql.query(statement);
  } catch (error) {
    if (error instanceof SqlFailure) return [];
    throw error;
  }
}
