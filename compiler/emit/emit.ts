import { generatedHostFolderPath } from '../contract/address.ts';
import {
  type ClusterJson,
  type CompiledHost,
  DEFAULT_BE_DOWN_TOLERANCE_SECONDS,
} from '../contract/cluster-json.ts';
import { countOfBackends } from '../contract/max-unavailable.ts';
import { FIREWALL_FILE, renderFirewallFile } from '../firewall/nftables.ts';
import type { Cluster, Host } from '../model/cluster.ts';
import { standaloneMonitoringFiles } from '../monitoring/standalone-files.ts';
import { LAKE_FORMAT_SWITCHES } from '../releases/lake-formats.ts';
import { GIT_FILES } from './git-files.ts';
import { createHostFolderRenderer, type EmittedFile } from './host-folder.ts';
import {
  DIGESTS_FILE,
  type DigestHistory,
  EMPTY_DIGEST_HISTORY,
  type RecordedServiceDigest,
  renderDigestsFile,
} from './kept-digests.ts';
import { renderReadme } from './readme.ts';

export interface EmittedCluster {
  /** Files of generated/ by path. */
  readonly files: ReadonlyMap<string, EmittedFile>;
  readonly clusterJson: ClusterJson;
}

/**
 * Renders all files of a cluster that has passed the rules.
 * @param before the digests of the last compile, which services keep unless they need a restart
 * @throws if a shell, Compose or StarRocks would read a value as syntax, which means that a rule is missing
 */
export function emitCluster(
  cluster: Cluster,
  before: DigestHistory = EMPTY_DIGEST_HISTORY,
): EmittedCluster {
  const emitHost = createHostFolderRenderer(cluster, before);
  const files = new Map<string, EmittedFile>();
  const digestsByService = new Map<string, readonly RecordedServiceDigest[]>();

  const hosts = cluster.hosts.map(host => {
    const emitted = emitHost(host);
    const folder = generatedHostFolderPath(host.address);
    for (const { path, text, mode } of emitted.files)
      files.set(`${folder}/${path}`, { text, mode });
    for (const [name, digests] of emitted.recordedDigests)
      digestsByService.set(`${host.address} ${name}`, digests);
    return emitted.compiled;
  });

  const clusterJson = buildClusterJson(cluster, hosts);
  files.set('cluster.json', { text: `${JSON.stringify(clusterJson, null, 2)}\n`, mode: '0644' });
  files.set(DIGESTS_FILE, { text: renderDigestsFile(digestsByService), mode: '0644' });
  files.set('README.md', { text: renderReadme(cluster), mode: '0644' });

  const firewallText = renderFirewallFile(clusterJson);
  if (firewallText !== null) files.set(FIREWALL_FILE, { text: firewallText, mode: '0644' });

  for (const [path, text] of [...standaloneMonitoringFiles(cluster), ...GIT_FILES])
    files.set(path, { text, mode: '0644' });

  return { files, clusterJson };
}

function buildClusterJson(cluster: Cluster, hosts: readonly CompiledHost[]): ClusterJson {
  const backends = hosts.flatMap(host => host.be).filter(({ index }) => index !== 'cn');
  return {
    format: 1,
    cluster: cluster.name,
    version: cluster.version,
    ...(cluster.canary !== undefined && { canary: cluster.canary }),
    master_host: cluster.master_host,
    fe_ports: cluster.fe_ports,
    default_replication_num: cluster.default_replication_num,
    ...(cluster.shared_data !== null && { shared_data: cluster.shared_data }),
    ...(cluster.backup !== null && { backup: cluster.backup }),
    ...(cluster.user !== 'root' && { user: cluster.user }),
    password_env: cluster.password_env,
    ...(cluster.password_by_default && { password_by_default: true as const }),
    ...(cluster.firewall !== null && { firewall: cluster.firewall }),
    allow_outage: cluster.allow_outage,
    ...(cluster.max_unavailable !== null && {
      max_unavailable: countOfBackends(cluster.max_unavailable, backends.length),
    }),
    ...(cluster.interrupt_jobs && { interrupt_jobs: true }),
    ...(cluster.restart_window !== null && { restart_window: cluster.restart_window }),
    ...(cluster.notify !== null && { notify_env: cluster.notify }),
    ...(cluster.skip_metadata_image === cluster.version && { skip_metadata_image: true as const }),
    ...(cluster.accept_warnings.length > 0 && { accept_warnings: cluster.accept_warnings }),
    ...(Object.keys(cluster.variables).length > 0 && { variables: cluster.variables }),
    ...(cluster.accounts !== null && { accounts: cluster.accounts }),
    ...(cluster.images.over_ssh && { images_over_ssh: true as const }),
    ...(cluster.registry_login !== null && { registry_login: cluster.registry_login }),
    timeouts: cluster.timeouts,
    ...beAwaitedSeconds(cluster.hosts),
    ...(cluster.shared_data !== null && lakeFormatsOff(cluster.hosts)),
    hosts,
  };
}

/**
 * Returns how long StarRocks waits for a BE that is down. Any FE may become the leader, so the lowest setting counts.
 */
function beAwaitedSeconds(hosts: readonly Host[]): Pick<ClusterJson, 'be_awaited_seconds'> {
  const written = hosts.flatMap(({ fe }) =>
    fe === null ? [] : [fe.conf['tablet_sched_be_down_tolerate_time_s']],
  );
  if (written.every(value => value === undefined)) return {};

  const seconds = written.map(value => Number(value ?? DEFAULT_BE_DOWN_TOLERANCE_SECONDS));
  return { be_awaited_seconds: Math.min(...seconds) };
}

function lakeFormatsOff(hosts: readonly Host[]): Pick<ClusterJson, 'lake_formats_off'> {
  const nodes = { fe: hosts.flatMap(({ fe }) => fe ?? []), be: hosts.flatMap(({ be }) => be) };
  const off = (['fe', 'be'] as const).flatMap(kind =>
    LAKE_FORMAT_SWITCHES[kind].filter(name =>
      nodes[kind].every(({ conf }) => /^(false|0)$/i.test(conf[name] ?? '')),
    ),
  );
  return off.length === 0 ? {} : { lake_formats_off: off };
}
