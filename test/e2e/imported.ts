import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parseDocument } from 'yaml';
import { renderBeConf } from '#compiler/emit/conf.ts';
import type { ImportSuccess } from '#compiler/import/write.ts';
import { inspectCluster } from '#deploy/cli/commands/look.ts';
import { importRunningCluster } from '#deploy/features/look/cluster-yaml.ts';
import type { LabHost } from '../lab/lab.ts';
import type { Cluster } from './cluster.ts';

/**
 * Returns the notes of an import whose nodes have StarRocks' defaults where the compiler writes other values. In
 * be.conf it does so only for a release whose BEs can wait for their queries before they stop.
 */
export function notesOnStockConf(version: string): unknown[] {
  const kinds = renderBeConf({}, null, version).includes('loop_count_wait_fragments_finish')
    ? ['fe', 'be']
    : ['fe'];
  return kinds.map(kind => expect.stringMatching(`^The compiled ${kind}.conf changes `));
}

/** Returns the cluster.yaml that `import --from` writes for the cluster on these machines, with both open choices added. */
export async function imported(cluster: Cluster<LabHost>, known: string): Promise<ImportSuccess> {
  const { project } = cluster;
  const knownHosts = join(project.folder, 'known_hosts');
  await writeFile(knownHosts, known);
  const ssh = { user: 'root', port: 22 };
  const { cluster: found, machines } = await inspectCluster(cluster.host(0).address, {
    user: 'root',
    ssh: true,
    sshUser: ssh.user,
    sshPort: ssh.port,
    knownHosts,
    identity: project.keepKey(),
  });
  const result = importRunningCluster(found, machines, ssh);
  const file = parseDocument(result.clusterYaml);
  if (!file.hasIn(['starrocks', 'password'])) file.setIn(['starrocks', 'password'], false);
  file.set('firewall', false);
  return { ...result, clusterYaml: file.toString({ lineWidth: 0 }) };
}
