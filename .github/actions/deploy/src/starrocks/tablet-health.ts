import { type ClusterRows, known, unknown } from '../world/world.ts';
import type { ClusterSurvey } from './cluster-seen.ts';
import { STATISTICS_DATABASE } from './replicas.ts';
import { parseTabletTotals, type SqlRow } from './rows.ts';

export type TabletCounts = Pick<
  ClusterRows,
  'unhealthy_tablets' | 'own_unhealthy' | 'inconsistent_tablets' | 'tablets' | 'replicas'
>;

/** Reads the answer to SHOW PROC '/statistic'. */
export function parseTabletCounts(rows: readonly SqlRow[]): TabletCounts {
  const own_unhealthy = Number(rows.find(row => row['DbName'] === STATISTICS_DATABASE)?.['UnhealthyTabletNum']);
  return { ...parseTabletTotals(rows), ...(own_unhealthy > 0 && { own_unhealthy }) };
}

export function tabletHealthOf(counts: TabletCounts): ClusterSurvey['tablets'] {
  const { tablets: total, unhealthy_tablets: unhealthy, own_unhealthy } = counts;
  if (total == null || unhealthy === null) return unknown('the answer has no totals');
  return known({ total, unhealthy, ...(own_unhealthy !== undefined && { own_unhealthy }) });
}
