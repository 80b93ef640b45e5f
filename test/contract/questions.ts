import { beMetricsStatement } from '#deploy/remote/starrocks/nodes/read-metrics.ts';
import { showPartitionsStatement } from '#deploy/remote/starrocks/replicas/replicas.ts';
import { sessionStatement } from '#deploy/remote/starrocks/session/session-variables.ts';
import { createUserStatements } from '#deploy/remote/starrocks/settings/deploy-user.ts';
import {
  SHOW_GLOBAL_VARIABLES,
  SHOW_VERBOSE_VARIABLES,
  setGlobalStatement,
} from '#deploy/remote/starrocks/settings/global-variables.ts';
import { mutableBeSettingsStatement } from '#deploy/remote/starrocks/settings/read-settings.ts';
import {
  changedBeSettingsStatement,
  HAS_ADMIN_ROLE_SQL,
} from '#deploy/remote/starrocks/survey-statements.ts';
import {
  showOddReplicasStatement,
  showReplicaStatusStatement,
} from '#deploy/remote/starrocks/tablets/table-tablets.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';
import { RECORDED_BE_METRICS } from './record.ts';

/**
 * A statement, and the part of its answer on which the program depends. The record also has the names of all columns, and
 * the text of every error.
 * `{leader}`, `{follower}` and `{free}` stand for addresses; `{be}`, `{database}`, `{table}`, `{partition}`,
 * `{index}` and `{tablet}` for ids.
 */
export interface Question {
  readonly sql: string;
  /** Columns whose values count. */
  readonly values?: string;
  /** Columns whose values count without their digits: times, sizes and ids. */
  readonly forms?: string;
  /** Only the rows count in which this column matches. */
  readonly where?: readonly [column: string, value: RegExp];
  /** Other releases have other rows here, such as more databases or other defaults. So only the record compares them. */
  readonly rowsVary?: true;
  /** The user for deploys asks, and not root. */
  readonly by?: 'deployer';
}

export const DEPLOYER = { user: 'deployer', password: 'secret' } as const;
/** That of `secret`. */
const HASH = '*14E65567ABDB5135D0CFD9A70B3032C179A49EE7';

export const ORDERS = {
  database: CLIENT_DATABASE,
  table: 'orders',
  procPath: '{database}/{table}',
  isMaterializedView: false,
};
const QUOTED = `\`${CLIENT_DATABASE}\``;
const ROWS = 'starrocks_ha_write_check.acknowledged';

const each = (...statements: readonly string[]): Question[] => statements.map(sql => ({ sql }));

const FRONTENDS = {
  values: 'IP EditLogPort QueryPort Role Join Alive ErrMsg',
  forms: 'Name ClusterId ReplayedJournalId LastHeartbeat StartTime Version',
};
const BACKENDS = {
  values:
    'IP HeartbeatPort BePort HttpPort BrpcPort Alive SystemDecommissioned ClusterDecommissioned ErrMsg Location',
  forms:
    'BackendId LastStartTime LastHeartbeat TabletNum Version AvailCapacity MaxDiskUsedPct Status',
};
const ofFree = { where: ['IP', /\{free\}/] } as const;
const setting = (name: string): Question => ({
  sql: `ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`,
  values: 'Key AliasNames Value IsMutable',
});
const beSetting = (name: string, value: string): string =>
  `UPDATE information_schema.be_configs SET VALUE = '${value}' WHERE NAME = '${name}' AND BE_ID = {be}`;

const SESSION: readonly Question[] = [
  { sql: 'SELECT 1', values: '1' },
  { sql: '-- why\nSELECT 1', values: '1' },
  ...each(
    sessionStatement({ timeoutMs: 60_000 }),
    'SET CATALOG default_catalog',
    'SET forward_to_leader = true',
    `USE ${QUOTED}`,
  ),
  { sql: HAS_ADMIN_ROLE_SQL, values: "is_role_in_session('root') is_role_in_session('db_admin')" },
  { sql: 'KILL QUERY 999999' },
];

const NODES: readonly Question[] = [
  { sql: 'SHOW FRONTENDS', ...FRONTENDS },
  { sql: "SHOW PROC '/frontends'", ...FRONTENDS },
  { sql: 'SHOW BACKENDS', ...BACKENDS },
  { sql: "SHOW PROC '/backends'", ...BACKENDS },
  {
    sql: "SHOW PROC '/backends/{be}'",
    values: 'RootPath State StorageMedium',
    forms: 'TotalUsedPct TotalCapacity',
  },
  { sql: "SHOW PROC '/'", values: 'name', where: ['name', /^(backends|frontends|dbs|statistic)$/] },
  { sql: "SHOW PROC '/compute_nodes'" },
];

