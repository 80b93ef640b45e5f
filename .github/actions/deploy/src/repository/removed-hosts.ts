import { hostFile } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { readHost } from '#compiler/contract/read-host.ts';
import { below, COMMITS, clusterJsonAt, git } from './git-history.ts';

/** After this long, nobody would switch a removed machine on again without checking what is on it. */
const AGE = '90.days';

/**
 * Returns the machines that were removed from cluster.yaml, with their last definition in git, newest removal first.
 */
export async function removedHosts(generated: string, { hosts }: ClusterJson): Promise<CompiledHost[]> {
  const files = below(generated, 'hosts/*/docker-compose.yml');
  const wanted = [`--since=${AGE}`, `--max-count=${COMMITS}`, '--diff-filter=D', '--no-renames', '--name-only'];
  const [log, now] = await Promise.all([
    git(generated, 'log', '--format=commit %H', ...wanted, '--', files),
    // Finds removals that are not committed yet.
    git(generated, 'ls-tree', '-r', '--name-only', 'HEAD', '--', below(generated, 'hosts/')),
  ]);
  const found = new Map<string, CompiledHost>();
  let commit = 'HEAD';
  for (const line of [...(now?.split('\n') ?? []), ...(log?.split('\n') ?? [])]) {
    if (line.startsWith('commit ')) commit = `${line.slice(7)}^`;
    const address = hostFile(/(?:^|\/)(hosts\/[^/]+\/docker-compose\.yml)$/.exec(line)?.[1] ?? '')?.address;
    if (address === undefined || found.has(address) || hosts.some(host => host.address === address)) continue;
    const text = await clusterJsonAt(generated, commit);
    const host = text === null ? null : readHost(text, address);
    if (host !== null) found.set(address, host);
  }
  return [...found.values()];
}
