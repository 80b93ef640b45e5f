import { hostFolder } from '../contract/address.ts';
import type { ClusterJson } from '../contract/cluster-json.ts';
import type { Cluster } from '../model/cluster.ts';
import { standaloneMonitoringFiles } from '../monitoring/monitoring.ts';
import { buildClusterJson } from './contract.ts';
import { type EmittedFile, hostEmitter } from './host-folder.ts';
import {
  DIGESTS_FILE,
  type DigestHistory,
  EMPTY_DIGEST_HISTORY,
  type KnownDigest,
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
export function emitCluster(cluster: Cluster, before: DigestHistory = EMPTY_DIGEST_HISTORY): EmittedCluster {
  const emitHost = hostEmitter(cluster, before);
  const files = new Map<string, EmittedFile>();
  const known = new Map<string, readonly KnownDigest[]>();
  const hosts = cluster.hosts.map(host => {
    const emitted = emitHost(host);
    const folder = hostFolder(host.address);
    for (const { path, text, mode } of emitted.files) files.set(`${folder}/${path}`, { text, mode });
    for (const [name, digests] of emitted.known) known.set(`${host.address} ${name}`, digests);
    return emitted.compiled;
  });
  const contract = buildClusterJson(cluster, hosts);
  files.set('cluster.json', { text: `${JSON.stringify(contract, null, 2)}\n`, mode: '0644' });
  files.set(DIGESTS_FILE, { text: renderDigestsFile(known), mode: '0644' });
  files.set('README.md', { text: renderReadme(cluster), mode: '0644' });
  for (const [path, text] of standaloneMonitoringFiles(cluster)) files.set(path, { text, mode: '0644' });
  return { files, clusterJson: contract };
}
