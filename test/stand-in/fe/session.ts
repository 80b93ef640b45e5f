import { isIP } from 'node:net';
import { now, ownZone, timeIn } from '../process/clock.ts';
import { buildName } from '../process/release.ts';
import { newOperation, zoneOfRows } from '../releases.ts';
import { whoAmI } from './accounts.ts';
import { alter } from './alter.ts';
import { backupRows, dropSnapshot, snapshotRows, taskRows } from './backups.ts';
import {
  beMetricRows,
  beValueRows,
  failOnBackend,
  runningBeRows,
  setBeValue,
} from './be-values.ts';
import { onBlacklist } from './blacklist.ts';
import { type ClusterState, emptyState } from './cluster-state.ts';
import { pushConfig } from './config-push.ts';
import { checksumRow, columnRows, countRows } from './definition-rows.ts';
import { forwardToLeader } from './forward.ts';
import { type FrontendProcess, processOf } from './frontend-process.ts';
import { askBackend } from './heartbeats.ts';
import { type HostPort, readHostPort } from './host-port.ts';
import { commandOf, connections, killQuery, waitIn } from './kill.ts';
import { refuseIfBlacklisted } from './limits.ts';
import { partitionRows, storedCounts } from './partition-rows.ts';
import { activeRoles, authorize, seesVolumes } from './privileges.ts';
import { hasTabletsOnDisk, tablesBehindRows } from './recovery.ts';
import { databaseFolder, replicaStatusRows, statisticRows } from './replicas.ts';
import { NoMajority } from './replication.ts';
import { checkRepository, repositoryRows } from './repositories.ts';
import { checkSnapshot, restoreRows } from './restores.ts';
import {
  backendRows,
  computeNodeRows,
  frontendRows,
  type Table,
  type Viewer,
  warehouseRows,
} from './rows.ts';
import {
  beSettingRows,
  diskRows,
  quorumScriptRows,
  thinTableRows,
  writeQuorumRows,
} from './schema-tables.ts';
import { reachBackends } from './silence.ts';
import { analyzing, SqlError } from './sql-error.ts';
import { parseStatement, type Statement, SyntaxProblem } from './statement.ts';
import {
  alterVolumes,
  clusterSnapshotJobRows,
  clusterSnapshotRows,
  volumeNames,
  volumeRows,
} from './storage-volumes.ts';
import { tabletFolder, tabletRow } from './tablet-rows.ts';
import { checkAccess } from './volume-access.ts';
import { countedRows, databaseNames, replicaRows } from './written-tables.ts';

/** null for OK without rows. */
export type Result = Table | null;

/** One client's session on one FE. */
export interface Session {
  readonly fe: FrontendProcess;
  /** EXECUTE AS changes it. */
  user: string;
  /** `address:port` */
  readonly client: string;
  readonly connection: number;
  time_zone: string;
  /** The values that may differ from a new cluster's: the global ones at the time of the login, then those of SET. */
  readonly variables: Record<string, string>;
  /** Of its last USE. */
  database?: string | undefined;
}

/** The part of a session that the leader needs for a forwarded statement. */
export type Asker = Readonly<Pick<Session, 'user' | 'time_zone' | 'database' | 'variables'>>;

const local: ReadonlySet<Statement['kind']> = new Set([
  'showBlacklist',
  'addToBlacklist',
  'removeFromBlacklist',
  'showTablet',
  'showConfig',
  'showRestore',
  'select',
  'killQuery',
  'showProcesslist',
  'setSession',
  'use',
  'executeAs',
  'whoAmI',
  'quorumScript',
  'versionScript',
  'nothing',
]);

const RUN_ON_BACKENDS: ReadonlySet<Statement['kind']> = new Set([
  'beSettings',
  'checksum',
  'countPartitions',
  'countRows',
  'insertRow',
  'replicas',
  'thinTables',
  'writeQuorums',
]);

