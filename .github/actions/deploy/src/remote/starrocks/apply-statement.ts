import { hostPort } from '#compiler/contract/address.ts';
import { addressKind } from '#compiler/rules/addresses.ts';
import { DeployError } from '../../base/error.ts';
import { type LoadLimit, SMALL_DISK_LIMIT } from '../../planner/world/disks/load-limit.ts';
import { renameHostSql } from '../../planner/world/nodes/member-rows.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import { IPV4_MAPPED_PREFIX, isBackendAt } from '../../planner/world/nodes/status-rows.ts';
import { operationText } from '../../planner/world/operation.ts';
import {
  areUpgradeSettingsEqual,
  IMAGE_WRITER_SETTING,
} from '../../planner/world/releases/upgrade-overrides.ts';
import type { BlacklistStatement, SqlStatement } from '../../planner/world/sql-operations.ts';
import {
  checkSqlAddress,
  type NodeStatement,
  nodeStatementText,
  sqlConflictError,
  sqlToSetUpgradeSettings,
} from './nodes/node-statements.ts';
import { skipCatalogIds } from './recovery/catalog-ids.ts';
import { raiseCounter } from './recovery/id-counters.ts';
import type { SqlConnection } from './session/client.ts';
import { type FeConnectionSettings, type FeLoginResult, withFeLogin } from './session/login.ts';
import {
  LEADER_ELECTION_RETRY_POLICY,
  RETRY_SENTINEL,
  type RetryPolicy,
  withRetries,
} from './session/retry.ts';
import { parseBackendRows, parseComputeNodeRows, parseFrontendRows } from './session/rows.ts';
import { SqlFailure, type SqlFailureKind } from './session/sql-failure.ts';
import {
  changesClusterMetadata,
  metadataStatementHandlerFor,
} from './settings/metadata-statements.ts';
import { createMetricsUser } from './settings/metrics-user.ts';
import { readLeaderWritesImages, readUpgradeSettings } from './settings/read-settings.ts';
import { setVersionStatement } from './tablets/metadata-gap.ts';

/** Statements whose effect a SHOW statement can confirm. The others are about many tables, a node's memory, or nothing. */
type PersistentStatement = Exclude<
  SqlStatement,
  | {
      readonly kind:
        | 'setSettings'
        | 'raiseReplicas'
        | 'grantAccess'
        | 'revokeAccess'
        | 'awaitLoads'
        | 'pauseLoads'
        | 'resumeLoads'
        | 'replaceLeader';
    }
  | BlacklistStatement
>;

/**
 * The retry policy for moving the leader role to another FE, which takes up to 3 s according to StarRocks' developers.
 */
const HANDOVER_RETRY: RetryPolicy = { limitMs: 15_000, pauseMs: 500 };

/**
 * Applies one statement: checks SHOW, sends the statement, checks SHOW again. Only SHOW proves success, because an
 * answer may get lost, and StarRocks also says "already exists" of a node with other settings. Tries again while the
 * metadata lock is taken or no FE leads.
 * @returns 'already' if there was nothing to do
 * @throws DeployError if SHOW contradicts the statement, StarRocks refuses it, or the time limit ends
 */
export async function applyStatement(
  ownAccess: FeConnectionSettings,
  statement: PersistentStatement,
  retryPolicy = LEADER_ELECTION_RETRY_POLICY,
): Promise<'done' | 'already'> {
  // Only root may change root's password.
  const access =
    statement.kind === 'setRootPassword' ? { ...ownAccess, user: ROOT_USER } : ownAccess;
  let wasSent = false;
  let wasAccepted = false;

  return withRetries(retryPolicy, async isLate => {
    const wasDone = await withFeLogin(access, async session => {
      if (await isDone(session, access, statement, wasAccepted)) return true;

      wasSent = true;
      await sendStatement(session.sql, access, statement);
      wasAccepted = true;
      return false;
    });
    if (wasDone) return wasSent ? 'done' : 'already';

    // Check the result in a new login, because only a login shows whether a password or a user was really set.
    if (await withFeLogin(access, session => isDone(session, access, statement, true)))
      return 'done';
    if (isLate())
      throw statement.kind === 'moveBackend'
        ? backendNotMovedError(statement)
        : noEffectError(statement);
    return RETRY_SENTINEL;
  });
}

/**
 * Asks the leader FE to transfer its role to a follower before it stops. Failures are ignored, because a leader that
 * just stops costs only an election. Shared-data clusters do not support the statement.
 */
export async function handLeadershipOver(
  access: FeConnectionSettings,
  statement: Extract<SqlStatement, { kind: 'transferLeader' }>,
  retryPolicy = HANDOVER_RETRY,
): Promise<void> {
  try {
    await applyStatement(access, statement, retryPolicy);
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
  }
}