const TABLES: readonly Question[] = [
  {
    sql: "SHOW PROC '/statistic'",
    values: 'DbName',
    forms: 'DbId TabletNum ReplicaNum UnhealthyTabletNum InconsistentTabletNum ErrorStateTabletNum',
    rowsVary: true,
  },
  { sql: "SHOW PROC '/dbs'", values: 'DbName', forms: 'DbId', rowsVary: true },
  {
    sql: "SHOW PROC '/dbs/{database}'",
    values: 'TableName State Type',
    forms: 'TableId ReplicaCount',
  },
  {
    sql: showPartitionsStatement(ORDERS),
    values: 'PartitionName PartitionKey ReplicationNum',
    forms: 'PartitionId VisibleVersion Buckets',
  },
  {
    sql: showReplicaStatusStatement(ORDERS, null),
    values: 'LastFailedVersion IsBad State Status',
    forms: 'TabletId BackendId Version CommittedVersion',
  },
  { sql: showReplicaStatusStatement(ORDERS, ['orders']), values: 'Status' },
  {
    sql: `CREATE TABLE IF NOT EXISTS ${CLIENT_DATABASE}.thin (id BIGINT) PROPERTIES ("replication_num" = "1")`,
  },
  // Older versions of the program ask this, and stories run them.
  {
    sql: "SELECT TABLE_SCHEMA, TABLE_NAME, get_json_string(PROPERTIES, '$.replication_num') AS REPLICAS FROM information_schema.tables_config WHERE get_json_string(PROPERTIES, '$.replication_num') IN ('1', '2') AND TABLE_SCHEMA <> '_statistics_' LIMIT 11",
    values: 'TABLE_SCHEMA TABLE_NAME REPLICAS',
  },
  ...each(
    `ALTER TABLE ${QUOTED}.\`thin\` RENAME \`thinner\``,
    `CREATE TABLE IF NOT EXISTS ${CLIENT_DATABASE}.thin (id BIGINT) PROPERTIES ("replication_num" = "1")`,
    `ALTER TABLE ${QUOTED}.\`thin\` SWAP WITH \`thinner\``,
    `DROP TABLE IF EXISTS ${QUOTED}.\`thin\` FORCE`,
    `DROP TABLE IF EXISTS ${QUOTED}.\`thinner\` FORCE`,
    `CREATE TABLE IF NOT EXISTS ${CLIENT_DATABASE}.days (day DATE) PARTITION BY RANGE (day) () DISTRIBUTED BY HASH (day) BUCKETS 1 PROPERTIES ("replication_num" = "1", "dynamic_partition.time_unit" = "DAY", "dynamic_partition.end" = "1", "dynamic_partition.prefix" = "p")`,
    `ALTER TABLE ${QUOTED}.\`days\` SET ("dynamic_partition.enable" = "false")`,
    `DROP TABLE IF EXISTS ${QUOTED}.\`days\` FORCE`,
    'CREATE DATABASE `empty`',
    'CREATE DATABASE `empty`',
    'DROP DATABASE IF EXISTS `empty`',
    'SHOW BACKUP',
    'SHOW RESTORE',
    'SHOW STORAGE VOLUMES',
  ),
  {
    sql: "SHOW PROC '/tasks'",
    values: 'TaskType TotalNum',
    where: ['TaskType', /^(MAKE_SNAPSHOT|UPLOAD|DOWNLOAD|MOVE)$/],
  },
];

const TABLETS: readonly Question[] = [
  { sql: "SHOW PROC '/statistic/{database}'", values: 'UnhealthyTablets ErrorStateTablets' },
  {
    sql: 'SHOW TABLET {tablet}',
    values: 'DbName TableName',
    forms: 'DbId TableId PartitionId IndexId',
  },
  { sql: 'SHOW TABLET 999999', values: 'DbName IndexId' },
  {
    sql: "SHOW PROC '/dbs/{database}/{table}/partitions/{partition}/{index}'",
    values: 'State LstFailedVersion',
    forms: 'TabletId ReplicaId BackendId Version',
  },
  {
    sql: "SHOW PROC '/dbs/{database}/{table}/partitions/{partition}'",
    values: 'State',
    forms: 'IndexId',
  },
  {
    sql: "SHOW PROC '/dbs/{database}/{table}/partitions/{partition}/{index}/{tablet}'",
    values: 'IsBad IsErrorState',
    forms: 'BackendId',
  },
  ...each(
    showOddReplicasStatement(ORDERS, null),
    showOddReplicasStatement(ORDERS, ['orders']),
    showOddReplicasStatement({ ...ORDERS, table: 'dropped' }, null),
    "SHOW PROC '/colocation_group'",
  ),
  { sql: "SHOW PROC '/cluster_balance/pending_tablets'", where: ['TabletId', /^$/] },
  { sql: "SHOW PROC '/transactions'", values: 'DbName', forms: 'DbId', rowsVary: true },
  { sql: "SHOW PROC '/transactions/{database}/running'", where: ['TransactionId', /^$/] },
];

