import { shellQuote } from '#compiler/base/shell-words.ts';
import { type Advice, anyOf, byHand, RUN_AGAIN, way } from '#compiler/base/way-out.ts';
import type { ClusterNode } from '../cluster-view.ts';
import { misplacedFoldersOf } from '../nodes/node-state.ts';
import { serviceStateFolder } from '../nodes/placement.ts';
import { placeOfNode } from '../refusal.ts';

/** Describes a data folder whose disk has changed places with another one; null if the node has none. */
export function findMisplacedData(
  node: ClusterNode,
): { readonly message: string; readonly advice: Advice } | null {
  const [misplaced] = misplacedFoldersOf(node);
  if (misplaced === undefined) return null;

  const { path, found_in, differs_only_from_state } = misplaced;
  const { name } = node.service;
  const place = placeOfNode(node);
  const forgetId = `sudo rm ${shellQuote(`${serviceStateFolder(node.host, name)}/starrocks-ha.owner`)}`;

  return {
    message:
      found_in === undefined
        ? `${path} on ${place.host} holds the data of another BE than ${name}.`
        : `The data of ${name} on ${place.host} is in ${found_in}, and not in ${path}.`,
    advice: anyOf(
      way`If disks have changed places, ${byHand('mount', 'mount each one where it was', place)}, and ${RUN_AGAIN}. Name them by UUID in /etc/fstab.`,
      differs_only_from_state === true
        ? way`If the data is this BE's, and the system disk was restored from a backup, run ${byHand('other', `\`${forgetId}\``, place)} there, and ${RUN_AGAIN}.`
        : null,
      way`If no node needs ${found_in ?? path} any more, ${byHand('move-data-aside', 'rename that folder or move its content elsewhere', place)}, and ${RUN_AGAIN}.`,
    ),
  };
}
