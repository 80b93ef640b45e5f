import type { SqlConnection } from './client.ts';
import type { SqlRow } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';

/** Tasks of BEs that belong to a backup or a restore (TTaskType); both begin with snapshots. */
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
  // A user without REPOSITORY on SYSTEM or EXPORT on a table sees no job, but sees its tasks.
  if (backups.length === 0 && running.get('restore') === 0) {
    const tasks = await sql.query("SHOW PROC '/tasks'");
    for (const { TaskType: type = '', TotalNum: count } of tasks) {
      const kind = JOB_KIND_BY_TASK[type];
      if (kind !== undefined && Number(count) > 0) running.set(kind, 1);
    }
  }
  return new Map([...running].filter(([, count]) => count > 0));
}

/** @param job a row of SHOW BACKUP or SHOW RESTORE */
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
