import { hasTabletsToDrain } from '../../../planner/world/nodes/member-rows.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import type { DrainHold, TableInDatabase } from '../../../planner/world/replicas/drain-facts.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { parseBackendRows } from '../session/rows.ts';
import { HURRIED, type LeaderConnections, listDataTables, queryEachTable } from './each-table.ts';
import { plainSweepContext, TableTablets, type TabletReplica } from './table-tablets.ts';

/** While a dead BE has more, listing every replica of its tables would list most of a large catalog. */
const FEW_TABLETS = 500;

/** The replicas that one table has on one BE. */
interface Share {
  readonly backendId: string;
  readonly table: TableInDatabase;
  readonly replicaCount: number;
  /** Those of them that no BE could hand over. */
  readonly lastReplicaCount: number;
}

/**
 * Finds the tablets that keep dead BEs from ever draining, in all tables, also in those of StarRocks itself.
 * @returns the holds of a BE
 * @throws SqlFailure
 */
export async function readStrandedTablets(
  leader: LeaderConnections,
  backends: readonly BackendRow[],
): Promise<(backendId: string) => DrainHold[]> {
  const dead = new Set(
    backends.flatMap(row => (!row.alive && hasTabletsToDrain(row) ? row.id : [])),
  );
  const context = plainSweepContext(backends);
  const isNearEnd = backends.every(row => !dead.has(row.id) || row.tablet_num <= FEW_TABLETS);

  const readShares = async (sql: SqlConnection, table: ListedDataTable): Promise<Share[]> => {
    const reader = new TableTablets(sql, table, context);
    const odd = await reader.oddReplicas();
    if (odd?.every(({ backendId }) => !dead.has(backendId))) return [];
    if (odd !== null && !isNearEnd && (await keepsReplicaOfEach(reader, odd)))
      return sharesOf(table, odd, dead, () => true);

    const replicas = await reader.everyReplica();
    // A BE that is down and stays may come back with its replica, so nobody is told to give that table up.
    const keptReplicas = replicas.filter(
      ({ flaw, backendId }) => flaw === null && !dead.has(backendId),
    );
    const keptTabletIds = new Set(keptReplicas.map(({ tabletId }) => tabletId));
    return sharesOf(table, replicas, dead, id => keptTabletIds.has(id));
  };

  const shares = (
    await queryEachTable(leader, await listDataTables(leader.sql), readShares, HURRIED)
  ).flat();
  // Count last: a tablet that left during the sweep would otherwise seem to belong to no table.
  const rowsAfterSweep = parseBackendRows(await leader.sql.query('SHOW BACKENDS'));

  return backendId => {
    if (!dead.has(backendId)) return [];

    const sharesOfBackend = shares.filter(share => share.backendId === backendId);
    return holdsOfDeadBackend(
      sharesOfBackend,
      rowsAfterSweep.find(row => row.id === backendId)?.tablet_num ?? 0,
    );
  };
}

/** @param tabletNum the BE's TabletNum in SHOW BACKENDS */
function holdsOfDeadBackend(shares: readonly Share[], tabletNum: number): DrainHold[] {
  const holds: DrainHold[] = [];

  const tables = shares.flatMap(share => (share.lastReplicaCount > 0 ? share.table : []));
  tables.sort((a, b) => qualifiedTableName(a).localeCompare(qualifiedTableName(b)));
  if (tables.length > 0) holds.push({ kind: 'last-replicas', tables });

  // No statement lists the tablets of the recycle bin or of a failed CREATE TABLE by BE, but TabletNum counts them.
  const tablet_count = tabletNum - shares.reduce((sum, share) => sum + share.replicaCount, 0);
  const hasNothingToHandOver = shares.every(share => share.lastReplicaCount === share.replicaCount);
  if (tablet_count > 0 && hasNothingToHandOver) holds.push({ kind: 'recycle-bin', tablet_count });

  return holds;
}

/** Tells without a row for each healthy replica. It may miss the hidden partition, whose replica count nothing shows. */
async function keepsReplicaOfEach(
  reader: TableTablets,
  odd: readonly TabletReplica[],
): Promise<boolean> {
  const oddByTablet = [...Map.groupBy(odd, ({ tabletId }) => tabletId).values()];
  const mostOdd = oddByTablet.reduce((count, { length }) => Math.max(count, length), 0);
  return (await reader.partitions()).every(({ wantedReplicas }) => wantedReplicas > mostOdd);
}

/** @param isKept whether a BE that stays has a complete replica of this tablet */
function sharesOf(
  { database, table }: TableInDatabase,
  replicas: readonly TabletReplica[],
  dead: ReadonlySet<string>,
  isKept: (tabletId: string) => boolean,
): Share[] {
  const onDead = replicas.filter(({ backendId }) => dead.has(backendId));
  return [...Map.groupBy(onDead, ({ backendId }) => backendId)].map(([backendId, onBackend]) => ({
    backendId,
    table: { database, table },
    replicaCount: onBackend.length,
    lastReplicaCount: onBackend.filter(({ tabletId }) => !isKept(tabletId)).length,
  }));
}
