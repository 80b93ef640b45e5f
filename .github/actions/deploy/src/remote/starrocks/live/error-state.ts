import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import { readNodeMetrics } from '../nodes/read-metrics.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** TabletUpdates::_set_error alone puts a replica into error state, and counts that. A restart of the BE ends both. */
const ERROR_STATE_COUNTER = 'starrocks_be_primary_key_table_error_state_total';

/**
 * Returns false only if each BE says that none of its replicas has been in error state since it started. Asks
 * over HTTP, because a query would hang while a BE restarts.
 */
export async function mayHaveReplicasInErrorState(
  { routes, options }: ClusterAccess,
  backends: readonly BackendRow[],
): Promise<boolean> {
  const isClean = async ({ host, http_port, alive }: BackendRow): Promise<boolean> => {
    const route = routes.findRoute(host);
    if (!alive || route === undefined) return false;

    return readNodeMetrics(route, [ERROR_STATE_COUNTER], { ...options, http_port }).then(
      ([counter]) => counter?.value === 0,
      () => false,
    );
  };

  const holders = backends.filter(row => row.is_compute_node !== true);
  return (await Promise.all(holders.map(isClean))).includes(false);
}
