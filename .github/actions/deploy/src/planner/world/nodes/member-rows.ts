import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import { memoize } from '../memoize.ts';
import type { World } from '../world.ts';
import type { BackendRow, FrontendRow } from './status-rows.ts';

export function nodeKindOfMember(row: FrontendRow | BackendRow): string {
  if ('edit_log_port' in row) return 'FE';
  return row.is_compute_node === true ? 'compute node' : 'BE';
}

/** The address and port by which the cluster knows the node. */
export const memberEndpoint = (row: FrontendRow | BackendRow): string =>
  hostPort(row.host, 'edit_log_port' in row ? row.edit_log_port : row.heartbeat_port);

/** Whether the FE counts for the majority. A follower that never joined does not (seen on a real FE). */
export const isVoter = ({ role, last_heartbeat }: FrontendRow): boolean =>
  role !== 'OBSERVER' && last_heartbeat !== null;

export const reportedStartTime = (row: FrontendRow | BackendRow): string | null =>
  'start_time' in row ? row.start_time : row.last_start_time;

export const majority = (voters: number): number => Math.floor(voters / 2) + 1;

/** A BE reports its tablets at its start and then every 60 s, so a report this long after the start is the second. */
const SECOND_REPORT_MS = 50_000;

/**
 * Whether the leader knows which tablets the BE has. After a start with empty storage, the leader shows the old
 * replicas as healthy until two reports have lacked them (Replica.deferReplicaDeleteToNextReport).
 */
export function hasReportedTwice({
  last_tablet_report: report,
  last_start_time: start,
}: BackendRow): boolean {
  if (report === undefined || start === null) return false;
  // A simulated BE has no times, and has reported.
  return (
    report === 'now' || parseStarRocksTime(report) - parseStarRocksTime(start) >= SECOND_REPORT_MS
  );
}

export const hasTabletsToDrain = (row: BackendRow): boolean =>
  row.system_decommissioned && row.tablet_num > 0;

export const leaderRow = (frontends: readonly FrontendRow[]): FrontendRow | undefined =>
  frontends.find(({ role }) => role === 'LEADER');

/** Returns the statement that gives a registered node another address or name. */
export const renameHostSql = (kind: 'FRONTEND' | 'BACKEND', from: string, to: string): string =>
  `ALTER SYSTEM MODIFY ${kind} HOST "${from}" TO "${to}"`;

/** A row of SHOW FRONTENDS or SHOW BACKENDS that a plan adds, changes or drops. */
export interface MemberChange {
  /** `FE 10.0.0.1:9010` or `BE 10.0.0.1:9050`: the port is part of the node's identity. */
  readonly row: string;
  /** Role, release and location, and whether the BE is drained; null if there is no row. */
  readonly before: string | null;
  readonly after: string | null;
}

export interface ExpectedMemberChanges {
  readonly changes: readonly MemberChange[];
  /** Number of rows that stay as they were. A restart does not count as a change. */
  readonly unchanged: number;
}

/** Compares the cluster's rows before a plan with those after all its steps have succeeded. */
export function expectedMemberChanges(before: World, after: World): ExpectedMemberChanges {
  const textsBefore = memberTextsOf(before);
  const textsAfter = memberTextsOf(after);

  const changes = [...new Set([...textsBefore.keys(), ...textsAfter.keys()])]
    .map(
      (row): MemberChange => ({
        row,
        before: textsBefore.get(row) ?? null,
        after: textsAfter.get(row) ?? null,
      }),
    )
    .filter(change => change.before !== change.after);
  const unchangedRows = [...textsAfter].filter(([row, text]) => textsBefore.get(row) === text);
  return { changes, unchanged: unchangedRows.length };
}

/** Returns the description of each member, by its `MemberChange.row`. */
function memberTextsOf({ cluster }: World): ReadonlyMap<string, string> {
  if (!cluster.known) return new Map();

  const { frontends, backends } = cluster.value;
  return new Map([
    ...frontends.map(row => [`FE ${memberEndpoint(row)}`, describeFrontendRow(row)] as const),
    ...backends.map(
      row => [`${nodeKindOfMember(row)} ${memberEndpoint(row)}`, describeBackendRow(row)] as const,
    ),
  ]);
}

/**
 * Returns an FE's role and release as text. A leader is shown as a follower, because an election can happen any time.
 */
const describeFrontendRow = ({ role, version }: FrontendRow): string =>
  joinParts([role === 'OBSERVER' ? 'observer' : 'follower', releaseOf(version)]);

