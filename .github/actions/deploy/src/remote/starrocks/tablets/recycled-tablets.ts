import { hasTabletsToDrain } from '../../../planner/world/nodes/member-rows.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import { type DrainHold, RECYCLE_SETTINGS } from '../../../planner/world/replicas/drain-facts.ts';
import { parseBackendRows } from '../session/rows.ts';
import { readFeSettingsLike } from '../settings/read-settings.ts';
import { type LeaderConnections, listDataTables, queryEachTable } from './each-table.ts';
import { plainSweepContext, TableTablets } from './table-tablets.ts';

/**
 * Finds the living BEs whose drain only waits for the recycle bin: they have tablets, but no table has a replica on them.
 * StarRocks did not copy the replaced partitions of a view, and the drain ended when they expired (seen on real 4.1).
 * The sweep ends as soon as it has met a replica on each of these BEs, so it is short at the start of a drain.
 * @returns the holds of a BE
 * @throws SqlFailure
 */
export async function readRecycledTablets(
  leader: LeaderConnections,
  backends: readonly BackendRow[],
): Promise<(backendId: string) => DrainHold[]> {
  const unused = new Set(
    backends.flatMap(row => (row.alive && hasTabletsToDrain(row) ? row.id : [])),
  );
  if (unused.size === 0) return () => [];

  const context = plainSweepContext(backends);
  await queryEachTable(leader, await listDataTables(leader.sql), async (sql, table) => {
    if (unused.size === 0) return;
    const reader = new TableTablets(sql, table, context);
    for (const { backendId } of (await reader.oddReplicas()) ?? (await reader.everyReplica()))
      unused.delete(backendId);
  });
  if (unused.size === 0) return () => [];

  const settings = await readFeSettingsLike(leader.sql, ...Object.values(RECYCLE_SETTINGS));
  const seconds = (name: string): number | null =>
    settings.has(name) ? Number(settings.get(name)) : null;
  const kept_seconds = {
    replaced: seconds(RECYCLE_SETTINGS.replaced),
    dropped: seconds(RECYCLE_SETTINGS.dropped),
  };

  // The last tablets may have left during the sweep.
  const stillDraining = parseBackendRows(await leader.sql.query('SHOW BACKENDS')).filter(
    hasTabletsToDrain,
  );
  return backendId =>
    unused.has(backendId) && stillDraining.some(({ id }) => id === backendId)
      ? [{ kind: 'expiry', kept_seconds }]
      : [];
}
