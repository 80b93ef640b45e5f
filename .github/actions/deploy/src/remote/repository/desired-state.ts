import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { adviceForGitHub, quoteCommand } from '#compiler/base/command-text.ts';
import { generatedHostFolderPath } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import type { EmittedCluster } from '#compiler/emit/emit.ts';
import {
  DIGESTS_FILE,
  parseDigestsFile,
  type RecordedDigestsByService,
} from '#compiler/emit/kept-digests.ts';
import { DeployError, makeProblem, type Problem } from '../../base/error.ts';

/** The content of `generated/`: cluster.json, and the bytes of every host's files. */
export interface DesiredState {
  readonly cluster: ClusterJson;
  /** The compiled files' contents, by machine address and then by path. */
  readonly filesByHost: ReadonlyMap<string, ReadonlyMap<string, Buffer>>;
  /** The configuration hashes (digests) that earlier releases of this tool gave to containers; absent if unknown. */
  readonly digests?: RecordedDigestsByService;
}

export const RECOMPILE_HINT = `Run ${quoteCommand('compile')} and commit generated/${adviceForGitHub(', or run the workflow `compile` on GitHub')}. Never edit files there by hand.`;

/**
 * Reads the folder, without the files that differ from their checksums in cluster.json.
 * @throws DeployError E_NO_GENERATED, E_GENERATED_BROKEN
 */
export const readDesiredState = async (folder: string): Promise<DesiredState> =>
  (await readFolder(folder)).desired;

/**
 * Reads the folder for a run that deploys its files.
 * @throws DeployError with all problems at once: E_NO_GENERATED, E_GENERATED_BROKEN, E_STALE_GENERATED
 */
export async function readDeployableState(folder: string): Promise<DesiredState> {
  const { desired, problems } = await readFolder(folder);
  const [first, ...more] = problems;
  if (first === undefined) return desired;

  const others =
    more.length === 0
      ? ''
      : ` (and ${more.length} more: ${more.map(problem => problem.message).join(' ')})`;
  throw new DeployError({ ...first, message: `${first.message}${others}` });
}

export function desiredStateOfCompile({
  clusterJson: cluster,
  files,
}: EmittedCluster): DesiredState {
  const textOf = (path: string): string => files.get(path)?.text ?? '';
  const filesOf = (host: CompiledHost): Map<string, Buffer> =>
    new Map(
      host.files.map(({ path }) => [
        path,
        Buffer.from(textOf(`${generatedHostFolderPath(host.address)}/${path}`)),
      ]),
    );

  const filesByHost = new Map(cluster.hosts.map(host => [host.address, filesOf(host)]));
  return { cluster, filesByHost, digests: parseDigestsFile(textOf(DIGESTS_FILE)) };
}

async function readFolder(
  folder: string,
): Promise<{ desired: DesiredState; problems: readonly Problem[] }> {
  const text = await readFile(join(folder, 'cluster.json'), 'utf8').catch(
    (error: NodeJS.ErrnoException) => {
      throw new DeployError({
        code: 'E_NO_GENERATED',
        message: `${join(folder, 'cluster.json')} cannot be read: ${error.code ?? error.message}.`,
        hint: RECOMPILE_HINT,
      });
    },
  );

  const cluster = parseClusterJson(text, folder);
  const hosts = cluster.hosts.map(host => ({ address: host.address, ...readHost(folder, host) }));

  // The file of earlier configuration hashes is optional. Without it, a deploy may restart a node for a setting that it
  // could have changed on the running node.
  const digests = parseDigestsFile(
    await readFile(join(folder, DIGESTS_FILE), 'utf8').catch(() => ''),
  );

  const filesByHost = new Map(hosts.map(host => [host.address, host.filesByPath]));
  return {
    desired: { cluster, filesByHost, digests },
    problems: hosts.flatMap(host => host.problems),
  };
}

function parseClusterJson(text: string, folder: string): ClusterJson {
  const { cluster, problems } = readClusterJson(text);
  if (cluster !== null) return cluster;

  throw new DeployError({
    code: 'E_GENERATED_BROKEN',
    message: `${join(folder, 'cluster.json')} cannot be used: ${problems.join(' ')}`,
    hint: RECOMPILE_HINT,
  });
}

function readHost(
  folder: string,
  host: CompiledHost,
): { readonly filesByPath: ReadonlyMap<string, Buffer>; readonly problems: readonly Problem[] } {
  const problems: Problem[] = [];
  const files = new Map<string, Buffer>();

  for (const file of host.files) {
    const path = join(folder, generatedHostFolderPath(host.address), file.path);
    const bytes = bytesOrNull(path);
    const checksum = bytes === null ? null : createHash('sha256').update(bytes).digest('hex');
    if (bytes !== null && checksum === file.sha256) {
      files.set(file.path, bytes);
      continue;
    }

    const message = `${path} is ${bytes === null ? 'missing' : 'not what the compiler wrote'}.`;
    problems.push(makeProblem({ code: 'E_STALE_GENERATED', message, hint: RECOMPILE_HINT }));
  }

  return { filesByPath: files, problems };
}

/** Reads synchronously, which is several times as fast for hundreds of small files. */
function bytesOrNull(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch {
    return null;
  }
}
