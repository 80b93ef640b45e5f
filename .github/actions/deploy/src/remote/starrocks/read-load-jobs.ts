import { sqlName } from '../../base/sql-name.ts';
import type { LoadJob, LoadKind } from '../../planner/world/load-jobs.ts';
import type { SqlConnection } from './client.ts';
import { LIST_ROUTINE_LOADS, parseRoutineLoad } from './routine-load-rows.ts';
import type { SqlRow } from './rows.ts';

const PIPE_STATES: Readonly<Record<string, LoadJob['state']>> = {
  RUNNING: 'running',
  SUSPEND: 'by-hand',
  ERROR: 'failed',
};

function parsePipe(row: SqlRow): LoadJob {
  const { PIPE_ID: id = '', DATABASE_NAME: database = '', PIPE_NAME: name = '', STATE: state = '' } = row;
  return {
    kind: 'pipe',
    id,
    name: `${database}.${name}`,
    state: PIPE_STATES[state] ?? 'ended',
    reason: state === 'ERROR' ? 'its loads have failed' : '',
    resume_statement: `ALTER PIPE ${sqlName(database, name)} RETRY ALL`,
  };
}

/** Why StarRocks deactivates a view whose refresh keeps failing (MaterializedViewExceptions). */
const FAILED_REFRESHES = 'mv consecutive failures';

function parseView(row: SqlRow): LoadJob {
  const { MATERIALIZED_VIEW_ID: id = '', TABLE_SCHEMA: database = '', TABLE_NAME: name = '' } = row;
  const hasFailed = row['INACTIVE_REASON']?.includes(FAILED_REFRESHES) === true;
  return {
    kind: 'materialized view',
    id,
    name: `${database}.${name}`,
    state: row['IS_ACTIVE'] === 'true' ? 'running' : hasFailed ? 'failed' : 'by-hand',
    reason: hasFailed ? 'its refreshes have failed' : '',
    resume_statement: `ALTER MATERIALIZED VIEW ${sqlName(database, name)} ACTIVE`,
  };
}

const LISTINGS: Readonly<Record<LoadKind, readonly [statement: string, parse: (row: SqlRow) => LoadJob]>> = {
  'routine load': [LIST_ROUTINE_LOADS, parseRoutineLoad],
  pipe: ['SELECT PIPE_ID, DATABASE_NAME, PIPE_NAME, STATE FROM information_schema.pipes', parsePipe],
  'materialized view': [
    "SELECT MATERIALIZED_VIEW_ID, TABLE_SCHEMA, TABLE_NAME, IS_ACTIVE, INACTIVE_REASON FROM information_schema.materialized_views WHERE REFRESH_TYPE NOT IN ('MANUAL', 'ROLLUP', 'SYNC')",
    parseView,
  ],
};

/**
 * Lists the jobs of one kind in all databases. Of materialized views, it lists only those that the user may see.
 * @throws SqlFailure
 */
export async function readLoadJobs(sql: Pick<SqlConnection, 'query'>, kind: LoadKind): Promise<LoadJob[]> {
  const [statement, parse] = LISTINGS[kind];
  return (await sql.query(statement)).map(parse).toSorted((a, b) => Number(a.id) - Number(b.id));
}
