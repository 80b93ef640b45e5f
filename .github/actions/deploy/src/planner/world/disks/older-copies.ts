import { shellQuote } from '#compiler/base/shell-words.ts';
import { type Advice, anyOf, byHand, command, way } from '#compiler/base/way-out.ts';
import type { ClusterNode } from '../cluster-view.ts';
import { isDown, olderFolderOf } from '../nodes/node-state.ts';
import { canRejoin, placeOfNode, rejoinCommand } from '../refusal.ts';

export interface OlderCopy {
  readonly message: string;
  readonly advice: Advice;
  /** The ways out that need no other node. */
  readonly adviceToKeepData: Advice;
}

/** Describes a data folder that is older than the one with which the node last ran; null if none is known to be. */
export function findOlderCopy(node: ClusterNode): OlderCopy | null {
  const older = olderFolderOf(node);
  // The stamp in another node's folder says nothing about this node.
  if (older === null || node.state.data === 'misplaced') return null;

  const { service, host } = node;
  const folder = service.kind === 'fe' ? older.path.replace(/\/image$/, '') : older.path;
  const stampCommand = `echo ${older.epoch_seconds} | sudo tee ${shellQuote(`${older.path}/starrocks-ha.stamp`)}`;
  const accept = byHand('accept-older-copy', `\`${stampCommand}\``, placeOfNode(node));
  const mount = way`If a disk is not mounted there, ${byHand('mount', 'mount it', placeOfNode(node))}.`;

  // Without a leader to copy from, an FE may lead with the older metadata. Only a recovery compares that with the BEs.
  const keep =
    service.kind === 'fe' && node.row === null
      ? anyOf(
          way`If the newer data is gone, and the other FEs cannot elect a leader, run ${command('recover', {}, { lost: host.address, reason: 'outdated' })}. That gives up the changes to tables and users that no FE has any more.`,
          way`Only if no client has written since that copy, run ${accept} there instead: BEs that are ahead of their leader ignore new writes.`,
        )
      : way`If this folder is the right one, run ${accept} there: StarRocks then copies what it lacks from other nodes, and the rest is lost.`;

  return {
    message: `${folder} on ${host.address} holds an older copy of the data than ${service.name} last ran with.`,
    advice: anyOf(
      mount,
      canRejoin(node) && isDown(node)
        ? way`If the newer data is gone, run ${rejoinCommand(node, 'outdated')}: the node copies everything from the others.`
        : null,
      keep,
    ),
    adviceToKeepData: anyOf(mount, keep),
  };
}
