import { type BeNode, type ClusterView, isComputeNode } from '../../world/cluster-view.ts';
import type { GateNodes } from '../../world/gates/gate-subjects.ts';
import type { SafetyGate } from '../../world/gates/gates.ts';
import { whyGateFails } from '../../world/gates/gates.ts';
import { tabletsThatNeedBackend } from '../../world/gates/needed-replicas.ts';
import {
  findStopObstacle,
  maxBackendsUnavailable,
  maxComputeNodesDown,
  whyTooManyWouldBeDown,
} from '../../world/gates/stopping-backends.ts';
import { memoize } from '../../world/memoize.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import { allTabletGroups } from '../../world/replicas/replica-map.ts';
import { needsTrialBackend } from '../releases/upgrade.ts';

/** The gate for stopping these BEs together. */
export const gateToStopBackends = (
  nodes: readonly BeNode[],
): Extract<SafetyGate, { kind: 'replicas-without' }> => ({
  kind: 'replicas-without',
  nodes: nodes.map(node => node.key),
});

export const gateToStopComputeNodes = (nodes: readonly BeNode[]): SafetyGate & GateNodes => ({
  kind: 'compute-without',
  nodes: nodes.map(node => node.key),
});

/** Returns as many of these compute nodes, from the front, as may stop together; at least one. */
export function widestComputeWave(view: ClusterView, due: readonly BeNode[]): readonly BeNode[] {
  const computeNodeCount = view.backends.filter(isComputeNode).length;
  const wave = due.slice(0, maxComputeNodesDown(computeNodeCount));

  const mayStopTogether = whyGateFails(gateToStopComputeNodes(wave), view) === null;
  return mayStopTogether ? wave : due.slice(0, 1);
}

/** Tells changes apart: BEs with the same key get the same new image, settings and memory in this run. */
function changeKey({ world }: ClusterView, { key, host, service }: BeNode): string {
  const confChanges = host.files
    .filter(file => file.service === service.name)
    .flatMap(({ path }) => world.change_texts_by_conf?.[`${host.address}/${path}`] ?? []);

  return JSON.stringify([
    service.image,
    world.definition_changes_by_node?.[key],
    world.memory_changes_by_node?.[key]?.new_limit_bytes,
    confChanges,
  ]);
}

/** Returns the keys of the changes that this run has given to a BE which serves again. */
const triedChangeKeys = memoize((view: ClusterView): ReadonlySet<string> => {
  const redefinedKeys = new Set(view.progress.redefined_nodes);
  const provenBackends = view.backends.filter(
    node => redefinedKeys.has(node.key) && !isComputeNode(node) && isServing(node),
  );
  return new Set(provenBackends.map(node => changeKey(view, node)));
});

/** Whether this BE would be the first with its new definition, so that `max_unavailable` does not apply to it yet. */
export const isChangeUntried = (view: ClusterView, node: BeNode): boolean =>
  view.desired.max_unavailable !== undefined &&
  view.request.intent === 'converge' &&
  !triedChangeKeys(view).has(changeKey(view, node));

/**
 * Returns `first`, and as many of the other BEs of its location as may stop with it. Labels only choose the candidates:
 * older and colocated tables ignore them, so the places of the replicas decide.
 */
export function widestBackendWave(
  view: ClusterView,
  first: BeNode,
  due: readonly BeNode[],
): readonly BeNode[] {
  const maxWidth = maxBackendsUnavailable(view.desired);
  if (maxWidth < 2 || needsTrialBackend(view) || isChangeUntried(view, first)) return [first];

  const tabletGroups = allTabletGroups(view.world.replicas);
  if (!tabletGroups.known) return [first];

  let wave = [first];
  for (const node of due) {
    if (wave.length === maxWidth) break;
    if (node === first || node.host.location !== first.host.location || isChangeUntried(view, node))
      continue;

    const widerWave = [...wave, node];
    const mayJoin =
      whyTooManyWouldBeDown(view, gateToStopBackends(widerWave).nodes, maxWidth) === null &&
      tabletsThatNeedBackend(view, tabletGroups.value, node, widerWave).length === 0;
    if (mayJoin) wave = widerWave;
  }

  const mayStopTogether = findStopObstacle(view, gateToStopBackends(wave)) === null;
  return mayStopTogether ? wave : [first];
}
