import { type ClusterRows, known, unknown } from '../world/world.ts';
import type { ClusterSeen } from './cluster-seen.ts';
import { OWN_DATABASE } from './replicas.ts';
import { type SqlRow, tabletTotals } from './rows.ts';

export type TabletCounts = Pick<
  ClusterRows,
  'unhealthy_tablets' | 'own_unhealthy' | 'inconsistent_tablets' | 'tablets' | 'replicas'
>;

/** Reads the answer to SHOW PROC '/statistic'. */
export function tabletCounts(rows: readonly SqlRow[]): TabletCounts {
  const own_unhealthy = Number(rows.find(row => row['DbName'] === OWN_DATABASE)?.['UnhealthyTabletNum']);
  return { ...tabletTotals(rows), ...(own_unhealthy > 0 && { own_unhealthy }) };
}

export function tabletHealth(counts: TabletCounts): ClusterSeen['tablets'] {
  const { tablets: total, unhealthy_tablets: unhealthy, own_unhealthy } = counts;
  if (total == null || unhealthy === null) return unknown('the answer has no totals');
  return known({ total, unhealthy, ...(own_unhealthy !== undefined && { own_unhealthy }) });
}
