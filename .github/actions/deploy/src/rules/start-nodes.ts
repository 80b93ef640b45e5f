import { awaitsCopy, broughtFolders } from '../world/data-moves.ts';
import type { Gate } from '../world/gates.ts';
import type { Node, View } from '../world/situation.ts';
import {
  ailingBackends,
  arriving,
  current,
  diskIsLost,
  down,
  keptRunning,
  reachable,
  roleDiffers,
  storageIsLost,
} from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { activations, asBefore, blocked, restartStep, step, wave } from './rule.ts';
import { mayChange, towardsRelease, versionDiffers } from './upgrade.ts';

/** Whether a start can help: the node is down, not joining, and not restarted by Docker with its current definition. */
export const canBeStarted = (node: Node): boolean =>
  reachable(node) && down(node) && !arriving(node) && (!keptRunning(node) || !current(node));

export const needsJoin = ({ machine, service }: Node): boolean => service.kind === 'fe' && machine?.fe.meta === 'empty';

export function startFrontendsThatAreDown(v: View): Next | null {
  const asleep = v.frontends.filter(node => !needsJoin(node) && !roleDiffers(node) && canBeStarted(node));
  const bare = asleep.find(node => node.container === null && tooEarly(v, node));
  if (bare !== undefined) return awaitsRelease(v, bare);
  return wave(
    'start FEs that are down',
    asleep.flatMap(node => startStep(v, node)),
  );
}

/** Whether the node must keep its release until other nodes have changed theirs. */
export const tooEarly = (v: View, node: Node): boolean => versionDiffers(v, node) && !mayChange(v, node);

/**
 * A node whose release changes runs with the old one until its turn. If its container is gone, it has no old release to
 * run, and starts with the new one when its turn comes.
 */
function startStep(v: View, node: Node): Step[] {
  const gates: Gate[] = [{ kind: 'already-down', node: node.key }];
  // With its new folders, the BE would stay down until all its data is copied.
  if (awaitsCopy(node)) return startAsBefore(v, node, gates);
  if (!versionDiffers(v, node)) return [step(node, 'start', whyDown(node), activations(node), gates)];
  if (tooEarly(v, node)) return startAsBefore(v, node, gates);
  return node.container === null ? [restartStep(node, towardsRelease(v), gates, null)] : [];
}

export const startAsBefore = (v: View, node: Node, gates: readonly Gate[]): Step[] =>
  keptRunning(node) || v.memory.started[node.key] !== undefined
    ? []
    : [step(node, 'start', whyDown(node), [asBefore(node)], gates)];

export function whyDown(node: Node): string {
  const brought = broughtFolders(node);
  if (brought.length > 0) return `its data is in ${brought.join(' and ')} already`;
  return keptRunning(node)
    ? 'it does not answer, and its files differ'
    : `its container is ${node.container?.state ?? 'missing'}`;
}

/** Refuses: the node has lost the container with the old release, and may not start with the new one yet. */
export const awaitsRelease = (v: View, node: Node): Next =>
  blocked(
    node,
    'E_VERSION_AND_MORE',
    `${node.key} lost its container${needsJoin(node) ? ' and its metadata' : ''} while the cluster changes to release ${v.desired.version}.`,
    'Set `starrocks.version` to the release that the other nodes run and deploy. Then set the new release again.',
  );

export function startBackendsThatAreDown(v: View): Next | null {
  const asleep = ailingBackends(v).filter(
    node =>
      node.row !== null && node.container !== null && !storageIsLost(node) && !diskIsLost(node) && canBeStarted(node),
  );
  return wave(
    'start BEs that are down',
    asleep.flatMap(node => startStep(v, node)),
  );
}
