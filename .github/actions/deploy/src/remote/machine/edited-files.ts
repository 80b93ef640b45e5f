import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
import { DeployError } from '../../base/error.ts';
import { type ClusterNode, readOnlyView } from '../../planner/world/cluster-view.ts';
import type { ConfTexts } from '../../planner/world/conf-sources.ts';
import { filesWithOtherLines } from '../../planner/world/hand-edits.ts';
import type { EditedFile, World } from '../../planner/world/world.ts';
import type { MachineConnections } from './connections.ts';
import script from './edited-files.sh';

type Connections = Pick<MachineConnections, 'exec'>;

/**
 * Finds the conf and env files that a person has edited. An ordinary change of cluster.yaml costs no command.
 * @throws DeployError if a machine does not answer
 */
export async function findEditedFiles(
  connections: Connections,
  desired: ClusterJson,
  world: World,
  texts: ConfTexts,
): Promise<Pick<World, 'edited_files_by_node'>> {
  const { frontends, backends } = readOnlyView(desired, world);
  const found = await Promise.all(
    [...frontends, ...backends].map(async node => {
      const paths = filesWithOtherLines(node, world, texts);
      const edited = paths.length === 0 ? [] : await editedAmong(connections, node, paths);
      return edited.length === 0 ? [] : [[node.key, edited] as const];
    }),
  );
  return found.flat().length === 0 ? {} : { edited_files_by_node: Object.fromEntries(found.flat()) };
}

async function editedAmong(
  connections: Connections,
  { host, container }: ClusterNode,
  paths: readonly string[],
): Promise<EditedFile[]> {
  const words = ['sh', '-c', script, 'sh', host.deploy_dir, ...paths];
  const { exitCode, stdout, stderr } = await connections.exec(host, words.map(shellQuote).join(' '));
  if (exitCode !== 0) {
    throw new DeployError({
      code: 'E_OBSERVE',
      host: host.address,
      message: `${paths.join(' and ')} on ${host.address} could not be compared with earlier deploys: ${stderr.trim()}.`,
      hint: 'Let the SSH user read these files, and run the command again.',
    });
  }
  const startedAtMs = Date.parse(container?.started_at ?? '');
  return [...stdout.matchAll(/^(\d+) (.+)$/gm)].map(([, seconds, path = '']) => ({
    path,
    predates_start: Number(seconds) * 1000 <= startedAtMs,
  }));
}