const BLACKLIST: readonly Question[] = [
  ...each('ADD BACKEND BLACKLIST {be}', 'ADD BACKEND BLACKLIST {be}', 'ADD BACKEND BLACKLIST 99'),
  { sql: 'SHOW BACKEND BLACKLIST', values: 'AddBlackListType', forms: 'BackendId' },
  ...each(
    'DELETE BACKEND BLACKLIST {be}',
    'DELETE BACKEND BLACKLIST {be}',
    'SHOW BACKEND BLACKLIST',
  ),
  ...each(
    'ADD COMPUTE NODE BLACKLIST 99',
    'DELETE COMPUTE NODE BLACKLIST 99',
    'SHOW COMPUTE NODE BLACKLIST',
  ),
];

const SETTINGS: readonly Question[] = [
  {
    sql: 'ADMIN SHOW FRONTEND CONFIG',
    values: 'Key Value',
    where: ['Key', /^(run_mode|query_port)$/],
  },
  setting('enable_validate_password'),
  { sql: 'ADMIN SET FRONTEND CONFIG ("tablet_sched_disable_balance" = "true")' },
  setting('tablet_sched_disable_balance'),
  ...each(
    'ADMIN SET FRONTEND CONFIG ("tablet_sched_disable_balance" = "false")',
    'ADMIN SET FRONTEND CONFIG ("query_port" = "9031")',
    'ADMIN SET FRONTEND CONFIG ("no_such" = "1")',
    beSetting('streaming_load_max_mb', '2048'),
    beSetting('streaming_load_max_mb', 'abc'),
    beSetting('be_service_threads', '64'),
    beSetting('no_such', '1'),
    beSetting('datacache_mem_size', 'lots'),
  ),
  {
    sql: "SELECT NAME, VALUE FROM information_schema.be_configs WHERE BE_ID = {be} AND NAME IN ('streaming_load_max_mb', 'no_such')",
    values: 'NAME VALUE',
  },
  {
    sql: "SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN ('streaming_load_max_mb')",
    values: 'NAME VALUE',
  },
  {
    sql: changedBeSettingsStatement(1000),
    values: 'NAME VALUE DEFAULT',
    where: [
      'NAME',
      /^(local_library_dir|s3_compatible_fs_list|plugin_path|datacache_skip_read_factor|min_file_.*)$/,
    ],
    rowsVary: true,
  },
  {
    sql: mutableBeSettingsStatement(['sys_log_level', 'be_port', 'no_such']),
    values: 'NAME VALUE DEFAULT',
    forms: 'BE_ID',
    where: [
      'NAME',
      /^(sys_log_level|be_port|tablet_max_versions|streaming_load_max_mb|write_buffer_size)$/,
    ],
    rowsVary: true,
  },
  { sql: beMetricsStatement(RECORDED_BE_METRICS), values: 'NAME LABELS', forms: 'BE_ID VALUE' },
];

const someVariables = {
  where: ['Variable_name', /^(query_timeout|enable_profile|enable_adaptive_sink_dop|sql_mode)$/],
} as const;
const setGlobals = (...values: readonly (readonly [string, string | null])[]): Question[] => [
  ...each(...values.map(([name, value]) => setGlobalStatement(name, value))),
  { sql: SHOW_GLOBAL_VARIABLES, values: 'Variable_name Value', ...someVariables },
  {
    sql: SHOW_VERBOSE_VARIABLES,
    values: 'Variable_name Value Default_value Is_changed',
    ...someVariables,
  },
];

