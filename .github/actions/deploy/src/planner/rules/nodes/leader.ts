import { joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  RUN_AGAIN,
  revertKey,
  way,
} from '#compiler/base/way-out.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import { objectStorageWriteTestOperations } from '../../world/by-sql/reconcilers.ts';
import { nodeNeedsVersionChange } from '../../world/canary/canary.ts';
import {
  allFrontends,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import { type SafetyGate, whyGateFails } from '../../world/gates/gates.ts';
import { formerAddress } from '../../world/machines/moved-machines.ts';
import { formerFrontendsWithMetadata } from '../../world/nodes/former-frontends.ts';
import { describeMissingLeader, wasNoFrontendAsked } from '../../world/nodes/frontends-to-ask.ts';
import {
  adviceForAbsentMachine,
  adviceToFindMetadata,
  adviceToRestoreCluster,
  DIAGNOSE,
} from '../../world/nodes/node-advice.ts';
import {
  isContainerRunning,
  isCrashLooping,
  isRunningOrRestarting,
} from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout, Quorum, quorumOf } from '../../world/nodes/quorum.ts';
import type { Operation } from '../../world/operation.ts';
import { isMajorityLost, lostMajorityProblem } from '../../world/recovery/lost-majority.ts';
import { survivorsOf, votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { planProblem } from '../../world/refusal.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import {
  beginsToSkipEntries,
  stopsSkippingEntries,
} from '../../world/settings/journal-skipping.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { forgetMetricsLogin } from '../firewall/http-login.ts';
import {
  pendingVersionChange,
  turnOf,
  versionBeingReplaced,
  waitingVersionChange,
} from '../releases/release-turns.ts';
import { undoReleaseChange } from '../releases/undo-release-change.ts';
import { isBalancingSuspended } from '../releases/upgrade.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import {
  composeUpOperation,
  moveDataAndComposeUpOperations,
  nodeStep,
  observedContainerRef,
} from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';
import { moveMetadataAsideStep } from './join.ts';
import {
  canBeStarted,
  describeWhyNodeStarts,
  startWithOldContainerDefinition,
} from './start-nodes.ts';

/** Returns the FE on `master_host`, which bootstraps the cluster. */
const founderOf = (view: ClusterView): FeNode | undefined =>
  view.frontends.find(node => node.host.address === view.desired.master_host);

/**
 * Moves aside the first FE's partial metadata if the creation of the cluster was interrupted. No other FE has metadata
 * yet, so it is safe to create the cluster again.
 */
export function moveAsideFailedBootstrapMetadataRule(view: ClusterView): PlannerDecision | null {
  const founder = founderOf(view);
  if (view.rows !== null || founder === undefined || !isSelectedAndReachable(founder)) return null;

  const wasInterrupted =
    founder.state.data === 'half-joined' && view.progress.started_nodes[founder.key] === undefined;
  if (!wasInterrupted) return null;

  const gate: SafetyGate = { kind: 'nothing-founded', founderAddress: founder.host.address };
  if (whyGateFails(gate, view) !== null) return null;

  const step = moveMetadataAsideStep(founder, 'bootstrap was interrupted', gate);
  return runStepsDecisionOrNull('move aside the metadata of an interrupted bootstrap', [step]);
}

/** Starts the first FE of a new cluster, if no leader answers and no machine has a trace of a cluster. */
export function bootstrapNewClusterRule(view: ClusterView): PlannerDecision | null {
  if (view.rows !== null) return null;

  const gate: SafetyGate = { kind: 'nothing-founded', founderAddress: view.desired.master_host };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) {
    // Later rules start an FE that has a container or metadata.
    const hasFrontendToStart = allFrontends(view).some(
      node => node.container !== null || !['empty', 'unknown'].includes(node.state.data),
    );
    return hasFrontendToStart ? null : refuseBootstrap(view, obstacle);
  }

  const founder = founderOf(view);
  if (founder === undefined || !isSelectedAndReachable(founder)) {
    return refuseBootstrap(view, `${view.desired.master_host} is not among the chosen hosts`);
  }

  const isUnderWay =
    founder.state.data === 'joining' ||
    (isRunningOrRestarting(founder) && isContainerUpToDate(founder));
  if (isUnderWay) return null;

  const start = { ...composeUpOperation(founder), bootstraps: true } as const;
  const operations = [...objectStorageWriteTestOperations(view, founder), start];
  const step = nodeStep(founder, 'found', 'no FE exists yet', operations, [gate]);
  return forgetMetricsLogin(view) ?? runStepsDecisionOrNull('bootstrap the cluster', [step]);
}

/**
 * Whether any declared machine is unreachable. It may still have the data, so no hint may then advise a restore or
 * move.
 */
const hasUnreachedMachine = (view: ClusterView): boolean =>
  view.desired.hosts.some(({ address }) => !view.machines.has(address));