async function sendStatement(
  sql: SqlConnection,
  access: FeConnectionSettings,
  statement: PersistentStatement,
): Promise<void> {
  if (changesClusterMetadata(statement)) {
    await metadataStatementHandlerFor(statement).send(sql, access, statement);
    return;
  }

  switch (statement.kind) {
    case 'setSwitches':
      // Ignore the error that StarRocks reports while one FE is down: it still changes the settings on the other FEs
      // (observed). The values are later read from each FE.
      for (const text of sqlToSetUpgradeSettings(statement.switches))
        await queryIgnoring(sql, text, 'partly');
      return;
    case 'setImageWriter':
      await queryIgnoring(
        sql,
        `ADMIN SET FRONTEND CONFIG ("${IMAGE_WRITER_SETTING}" = "${statement.only_leader}")`,
        'partly',
      );
      return;
    case 'setLoadLimit':
      for (const [name, value] of settingsOfLimit(statement.limit))
        await queryIgnoring(sql, `ADMIN SET FRONTEND CONFIG ("${name}" = "${value}")`, 'partly');
      return;
    case 'createMetricsUser':
      await createMetricsUser(sql);
      return;
    case 'createImage':
      await sql.query('ALTER SYSTEM CREATE IMAGE');
      return;
    case 'raiseVersions':
      for (const partition of statement.partitions)
        await sql.query(setVersionStatement(partition, partition.be_version));
      return;
    case 'raiseCounters':
      for (const counter of statement.counters) await raiseCounter(sql, counter);
      return;
    case 'skipCatalogIds':
      await skipCatalogIds(sql, statement.highest_id);
      return;
    case 'moveBackend':
      await moveBackend(sql, statement);
      return;
    default:
      // Ignore "already exists": another client, such as the node's start script, may have been quicker. The next SHOW
      // checks the result.
      await queryIgnoring(sql, nodeStatementText(statement), 'already-exists');
  }
}

/**
 * StarRocks takes one setting at a time. A low percentage beside a large reserve would refuse loads into disks that have
 * room, so the percentage changes while the reserve is smallest.
 */
const settingsOfLimit = ({ percent, reserve_bytes }: LoadLimit): [string, number][] => [
  ['storage_usage_hard_limit_reserve_bytes', SMALL_DISK_LIMIT.reserve_bytes],
  ['storage_usage_hard_limit_percent', percent],
  ['storage_usage_hard_limit_reserve_bytes', reserve_bytes],
];

async function queryIgnoring(
  sql: SqlConnection,
  text: string,
  fault: SqlFailureKind,
): Promise<void> {
  try {
    await sql.query(text);
  } catch (error) {
    if (!(error instanceof SqlFailure && error.kind === fault)) throw error;
  }
}

/**
 * Returns whether SHOW shows the effect of the statement.
 * @param accepted StarRocks has accepted the statement in this run
 * @throws DeployError E_SQL_CONFLICT if SHOW contradicts it
 */
async function isDone(
  session: FeLoginResult,
  access: FeConnectionSettings,
  statement: PersistentStatement,
  accepted: boolean,
): Promise<boolean> {
  if (changesClusterMetadata(statement))
    return metadataStatementHandlerFor(statement).isDone(session, access, statement);

  const { sql } = session;
  switch (statement.kind) {
    case 'setSwitches':
      // This FE's values do not show whether the other FEs have them, so the statement must have been sent at least
      // once.
      return (
        accepted && areUpgradeSettingsEqual(await readUpgradeSettings(sql), statement.switches)
      );
    case 'setImageWriter':
      return accepted && (await readLeaderWritesImages(sql)) === statement.only_leader;
    case 'setLoadLimit':
      // This FE's values do not show whether the other FEs have them.
      return accepted;
    case 'createMetricsUser':
      // No SHOW statement has the password.
      return accepted;
    case 'createImage':
      // No SHOW statement confirms a new metadata image. The later operation that needs its files waits for them.
      return accepted;
    case 'raiseVersions':
      // The run compares all versions again before it allows writes.
      return accepted;
    case 'raiseCounters':
    case 'skipCatalogIds':
      // No SHOW statement has the counter.
      return accepted;
    case 'addFollower':
    case 'addObserver':
      return isFrontendAdded(sql, statement);
    case 'moveBackend':
      return (
        (await backendAt(sql, { host: statement.new_address, port: statement.port })) !== undefined
      );
    case 'addBackend':
      return (await backendAt(sql, statement)) !== undefined;
    case 'addComputeNode':
      return (await computeNodeAt(sql, statement)) !== undefined;
    case 'dropComputeNode':
      return (await computeNodeAt(sql, statement)) === undefined;
    case 'dropFollower':
    case 'dropObserver': {
      const rows = parseFrontendRows(await sql.query('SHOW FRONTENDS'));
      return !rows.some(row => row.host === statement.host && row.edit_log_port === statement.port);
    }
    case 'dropBackend':
    case 'abandonBackend':
      return (await backendAt(sql, statement)) === undefined;
    case 'decommissionBackend': {
      // StarRocks removes the row once the BE is empty, so a missing row counts as success.
      const row = await backendAt(sql, statement);
      return row === undefined || row.system_decommissioned;
    }
    case 'cancelDecommission': {
      const row = await backendAt(sql, statement);
      if (row === undefined)
        throw sqlConflictError(
          `the BE ${hostPort(statement.host, statement.port)} is no longer registered`,
        );
      return !row.system_decommissioned;
    }
    case 'transferLeader': {
      const row = parseFrontendRows(await sql.query('SHOW FRONTENDS')).find(
        ({ host }) => host === statement.host,
      );
      if (row === undefined)
        throw sqlConflictError(`the FE ${statement.host} is no longer registered`);
      return row.role === 'LEADER';
    }
  }
}

