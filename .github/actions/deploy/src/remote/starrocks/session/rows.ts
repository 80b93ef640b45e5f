import { shortIpv6 } from '#compiler/contract/address.ts';
import { DeployError } from '../../../base/error.ts';
import { parseStarRocksTime } from '../../../planner/world/nodes/member-rows.ts';
import {
  type BackendRow,
  type FrontendRow,
  IPV4_MAPPED_PREFIX,
} from '../../../planner/world/nodes/status-rows.ts';

/** A row as text, with the columns in the order of the answer. */
export type SqlRow = Readonly<Record<string, string>>;

/** Finds columns by lower-case name, because their order and number differ between releases (3.5 put Id first). */
export class SqlRowReader {
  readonly #statement: string;
  readonly #row: SqlRow;

  constructor(statement: string, row: SqlRow) {
    this.#statement = statement;
    this.#row = row;
  }

  /** Releases differ in the case of some names. The exact name comes first, because a million rows may be read. */
  #valueOf(name: string): string | undefined {
    return (
      this.#row[name] ??
      Object.entries(this.#row).find(([column]) => column.toLowerCase() === name.toLowerCase())?.[1]
    );
  }

  text(name: string): string {
    const value = this.#valueOf(name);
    if (value === undefined)
      this.#unreadable(
        `has no column ${name}; it has ${Object.keys(this.#row).join(', ').toLowerCase()}`,
      );
    return value;
  }

  /** Returns a column's text, or `otherwise` if this release of StarRocks does not have the column. */
  textOr(name: string, otherwise: string): string {
    return this.#valueOf(name) ?? otherwise;
  }

  /** Returns a column's text; null for an absent value, which StarRocks prints as the word NULL or as nothing. */
  textOrNull(name: string): string | null {
    const value = this.text(name);
    return value === 'NULL' || value === '' ? null : value;
  }

  number(name: string): number {
    const value = this.text(name);
    if (!/^-?\d+$/.test(value))
      this.#unreadable(`has ${JSON.stringify(value)} in column ${name}, which is not a number`);
    return Number(value);
  }

  flag(name: string): boolean {
    const value = this.text(name).toLowerCase();
    // Reject any other word: reading it as false could make a living node look dead.
    if (value !== 'true' && value !== 'false') {
      this.#unreadable(
        `has ${JSON.stringify(value)} in column ${name}, which is neither true nor false`,
      );
    }
    return value === 'true';
  }

  role(): FrontendRow['role'] {
    const value = this.text('Role').toUpperCase();
    if (value !== 'LEADER' && value !== 'FOLLOWER' && value !== 'OBSERVER') {
      this.#unreadable(`has the role ${JSON.stringify(value)}`);
    }
    return value;
  }

  #unreadable(what: string): never {
    throw unreadableAnswerError(this.#statement, what);
  }
}

/**
 * Returns the error for a SQL result that cannot be parsed.
 * @param what a phrase that says what is wrong with the result, such as `has no column IP`
 */
export const unreadableAnswerError = (statement: string, what: string): DeployError =>
  new DeployError({
    code: 'E_SQL_COLUMNS',
    message: `The answer to ${statement} ${what}.`,
    hint: UNSUPPORTED_RELEASE_HINT,
  });

/** The hint for a SQL result whose format matches no supported release of StarRocks. */
export const UNSUPPORTED_RELEASE_HINT =
  'This tool supports StarRocks 2.5 to 4.x. If the cluster runs one of these releases, report a bug with its number.';

/**
 * Normalizes an IPv6 address. StarRocks keeps it as it was typed, or as Java prints it for a host name, and treats all
 * spellings as one (NetUtils.isSameIP).
 */
function hostOf(row: SqlRowReader): string {
  const host = row.text('IP');
  return host.startsWith(IPV4_MAPPED_PREFIX) ? host : (shortIpv6(host.replace(/%.*/, '')) ?? host);
}

function parseFrontend(raw: SqlRow): FrontendRow {
  const row = new SqlRowReader('SHOW FRONTENDS', raw);
  return {
    name: row.text('Name'),
    host: hostOf(row),
    edit_log_port: row.number('EditLogPort'),
    query_port: row.number('QueryPort'),
    role: row.role(),
    cluster_id: row.text('ClusterId'),
    join: row.flag('Join'),
    alive: row.flag('Alive'),
    replayed_journal_id: row.number('ReplayedJournalId'),
    last_heartbeat: row.textOrNull('LastHeartbeat'),
    err_msg: row.text('ErrMsg'),
    start_time: row.textOrNull('StartTime'),
    version: row.textOrNull('Version'),
    raw_columns: raw,
  };
}

function parseBackend(raw: SqlRow): BackendRow {
  const row = new SqlRowReader('SHOW BACKENDS', raw);
  return {
    id: row.text('BackendId'),
    ...sharedColumns(row),
    tablet_num: row.number('TabletNum'),
    location: row.textOr('Location', ''),
    raw_columns: raw,
  };
}

function parseComputeNode(raw: SqlRow): BackendRow {
  const row = new SqlRowReader('SHOW COMPUTE NODES', raw);
  return {
    is_compute_node: true,
    id: row.text('ComputeNodeId'),
    ...sharedColumns(row),
    tablet_num: 0,
    location: '',
    raw_columns: raw,
  };
}