/** Runs a statement where StarRocks runs it: on this FE or on the leader. Throws SqlError. */
export async function execute(session: Session, sql: string): Promise<Result> {
  const result = await executeWithoutLimit(session, sql);
  // SET GLOBAL changes the session too (VariableMgr.setSystemVariable).
  const global = /^\s*SET\s+GLOBAL\s+`?(\w+)/i.exec(sql)?.[1] ?? '';
  const value = session.fe.replication.state?.variables?.[global];
  if (value !== undefined) session.variables[global] = value;
  // The limit cuts only queries, and only those without a LIMIT of their own (RelationTransformer.java).
  if (result === null || !/^\s*SELECT\b/i.test(sql) || /\bLIMIT \d+\s*;?\s*$/i.test(sql))
    return result;
  return {
    ...result,
    rows: result.rows.slice(0, Number(session.variables['sql_select_limit'] ?? Infinity)),
  };
}

const isSet = ({ variables }: Session, name: string, byDefault: string): boolean =>
  /^(true|1|on)$/i.test(variables[name] ?? byDefault);

async function executeWithoutLimit(session: Session, sql: string): Promise<Result> {
  const statement = parse(sql, session.fe.release);
  authorize(session.fe.replication.state ?? emptyState, session.user, statement);
  if (session.fe.config.isOn('enable_sql_blacklist'))
    refuseIfBlacklisted(session.fe.replication.state ?? emptyState, sql);
  const nodes = await nodesIn(statement, session.fe);
  const here =
    local.has(statement.kind) ||
    (statement.kind === 'showProc' && !isSet(session, 'forward_to_leader', 'false'));
  if (here) return answerHere(session, statement);
  if (RUN_ON_BACKENDS.has(statement.kind)) await reachBackends(session.fe);
  const { fe, user, time_zone, database, variables } = session;
  if (
    statement.kind === 'countPartitions' &&
    isSet(session, 'enable_rewrite_simple_agg_to_meta_scan', 'true')
  ) {
    const stored = storedCounts(fe.replication.state ?? emptyState, statement.parts);
    if (stored !== null) return stored;
  }
  const by = { user, time_zone, database, variables };
  return fe.replication.isLeader ? lead(fe, by, statement, nodes) : forwardToLeader(fe, by, sql);
}

const nodesIn = (
  statement: Statement,
  { me, release }: FrontendProcess,
): Promise<readonly HostPort[]> =>
  Promise.all(nodesOf(statement).map(node => readHostPort(node, release, isIP(me.host) === 0)));

/** Runs a forwarded statement on the leader. */
export async function executeForwarded(
  fe: FrontendProcess,
  by: Asker,
  sql: string,
): Promise<Result> {
  const statement = parse(sql, fe.release);
  return lead(fe, by, statement, await nodesIn(statement, fe));
}

/** Throws SqlError if the FE does not understand a statement. */
export function parse(sql: string, release: string): Statement {
  try {
    return parseStatement(sql.replace(/^(\s*--.*\n)+/, ''), release);
  } catch (error) {
    if (error instanceof SyntaxProblem) throw new SqlError(error.message + UNKNOWN_STATEMENT_NOTE);
    throw error;
  }
}

/**
 * The stand-in cannot tell a typo from a statement that it has never learnt. Where people type, it says so after
 * StarRocks' own text, which the program reads.
 */
const UNKNOWN_STATEMENT_NOTE =
  process.env['STANDIN_SAYS_SIMULATED'] === undefined
    ? ''
    : ' Your statement may be right: this StarRocks is simulated. It knows only the statements that starrocks-ha sends, such as SHOW FRONTENDS and SHOW BACKENDS.';

function nodesOf(statement: Statement): readonly string[] {
  if ('nodes' in statement) return statement.nodes;
  return 'node' in statement ? [statement.node] : [];
}

async function answerHere(session: Session, statement: Statement): Promise<Result> {
  const { fe } = session;
  switch (statement.kind) {
    case 'showProc':
      return proc(session, statement.path);
    case 'showConfig':
      return {
        columns: ['Key', 'AliasNames', 'Value', 'Type', 'IsMutable', 'Comment'],
        rows: fe.config.rows(statement.pattern),
      };
    case 'showBlacklist':
    case 'addToBlacklist':
    case 'removeFromBlacklist':
      return onBlacklist(fe.replication.state ?? emptyState, statement, ownZone);
    case 'quorumScript':
      return quorumScriptRows(fe.replication.state ?? emptyState);
    case 'versionScript':
      return tablesBehindRows(fe.replication.state ?? emptyState, processOf(fe));
    case 'showTablet':
      return tabletRow(fe.replication.state ?? emptyState, statement.id);
    case 'showRestore':
      return restoreRows(
        fe.replication.state ?? emptyState,
        { zone: zoneOfRows(fe.release, session.time_zone), isLeader: fe.replication.isLeader },
        statement.database,
      );
    case 'select':
      for (const column of statement.columns)
        await waitIn(session.connection, 1000 * Number(/^sleep\((\d+)\)$/.exec(column)?.[1] ?? 0));
      return {
        columns: statement.columns,
        rows: [statement.columns.map(column => selected(session, column))],
      };
    case 'showProcesslist':
      return {
        columns: ['Id', 'User', 'Host', 'Command'],
        rows: [...connections].map(([id, { user, client }]) => [
          String(id),
          user,
          client,
          commandOf(id, session.connection),
        ]),
      };
    case 'killQuery':
      killQuery(statement.connection);
      return null;
    case 'use':
      session.database = statement.database;
      return null;
    case 'executeAs':
      session.user = statement.user;
      return null;
    case 'whoAmI':
      return whoAmI(fe.replication.state ?? emptyState, session.user);
    case 'setSession':
      setVariables(session, statement.values);
      return null;
    default:
      return null;
  }
}

function setVariables(session: Session, values: Readonly<Record<string, string | null>>): void {
  if ('insert_timeout' in values && /^([12]|3\.[0-3])\./.test(session.fe.release))
    throw analyzing("Unknown system variable 'insert_timeout'");
  if ('time_zone' in values) session.time_zone = knownZone(values['time_zone'] ?? ownZone);
  for (const [name, value] of Object.entries(values)) {
    if (value === null) delete session.variables[name];
    else session.variables[name] = value;
  }
}

function selected({ fe, time_zone, user, variables }: Session, column: string): string {
  const role = /^is_role_in_session\('(\w+)'\)$/.exec(column)?.[1];
  if (role !== undefined)
    return activeRoles(fe.replication.state?.users[user]).includes(role) ? '1' : '0';
  switch (column.toLowerCase()) {
    case 'version()':
    case '@@version':
      return serverVersion(fe.release);
    case 'current_version()':
      return buildName(fe.release);
    case '@@character_set_client':
      // SET NAMES does not change it.
      return variables['character_set_client'] ?? 'utf8';
    case '@@time_zone':
      return time_zone;
    case '@@system_time_zone':
      return ownZone;
    case 'now()':
      return timeIn(time_zone, now());
    default:
      return column.startsWith('@@')
        ? (variables[column.slice(2)] ?? '')
        : column.replace(/^sleep\(\d+\)$/, '1');
  }
}

function knownZone(zone: string): string {
  try {
    timeIn(zone, 0);
    return zone;
  } catch {
    throw new SqlError(`Unknown or incorrect time zone: '${zone}'`, 1298);
  }
}

/** mysql_server_version of Config.java. */
export const serverVersion = (release: string): string =>
  /^([12]|3\.[0-3])\./.test(release) ? '5.1.0' : '8.0.33';

async function lead(
  fe: FrontendProcess,
  by: Asker,
  statement: Statement,
  nodes: readonly HostPort[],
): Promise<Result> {
  const state = fe.replication.state ?? emptyState;
  switch (statement.kind) {
    case 'showFrontends':
      return frontendRows(state, viewer(fe, by.time_zone));
    case 'showBackends':
      return backendRows(state, viewer(fe, by.time_zone));
    case 'showComputeNodes':
      return computeNodeRows(state, viewer(fe, by.time_zone));
    case 'showBackup':
      return backupRows(state, by, statement.database);
    case 'showRepositories':
      return repositoryRows(state, ms => timeIn(by.time_zone, ms));
    case 'showSnapshot':
      return snapshotRows(fe, state, statement);
    case 'dropSnapshot':
      await dropSnapshot(fe, state, statement);
      return null;
    case 'askCatalog':
      return statement.answer(state, by);
    case 'partitionVersions':
      return partitionRows(state, statement, { release: fe.release, zone: by.time_zone });
    case 'describeTable':
      return columnRows(state, statement);
    case 'checksum':
      return checksumRow(state, statement);
    case 'countPartitions':
      return countRows(state, statement.parts);
    case 'showProc':
      return proc({ fe, ...by }, statement.path);
    case 'showVolumes':
      return volumeNames(seesVolumes(state, by.user) ? state : emptyState, statement.pattern);
    case 'clusterSnapshots':
      return clusterSnapshotRows(state);
    case 'clusterSnapshotJobs':
      return clusterSnapshotJobRows(state);
    case 'describeVolume':
      return volumeRows(state, statement.volume);
    case 'showWarehouses':
      if (state.run_mode === 'shared_data') return warehouseRows(state);
      throw new SqlError('unsupported statement in shared_nothing mode', 5907, '42000');
    case 'changeWarehouse':
      throw new SqlError('Multi-Warehouse is not implemented');
    case 'beSettings':
      return beSettingRows(state, statement.limit);
    case 'failedAssertion':
      return failOnBackend(fe);
    case 'beMetrics':
      return beMetricRows(fe, statement.names);
    case 'beValues':
      return beValueRows(fe, statement.id, statement.names);
    case 'runningBeValues':
      return runningBeRows(fe, statement.names);
    case 'setBeValue':
      await setBeValue(fe, statement.id, statement.name, statement.value);
      return null;
    case 'thinTables':
      return thinTableRows(state, by.user, statement.limit, defaultReplicas(fe));
    case 'writeQuorums':
      return writeQuorumRows(state, by.user);
    case 'replicaStatus':
      return replicaStatusRows(state, statement);
    case 'databaseNames':
      return databaseNames(state, statement.name);
    case 'replicas':
      return replicaRows(state, statement);
    case 'countRows':
      return countedRows(state, statement);
    case 'setConfig':
      await pushConfig(fe, statement.key, statement.value);
      return null;
    case 'persistConfig':
      // StarRocks says this if fe.conf is a file that somebody mounted into a container.
      throw new SqlError(
        'set persisted config failed, because current running mode is not persisted',
      );
    case 'decommissionDisk':
      throw analyzing('not support');
    case 'transferLeader':
      await transferLeader(fe, nodes);
      return null;
    case 'createVolume':
    case 'alterVolume': {
      const before = new Set(state.storage_volumes);
      const changed = alterVolumes(state, statement).storage_volumes.filter(
        volume => !before.has(volume),
      );
      for (const volume of changed) await checkAccess(fe, volume);
      await write(fe, by, statement, nodes);
      return null;
    }
    case 'createTable':
      await write(fe, by, { ...statement, default_replicas: defaultReplicas(fe) }, nodes);
      return null;
    case 'insertRow':
      if (fe.config.isOn('disable_load_job'))
        throw new SqlError(
          'Failed to begin transaction: disable_load_job is set to true, all load jobs are rejected',
          5301,
        );
      await write(fe, by, statement, nodes);
      if (hasTabletsOnDisk)
        await Promise.all(state.backends.filter(be => be.alive).map(be => askBackend(fe, be)));
      return null;
    case 'restore':
      await checkSnapshot(fe, state, statement);
      await write(fe, by, statement, nodes);
      return null;
    case 'createRepository':
      await checkRepository(fe, statement);
      await write(fe, by, statement, nodes);
      return null;
    default:
      await write(fe, by, statement, nodes);
      return null;
  }
}

const defaultReplicas = ({ config }: FrontendProcess): number =>
  Number(config.get('default_replication_num'));

/** The leader steps down, but its process goes on. */
async function transferLeader(fe: FrontendProcess, [node]: readonly HostPort[]): Promise<void> {
  const target = fe.replication.state?.frontends.find(
    other =>
      other.host === node?.host && other.edit_log_port === node.port && other.role === 'FOLLOWER',
  );
  if (target === undefined)
    throw new SqlError(`frontend does not exist[${node?.host}:${node?.port}]`);
  if (target.name !== fe.me.name && !(await fe.replication.transferTo(target.name))) {
    throw new SqlError(
      `transfer leader to ${target.host}:${target.edit_log_port} failed: it is not alive`,
    );
  }
}

async function write(
  fe: FrontendProcess,
  asker: Asker,
  statement: Statement,
  nodes: readonly HostPort[],
): Promise<void> {
  const by = { ...asker, leader: fe.me.host };
  try {
    await fe.replication.change((state, index) =>
      statement.kind === 'createImage'
        ? { ...state, image_due: index }
        : withNewOperation(alter(state, statement, nodes, by), fe.release, index),
    );
  } catch (error) {
    throw error instanceof NoMajority ? new SqlError(error.message) : error;
  }
}

/** Every change also writes a kind of journal entry that is new in this release, as a real leader does in its work. */
function withNewOperation(state: ClusterState, release: string, index: number): ClusterState {
  const operation = newOperation(release);
  return operation === null
    ? state
    : { ...state, operations: { ...state.operations, [operation]: index } };
}

const FOLDERS = ['backends', 'compute_nodes', 'dbs', 'frontends', 'statistic', 'tasks'];

function proc({ fe, time_zone }: Pick<Session, 'fe' | 'time_zone'>, path: string): Table {
  const state = fe.replication.state ?? emptyState;
  const name = path.replace(/^\/+|\/+$/g, '');
  if (name === '') return { columns: ['name'], rows: FOLDERS.map(folder => [folder]) };
  if (name === 'frontends') return frontendRows(state, viewer(fe, time_zone));
  if (name === 'backends') return backendRows(state, viewer(fe, time_zone));
  if (name === 'compute_nodes') return computeNodeRows(state, viewer(fe, time_zone));
  const backend = /^backends\/(.+)$/.exec(name)?.[1];
  if (backend !== undefined) return diskRows(state, backend, processOf(fe));
  const folder =
    databaseFolder(state, name, fe.release) ??
    tabletFolder(state, name, fe.release, zoneOfRows(fe.release, time_zone));
  if (folder !== null) return folder;
  if (name === 'tasks') return taskRows(state);
  if (name === 'statistic') return statisticRows(state);
  throw new SqlError(`Unknown proc node path: ${path}. msg: Proc path '${path}' doesn't exist`);
}

function viewer(fe: FrontendProcess, time_zone: string): Viewer {
  const { replication, me, config } = fe;
  return {
    release: fe.release,
    time_zone,
    cluster_id: me.cluster_id,
    host: me.host,
    http_port: config.port('http_port'),
    journal_index: replication.position.index,
    leader: replication.inTouch ? (replication.leader?.host ?? null) : null,
  };
}