const describeBackendRow = ({
  version,
  location,
  system_decommissioned,
  is_compute_node,
}: BackendRow): string =>
  joinParts([
    is_compute_node === true ? null : 'backend',
    releaseOf(version),
    location,
    system_decommissioned ? 'drained' : null,
  ]);

/** Strips the build's commit from the version that StarRocks shows, because a plan knows only the release. */
const releaseOf = (version: string | null): string | null =>
  version === null ? null : releaseWithoutBuild(version);

const joinParts = (parts: readonly (string | null)[]): string =>
  parts.filter(part => part !== null && part !== '').join(', ');

/** The heartbeat columns of a row. */
interface HeartbeatColumns {
  readonly alive: boolean;
  /** `YYYY-MM-DD HH:MM:SS` in UTC by the leader's clock; null before the first heartbeat. */
  readonly last_heartbeat: string | null;
}

/**
 * A node whose last heartbeat is this much older than the newest has missed two. The leader sends one every 5 s, and
 * marks a node dead only after about 20 s.
 */
const MISSED_HEARTBEATS_MS = 12_000;

/**
 * Returns the time of the newest heartbeat among live nodes. Ignores dead ones: after the leader's clock was set back,
 * their last heartbeat may lie in the future.
 */
export const newestHeartbeat = memoize((rows: readonly HeartbeatColumns[]): string | null => {
  let newest: string | null = null;
  for (const { alive, last_heartbeat } of rows) {
    if (alive && last_heartbeat !== null && (newest === null || last_heartbeat > newest))
      newest = last_heartbeat;
  }
  return newest;
});

/**
 * Whether the leader has missed heartbeats of this node, but not of others. A node that is cut off from the leader
 * stays Alive for about 20 s and still answers SELECT 1 (seen on a real FE). Both times are by the leader's clock.
 * @param newest `newestHeartbeat` of all rows of the same kind
 */
export function missesHeartbeats(
  { last_heartbeat }: HeartbeatColumns,
  newest: string | null,
): boolean {
  // Most rows have the same time. This saves slow parsing, because a plan for many machines compares very often.
  if (last_heartbeat === null || newest === null || last_heartbeat === newest) return false;
  return parseStarRocksTime(newest) - parseStarRocksTime(last_heartbeat) > MISSED_HEARTBEATS_MS;
}

/** Milliseconds by which the measured difference of two clocks may be wrong, with a margin. */
const CLOCK_TOLERANCE_MS = 10_000;

/**
 * Whether the leader has had a heartbeat since the node's container started. The two times are by different clocks.
 * @param started ISO 8601, by the clock of the node's machine
 * @param skews clock of the node's machine and of the leader's machine minus the runner's clock, in milliseconds
 */
export function hasHeartbeatSince(
  { last_heartbeat }: HeartbeatColumns,
  started: string,
  skews: { readonly nodeSkewMs: number; readonly leaderSkewMs: number },
): boolean {
  if (last_heartbeat === null) return false;

  const heartbeatMs = parseStarRocksTime(last_heartbeat) - skews.leaderSkewMs;
  const startMs = Date.parse(started) - skews.nodeSkewMs;
  return heartbeatMs - startMs > CLOCK_TOLERANCE_MS;
}

/**
 * Whether the container has started again, and the leader's row does not show that yet. Both times are by the node's
 * clock.
 * @param started ISO 8601
 * @param shown the start time in the row, in whole seconds
 */
export const isRestartUnseenByLeader = (started: string, shown: string | null): boolean =>
  shown !== null && Date.parse(started) - parseStarRocksTime(shown) > 1000;

/**
 * Parses a UTC time from a SHOW statement into milliseconds. Returns NaN for NULL and for `now`, the time in simulated
 * rows, so that these never compare as older.
 */
export const parseStarRocksTime = (time: string): number =>
  Date.parse(`${time.replace(' ', 'T')}Z`);

/**
 * The node gave no answer within the time limit. That does not prove that it is down: while a machine is off, running
 * FEs accept no session for 40 s (seen). Like every unknown fact, it never permits a stop.
 */
type TimedOutAnswer = { readonly known: false; readonly reason: string; readonly timed_out: true };

export const timedOutAnswer = (limitMs: number): TimedOutAnswer => ({
  known: false,
  reason: `no answer within ${limitMs / 1000} s`,
  timed_out: true,
});

export const isTimedOutAnswer = (
  answer: KnownOrUnknown<unknown> | undefined,
): answer is TimedOutAnswer => answer !== undefined && 'timed_out' in answer;
