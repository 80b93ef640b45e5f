/** Finds the tables of which the BEs have a version that the leader has never given out. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type KnownOrUnknown,
  knownValue,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';

/** A BE reports its tablets once a minute (report_tablet_interval_seconds). From 3.5 on, a new leader does not hasten that. */
const REPORT_MS = 75_000;
const POLL_MS = 2000;

/** An election takes less than this. Taking snapshots of several machines, restoring them and booting takes longer. */
const FAILOVER_MS = 120_000;

/**
 * Groovy. A leader takes the version of each replica from the BEs' reports, and keeps its own for the partition. SQL shows
 * both only with statements for each partition, or only of the tables on which the user has a privilege.
 *
 * The script only reads, and takes no lock. It reads a replica before its partition, so no commit in between looks like a
 * gap. A restore and a schema change set versions of their own, so it leaves out a table that is not in its normal state.
 *
 * Only the leader gets reports; a follower has their versions from the journal. StarRocks 4.1.2 has changed the field with
 * the time of a report. `synchronizedTimeMs` is the last of the times that the previous leader wrote every 10 s.
 */
const SCRIPT = [
  'def isSilent = { s -> s.hasProperty("lastSuccessReportTabletsTimeMs") ? s.lastSuccessReportTabletsTimeMs == 0 : s.lastSuccessReportTabletsTime == "N/A" }',
  'def silent = globalState.nodeMgr.clusterInfo.backends.findAll { globalState.isLeader() && it.alive && isSilent(it.backendStatus) }.collect { it.host }',
  'def indexOf = { p -> p.respondsTo("getLatestBaseIndex") ? p.latestBaseIndex : p.baseIndex }',
  'def isBehind = { p -> for (t in indexOf(p).tablets.toArray()) for (r in t.immutableReplicas.toArray()) if (r.version >= p.nextVersion && !r.bad) return true; false }',
  'def hasGap = { table -> table.partitions.toArray().any { it.subPartitions.toArray().any(isBehind) } && table.state.name() == "NORMAL" }',
  'def behind = []',
  'globalState.localMetastore.idToDb.values().each { db -> db.tables.each { if (it.isOlapTableOrMaterializedView() && hasGap(it)) behind << db.fullName + "." + it.name } }',
  'def ledMs = System.currentTimeMillis() - globalState.dominationStartTimeMs',
  'def leaderlessMs = globalState.dominationStartTimeMs - globalState.@synchronizedTimeMs',
  'out.append(new com.google.gson.Gson().toJson([behind: behind, silent: silent, ledMs: ledMs, leaderlessMs: leaderlessMs, followers: globalState.nodeMgr.followerCnt]))',
].join('; ');

const FIND_TABLES_BEHIND = `ADMIN EXECUTE ON FRONTEND ${sqlLiteral(SCRIPT)}`;

/** StarRocks' answer with `enable_execute_script_on_frontend: false` (ExecuteScriptExecutor.java). */
const SCRIPTS_ARE_OFF = /execute script on frontend is disabled/;

type Asker = <T>(work: (sql: SqlConnection) => Promise<T>) => Promise<KnownOrUnknown<T>>;

interface Comparison {
  readonly behind: readonly string[];
  /** The hosts of the living BEs that have not reported their tablets to this leader. */
  readonly silent: readonly string[];
  /** For how long this leader has led. */
  readonly ledMs: number;
  /** For how long its metadata had no leader before. */
  readonly leaderlessMs: number;
  /** With the leader. */
  readonly followers: number;
}

async function compareVersions(askLeader: Asker): Promise<KnownOrUnknown<Comparison>> {
  const rows = await askLeader(sql => sql.query(FIND_TABLES_BEHIND));
  if (!rows.known) return SCRIPTS_ARE_OFF.test(rows.reason) ? NOT_READ : rows;

  const answer = parseJson(rows.value[0]?.['result'] ?? '');
  const behind = jsonField(answer, 'behind');
  const silent = jsonField(answer, 'silent');
  if (!Array.isArray(behind) || !Array.isArray(silent))
    return unknownWithReason('the leader has answered a script with something else');

  return knownValue({
    behind: behind.map(String).sort(),
    silent: silent.map(String),
    ledMs: Number(jsonField(answer, 'ledMs')),
    leaderlessMs: Number(jsonField(answer, 'leaderlessMs')),
    followers: Number(jsonField(answer, 'followers')),
  });
}

/**
 * Returns `database.table` of each such table; `NOT_READ` if the cluster's owner has switched scripts off.
 * @param waitMs for the first reports to a new leader, unless that leader has only taken over from another one
 */
export async function readTablesBehindBackends(
  askLeader: Asker,
  waitMs = REPORT_MS,
): Promise<KnownOrUnknown<readonly string[]>> {
  for (let pollsLeft = waitMs / POLL_MS; ; pollsLeft--) {
    const first = await compareVersions(askLeader);
    // A restore ends by setting its tables to normal, and only then their versions. So a finding must show twice.
    const comparison =
      first.known && first.value.behind.length > 0 ? await compareVersions(askLeader) : first;
    if (!comparison.known) return comparison;

    // The journal has the versions that the previous leader has learned.
    const { behind, silent, ledMs, leaderlessMs, followers } = comparison.value;
    const isFailover = followers > 1 && leaderlessMs < FAILOVER_MS;
    if (behind.length > 0 || silent.length === 0 || isFailover) return knownValue(behind);

    if (pollsLeft <= 0 || ledMs > REPORT_MS)
      return unknownWithReason(`the BE on ${silent[0]} has not reported its tablets yet`);
    await sleep(POLL_MS);
  }
}