const VARIABLES: readonly Question[] = [
  { sql: 'SET enable_show_all_variables = true' },
  ...setGlobals(
    ['query_timeout', '600'],
    ['enable_profile', 'on'],
    ['sql_mode', 'pipes_as_concat,only_full_group_by'],
  ),
  ...setGlobals(
    ['query_timeout', 'soon'],
    ['query_timeout', '0'],
    ['enable_profile', 'maybe'],
    ['time_zone', 'utc'],
  ),
  ...setGlobals(['sql_mode', 'ansi']),
  ...setGlobals(['sql_mode', 'traditional']),
  ...setGlobals(['query_timeout', null], ['enable_profile', null], ['sql_mode', null]),
];

const USERS: readonly Question[] = [
  ...each(
    ...createUserStatements({
      user: DEPLOYER.user,
      identifiedClause: `WITH mysql_native_password AS '${HASH}'`,
      isSharedData: true,
    }),
    `CREATE USER '${DEPLOYER.user}' IDENTIFIED WITH mysql_native_password AS '${HASH}'`,
    `SET DEFAULT ROLE ALL TO '${DEPLOYER.user}'@'%'`,
  ),
  ...[
    {
      sql: "SELECT is_role_in_session('cluster_admin'), is_role_in_session('root')",
      values: "is_role_in_session('cluster_admin') is_role_in_session('root')",
    },
    { sql: "SHOW DATABASES LIKE 'starrocks_ha_write_check'" },
    { sql: 'SHOW BACKEND BLACKLIST' },
    { sql: showReplicaStatusStatement(ORDERS, null), values: 'Status' },
    ...each(
      `SET PASSWORD = '${HASH}'`,
      `CREATE TABLE IF NOT EXISTS ${ROWS} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "3")`,
      `INSERT INTO ${ROWS} VALUES (1)`,
    ),
    { sql: `SELECT COUNT(DISTINCT id) AS found FROM ${ROWS} WHERE id <= 1`, values: 'found' },
    { sql: `DROP TABLE IF EXISTS ${ROWS} FORCE` },
  ].map((question): Question => ({ ...question, by: 'deployer' })),
  { sql: 'DROP DATABASE IF EXISTS starrocks_ha_write_check FORCE' },
];

const MEMBERSHIP: readonly Question[] = [
  ...each(
    'ALTER SYSTEM ADD FOLLOWER "{leader}:9010"',
    'ALTER SYSTEM DROP FOLLOWER "{leader}:9010"',
  ),
  ...['FOLLOWER', 'OBSERVER'].flatMap((role): Question[] => [
    { sql: `ALTER SYSTEM ADD ${role} "{free}:9010"` },
    { sql: 'SHOW FRONTENDS', values: 'Role Join Alive QueryPort StartTime Version', ...ofFree },
    ...each(`ALTER SYSTEM DROP ${role} "{free}:9010"`, `ALTER SYSTEM DROP ${role} "{free}:9010"`),
  ]),
  { sql: 'ALTER SYSTEM ADD OBSERVER "nowhere.invalid:9010"' },
  { sql: 'ALTER SYSTEM ADD COMPUTE NODE "{free}:9050"' },
  {
    sql: 'SHOW COMPUTE NODES',
    values: 'IP BePort Alive LastStartTime Version',
    forms: 'ComputeNodeId',
  },
  ...each(
    'ALTER SYSTEM DROP COMPUTE NODE "{free}:9050"',
    'ALTER SYSTEM ADD BACKEND "{leader}:9050"',
    'ALTER SYSTEM ADD BACKEND "{free}:9050"',
    'ALTER SYSTEM MODIFY BACKEND "{free}:9050" SET ("labels.location" = "rack:r1")',
  ),
  {
    sql: 'SHOW BACKENDS',
    values: 'BePort Alive LastStartTime TabletNum Version Location',
    ...ofFree,
  },
  ...each(
    'ALTER SYSTEM MODIFY BACKEND "{free}:9050" SET ("labels.location" = "")',
    'ALTER SYSTEM MODIFY BACKEND HOST "{free}" TO "{free}0"',
    'ALTER SYSTEM DROP BACKEND "{free}:9050"',
    'ALTER SYSTEM DROP BACKEND "{free}:9050"',
    'ALTER SYSTEM DECOMMISSION BACKEND "{follower}:9050"',
    'CANCEL DECOMMISSION BACKEND "{follower}:9050"',
    'ALTER SYSTEM CREATE IMAGE',
  ),
];

/** In this order, to a follower of three FEs and three BEs that a deploy has founded. */
export const QUESTIONS: readonly Question[] = [
  ...SESSION,
  ...NODES,
  ...TABLES,
  ...TABLETS,
  ...BLACKLIST,
  ...SETTINGS,
  ...VARIABLES,
  ...USERS,
  ...MEMBERSHIP,
];
