import type { Duplex } from 'node:stream';
import {
  type KnownOrUnknown,
  knownValue,
  mapKnown,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { AuxiliaryServiceKind } from '#compiler/contract/cluster-json.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { DeployError } from '../../base/error.ts';
import { NO_FE_TO_ASK } from '../../planner/world/nodes/frontends-to-ask.ts';
import { isVoter, leaderRow, timedOutAnswer } from '../../planner/world/nodes/member-rows.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import { quorumOfRows } from '../../planner/world/nodes/quorum.ts';
import type { ClusterStatusRows } from '../../planner/world/nodes/status-rows.ts';
import type { NodeAnswer } from '../../planner/world/world.ts';
import { isPortClosed } from '../ssh/tcp.ts';
import { httpGet } from './nodes/node-http.ts';
import { FE_PROBE_SQL, FORWARD_TO_LEADER } from './probe-statements.ts';
import type { SqlConnection } from './session/client.ts';
import type { KeptSessions } from './session/kept-sessions.ts';
import {
  authenticateAtFe,
  type FeConnectionSettings,
  type FeLoginResult,
  isPasswordError,
  isRootWithoutPassword,
  logInToFe,
  type SqlAccount,
} from './session/login.ts';
import { addLastTabletReportTime, parseFrontendRows, parseMembersInUtc } from './session/rows.ts';
import type { SessionSettings } from './session/session-variables.ts';
import {
  bareStarRocksErrorText,
  errorMessageWithoutPeriod,
  isErrorOfStarRocks,
  SqlFailure,
} from './session/sql-failure.ts';
import { checkDeployRights, readMissingBackupRoles } from './settings/deploy-user.ts';
import {
  readVolumeAndGlobalVariables,
  type VolumeAndVariablesToRead,
} from './settings/metadata-statements.ts';
import { parseTabletTotals, SHOW_STATISTIC } from './tablets/statistic.ts';

/** A machine, with a function that opens streams through its SSH connection. */
export interface MachineRoute {
  readonly address: string;
  /** How far the machine's clock is ahead of the clock of the machine that runs this program, in milliseconds. */
  readonly clock_skew_ms: number;
  /** Opens a TCP stream from that machine. @throws if the port is closed or the SSH server does not forward */
  readonly forward: (host: string, port: number) => Promise<Duplex>;
}

export interface NodeQueryOptions
  extends SqlAccount,
    SessionSettings,
    VolumeAndVariablesToRead,
    Pick<FeConnectionSettings, 'makesBackups'> {
  /** Time limit for all requests to one node together, in milliseconds. */
  readonly timeoutMs: number;
  /** Whether `observeCluster` tries root without a password, although the deploy user has logged in. */
  readonly triesRoot?: boolean;
  /** Whether the cluster's Prometheus needs a StarRocks user. */
  readonly needsMetricsUser?: boolean;
  /** The open sessions of this account. Without them, each question has a login of its own. */
  readonly sessions?: KeptSessions | undefined;
}

export interface FeQueryOptions extends NodeQueryOptions {
  readonly query_port: number;
}

/**
 * Reads the cluster's members (SHOW FRONTENDS, SHOW BACKENDS) from the first FE that returns them, provided that most
 * followers confirm its leader. Each FE gets its own time limit, because SHOW hangs on an FE without a leader.
 * @returns unknown, with the reason of each FE, if none returns the members
 * @throws DeployError E_PASSWORD_WRONG, E_PASSWORD_MISSING or E_SQL_PRIVILEGE if the user is the reason
 */
export async function observeCluster(
  routes: readonly MachineRoute[],
  options: FeQueryOptions,
): Promise<KnownOrUnknown<ClusterStatusRows>> {
  const reasons: string[] = [];
  let leaderless: ClusterStatusRows | null = null;
  let refusal: unknown = null;

  for (const fe of routes) {
    try {
      const unconfirmed = await withFeSession(fe, options, session =>
        readClusterRows(fe, session, options),
      );
      const rows = await confirmLeader(unconfirmed, routes, options);
      if (rows.leader !== null) return knownValue(rows);

      leaderless ??= rows;
      reasons.push(`${fe.address}: none of its rows says LEADER`);
    } catch (error) {
      const lacksPrivilege = error instanceof SqlFailure && error.kind === 'no-privilege';
      if (isPasswordError(error) || lacksPrivilege) refusal ??= error;
      reasons.push(`${fe.address}: ${errorMessageWithoutPeriod(error)}`);
    }
  }

  // As a last resort, accept an answer that names no leader. StarRocks 3.3.0 to 3.3.3 never show the role LEADER,
  // although their answer comes from the leader too.
  if (leaderless !== null) return knownValue(leaderless);
  if (refusal !== null) throw refusal;
  if (routes.length === 0) return NO_FE_TO_ASK;
  return unknownWithReason(`no FE returned the leader's rows (${reasons.join('; ')})`);
}

/**
 * Checks that the other followers name the same leader as `rows`. A leader that is cut off from them still shows itself
 * as the leader and every node as alive, until a write fails after 10 s or more (bdbje_replica_ack_timeout_second).
 * Restarting an FE on that wrong picture could cost the new leader its majority.
 * @returns the rows, in which an FE is marked as not alive if it answers but names another leader or none
 * @throws SqlFailure if the remaining followers have no quorum
 */
async function confirmLeader(
  rows: ClusterStatusRows,
  routes: readonly MachineRoute[],
  options: FeQueryOptions,
): Promise<ClusterStatusRows> {
  const voters = rows.frontends.filter(isVoter);
  const otherVoters = routes.filter(
    ({ address }) => address !== rows.answering_fe && voters.some(({ host }) => host === address),
  );
  const disputes = await Promise.all(
    otherVoters.map(fe => disputesLeader(fe, rows.leader, options)),
  );
  const dissenters = otherVoters
    .filter((_, index) => disputes[index])
    .map(({ address }) => address);

  const agrees = ({ host }: { readonly host: string }): boolean => !dissenters.includes(host);
  if (dissenters.length > 0 && !quorumOfRows(voters, agrees).holdsWith('possible')) {
    throw new SqlFailure(
      'no-leader',
      `${dissenters.join(' and ')} did not confirm the leader that it shows`,
    );
  }

  const err_msg = 'it answers, but did not confirm this leader';
  return {
    ...rows,
    frontends: rows.frontends.map(row => (agrees(row) ? row : { ...row, alive: false, err_msg })),
  };
}

/**
 * Returns true if the FE accepts a login, but does not show this leader in time. An FE that accepts no login does not
 * count, because it may be starting.
 */
async function disputesLeader(
  fe: MachineRoute,
  leader: string | null,
  options: FeQueryOptions,
): Promise<boolean> {
  let hasLoggedIn = false;
  const onAuthenticated = () => {
    hasLoggedIn = true;
  };
  const showsOtherLeader = async ({ sql }: FeLoginResult) => {
    hasLoggedIn = true;
    const frontends = parseFrontendRows(await sql.query('SHOW FRONTENDS'));
    return frontends.length === 0 || leaderOf(frontends) !== leader;
  };

  return withFeSession(fe, { ...options, onAuthenticated }, showsOtherLeader).catch(
    () => hasLoggedIn,
  );
}

const leaderOf = (frontends: ClusterStatusRows['frontends']): string | null =>
  leaderRow(frontends)?.host ?? null;

/** A healthy BE or monitoring tool answers a GET of this path with 200, and a BE also with `OK`. */
const HEALTH_PATHS = {
  be: '/api/health',
  prometheus: '/-/ready',
  alertmanager: '/-/ready',
  grafana: '/api/health',
} as const;

/**
 * Checks whether a node responds: with `SELECT 1` for an FE or a proxy in front of FEs, and with a GET of
 * `HEALTH_PATHS` for all others. Returns false if the port is closed, and unknown after a timeout or if the machine
 * cannot be reached. An error of StarRocks is part of the result. An FE that has lost its leader still responds, so
 * this says nothing about the majority.
 */
export async function probeNode(
  kind: 'fe' | AuxiliaryServiceKind | keyof typeof HEALTH_PATHS,
  route: MachineRoute,
  port: number,
  options: NodeQueryOptions,
): Promise<NodeAnswer> {
  try {
    if (kind in HEALTH_PATHS) {
      const place = { host: route.address, port };
      const probe = (connect: Connect) =>
        answersHttp(connect, kind as keyof typeof HEALTH_PATHS, place);
      return knownValue(await withStreamsToNodePort(route, port, options, probe));
    }

    // A proxy chooses an FE for each new connection, so its sessions are not kept.
    const sessions = kind === 'fe' ? options.sessions : undefined;
    return knownValue(await answersSql(route, { ...options, query_port: port, sessions }));
  } catch (error) {
    if (error instanceof SshRouteError)
      return unknownWithReason(`cannot reach ${hostPort(route.address, port)}: ${error.message}`);
    if (error instanceof SqlFailure && error.kind === 'timeout')
      return timedOutAnswer(options.timeoutMs);
    return isErrorOfStarRocks(error) ? answerWithError(error) : knownValue(false);
  }
}

function answerWithError({ kind: fault, message }: SqlFailure): NodeAnswer {
  const kind = fault === 'connection-limit' ? fault : 'other';
  return {
    known: true,
    value: kind === 'connection-limit',
    error: { kind, text: bareStarRocksErrorText(message) },
  };
}

/**
 * Returns the settings for SQL connections to one FE, for long tasks: the time limit applies to each statement, not to
 * the task as a whole.
 */
export function sqlAccessToFe(
  { address, forward }: MachineRoute,
  options: FeQueryOptions,
): FeConnectionSettings {
  const { query_port, user, password, secrets, timeoutMs, session, volume, makesBackups } = options;
  const unreachable = (why: string) =>
    new SqlFailure('closed', `${hostPort(address, query_port)} cannot be reached: ${why}.`);
  const connect = () =>
    withDeadline(forward(address, query_port), {
      limitMs: timeoutMs,
      timeoutError: () => unreachable('no answer'),
    }).catch(error => {
      // ssh2 throws errors of its own, such as for a closed port.
      throw error instanceof DeployError ? error : unreachable(errorMessageWithoutPeriod(error));
    });

  return { connect, user, password, secrets, timeoutMs, session, volume, makesBackups };
}

/** Runs `work` in a session of one FE. @throws also if the FE does not answer everything within the limit */
export const withFeConnection = <T>(
  route: MachineRoute,
  options: FeQueryOptions,
  work: (sql: SqlConnection) => Promise<T>,
): Promise<T> => withFeSession(route, options, ({ sql }) => work(sql));

async function withFeSession<T>(
  fe: MachineRoute,
  {
    query_port,
    sessions,
    ...options
  }: FeQueryOptions & Pick<FeConnectionSettings, 'onAuthenticated'>,
  work: (session: FeLoginResult) => Promise<T>,
): Promise<T> {
  if (sessions === undefined)
    return withStreamsToNodePort(fe, query_port, options, connect =>
      logInToFe({ connect, ...options }).then(work),
    );

  const finished = new AbortController();
  return withStreamsToNodePort(fe, query_port, options, async (connect, keepStreams) => {
    const session = await sessions.lend(fe.address, { connect, ...options }, finished.signal);
    keepStreams();
    return work(session);
  }).finally(() => finished.abort());
}

/** Like `withFeConnection`, but returns null instead of an error. */
export const queryFeOrNull = <T>(
  route: MachineRoute,
  options: FeQueryOptions,
  work: (sql: SqlConnection) => Promise<T>,
): Promise<T | null> => withFeConnection(route, options, work).catch(() => null);

/** Like `withFeConnection`. If that fails, returns an `unknown` value with the reason. */
export const queryFeOrFailureReason = <T>(
  route: MachineRoute,
  options: FeQueryOptions,
  work: (sql: SqlConnection) => Promise<T>,
): Promise<KnownOrUnknown<T>> =>
  withFeConnection(route, options, work).then(knownValue, error =>
    unknownWithReason(errorMessageWithoutPeriod(error)),
  );

/** The SSH connection itself failed, so the state of the node is unknown. */
class SshRouteError extends Error {}

type Connect = () => Promise<Duplex>;

/**
 * Runs `work` with a function that opens TCP streams to a node's port through SSH. Enforces the time limit, and closes
 * all these streams afterwards, even one that finishes opening later. `keepStreams` exempts those opened so far.
 */
export async function withStreamsToNodePort<T>(
  { address, forward }: MachineRoute,
  port: number,
  { timeoutMs }: Pick<NodeQueryOptions, 'timeoutMs'>,
  work: (connect: Connect, keepStreams: () => void) => Promise<T>,
): Promise<T> {
  const streams: Duplex[] = [];
  let isFinished = false;

  const connect = async () => {
    const stream = await forward(address, port).catch(error => {
      throw isPortClosed(error)
        ? new SqlFailure('closed', `${hostPort(address, port)} is closed`)
        : new SshRouteError(errorMessageWithoutPeriod(error));
    });

    // Without this handler, a stream that breaks while it is not read would end the process.
    stream.on('error', () => undefined);
    if (isFinished) stream.destroy();
    streams.push(stream);
    return stream;
  };
  const keepStreams = (): void => void streams.splice(0);

  const timeoutError = () => new SqlFailure('timeout', `no answer within ${timeoutMs / 1000} s`);
  try {
    return await withDeadline(work(connect, keepStreams), { limitMs: timeoutMs, timeoutError });
  } finally {
    isFinished = true;
    for (const stream of streams) stream.destroy();
  }
}

async function readClusterRows(
  fe: MachineRoute,
  session: FeLoginResult,
  options: FeQueryOptions,
): Promise<ClusterStatusRows> {
  const { address, clock_skew_ms } = fe;
  const { sql, deploy_user_missing } = session;
  const isDeployUser = options.user !== ROOT_USER && !deploy_user_missing;
  if (isDeployUser) await checkDeployRights(sql, options.user);
  const needsRoles = isDeployUser && (options.makesBackups || options.needsMetricsUser);
  const missingRoles = needsRoles ? await readMissingBackupRoles(sql) : [];
  const missing_backup_roles = options.makesBackups ? missingRoles : [];

  const fes = await sql.query('SHOW FRONTENDS');
  // During an election the answer may be empty instead of an error (seen).
  if (fes.length === 0) throw new SqlFailure('no-leader', 'SHOW FRONTENDS returned no rows');
  const bes = await sql.query('SHOW BACKENDS');
  const cns = await sql.query('SHOW COMPUTE NODES');

  const now = Date.now() + clock_skew_ms;
  const { frontends, ...others } = parseMembersInUtc(fes, bes, cns, now);
  const backends = [...addLastTabletReportTime(others.backends, now), ...others.compute_nodes];
  const leader = leaderOf(frontends);

  const showsTablets = backends.some(row => Number(row.raw_columns['TabletNum']) > 0);
  const has_tablets = showsTablets
    ? knownValue(true)
    : await countsAnyTablet(sql, address === leader, options);

  const tryRoot = (connect: Connect) => isRootWithoutPassword({ connect, ...options });
  const root_lacks_password =
    isDeployUser && options.triesRoot
      ? await withStreamsToNodePort(fe, options.query_port, options, tryRoot)
      : session.root_lacks_password;

  return {
    answering_fe: address,
    leader,
    frontends,
    backends,
    has_tablets,
    root_lacks_password,
    ...(session.root_has_bootstrap_password && { root_has_bootstrap_password: true }),
    deploy_user_missing,
    ...(options.needsMetricsUser &&
      missingRoles.includes('user_admin') && { lacks_user_admin: true }),
    ...(missing_backup_roles.length > 0 && { missing_backup_roles }),
    ...(await readVolumeAndGlobalVariables(session, options)),
  };
}

/** Asks whether tablets exist although no node shows one, as on object storage without a compute node. */
async function countsAnyTablet(
  sql: SqlConnection,
  isLeader: boolean,
  { timeoutMs }: NodeQueryOptions,
): Promise<KnownOrUnknown<boolean>> {
  const count = async () => {
    // The FE that is asked answers SHOW PROC itself, and a follower may lag.
    if (!isLeader) await sql.query(FORWARD_TO_LEADER);
    return mapKnown(parseTabletTotals(await sql.query(SHOW_STATISTIC)), ({ total }) => total > 0);
  };

  // Give the count a quarter of the time limit, and go on without it if it is late: it scans every tablet, and a
  // timeout must not lose the list of members that was already read.
  const timeoutError = () =>
    new SqlFailure('timeout', 'the leader did not count its tablets in time');
  return withDeadline(count(), { limitMs: timeoutMs / 4, timeoutError }).catch(error =>
    unknownWithReason(errorMessageWithoutPeriod(error)),
  );
}

async function answersSql(route: MachineRoute, options: FeQueryOptions): Promise<boolean> {
  let hasLoggedIn = false;
  const onAuthenticated = () => {
    hasLoggedIn = true;
  };
  const logIn = (connect: Connect) => authenticateAtFe({ connect, ...options });

  try {
    return await withFeSession(route, { ...options, onAuthenticated }, async ({ sql }) => {
      // A kept session does not show whether the FE accepts new clients.
      if (!hasLoggedIn) await withStreamsToNodePort(route, options.query_port, options, logIn);
      return (await sql.query(FE_PROBE_SQL)).length === 1;
    });
  } catch (error) {
    // An FE that refuses a password is up.
    if (isPasswordError(error)) return true;
    throw error;
  }
}

const HEALTH_BYTES = 64 * 1024;

async function answersHttp(
  connect: Connect,
  kind: keyof typeof HEALTH_PATHS,
  place: { readonly host: string; readonly port: number },
): Promise<boolean> {
  const { status, body } = await httpGet(
    await connect(),
    { ...place, path: HEALTH_PATHS[kind] },
    HEALTH_BYTES,
  );
  if (kind !== 'be') return status === 200;

  // Some releases ask for a login here too, and no BE gets the password of a run.
  return status === 401
    ? body.includes('missing Basic authorization')
    : status === 200 && /"status"\s*:\s*"OK"/i.test(body);
}
