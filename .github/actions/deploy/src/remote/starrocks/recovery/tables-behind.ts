/** Finds the tables of which the BEs have a version that the leader has never given out. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';

/** A BE reports its tablets to a new leader at once, or else within a minute (report_tablet_interval_seconds). */
const REPORT_MS = 75_000;
const POLL_MS = 2000;

/**
 * Groovy. A leader takes the version of each replica from the BEs' reports, and keeps its own for the partition. SQL shows
 * both only with statements for each partition, or only of the tables on which the user has a privilege.
 *
 * The script only reads, and takes no lock. It reads a replica before its partition, so no commit in between looks like a
 * gap. A restore and a schema change set versions of their own, so it leaves out a table that is not in its normal state.
 */
const SCRIPT = [
  'def silent = globalState.nodeMgr.clusterInfo.backends.findAll { it.alive && it.backendStatus.lastSuccessReportTabletsTime == "N/A" }.collect { it.host }',
  'def indexOf = { p -> p.respondsTo("getLatestBaseIndex") ? p.latestBaseIndex : p.baseIndex }',
  'def isBehind = { p -> for (t in indexOf(p).tablets.toArray()) for (r in t.immutableReplicas.toArray()) if (r.version >= p.nextVersion && !r.bad) return true; false }',
  'def hasGap = { table -> table.partitions.toArray().any { it.subPartitions.toArray().any(isBehind) } && table.state.name() == "NORMAL" }',
  'def behind = []',
  'globalState.localMetastore.idToDb.values().each { db -> db.tables.each { if (it.isOlapTableOrMaterializedView() && hasGap(it)) behind << db.fullName + "." + it.name } }',
  'def ledMs = System.currentTimeMillis() - globalState.dominationStartTimeMs',
  'out.append(new com.google.gson.Gson().toJson([behind: behind, silent: silent, ledMs: ledMs]))',
].join('; ');

export const FIND_TABLES_BEHIND = `ADMIN EXECUTE ON FRONTEND ${sqlLiteral(SCRIPT)}`;

type Asker = <T>(work: (sql: SqlConnection) => Promise<T>) => Promise<KnownOrUnknown<T>>;

/** Returns `database.table` of each such table. @param waitMs for the first reports to a new leader */
export async function readTablesBehindBackends(
  askLeader: Asker,
  waitMs = REPORT_MS,
): Promise<KnownOrUnknown<readonly string[]>> {
  for (let pollsLeft = waitMs / POLL_MS; ; pollsLeft--) {
    const rows = await askLeader(sql => sql.query(FIND_TABLES_BEHIND));
    if (!rows.known) return rows;

    const answer = parseJson(rows.value[0]?.['result'] ?? '');
    const behind = jsonField(answer, 'behind');
    const silent = jsonField(answer, 'silent');
    if (!Array.isArray(behind) || !Array.isArray(silent))
      return unknownWithReason('the leader has answered a script with something else');

    if (behind.length > 0 || silent.length === 0) return knownValue(behind.map(String).sort());
    if (pollsLeft <= 0 || Number(jsonField(answer, 'ledMs')) > REPORT_MS)
      return unknownWithReason(`the BE on ${silent[0]} has not reported its tablets yet`);
    await sleep(POLL_MS);
  }
}
