import { BE_AWAITED_SECONDS, type ClusterJson, type CompiledHost } from '../contract/cluster-json.ts';
import type { Cluster, Host } from '../model/cluster.ts';

export function buildClusterJson(cluster: Cluster, hosts: readonly CompiledHost[]): ClusterJson {
  return {
    format: 1,
    cluster: cluster.name,
    version: cluster.version,
    master_host: cluster.master_host,
    fe_ports: cluster.fe_ports,
    default_replication_num: cluster.default_replication_num,
    ...(cluster.shared_data !== null && { shared_data: cluster.shared_data }),
    ...(cluster.backup !== null && { backup: cluster.backup }),
    ...(cluster.user !== 'root' && { user: cluster.user }),
    password_env: cluster.password_env,
    allow_outage: cluster.allow_outage,
    ...(!cluster.interrupt_jobs && { interrupt_jobs: false as const }),
    ...(Object.keys(cluster.variables).length > 0 && { variables: cluster.variables }),
    ...(cluster.images.over_ssh && { images_over_ssh: true as const }),
    ...(cluster.registry_login !== null && { registry_login: cluster.registry_login }),
    timeouts: cluster.timeouts,
    ...beAwaitedSeconds(cluster.hosts),
    hosts,
  };
}

/** Any FE may lead, so the lowest value counts. */
function beAwaitedSeconds(hosts: readonly Host[]): Pick<ClusterJson, 'be_awaited_seconds'> {
  const written = hosts.flatMap(({ fe }) => (fe === null ? [] : [fe.conf['tablet_sched_be_down_tolerate_time_s']]));
  if (written.every(value => value === undefined)) return {};
  return { be_awaited_seconds: Math.min(...written.map(value => Number(value ?? BE_AWAITED_SECONDS))) };
}
