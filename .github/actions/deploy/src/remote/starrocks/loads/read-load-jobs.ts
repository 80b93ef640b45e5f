import type { StoppedView } from '#compiler/health/health-check.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { LoadJob, LoadKind } from '../../../planner/world/loads/load-jobs.ts';
import type { SqlRow } from '../session/rows.ts';
import { causeIn, LIST_ROUTINE_LOADS, parseRoutineLoad } from './routine-load-rows.ts';

const PIPE_STATES: Readonly<Record<string, LoadJob['state']>> = {
  RUNNING: 'running',
  SUSPEND: 'by-hand',
  FINISHED: 'ended',
};

function parsePipe(row: SqlRow): LoadJob {
  const {
    PIPE_ID: id = '',
    DATABASE_NAME: database = '',
    PIPE_NAME: name = '',
    STATE: state = '',
  } = row;
  return {
    kind: 'pipe',
    id,
    name: `${database}.${name}`,
    state: PIPE_STATES[state] ?? 'failed',
    reason: state in PIPE_STATES ? '' : `its state is ${state}`,
    resume_statement: `ALTER PIPE ${sqlName(database, name)} RETRY ALL`,
  };
}

/** The reason after ALTER MATERIALIZED VIEW … INACTIVE (AlterJobMgr.MANUAL_INACTIVE_MV_REASON). */
const DEACTIVATED_BY_HAND = 'user use alter materialized view set status to inactive';

const causeOrNone = (text = ''): string =>
  (text !== 'NULL' && causeIn(text)) || 'StarRocks shows no reason';

function parseView(row: SqlRow): LoadJob {
  const { MATERIALIZED_VIEW_ID: id = '', TABLE_SCHEMA: database = '', TABLE_NAME: name = '' } = row;
  const isActive = row['IS_ACTIVE'] === 'true';
  const reason = row['INACTIVE_REASON'];
  const inactiveState = reason === DEACTIVATED_BY_HAND ? 'by-hand' : 'failed';

  return {
    kind: 'materialized view',
    id,
    name: `${database}.${name}`,
    state: isActive ? 'running' : inactiveState,
    reason: isActive ? '' : causeOrNone(reason),
    resume_statement: `ALTER MATERIALIZED VIEW ${sqlName(database, name)} ACTIVE`,
  };
}

interface Listing {
  readonly statement: string;
  readonly parse: (row: SqlRow) => LoadJob;
}

/** Each lists the jobs of all databases. StarRocks leaves out the materialized views that the user may not see. */
export const LOAD_LISTINGS: Readonly<Record<LoadKind, Listing>> = {
  'routine load': { statement: LIST_ROUTINE_LOADS, parse: parseRoutineLoad },
  pipe: {
    statement: 'SELECT PIPE_ID, DATABASE_NAME, PIPE_NAME, STATE FROM information_schema.pipes',
    parse: parsePipe,
  },
  'materialized view': {
    statement:
      "SELECT MATERIALIZED_VIEW_ID, TABLE_SCHEMA, TABLE_NAME, IS_ACTIVE, INACTIVE_REASON FROM information_schema.materialized_views WHERE REFRESH_TYPE NOT IN ('MANUAL', 'ROLLUP', 'SYNC')",
    parse: parseView,
  },
};

/** The health check also reads the views that only a person or a scheduler refreshes. */
export const LIST_VIEW_REFRESHES =
  "SELECT TABLE_SCHEMA, TABLE_NAME, IS_ACTIVE, INACTIVE_REASON, LAST_REFRESH_STATE, LAST_REFRESH_ERROR_MESSAGE FROM information_schema.materialized_views WHERE REFRESH_TYPE NOT IN ('ROLLUP', 'SYNC')";

/** Returns the views that are inactive, or whose last refresh has failed, by name. */
export const parseStoppedViews = (rows: readonly SqlRow[]): StoppedView[] =>
  rows
    .flatMap((row): StoppedView[] => {
      const { name, state, reason } = parseView(row);
      if (state !== 'running') return [{ name, state: 'inactive', reason }];
      if (row['LAST_REFRESH_STATE'] !== 'FAILED') return [];
      return [{ name, state: 'failed', reason: causeOrNone(row['LAST_REFRESH_ERROR_MESSAGE']) }];
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
