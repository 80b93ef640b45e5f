import { shortIpv6 } from '#compiler/contract/address.ts';
import { DeployError } from '../error.ts';
import { type BackendRow, type ClusterRows, type FrontendRow, MAPPED } from '../world/world.ts';

/** A row as text, with the columns in the order of the answer. */
export type SqlRow = Readonly<Record<string, string>>;

/** Finds columns by lower-case name, because their order and number differ between releases (3.5 put Id first). */
export class Columns {
  readonly #statement: string;
  readonly #values: ReadonlyMap<string, string>;

  constructor(statement: string, row: SqlRow) {
    this.#statement = statement;
    this.#values = new Map(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value]));
  }

  text(name: string): string {
    const value = this.#values.get(name.toLowerCase());
    if (value === undefined) this.#unreadable(`has no column ${name}; it has ${[...this.#values.keys()].join(', ')}`);
    return value;
  }

  /** For columns that some releases do not have. */
  textOr(name: string, otherwise: string): string {
    return this.#values.get(name.toLowerCase()) ?? otherwise;
  }

  /** StarRocks prints an absent value as the word NULL, or as nothing. */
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
    // Any other word would count as false, and the node as dead.
    if (value !== 'true' && value !== 'false') {
      this.#unreadable(`has ${JSON.stringify(value)} in column ${name}, which is neither true nor false`);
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
    throw unreadable(this.#statement, what);
  }
}

/** @param what a phrase that says what is wrong with the answer, such as `has no column IP` */
export const unreadable = (statement: string, what: string): DeployError =>
  new DeployError({
    code: 'E_SQL_COLUMNS',
    message: `The answer to ${statement} ${what}.`,
    hint: OTHER_RELEASE,
  });

/** The hint for an answer that no known release gives. */
export const OTHER_RELEASE =
  'This tool supports StarRocks 2.5 to 4.x. If the cluster runs one of these releases, report a bug with its number.';

/**
 * Normalizes an IPv6 address. StarRocks keeps it as it was typed, or as Java prints it for a host name, and treats all
 * spellings as one (NetUtils.isSameIP).
 */
function hostOf(row: Columns): string {
  const host = row.text('IP');
  return host.startsWith(MAPPED) ? host : (shortIpv6(host.replace(/%.*/, '')) ?? host);
}

function frontend(raw: SqlRow): FrontendRow {
  const row = new Columns('SHOW FRONTENDS', raw);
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
    raw,
  };
}

function backend(raw: SqlRow): BackendRow {
  const row = new Columns('SHOW BACKENDS', raw);
  return {
    id: row.text('BackendId'),
    ...bothKinds(row),
    tablet_num: row.number('TabletNum'),
    location: row.textOr('Location', ''),
    raw,
  };
}

function computeNode(raw: SqlRow): BackendRow {
  const row = new Columns('SHOW COMPUTE NODES', raw);
  return { computes: true, id: row.text('ComputeNodeId'), ...bothKinds(row), tablet_num: 0, location: '', raw };
}

/** Reads the columns that BEs and compute nodes share. */
const bothKinds = (row: Columns): Omit<BackendRow, 'id' | 'tablet_num' | 'location' | 'raw'> => ({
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
export const frontendRows = (rows: readonly SqlRow[]): FrontendRow[] => rows.map(frontend);

/**
 * Reads the rows of SHOW BACKENDS, of any release from 2.5 on.
 * @throws DeployError E_SQL_COLUMNS with the column that is missing or cannot be read
 */
export const backendRows = (rows: readonly SqlRow[]): BackendRow[] => rows.map(backend);

/**
 * Reads the rows of SHOW COMPUTE NODES, of any release from 2.5 on.
 * @throws DeployError E_SQL_COLUMNS with the column that is missing or cannot be read
 */
export const computeNodeRows = (rows: readonly SqlRow[]): BackendRow[] => rows.map(computeNode);

/** Reads the answer to `SELECT is_role_in_session(…), …`: whether the session has one of these roles. */
export const hasRole = (rows: readonly SqlRow[]): boolean => rows.some(row => Object.values(row).includes('1'));

/** Reads the row `Total` of SHOW PROC '/statistic'; null for each number that is missing. */
export function tabletTotals(
  rows: readonly SqlRow[],
): Pick<ClusterRows, 'unhealthy_tablets' | 'inconsistent_tablets' | 'tablets' | 'replicas'> {
  const total = Object.entries(rows.find(row => Object.values(row).includes('Total')) ?? {});
  const count = (column: string): number | null => {
    const [, value = ''] = total.find(([name]) => name.toLowerCase() === column) ?? [];
    return /^\d+$/.test(value) ? Number(value) : null;
  };
  return {
    unhealthy_tablets: count('unhealthytabletnum'),
    inconsistent_tablets: count('inconsistenttabletnum'),
    tablets: count('tabletnum'),
    replicas: count('replicanum'),
  };
}
