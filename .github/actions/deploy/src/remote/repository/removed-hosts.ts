import { splitHostFilePath } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { readCompiledHost } from '#compiler/contract/read-cluster-json.ts';
import {
  gitOutput,
  gitPathOfGeneratedFile,
  MAX_HISTORY_COMMITS,
  readClusterJsonAtCommit,
} from './git-history.ts';

/**
 * How far back in git to look for machines that were removed from cluster.yaml. A machine that has been off for longer
 * is unlikely to be switched on again unchecked.
 */
const MAX_REMOVAL_AGE = '90.days';

/** Returns the machines that were removed from cluster.yaml, as last compiled in git, newest removal first. */
export async function findRemovedHosts(
  generated: string,
  { hosts }: ClusterJson,
): Promise<CompiledHost[]> {
  const files = gitPathOfGeneratedFile(generated, 'hosts/*/docker-compose.yml');
  const logOptions = [
    `--since=${MAX_REMOVAL_AGE}`,
    `--max-count=${MAX_HISTORY_COMMITS}`,
    '--diff-filter=D',
    '--no-renames',
    '--name-only',
  ];
  const [log, filesAtHead] = await Promise.all([
    gitOutput(generated, 'log', '--format=commit %H', ...logOptions, '--', files),
    // Also list the hosts at HEAD, to find removals that are not committed yet.
    gitOutput(
      generated,
      'ls-tree',
      '-r',
      '--name-only',
      'HEAD',
      '--',
      gitPathOfGeneratedFile(generated, 'hosts/'),
    ),
  ]);

  const removedHosts = new Map<string, CompiledHost>();
  let commit = 'HEAD';
  for (const line of [...(filesAtHead?.split('\n') ?? []), ...(log?.split('\n') ?? [])]) {
    if (line.startsWith('commit ')) commit = `${line.slice(7)}^`;

    const composeFile = /(?:^|\/)(hosts\/[^/]+\/docker-compose\.yml)$/.exec(line)?.[1] ?? '';
    const address = splitHostFilePath(composeFile)?.address;
    if (
      address === undefined ||
      removedHosts.has(address) ||
      hosts.some(host => host.address === address)
    )
      continue;

    const text = await readClusterJsonAtCommit(generated, commit);
    const host = text === null ? null : readCompiledHost(text, address);
    if (host !== null) removedHosts.set(address, host);
  }

  return [...removedHosts.values()];
}
