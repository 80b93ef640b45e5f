import type { Problem } from '../error.ts';
import { allHold } from '../world/gates.ts';
import { gatesOf, type Operation } from '../world/operation.ts';
import {
  ailingBackends,
  type BeNode,
  diskIsLost,
  down,
  reachable,
  storageIsLost,
  type View,
} from '../world/situation.ts';
import type { Next } from '../world/step.ts';
import { problemAt, step, stop, wave } from './rule.ts';

/*
 * A BE whose storage folder had data and is empty now does not start by itself, because the disk may only be unmounted.
 * If StarRocks starts without that data, the leader forgets those replicas and copies them from other BEs. So a deploy
 * lets it start only if other BEs have the tablets, or if cluster.yaml says that the data is lost.
 */

/** BEs that would start if their machine forgot what was in the empty folders. */
const candidates = (v: View): readonly BeNode[] =>
  ailingBackends(v).filter(node => diskIsLost(node) || (storageIsLost(node) && node.host.disks_lost === true));

const forget = (node: BeNode): Operation => ({
  kind: 'forgetDisks',
  host: node.host.address,
  service: node.service.name,
  folders: foldersOf(node),
});

/** Returns why the BE cannot do without its lost disks; null if it can. */
const whyNot = (v: View, node: BeNode): string | null => allHold(gatesOf([forget(node)]), v);

/** One BE at a time: the next one must not lose the replicas from which the first one is repaired. */
export function giveUpLostDisks(v: View): Next | null {
  const node = candidates(v).find(one => whyNot(v, one) === null);
  if (node === undefined) return null;
  const why = node.host.disks_lost === true ? 'cluster.yaml says that its data is lost' : 'other BEs have its tablets';
  // The BE starts in the next wave, like any other that is down.
  const operations = node.container === null ? [forget(node)] : [stop(node), forget(node)];
  return wave('give up lost disks', [
    step(node, 'forget', `${foldersOf(node).join(' and ')} is empty, and ${why}`, operations),
  ]);
}

/** Refuses to go on without a disk that other BEs cannot replace, once everything else is up that can be. */
export function missedDisks(v: View): Problem[] {
  const lost = candidates(v);
  if (lost.length === 0 || lost.some(node => whyNot(v, node) === null)) return [];
  if (othersComeFirst(v, lost)) return [];
  return lost.map(node =>
    problemAt(
      node,
      'E_DISK_LOST',
      `${node.service.name} on ${node.host.address} had data in ${foldersOf(node).join(' and ')}, which is empty now, and cannot start without it: ${whyNot(v, node)}.`,
      `If a disk is not mounted, mount it and deploy again. If its data is lost for good, write \`disks_lost: true\` at ${node.host.address} in cluster.yaml and deploy: the BE starts without that data, and StarRocks copies what other BEs have.`,
    ),
  );
}

/** Whether a node besides these BEs has yet to come up. Until then, nobody can tell who else has their tablets. */
export const othersComeFirst = (v: View, lost: readonly BeNode[]): boolean =>
  [...v.frontends, ...v.backends.filter(node => !lost.includes(node))].some(
    node => reachable(node) && (down(node) || node.unheard),
  );

/** A machine that only remembers its cluster does not say which folders had data: all of them are empty then. */
const foldersOf = ({ machine, service }: BeNode): string[] =>
  machine?.be[service.name]?.lost?.map(({ path }) => path) ??
  service.folders.filter(folder => folder.use === 'storage').map(folder => folder.host);