/** Reads the columns that BEs and compute nodes share. */
const sharedColumns = (
  row: SqlRowReader,
): Omit<BackendRow, 'id' | 'tablet_num' | 'location' | 'raw_columns'> => ({
  host: hostOf(row),
  heartbeat_port: row.number('HeartbeatPort'),
  be_port: row.number('BePort'),
  http_port: row.number('HttpPort'),
  brpc_port: row.number('BrpcPort'),
  last_start_time: row.textOrNull('LastStartTime'),
  last_heartbeat: row.textOrNull('LastHeartbeat'),
  alive: row.flag('Alive'),
  system_decommissioned: row.flag('SystemDecommissioned'),
  cluster_decommissioned: row.flag('ClusterDecommissioned'),
  err_msg: row.text('ErrMsg'),
  version: row.textOrNull('Version'),
});

/**
 * Reads the rows of SHOW FRONTENDS, of any release from 2.5 on.
 * @throws DeployError E_SQL_COLUMNS with the column that is missing or cannot be read
 */
export const parseFrontendRows = (rows: readonly SqlRow[]): FrontendRow[] =>
  rows.map(parseFrontend);

/**
 * Reads the rows of SHOW BACKENDS, of any release from 2.5 on.
 * @throws DeployError E_SQL_COLUMNS with the column that is missing or cannot be read
 */
export const parseBackendRows = (rows: readonly SqlRow[]): BackendRow[] => rows.map(parseBackend);

/**
 * Reads the rows of SHOW COMPUTE NODES, of any release from 2.5 on.
 * @throws DeployError E_SQL_COLUMNS with the column that is missing or cannot be read
 */
export const parseComputeNodeRows = (rows: readonly SqlRow[]): BackendRow[] =>
  rows.map(parseComputeNode);

/** Reads the answer to `SELECT is_role_in_session(…), …`: whether the session has one of these roles. */
export const sessionHasRole = (rows: readonly SqlRow[]): boolean =>
  rows.some(row => Object.values(row).includes('1'));

/** Time zones differ by multiples of a quarter of an hour. */
const QUARTER_MS = 15 * 60_000;

/**
 * The greatest age that a cluster's newest heartbeat is assumed to have when the time zone is derived from it. The
 * other five minutes of a quarter of an hour allow for a leader whose clock is ahead.
 */
const OLDEST_MS = 10 * 60_000;

/**
 * Returns how far the times of one answer to SHOW are ahead of UTC, in milliseconds. Derives it from the newest
 * heartbeat of a living node, which is only seconds old.
 * @param now milliseconds since the epoch, by the cluster's clocks
 * @returns null if no living node has a heartbeat
 */
export function zoneOffsetOf(rows: readonly SqlRow[], now: number): number | null {
  const heartbeats = rows
    .map(withLowerCaseColumns)
    .filter(row => row['alive']?.toLowerCase() === 'true')
    .map(row => parseStarRocksTime(row['lastheartbeat'] ?? ''))
    .filter(time => !Number.isNaN(time));
  if (heartbeats.length === 0) return null;

  return Math.floor((Math.max(...heartbeats) - now + OLDEST_MS) / QUARTER_MS) * QUARTER_MS;
}

function withLowerCaseColumns(row: SqlRow): SqlRow {
  return Object.fromEntries(
    Object.entries(row).map(([name, value]) => [name.toLowerCase(), value]),
  );
}

/** Converts the times of the rows to UTC, so that rows from another leader, release or time zone can be compared. */
export const rowsInUtc = (rows: readonly SqlRow[], zone: number): SqlRow[] =>
  rows.map(row =>
    Object.fromEntries(
      Object.entries(row).map(([name, value]) => {
        const time = /^(?:LastHeartbeat|(?:Last)?StartTime)$/i.test(name)
          ? parseStarRocksTime(value)
          : Number.NaN;
        return [name, Number.isNaN(time) ? value : formatTime(time - zone)];
      }),
    ),
  );

/**
 * Reads the answers to SHOW FRONTENDS, SHOW BACKENDS and SHOW COMPUTE NODES, with their times in UTC. Each answer has
 * its own zone, because another FE, of another release, may have become leader between them.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function parseMembersInUtc(
  fes: readonly SqlRow[],
  bes: readonly SqlRow[],
  cns: readonly SqlRow[],
  now: number,
) {
  const zone = zoneOffsetOf(fes, now) ?? 0;
  return {
    frontends: parseFrontendRows(rowsInUtc(fes, zone)),
    backends: parseBackendRows(rowsInUtc(bes, zoneOffsetOf(bes, now) ?? zone)),
    compute_nodes: parseComputeNodeRows(rowsInUtc(cns, zoneOffsetOf(cns, now) ?? zone)),
  };
}

const formatTime = (time: number): string =>
  new Date(time).toISOString().slice(0, 19).replace('T', ' ');

const REPORT_TIME = /"lastSuccessReportTabletsTime":"(\d[^"]+)"/;

/**
 * Adds to each BE's row the time, in UTC, at which the BE last reported its tablets to the leader. Up to StarRocks 4.0,
 * that time is shown in the zone of the leader's machine and not of the session (ReportHandler). The zone can be
 * derived, because a living BE reports every minute.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function addLastTabletReportTime(rows: readonly BackendRow[], now: number): BackendRow[] {
  // Shape the times as heartbeats, so that the functions for time zones can convert them.
  const reports = rows.map(({ raw_columns, alive }) => {
    const [, time = 'NULL'] = REPORT_TIME.exec(raw_columns['Status'] ?? '') ?? [];
    return { Alive: String(alive), LastHeartbeat: time };
  });
  const zone = zoneOffsetOf(reports, now);
  const times = zone === null ? [] : rowsInUtc(reports, zone);

  return rows.map((row, index) => {
    const reported = times[index]?.['LastHeartbeat'] ?? 'NULL';
    return reported === 'NULL' ? row : { ...row, last_tablet_report: reported };
  });
}
