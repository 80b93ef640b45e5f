import { sha256 } from '../emit/sha256.ts';

/**
 * Returns the Grafana uids of a cluster's two dashboards. They use a hash, because the cluster's name may be too long.
 */
export function dashboardUids(cluster: string): { readonly overview: string; readonly nodes: string } {
  const key = sha256(cluster).slice(0, 12);
  return { overview: `starrocks-overview-${key}`, nodes: `starrocks-nodes-${key}` };
}
