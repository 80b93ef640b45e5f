import type { TabletsByTable, TabletTroubles } from '#compiler/health/health-check.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { HURRIED, isTableOfUser, type LeaderConnections, queryEachTable } from './each-table.ts';
import type { TabletStatistic } from './statistic.ts';
import { readSweepContext, TableTablets, type TabletReplica } from './table-tablets.ts';

export const NO_TABLET_TROUBLES: TabletTroubles = {
  unreadable: {},
  lacking_replica: {},
  in_error_state: {},
  missing_replicas: {},
};

/** Whether anything points at a trouble. StarRocks counts the tablets of a dead BE only after 15 minutes. */
export const mayHaveTabletTroubles = (
  { totals, errorStateTabletIds }: TabletStatistic,
  backends: readonly BackendRow[],
): boolean =>
  totals.unhealthy > totals.unhealthy_internal ||
  errorStateTabletIds.size > 0 ||
  backends.some(row => !row.alive && row.tablet_num > 0);

/** Finds the tablets of users that the health checks name. @throws SqlFailure */
export async function readTabletTroubles(
  leader: LeaderConnections,
  tables: readonly ListedDataTable[],
  backends: readonly Pick<BackendRow, 'id' | 'alive'>[],
  statistic: TabletStatistic,
): Promise<TabletTroubles> {
  const context = await readSweepContext(leader.sql, backends, statistic);
  const alive = new Set(backends.flatMap(row => (row.alive ? row.id : [])));

  const count = async (sql: SqlConnection, table: ListedDataTable) => {
    const troubles = await countTroubles(new TableTablets(sql, table, context), alive);
    // StarRocks waits for a BE that has just stopped, and so does this warning.
    const isAwaited = !statistic.unhealthyDatabases.has(table.database);
    return {
      ...troubles,
      ...(isAwaited && { lacking_replica: 0, missing_replicas: 0 }),
      name: qualifiedTableName(table),
    };
  };
  const counts = await queryEachTable(leader, tables.filter(isTableOfUser), count, HURRIED);

  const byTable = (kind: keyof TabletTroubles): TabletsByTable =>
    Object.fromEntries(
      counts.filter(table => table[kind] > 0).map(table => [table.name, table[kind]]),
    );
  return {
    unreadable: byTable('unreadable'),
    lacking_replica: byTable('lacking_replica'),
    missing_replicas: byTable('missing_replicas'),
    in_error_state: byTable('in_error_state'),
  };
}

/** Reads the healthy replicas of a table only if some tablet may have none. */
async function countTroubles(
  reader: TableTablets,
  alive: ReadonlySet<string>,
): Promise<Record<keyof TabletTroubles, number>> {
  const isReadable = ({ flaw, backendId }: TabletReplica) => flaw === null && alive.has(backendId);
  const isLost = ({ flaw, backendId }: TabletReplica) =>
    flaw === 'bad' || flaw === 'cloning' || !alive.has(backendId);

  const odd = await reader.oddReplicas();
  if (odd !== null) {
    const unreadable = odd.filter(replica => !isReadable(replica));
    const unreadableByTablet = [...Map.groupBy(unreadable, ({ tabletId }) => tabletId).values()];
    const mostUnreadable = unreadableByTablet.reduce(
      (count, replicas) => Math.max(count, replicas.length),
      0,
    );

    // Only all replicas tell whether a clone replaces a lost one, or just moves one for balance.
    const hasNoClone = odd.every(({ flaw }) => flaw !== 'cloning');
    const isEachTabletReadable =
      mostUnreadable === 0 ||
      (hasNoClone &&
        (await reader.partitions()).every(({ wantedReplicas }) => wantedReplicas > mostUnreadable));
    if (isEachTabletReadable)
      return {
        unreadable: 0,
        lacking_replica: unreadableByTablet.filter(replicas => replicas.some(isLost)).length,
        missing_replicas: odd.filter(isLost).length,
        in_error_state: 0,
      };
  }

  const tablets = await reader.all();
  const readable = tablets.filter(({ replicas }) => replicas.some(isReadable));
  const missing = readable
    .map(
      ({ wantedReplicas, replicas }) =>
        wantedReplicas - replicas.filter(replica => !isLost(replica)).length,
    )
    .filter(count => count > 0);
  return {
    unreadable: tablets.length - readable.length,
    lacking_replica: missing.length,
    missing_replicas: missing.reduce((sum, count) => sum + count, 0),
    in_error_state: tablets.filter(({ replicas }) =>
      replicas.some(({ flaw }) => flaw === 'error-state'),
    ).length,
  };
}
