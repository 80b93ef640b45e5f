import type { Duplex } from 'node:stream';
import {
  type KnownOrUnknown,
  knownValue,
  mapKnown,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import { NON_GLOBAL_VARIABLES } from '#compiler/releases/known-settings.ts';
import { compareReleases, FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { DeployError } from '../../base/error.ts';
import { leaderRow } from '../../planner/world/nodes/member-rows.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import type { BackendRow, FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import { releaseInVersion } from '../../planner/world/releases/image-releases.ts';
import type { ReplicaMap } from '../../planner/world/replicas/replica-map.ts';
import { dialTcp } from '../ssh/tcp.ts';
import { LIST_VIEW_REFRESHES, parseStoppedViews } from './loads/read-load-jobs.ts';
import { LIST_ROUTINE_LOADS, parseStoppedLoads } from './loads/routine-load-rows.ts';
import { type BlacklistKind, readBlacklist } from './nodes/blacklist.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { readTablesBehindBackends } from './recovery/tables-behind.ts';
import { readWriteRules } from './replicas/read-write-rules.ts';
import { surveyTableReplication } from './replicas/table-replicas.ts';
import { connectSql, type SqlConnection, type SqlCredentials } from './session/client.ts';
import {
  parseFrontendRows,
  parseMembersInUtc,
  type SqlRow,
  sessionHasRole,
} from './session/rows.ts';
import { ANSWERED_BY_LEADER, withOwnVariables } from './session/session-variables.ts';
import { bareStarRocksErrorText, classifySqlError, SqlFailure } from './session/sql-failure.ts';
import { SqlSession } from './session/sql-session.ts';
import {
  parseGlobalVariables,
  SHOW_GLOBAL_VARIABLES,
  SHOW_VERBOSE_VARIABLES,
} from './settings/global-variables.ts';
import { tryDoubtfulPorts } from './survey-ports.ts';
import {
  changedBeSettingsStatement,
  describeVolumeStatement,
  HAS_ADMIN_ROLE_SQL,
  parseChangedBeSettings,
  parseFeSettingAliases,
  parseFeSettings,
  parseStorageDisks,
  parseStorageVolume,
  SELECT_SYSTEM_TIME_ZONE,
  SHOW_FE_SETTINGS,
  showBackendDisksStatement,
} from './survey-statements.ts';
import type {
  ClusterSurvey,
  FeAddressAndCredentials,
  SettingValues,
  StorageDisk,
  StorageVolumeDescription,
  SurveyLimits,
} from './survey-types.ts';
import {
  type LeaderConnections,
  listDataTables,
  withLeaderConnections,
} from './tablets/each-table.ts';
import { readReplicaMap } from './tablets/read-replica-map.ts';
import { parseTabletTotals, SHOW_STATISTIC } from './tablets/statistic.ts';
import { plainSweepContext } from './tablets/table-tablets.ts';

/** The FE that a survey begins with, and the limits that all its parts share. */
interface SurveyScope {
  readonly access: FeAddressAndCredentials;
  readonly limits: SurveyLimits;
  /** `performance.now()` at which the survey ends. */
  readonly deadlineMs: number;
}

export const SURVEY_LIMITS: SurveyLimits = {
  totalMs: 60_000,
  statementMs: 10_000,
  maxFrontends: 16,
  maxBackends: 100,
  maxSettingRows: 20_000,
  maxReplicas: 3_000_000,
};

/**
 * Reads a running cluster's nodes, tablet health, disks and settings over SQL from one FE, and asks the other FEs for
 * their own settings. Changes nothing.
 * @throws SqlFailure or DeployError if the login fails, or if the FE cannot list the nodes
 */
export async function surveyCluster(
  access: FeAddressAndCredentials,
  limits: SurveyLimits = SURVEY_LIMITS,
): Promise<ClusterSurvey> {
  const deadlineMs = performance.now() + limits.totalMs;
  const scope: SurveyScope = { access, limits, deadlineMs };
  const reader = readerOf(access, limits, deadlineMs);

  try {
    await reader.connect();
    const { has_leader, frontends, backends, compute_nodes } = await readMembers(reader, scope);
    // Forward later statements to the leader. Otherwise this FE answers SHOW PROC itself, and a follower may lag.
    if (has_leader) await reader.set(FORWARD_TO_LEADER);

    const config = await reader.ask(SHOW_FE_SETTINGS);
    const feSettings = mapKnown(config, parseFeSettings);
    const isShared = feSettings.known && feSettings.value['run_mode'] === 'shared_data';
    const tablets = await readTabletHealth(reader, backends, limits);
    const beSettings = await reader.ask(changedBeSettingsStatement(limits.maxSettingRows));

    const survey: ClusterSurvey = {
      answering_fe: hostPort(access.host, access.query_port),
      user: access.user,
      logs_in_without_password: access.password === null,
      has_leader,
      frontends,
      backends,
      compute_nodes,
      tablets,
      table_replication: isShared
        ? knownValue([])
        : await sweepLeader(scope, surveyTableReplication),
      ...(isShared && { volume: await readDefaultVolume(reader, access) }),
      be_settings: beSettingsIfComplete(beSettings, limits.maxSettingRows),
      disks: await readDisks(reader, backends, limits),
      variables: await readChangedGlobals(reader),
      fe_setting_aliases: config.known ? parseFeSettingAliases(config.value) : {},
      ...(await askEachFrontend({ has_leader, frontends, compute_nodes }, feSettings, scope)),
      ...(has_leader && {
        stopped_loads: mapKnown(await reader.ask(LIST_ROUTINE_LOADS), rows =>
          parseStoppedLoads(rows, Date.now()),
        ),
        stopped_views: mapKnown(await reader.ask(LIST_VIEW_REFRESHES), parseStoppedViews),
      }),
    };

    const hasTablets = !isShared && backends.some(row => row.tablet_num > 0);
    const behind =
      has_leader && hasTablets
        ? await readTablesBehindBackends(work => reader.read(work), 0)
        : null;

    // An old release lacks that table, and a user may lack the privilege. Neither says anything about the BEs.
    const isAnswered =
      beSettings.known ||
      ['does-not-exist', 'no-privilege'].includes(classifySqlError(beSettings.reason));
    const tables = survey.table_replication.known ? survey.table_replication.value : [];
    const write_rules = await readWriteRules(tables, {
      leader: work => reader.read(work),
      backends: async work =>
        isAnswered ? reader.read(work) : unknownWithReason('a BE does not answer'),
    });
    return {
      ...survey,
      ...(tables.length > 0 && { write_rules }),
      ...(behind?.known && behind.value.length > 0 && { tables_behind_backends: behind.value }),
      ...(needsReplicas(survey) && { replicas: await readReplicas(scope, backends) }),
      doubtful_ports: await tryDoubtfulPorts(survey, isAnswered ? 'answered' : 'failed'),
    };
  } finally {
    reader.close();
  }
}

const readerOf = (
  access: FeAddressAndCredentials,
  limits: SurveyLimits,
  deadlineMs: number,
): SurveyReader =>
  new SurveyReader({
    user: access.user,
    password: access.password,
    queryTimeoutMs: limits.statementMs,
    connect: () => dialTcp(access.host, access.query_port, limits.statementMs),
    deadlineMs,
  });

/** Asks one FE only for the members of its cluster. @throws as `surveyCluster` does */
export async function readClusterMembersFromFe(
  access: FeAddressAndCredentials,
  limits: SurveyLimits = SURVEY_LIMITS,
): Promise<Members> {
  const deadlineMs = performance.now() + limits.totalMs;
  const reader = readerOf(access, limits, deadlineMs);
  try {
    await reader.connect();
    return await readMembers(reader, { access, limits, deadlineMs });
  } finally {
    reader.close();
  }
}

type Members = Pick<ClusterSurvey, 'has_leader' | 'frontends' | 'backends' | 'compute_nodes'>;

/**
 * Reads the cluster's members. Without a leader, SHOW FRONTENDS hangs or fails, so this falls back to SHOW PROC, which
 * lists the members that the FE remembers.
 */
async function readMembers(reader: SurveyReader, scope: SurveyScope): Promise<Members> {
  const { has_leader, rows: frontends } = await readFrontendRows(reader, scope);
  const backends = await reader.ask(has_leader ? 'SHOW BACKENDS' : "SHOW PROC '/backends'");
  const computeNodes = await reader.ask(
    has_leader ? 'SHOW COMPUTE NODES' : "SHOW PROC '/compute_nodes'",
  );
  return {
    has_leader,
    ...parseMembersInUtc(frontends, requireRows(backends), requireRows(computeNodes), Date.now()),
  };
}

/**
 * For either statement, an FE asks each FE that it takes for alive about the leader, several times in a row
 * (FrontendsProcNode.java). A real leader needed 20 s right after the death of a follower's machine. So SHOW PROC gets
 * this many time limits of a statement.
 */
const LIMITS_FOR_LEADER_SEARCH = 4;

async function readFrontendRows(
  reader: SurveyReader,
  { access, limits, deadlineMs }: SurveyScope,
): Promise<{ readonly has_leader: boolean; readonly rows: SqlRow[] }> {
  const shown = await reader.ask('SHOW FRONTENDS');
  if (shown.known && shown.value.length > 0) return { has_leader: true, rows: shown.value };

  const patientLimits = { ...limits, statementMs: LIMITS_FOR_LEADER_SEARCH * limits.statementMs };
  const patientReader = readerOf(access, patientLimits, deadlineMs);
  const remembered = await patientReader
    .ask("SHOW PROC '/frontends'")
    .finally(() => patientReader.close());
  const rows = requireRows(remembered);

  // A leader that was only slow has given up on the dead FE by now.
  const again =
    leaderRow(parseFrontendRows(rows)) === undefined ? shown : await reader.ask('SHOW FRONTENDS');
  return again.known && again.value.length > 0
    ? { has_leader: true, rows: again.value }
    : { has_leader: false, rows };
}

function requireRows(answer: KnownOrUnknown<SqlRow[]>): SqlRow[] {
  if (answer.known) return answer.value;

  const lacksPrivilege = classifySqlError(answer.reason) === 'no-privilege';
  throw new DeployError({
    code: 'E_NO_MEMBERS',
    message: `It is not known whether the cluster takes reads and writes. The FE does not name its members: ${answer.reason}.`,
    hint: lacksPrivilege
      ? 'Log in as root, or as a user with cluster_admin and OPERATE ON SYSTEM.'
      : 'Ask another FE. If none answers, start the FEs that are down: more than half of the voting ones must run.',
  });
}

async function readTabletHealth(
  reader: SurveyReader,
  backends: readonly BackendRow[],
  { maxReplicas }: SurveyLimits,
): Promise<ClusterSurvey['tablets']> {
  const replicaCount = backends.reduce((sum, { tablet_num }) => sum + tablet_num, 0);
  if (replicaCount > maxReplicas)
    return unknownWithReason(`${replicaCount} replicas are too many to count without load`);

  const answer = await reader.ask(SHOW_STATISTIC);
  return mapKnown(
    answer.known ? parseTabletTotals(answer.value) : answer,
    ({ total, unhealthy, unhealthy_internal }) => ({
      total,
      unhealthy,
      ...(unhealthy_internal > 0 && { unhealthy_internal }),
    }),
  );
}

/** Whether only the replicas' places can tell which tables suffer. */
function needsReplicas({
  has_leader,
  volume,
  tablets,
  backends,
  blacklists_by_fe = {},
}: ClusterSurvey): boolean {
  if (!has_leader || volume !== undefined || !tablets.known) return false;

  const blacklistedIds = new Set(
    Object.values(blacklists_by_fe).flatMap(list => (list.known ? list.value : [])),
  );
  const isUnusable = (row: BackendRow): boolean => !row.alive || blacklistedIds.has(row.id);
  const { unhealthy, unhealthy_internal = 0 } = tablets.value;
  return (
    unhealthy > unhealthy_internal || backends.some(row => row.tablet_num > 0 && isUnusable(row))
  );
}

const readReplicas = (
  scope: SurveyScope,
  backends: readonly BackendRow[],
): Promise<KnownOrUnknown<ReplicaMap>> =>
  sweepLeader(scope, async leader =>
    readReplicaMap(leader, await listDataTables(leader.sql), plainSweepContext(backends), 'all'),
  );

/** The share of a survey's time limit that one visit to all tables may take. */
const SHARE_FOR_TABLES = 1 / 3;

async function sweepLeader<T>(
  { access, limits, deadlineMs }: SurveyScope,
  sweep: (leader: LeaderConnections) => Promise<T>,
): Promise<KnownOrUnknown<T>> {
  const { user, password, host, query_port } = access;
  const { statementMs, totalMs } = limits;
  const connect = () => dialTcp(host, query_port, statementMs);
  const settings = { timeoutMs: statementMs, session: ANSWERED_BY_LEADER };
  const logIn = async () =>
    withOwnVariables(
      await connectSql(connect, { user, password, queryTimeoutMs: statementMs }),
      settings,
    );

  const limitMs = Math.max(0, Math.min(SHARE_FOR_TABLES * totalMs, deadlineMs - performance.now()));
  const timeoutError = () =>
    new SqlFailure('timeout', `${Math.round(limitMs / 1000)} s were too short for all tables`);
  try {
    return knownValue(
      await withLeaderConnections(logIn, leader =>
        withDeadline(sweep(leader), { limitMs, timeoutError }),
      ),
    );
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return unknownWithReason(bareStarRocksErrorText(error.message));
  }
}

async function seesAllVolumes(
  reader: SurveyReader,
  { user }: FeAddressAndCredentials,
): Promise<boolean> {
  if (user === ROOT_USER) return true;
  const answer = await reader.ask(HAS_ADMIN_ROLE_SQL);
  return answer.known && sessionHasRole(answer.value);
}

/** Reads the default storage volume; null if the cluster has none. */
async function readDefaultVolume(
  reader: SurveyReader,
  access: FeAddressAndCredentials,
): Promise<KnownOrUnknown<StorageVolumeDescription | null>> {
  const seesAll = await seesAllVolumes(reader, access);
  const names = await reader.ask('SHOW STORAGE VOLUMES');
  if (!names.known) return names;

  for (const name of names.value.flatMap(row => Object.values(row).slice(0, 1))) {
    const volume = await reader.ask(describeVolumeStatement(name));
    if (!volume.known) return volume;
    if (volume.value[0]?.['IsDefault'] === 'true')
      return knownValue(parseStorageVolume(volume.value[0]));
  }

  if (seesAll) return knownValue(null);
  const { user } = access;
  return unknownWithReason(
    `${user} sees no default volume: \`GRANT USAGE ON ALL STORAGE VOLUMES TO USER '${user}'\``,
  );
}

async function readChangedGlobals(reader: SurveyReader): Promise<KnownOrUnknown<SettingValues>> {
  const global = await reader.ask(SHOW_GLOBAL_VARIABLES);
  const session = await reader.ask(SHOW_VERBOSE_VARIABLES);
  if (!session.known) return session;

  return mapKnown(global, rows => {
    const changed = [...parseGlobalVariables(rows, session.value)].filter(
      ([name, { isDefault }]) => !isDefault && !NON_GLOBAL_VARIABLES.has(name),
    );
    return Object.fromEntries(changed.map(([name, { value }]) => [name, value]));
  });
}

/** Returns the BEs' settings, or unknown if the answer hit the row limit and so may lack an important setting. */
const beSettingsIfComplete = (
  answer: KnownOrUnknown<SqlRow[]>,
  limit: number,
): ClusterSurvey['be_settings'] =>
  answer.known && answer.value.length >= limit
    ? unknownWithReason(`the BEs have more than ${limit} settings of their own`)
    : mapKnown(answer, parseChangedBeSettings);

async function readDisks(
  reader: SurveyReader,
  backends: readonly BackendRow[],
  limits: SurveyLimits,
): Promise<ClusterSurvey['disks']> {
  const usedPercent = ({ raw_columns }: BackendRow): number =>
    Number.parseFloat(raw_columns['MaxDiskUsedPct'] ?? '') || 0;
  const fullest = backends.toSorted((a, b) => usedPercent(b) - usedPercent(a));

  const disksById: Record<string, KnownOrUnknown<readonly StorageDisk[]>> = {};
  for (const [index, { id }] of fullest.entries()) {
    disksById[id] =
      index < limits.maxBackends
        ? mapKnown(await reader.ask(showBackendDisksStatement(id)), parseStorageDisks)
        : unknownWithReason(`only the ${limits.maxBackends} fullest BEs were asked`);
  }
  return disksById;
}

/** Asks each FE for its settings, time zone and blacklists, which it keeps in its own memory and shows to its own clients only. */
async function askEachFrontend(
  { has_leader, frontends, compute_nodes }: Omit<Members, 'backends'>,
  settingsOfFirstFe: KnownOrUnknown<SettingValues>,
  { access, limits, deadlineMs }: SurveyScope,
): Promise<Pick<ClusterSurvey, 'fe_settings' | 'fe_time_zones' | 'blacklists_by_fe'>> {
  const readFrontend = async ({ host, alive, query_port, version }: FrontendRow, index: number) => {
    const unasked = (reason: string) => ({
      settings: unknownWithReason(reason),
      blacklist: unknownWithReason(reason),
      zone: undefined,
    });
    const isFirstFe = host === access.host;
    if (!isFirstFe && (!alive || query_port < 1)) return unasked('it is not alive');
    if (!isFirstFe && index >= limits.maxFrontends)
      return unasked(
        `only ${limits.maxFrontends} FE${limits.maxFrontends === 1 ? ' was' : 's were'} asked`,
      );

    const reader = readerOf(
      isFirstFe ? access : { ...access, host, query_port },
      limits,
      deadlineMs,
    );
    const settings = isFirstFe
      ? settingsOfFirstFe
      : mapKnown(await reader.ask(SHOW_FE_SETTINGS), parseFeSettings);
    const kinds = blacklistKindsOf(version).filter(
      kind => kind === 'be' || compute_nodes.length > 0,
    );
    // An FE that has just failed to answer gets no second time limit.
    const blacklist = settings.known ? await reader.blacklistedIds(kinds) : settings;
    // Without a leader, an FE would wait to forward the query.
    const zone =
      settings.known && has_leader ? await reader.ask(SELECT_SYSTEM_TIME_ZONE) : undefined;
    reader.close();
    return {
      settings,
      blacklist,
      zone: zone?.known === true ? Object.values(zone.value[0] ?? {})[0] : undefined,
    };
  };
  const answers = await Promise.all(
    frontends.map(async (row, index) => ({ row, ...(await readFrontend(row, index)) })),
  );

  // If no FE is listed under the address that was asked, as behind a tunnel, add its settings under that address.
  const isNamed = frontends.some(({ host }) => host === access.host);
  return {
    fe_settings: {
      ...(!isNamed && { [access.host]: settingsOfFirstFe }),
      ...Object.fromEntries(answers.map(({ row, settings }) => [row.host, settings])),
    },
    fe_time_zones: Object.fromEntries(
      answers.flatMap(({ row, zone }) => (zone ? [[row.host, zone]] : [])),
    ),
    blacklists_by_fe: Object.fromEntries(
      answers.flatMap(({ row, blacklist }) => (row.alive ? [[row.host, blacklist]] : [])),
    ),
  };
}

/** Returns the blacklists that an FE of this version has. That of BEs came with 3.3.0. */
function blacklistKindsOf(version: string | null): BlacklistKind[] {
  const release = releaseInVersion(version ?? '');
  const isOlderThan = (first: string): boolean =>
    release !== null && compareReleases(release, first) < 0;
  if (isOlderThan('3.3.0')) return [];
  return isOlderThan(FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist) ? ['be'] : ['be', 'cn'];
}

interface ReaderOptions extends SqlCredentials {
  /** Opens a new stream to the FE's query_port. */
  readonly connect: () => Promise<Duplex>;
  /** `performance.now()` after which no further statement is sent. */
  readonly deadlineMs: number;
}

/**
 * Runs queries on one FE, one at a time, until a deadline. A failed query does not affect later ones: after a timeout,
 * the next query gets a new connection.
 */
class SurveyReader extends SqlSession {
  readonly #deadlineMs: number;

  constructor({ connect, deadlineMs, ...credentials }: ReaderOptions) {
    // Let StarRocks end a query before the survey gives up on it.
    const settings = { timeoutMs: 0.8 * credentials.queryTimeoutMs };
    // This connection does not verify the FE's identity. That does not reveal the password, because the MySQL login
    // sends only a proof of it.
    super({
      logIn: async () => withOwnVariables(await connectSql(connect, credentials), settings),
    });
    this.#deadlineMs = deadlineMs;
  }

  /** Runs a query. Returns an `unknown` value with the reason if it fails or the deadline has passed. */
  ask(statement: string): Promise<KnownOrUnknown<SqlRow[]>> {
    return this.read(sql => sql.query(statement));
  }

  blacklistedIds(kinds: readonly BlacklistKind[]): Promise<KnownOrUnknown<string[]>> {
    return this.read(async sql => {
      const ids: string[] = [];
      for (const kind of kinds)
        ids.push(...(await readBlacklist(sql, kind)).map(({ backend_id }) => backend_id));
      return ids;
    });
  }

  async read<T>(work: (sql: SqlConnection) => Promise<T>): Promise<KnownOrUnknown<T>> {
    if (performance.now() > this.#deadlineMs)
      return unknownWithReason('the time limit was reached');
    try {
      return knownValue(await this.once(work));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      return unknownWithReason(bareStarRocksErrorText(error.message));
    }
  }
}
