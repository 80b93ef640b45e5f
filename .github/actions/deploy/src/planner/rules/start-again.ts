import { type Advice, anyOf, way, yamlLine } from '#compiler/health/way-out.ts';
import { isClockConfirmed, timekeepersOf } from '../world/clocks.ts';
import { allFrontends, type BeNode, type ClusterView, type FeNode, isFrontend } from '../world/cluster-view.ts';
import { whyNodeCouldNotStart, whyNodeDoesNotCount } from '../world/health/cluster-health.ts';
import { missingMountsOf } from '../world/missing-mounts.ts';
import { adviceForAbsentMachine } from '../world/node-advice.ts';
import { isDown } from '../world/node-state.ts';
import { findOlderCopy } from '../world/older-copies.ts';
import { findOverwrittenFiles } from '../world/overwritten-files.ts';
import { canSpareOneOf, quorumOf } from '../world/quorum.ts';
import { stopProblem } from '../world/refusal.ts';
import { asFailingPostponedChange, type PlannerDecision } from '../world/step.ts';
import { postponeChanges } from './rule.ts';

/** Whether a node starts in a `new` container, with the folders of cluster.yaml, or in the `same` one. */
type NextContainer = 'new' | 'same';

/** Returns why a node that runs could not start again, and what to do; null if nothing speaks against it. */
export function whyNodeCouldNotStartAgain(
  v: ClusterView,
  node: FeNode | BeNode,
  container: NextContainer = v.request.intent === 'converge' ? 'new' : 'same',
): { readonly message: string; readonly advice: Advice } | null {
  // A reboot waits for the machine's FE afterwards, even for one that was down before.
  if (isDown(node) && !(v.request.intent === 'reboot' && isFrontend(node))) return null;
  const overwritten = container === 'same' ? findOverwrittenFiles(node) : null;
  if (overwritten !== null)
    return { message: `Its adopted container mounts the compiled ${overwritten.paths}.`, advice: overwritten.advice };
  const [missing] = missingMountsOf(container === 'new' ? { ...node, container: null } : node);
  if (missing !== undefined && missing.kind !== 'scratch') return missing;
  if (!isFrontend(node)) return findOlderCopy(node);
  const now = container === 'same' ? whyNodeDoesNotCount(v, node) : null;
  const found = now?.check.frontendLoses === 'start' ? now : whyNodeCouldNotStart(v, node);
  return found === null
    ? (findOlderCopy(node) ?? uncomparedClock(v, node))
    : { message: `${found.message} ${found.check.whyItMatters}`, advice: found.check.advice };
}

/**
 * An FE does not start if its clock differs from the leader's, so most timekeepers must be seen to agree with it.
 * Returns which machine must answer for that. A running voter that can be spared is exempt: it stops only while a
 * majority of others is fit, and their machines answer then.
 */
function uncomparedClock(v: ClusterView, node: FeNode): ReturnType<typeof whyNodeCouldNotStartAgain> {
  const [quorum, timekeepers] = [quorumOf(v), timekeepersOf(v)];
  if (node.row !== null && !isDown(node) && quorum.includes(node) && canSpareOneOf(quorum.voters.length)) return null;
  const silent = allFrontends(v).find(one => one.machine === null && timekeepers.includes(one.host.address));
  if (silent === undefined || isClockConfirmed(node.host.address, v)) return null;
  return {
    message: 'Too few machines of followers answer, so it is unknown whether their clocks agree.',
    advice: anyOf(
      adviceForAbsentMachine(silent.host, v),
      way`To go on without these machines, set ${yamlLine('maintenance', true, { host: silent.host.address })} for them.`,
    ),
  };
}

/** Postpones the restart of those nodes that could not start again, so that they run on; null if all could. */
export function postponeIfCouldNotStartAgain(
  v: ClusterView,
  nodes: readonly (FeNode | BeNode)[],
  container?: NextContainer,
): PlannerDecision | null {
  return postponeStops(nodes, node => whyNodeCouldNotStartAgain(v, node, container));
}

/** For an FE that will join anew. The state of its old metadata does not matter then, but its clock does. */
export const postponeIfClockIsUncompared = (v: ClusterView, node: FeNode): PlannerDecision | null =>
  postponeStops([node], () => uncomparedClock(v, node));

function postponeStops(
  nodes: readonly (FeNode | BeNode)[],
  whyNoStart: (node: FeNode | BeNode) => ReturnType<typeof whyNodeCouldNotStartAgain>,
): PlannerDecision | null {
  const problems = nodes.flatMap(node => {
    const why = whyNoStart(node);
    if (why === null) return [];
    const message = `${node.service.name} on ${node.host.address} is not stopped, because it could not start again. ${why.message}`;
    return asFailingPostponedChange(stopProblem(node, 'E_CANNOT_START', message, why.advice));
  });
  return problems.length === 0 ? null : postponeChanges(problems);
}