async function backendAt(sql: SqlConnection, node: Parameters<typeof isBackendAt>[1]) {
  return parseBackendRows(await sql.query('SHOW BACKENDS')).find(row => isBackendAt(row, node));
}

async function computeNodeAt(sql: SqlConnection, node: NodeStatement) {
  return parseComputeNodeRows(await sql.query('SHOW COMPUTE NODES')).find(row =>
    isBackendAt(row, node),
  );
}

async function isFrontendAdded(
  sql: SqlConnection,
  { kind, host, port }: NodeStatement,
): Promise<boolean> {
  const row = parseFrontendRows(await sql.query('SHOW FRONTENDS')).find(
    candidate => candidate.host === host,
  );
  if (row === undefined) return false;

  // StarRocks allows one FE per host and ignores the port when it says "already exists".
  if (row.edit_log_port !== port)
    throw sqlConflictError(`the FE ${host} is registered with edit_log_port ${row.edit_log_port}`);
  if ((row.role === 'OBSERVER') !== (kind === 'addObserver'))
    throw sqlConflictError(`the FE ${host} is registered as ${row.role}`);
  return true;
}

const noEffectError = (statement: PersistentStatement) =>
  new DeployError({
    code: 'E_SQL_NOT_DONE',
    message: `StarRocks reported no error for ${operationText({ kind: 'sql', statement })}, but SHOW does not show the change.`,
    hint: 'Check whether two clusters answer at these addresses, then run again.',
  });

type MoveBackendStatement = Extract<SqlStatement, { readonly kind: 'moveBackend' }>;

/**
 * Returns the addresses that a BE gets one after the other. StarRocks refuses to change one IPv4 address into another
 * (`Can't change ip to ip`), so the BE first gets the new address in IPv6 form, which StarRocks takes for a host name.
 * @throws DeployError E_SQL_VALUE for an invalid address
 */
export function addressSequenceForBeMove({
  host,
  new_address,
}: MoveBackendStatement): readonly string[] {
  checkSqlAddress(host.replace(IPV4_MAPPED_PREFIX, ''));
  checkSqlAddress(new_address);

  const areBothIpv4 = addressKind(host) === 'ipv4' && addressKind(new_address) === 'ipv4';
  return areBothIpv4
    ? [host, `${IPV4_MAPPED_PREFIX}${new_address}`, new_address]
    : [host, new_address];
}

/**
 * Changes the address under which a BE is registered. StarRocks' statement names no port, so each call changes only one
 * of the BEs at the old address.
 * @throws DeployError E_ADDRESS_MOVED if StarRocks refuses the address; its hint suggests a host name instead
 */
async function moveBackend(sql: SqlConnection, move: MoveBackendStatement): Promise<void> {
  const addresses = addressSequenceForBeMove(move);
  for (const [index, to] of addresses.slice(1).entries()) {
    const from = addresses[index] ?? '';
    try {
      await sql.query(renameHostSql('BACKEND', from, to));
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      if (REFUSALS.has(error.kind))
        throw backendNotMovedError({ ...move, host: from }, error.message);
      // Ignore "does not exist": the step of another BE on this machine, or a killed run, may have changed the address
      // already. The next SHOW checks the result.
      if (error.kind !== 'does-not-exist') throw error;
    }
  }
}

const REFUSALS: ReadonlySet<SqlFailureKind> = new Set(['refused', 'already-exists']);

/**
 * Returns the error for a BE whose registered address could not be changed.
 * @param answer StarRocks' error message; absent if it reported none, but SHOW BACKENDS does not show the change
 */
const backendNotMovedError = (
  { host, port, new_address }: MoveBackendStatement,
  answer = 'SHOW BACKENDS does not show it',
): DeployError =>
  new DeployError({
    code: 'E_ADDRESS_MOVED',
    message: `StarRocks did not take ${new_address} as the new address of the BE ${hostPort(host, port)}: ${answer.replace(/\.$/, '')}. The BE keeps its tablets.`,
    hint: `Run \`${renameHostSql('BACKEND', host, 'NAME')}\`, with a host name that all machines know for ${new_address}, and deploy again.`,
  });
