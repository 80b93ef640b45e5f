import { type Advice, anyOf, manualWay, way, yamlLine } from '#compiler/base/way-out.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterView,
  type FeNode,
  isFrontend,
} from '../../world/cluster-view.ts';
import { describeHungMount, missingMountsOf } from '../../world/disks/missing-mounts.ts';
import { findOlderCopy } from '../../world/disks/older-copies.ts';
import { whyNodeCouldNotStart, whyNodeDoesNotCount } from '../../world/health/frontend-failures.ts';
import { isClockConfirmed, timekeepersOf } from '../../world/machines/clocks.ts';
import { adviceForAbsentMachine } from '../../world/nodes/node-advice.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { canSpareOneOf, quorumOf } from '../../world/nodes/quorum.ts';
import { stopProblem } from '../../world/refusal.ts';
import { findStrandedFrontend } from '../../world/releases/metadata-writer.ts';
import { findOverwrittenFiles } from '../../world/settings/overwritten-files.ts';
import { asFailingPostponedChange, type PlannerDecision } from '../../world/step.ts';
import { postponeChanges } from '../rule.ts';

/** Whether a node starts in a `new` container, with the folders of cluster.yaml, or in the `same` one. */
type NextContainer = 'new' | 'same';

/** A reason why a node could not start again, and what to do about it. */
interface StartObstacle {
  readonly message: string;
  readonly advice: Advice;
}

/** Returns why a node that runs could not start again, and what to do; null if nothing speaks against it. */
export function whyNodeCouldNotStartAgain(
  view: ClusterView,
  node: FeNode | BeNode,
  container: NextContainer = view.request.intent === 'converge' ? 'new' : 'same',
): StartObstacle | null {
  // A reboot waits for the machine's FE afterwards, even for one that was down before.
  const isAwaitedAfterReboot = view.request.intent === 'reboot' && isFrontend(node);
  if (isDown(node) && !isAwaitedAfterReboot) return null;

  const overwritten = container === 'same' ? findOverwrittenFiles(node) : null;
  if (overwritten !== null)
    return {
      message: `Its adopted container mounts the compiled ${overwritten.paths}.`,
      advice: overwritten.advice,
    };

  const [missingMount] = missingMountsOf(container === 'new' ? { ...node, container: null } : node);
  if (missingMount !== undefined && missingMount.kind !== 'scratch') return missingMount;

  const hungMount = describeHungMount(node);
  if (hungMount !== null)
    return {
      message: `${hungMount}.`,
      advice: manualWay('Repair that mount, and run this again.', 'mount'),
    };

  if (!isFrontend(node)) return findOlderCopy(node);

  const stranded = container === 'same' ? findStrandedFrontend(view, node) : null;
  if (stranded !== null) return stranded;

  const currentFinding = container === 'same' ? whyNodeDoesNotCount(view, node) : null;
  const finding =
    currentFinding?.check.frontendLoses === 'start'
      ? currentFinding
      : whyNodeCouldNotStart(view, node);
  if (finding !== null)
    return {
      message: `${finding.message} ${finding.check.whyItMatters}`,
      advice: finding.check.advice,
    };

  return findOlderCopy(node) ?? findUncomparedClock(view, node);
}

/**
 * An FE does not start if its clock differs from the leader's, so most timekeepers must be seen to agree with it.
 * Returns which machine must answer for that. A running voter that can be spared is exempt: it stops only while a
 * majority of others is fit, and their machines answer then.
 */
function findUncomparedClock(view: ClusterView, node: FeNode): StartObstacle | null {
  const quorum = quorumOf(view);
  const isRunningVoter = node.row !== null && !isDown(node) && quorum.includes(node);
  if (isRunningVoter && canSpareOneOf(quorum.voters.length)) return null;

  const timekeepers = timekeepersOf(view);
  const silentTimekeeper = allFrontends(view).find(
    ({ machine, host }) => machine === null && timekeepers.includes(host.address),
  );
  if (silentTimekeeper === undefined || isClockConfirmed(node.host.address, view)) return null;

  const { host } = silentTimekeeper;
  return {
    message: 'Too few machines of followers answer, so it is unknown whether their clocks agree.',
    advice: anyOf(
      adviceForAbsentMachine(host, view),
      way`To go on without these machines, set ${yamlLine('maintenance', true, { host: host.address })} for them.`,
    ),
  };
}

/** Postpones the restart of those nodes that could not start again, so that they run on; null if all could. */
export function postponeIfCouldNotStartAgain(
  view: ClusterView,
  nodes: readonly (FeNode | BeNode)[],
  container?: NextContainer,
): PlannerDecision | null {
  return postponeStops(nodes, node => whyNodeCouldNotStartAgain(view, node, container));
}

/** For an FE that will join anew. The state of its old metadata does not matter then, but its clock does. */
export const postponeIfClockIsUncompared = (
  view: ClusterView,
  node: FeNode,
): PlannerDecision | null => postponeStops([node], () => findUncomparedClock(view, node));

function postponeStops(
  nodes: readonly (FeNode | BeNode)[],
  findObstacle: (node: FeNode | BeNode) => StartObstacle | null,
): PlannerDecision | null {
  const problems = nodes.flatMap(node => {
    const obstacle = findObstacle(node);
    if (obstacle === null) return [];

    const message = `${node.service.name} on ${node.host.address} is not stopped, because it could not start again. ${obstacle.message}`;
    return asFailingPostponedChange(stopProblem(node, 'E_CANNOT_START', message, obstacle.advice));
  });

  return problems.length === 0 ? null : postponeChanges(problems);
}
