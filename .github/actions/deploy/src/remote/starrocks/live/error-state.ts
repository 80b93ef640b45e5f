import type { MetricSample } from '#compiler/health/health-check.ts';
import type { BackendRow, ClusterStatusRows } from '../../../planner/world/nodes/status-rows.ts';
import { MetricsNeedLogin, readBeMetrics, readNodeMetrics } from '../nodes/read-metrics.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** TabletUpdates::_set_error alone puts a replica into error state, and counts that. A restart of the BE ends both. */
const ERROR_STATE_COUNTER = 'starrocks_be_primary_key_table_error_state_total';

/**
 * Returns false only if each BE says that none of its replicas has been in error state since it started. A query would
 * hang while a BE restarts, so it is sent only after each BE has answered over HTTP, and some have asked for a login.
 */
export async function mayHaveReplicasInErrorState(
  access: ClusterAccess,
  { backends, leader }: ClusterStatusRows,
): Promise<boolean> {
  const { routes, options } = access;
  const ask = async ({ host, http_port, alive }: BackendRow): Promise<Answer> => {
    const route = routes.findRoute(host);
    if (!alive || route === undefined) return 'doubtful';

    return readNodeMetrics(route, [ERROR_STATE_COUNTER], { ...options, http_port }).then(
      samples => (isClean(samples) ? 'clean' : 'doubtful'),
      error => (error instanceof MetricsNeedLogin ? 'needs login' : 'doubtful'),
    );
  };

  const holders = backends.filter(row => row.is_compute_node !== true);
  const answers = await Promise.all(holders.map(ask));
  if (answers.includes('doubtful')) return true;
  if (!answers.includes('needs login')) return false;

  const metrics = await access.askLeader(leader, sql => readBeMetrics(sql, [ERROR_STATE_COUNTER]));
  return !metrics.known || !holders.every(({ id }) => isClean(metrics.value.get(id ?? '') ?? []));
}

type Answer = 'clean' | 'doubtful' | 'needs login';

const isClean = ([counter]: readonly MetricSample[]): boolean => counter?.value === 0;