function adviceToReachAllMachines({ desired }: ClusterView, nextRun: RemedyPhrase): Advice {
  const hostInMaintenance = desired.hosts.find(host => host.maintenance);
  return anyOf(
    hostInMaintenance === undefined ? null : adviceForAbsentMachine(hostInMaintenance),
    way`${byHand('reconnect', 'make every machine reachable')}, then ${nextRun}.`,
    hostInMaintenance?.fe == null ? null : adviceToRestoreCluster({ desired }),
  );
}

function refuseBootstrap(view: ClusterView, obstacle: string): PlannerDecision | null {
  const message = `${describeMissingLeader(view.world)}, and a new cluster cannot be bootstrapped: ${obstacle}.`;
  const problem = planProblem(
    'E_FOUNDING_REFUSED',
    view.desired.master_host,
    message,
    adviceForRefusedBootstrap(view),
  );
  return refuseIfAnyProblems([{ ...problem, step: 'found' }]);
}

/** Lists the old and the new machines, which the first of two commits has if all machines are replaced. */
function hostsOfFirstCommit({ desired, world }: ClusterView): string {
  const formerAddresses = new Set([
    ...formerFrontendsWithMetadata(world),
    ...(world.former_members ?? []),
  ]);
  const declaredAddresses = desired.hosts.map(({ address }) => address);
  return joinWithAnd([...[...formerAddresses].sort(compareAddresses), ...declaredAddresses]);
}

function adviceForRefusedBootstrap(view: ClusterView): Advice {
  const formerFrontends = formerFrontendsWithMetadata(view.world);
  if (formerFrontends.length > 0) {
    const setMetadataAside: RemedyPhrase = {
      text: 'stop the old FEs, rename their metadata folders',
      remedies: formerFrontends.map(host => ({
        fix: 'move-data-aside',
        host,
        service: 'starrocks-fe',
      })),
    };
    return anyOf(
      way`To move the cluster to new machines, ${revertKey('hosts', 'put the old machines back')} beside them as they were, and ${DEPLOY}. That commit has the hosts ${hostsOfFirstCommit(view)}. Then remove the old ones, and deploy again.`,
      'If the machines have only changed their addresses, or have copies of the old disks, this commit needs `recover`: see "All machines have new addresses" in the manual’s page "Replace machines and move FEs".',
      way`To begin an empty cluster, ${setMetadataAside}, and ${DEPLOY}.`,
    );
  }

  const wayOut = hasUnreachedMachine(view)
    ? adviceToReachAllMachines(view, phrase`${DEPLOY} to all hosts`)
    : anyOf(
        way`${byHand('mount', 'mount their disks, or move old data away by hand')}, then ${DEPLOY} to all hosts.`,
        adviceToFindMetadata(view),
        adviceToRestoreCluster(view),
      );
  return anyOf('A new cluster could take over the machines of an existing one.', wayOut);
}

/**
 * Refuses to go on if too few followers still have metadata to elect a leader. The others can only copy it from a
 * leader, so a person must decide whose metadata is right.
 *
 * A machine's list of followers may be outdated, and name FEs that were dropped long ago. If the majority is lost only
 * because of FEs that cluster.yaml does not know, the run first starts the followers and sees whether they elect a
 * leader.
 */
export function refuseIfMetadataMajorityLostRule(view: ClusterView): PlannerDecision | null {
  if (!isMajorityLost(view)) return null;

  const knownVoters = quorumOf(view).voters.filter(({ node }) => node !== null);
  const startsInThisRun = (node: FeNode): boolean =>
    canBeStarted(node) ||
    node.key in view.progress.started_nodes ||
    view.progress.redefined_nodes?.includes(node.key) === true;
  const mayElectAfterStart =
    new Quorum('machines', knownVoters).holdsWith('possible') &&
    survivorsOf(view).filter(votesByMetadata).some(startsInThisRun);
  if (mayElectAfterStart) return null;

  return refuseIfAnyProblems([lostMajorityProblem(view)]);
}

/**
 * After a full stop, FEs open their ports only when a majority runs, so all followers start together. FEs without
 * metadata and FEs whose address has changed are left out, because they need a leader to join. Observers do not vote
 * and start later.
 */
export function coldStartFollowersRule(view: ClusterView): PlannerDecision | null {
  if (view.rows !== null) return null;

  const stoppedFollowers = [...view.frontends, ...leavingFollowersNeededForQuorum(view)].filter(
    node =>
      node.state.data === 'current' &&
      formerAddress(node) === null &&
      votesByMetadata(node) &&
      canBeStarted(node),
  );

  const keepsRelease =
    pendingVersionChange(view)?.direction === 'upgrade' || waitingVersionChange(view) !== null;
  const heldBack = keepsRelease
    ? stoppedFollowers.filter(node => turnOf(view, node) === 'wait')
    : [];
  const refusal = refuseUpgradeByStart(view, heldBack);
  if (refusal !== null) return refusal;

  const steps = stoppedFollowers
    .filter(node => !heldBack.includes(node))
    .flatMap(node => coldStartSteps(view, node));
  return runStepsDecisionOrNull('start all followers together, because no leader answers', steps);
}

