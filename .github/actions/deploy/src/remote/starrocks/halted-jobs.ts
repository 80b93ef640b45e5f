import { sqlName } from '../../base/sql-name.ts';
import type { HaltedJob } from '../../planner/world/recovery-types.ts';
import type { SqlConnection } from './client.ts';
import { listUserDatabases } from './databases.ts';
import type { SqlRow } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';

/** Why StarRocks deactivates a view whose refresh keeps failing (MaterializedViewExceptions). */
const FAILED_REFRESHES = 'mv consecutive failures';

/**
 * Lists the jobs that failed writes halt for good: a routine load pauses at its first failure to begin a transaction
 * (RoutineLoadTaskScheduler), and a pipe or a materialized view after several. Lists only what the user may see.
 * @throws SqlFailure
 */
export async function readHaltedJobs(sql: SqlConnection): Promise<HaltedJob[]> {
  const list = (statement: string): Promise<SqlRow[]> =>
    sql.query(statement).catch(error => {
      if (error instanceof SqlFailure && error.kind === 'no-privilege') return [];
      throw error;
    });
  const jobs: HaltedJob[] = [];
  for (const { name: database } of await listUserDatabases(sql)) {
    const named = (name = ''): string => sqlName(database, name);
    for (const { Name: name, State: state } of await list(`SHOW ROUTINE LOAD FROM ${sqlName(database)}`))
      if (state === 'PAUSED')
        jobs.push({ kind: 'routine load', resume_statement: `RESUME ROUTINE LOAD FOR ${named(name)}` });
    for (const { PIPE_NAME: name, STATE: state } of await list(`SHOW PIPES FROM ${sqlName(database)}`))
      if (state === 'ERROR') jobs.push({ kind: 'pipe', resume_statement: `ALTER PIPE ${named(name)} RETRY ALL` });
    for (const { name, inactive_reason: reason } of await list(`SHOW MATERIALIZED VIEWS FROM ${sqlName(database)}`))
      if (reason?.includes(FAILED_REFRESHES))
        jobs.push({ kind: 'materialized view', resume_statement: `ALTER MATERIALIZED VIEW ${named(name)} ACTIVE` });
  }
  return jobs;
}