function coldStartSteps(view: ClusterView, node: FeNode): readonly Step[] {
  // Start with the old release: a cold start and a new release together would leave no way back.
  if (
    nodeNeedsVersionChange(view, node) ||
    view.leavingFrontends.includes(node) ||
    stopsSkippingEntries(view, node)
  ) {
    return startWithOldContainerDefinition(view, node);
  }

  const operations = [...copyMetadataIfAtRisk(view, node), ...moveDataAndComposeUpOperations(node)];
  return [nodeStep(node, 'start', describeWhyNodeStarts(node), operations)];
}

/**
 * In an upgrade, no FE may get the new release before the BEs. A follower without a container could only start with the
 * new release, so it stays down. Refuses if the other followers cannot elect a leader.
 * @param heldBack such followers
 */
function refuseUpgradeByStart(
  view: ClusterView,
  heldBack: readonly FeNode[],
): PlannerDecision | null {
  const [node] = heldBack;
  const change = pendingVersionChange(view);
  if (node === undefined || change === null) return null;

  const crashing = allFrontends(view).filter(isCrashLooping);
  if (canElectLeaderWithout(view, [...heldBack, ...crashing])) return null;

  const message = `The quorum needs ${node.key}, which has no container. A new one would run ${view.desired.version} before the BEs do.`;
  const advice = way`${undoReleaseChange(view)}, and ${DEPLOY} that first.`;
  return refuseWithNodeProblem(node, 'E_VERSION_AND_MORE', message, advice);
}

/**
 * Without a container and a leader, nothing shows the FE's release. So its start may be an upgrade, which needs a way
 * back. So does a start that skips journal entries, because the next image loses them for good.
 */
function copyMetadataIfAtRisk(view: ClusterView, node: FeNode): Operation[] {
  const fromRelease = versionBeingReplaced(view);
  const mayChangeRelease = node.container === null && fromRelease !== null;
  if (!mayChangeRelease && !beginsToSkipEntries(view, node)) return [];

  const { host, expected_digest } = observedContainerRef(node);
  const release = releaseAt(node) ?? fromRelease ?? view.desired.version;
  return [{ kind: 'copyMetadata', host, expected_digest, release }];
}

/** Returns the followers that cluster.yaml no longer names, if the others cannot elect a leader without them. */
function leavingFollowersNeededForQuorum(view: ClusterView): FeNode[] {
  const crashing = view.frontends.filter(isCrashLooping);
  if (canElectLeaderWithout(view, [...view.leavingFrontends, ...crashing])) return [];

  const voters = quorumOf(view).votersWith('possible');
  return view.leavingFrontends.filter(
    node => node.container !== null && voters.some(voter => voter.node === node),
  );
}

/** Waits for a leader while any FE runs, and refuses to go on if none does. */
export function awaitLeaderRule(view: ClusterView): PlannerDecision | null {
  if (view.rows !== null) return null;

  const running = view.frontends.filter(isRunningOrRestarting);
  if (running.length > 0) return waitUntil(view, 'fe_ready', 'a leader answers', running);

  const { desired, world } = view;
  const reason = world.cluster.known ? '' : world.cluster.reason;
  const message = wasNoFrontendAsked(world)
    ? `No FE of ${desired.cluster} could be asked or started: none of the machines that were reached has one.`
    : `No FE of ${desired.cluster} answers, and none can be started: ${reason}.`;
  return refuseIfAnyProblems([
    planProblem('E_NO_LEADER', null, message, adviceForMissingLeader(view)),
  ]);
}

function adviceForMissingLeader(view: ClusterView): Advice {
  if (hasUnreachedMachine(view)) return adviceToReachAllMachines(view, RUN_AGAIN);
  if (view.request.intent === 'converge')
    return anyOf(adviceToFindMetadata(view), DIAGNOSE, adviceToRestoreCluster(view));
  return way`${DEPLOY}: that starts the FEs, or says which metadata is missing.`;
}

/** Waits for a leader only if tablet balancing is switched off. Otherwise the `rebalance` command has nothing to do. */
export function awaitLeaderIfBalancingOffRule(view: ClusterView): PlannerDecision | null {
  return isBalancingSuspended(view) ? awaitLeaderRule(view) : null;
}

/** Waits for a leader only if an FE runs, because people may start BEs alone. */
export function awaitLeaderIfFrontendRunsRule(view: ClusterView): PlannerDecision | null {
  return view.frontends.some(isContainerRunning) ? awaitLeaderRule(view) : null;
}
