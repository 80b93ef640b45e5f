import { compareAddresses } from '#compiler/contract/address.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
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
} from '#compiler/health/way-out.ts';
import { objectStorageWriteTestOperations } from '../world/by-sql/reconcilers.ts';
import {
  allFrontends,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isSelectedAndReachable,
} from '../world/cluster-view.ts';
import { formerFrontendsWithMetadata } from '../world/former-frontends.ts';
import { describeMissingLeader, wasNoFrontendAsked } from '../world/frontends-to-ask.ts';
import { type SafetyGate, whyGateFails } from '../world/gates/gates.ts';
import { isMajorityLost, lostMajorityProblem } from '../world/lost-majority.ts';
import { formerAddress } from '../world/moved-machines.ts';
import {
  adviceForAbsentMachine,
  adviceToFindMetadata,
  adviceToRestoreCluster,
  DIAGNOSE,
} from '../world/node-advice.ts';
import { isContainerRunning, isCrashLooping, isRunningOrRestarting } from '../world/node-state.ts';
import type { Operation } from '../world/operation.ts';
import { canElectLeaderWithout, Quorum, quorumOf } from '../world/quorum.ts';
import { planProblem } from '../world/refusal.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { survivorsOf, votesByMetadata } from '../world/surviving-metadata.ts';
import { moveMetadataAsideStep } from './join.ts';
import { setRelease } from './release-refusals.ts';
import { nodeNeedsVersionChange, pendingVersionChange, turnOf } from './release-turns.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { canBeStarted, describeWhyNodeStarts, startWithOldContainerDefinition } from './start-nodes.ts';
import { composeUpOperation, moveDataAndComposeUpOperations, nodeStep } from './step-builders.ts';
import { isBalancingSuspended } from './upgrade.ts';
import { waitUntil } from './wait-limit.ts';

const founderOf = (v: ClusterView): FeNode | undefined =>
  v.frontends.find(node => node.host.address === v.desired.master_host);

/**
 * Moves aside the first FE's partial metadata if the creation of the cluster was interrupted. No other FE has metadata
 * yet, so it is safe to create the cluster again.
 */
export function moveAsideFailedBootstrapMetadataRule(v: ClusterView): PlannerDecision | null {
  const founder = founderOf(v);
  if (v.rows !== null || founder === undefined || !isSelectedAndReachable(founder)) return null;
  if (founder.state.data !== 'half-joined' || v.progress.started_nodes[founder.key] !== undefined) return null;
  const gate: SafetyGate = { kind: 'nothing-founded', founderAddress: founder.host.address };
  if (whyGateFails(gate, v) !== null) return null;
  return runStepsDecisionOrNull('move aside the metadata of an interrupted bootstrap', [
    moveMetadataAsideStep(founder, 'bootstrap was interrupted', gate),
  ]);
}

export function bootstrapNewClusterRule(v: ClusterView): PlannerDecision | null {
  if (v.rows !== null) return null;
  const gate: SafetyGate = {
    kind: 'nothing-founded',
    founderAddress: v.desired.master_host,
  };
  const trace = whyGateFails(gate, v);
  const founder = founderOf(v);
  if (trace !== null) {
    const mayStart = allFrontends(v).some(
      node => node.container !== null || !['empty', 'unknown'].includes(node.state.data),
    );
    return mayStart ? null : blockedFounding(v, trace);
  }
  if (founder === undefined || !isSelectedAndReachable(founder)) {
    return blockedFounding(v, `${v.desired.master_host} is not among the chosen hosts`);
  }
  if (founder.state.data === 'joining' || (isRunningOrRestarting(founder) && isContainerUpToDate(founder))) return null;
  return runStepsDecisionOrNull('bootstrap the cluster', [
    nodeStep(
      founder,
      'found',
      'no FE exists yet',
      [...objectStorageWriteTestOperations(v, founder), composeUpOperation(founder)],
      [gate],
    ),
  ]);
}

/**
 * Whether any declared machine is unreachable. It may still have the data, so no hint may then advise a restore or
 * move.
 */
const hasUnreachedMachine = (v: ClusterView): boolean =>
  v.desired.hosts.some(({ address }) => !v.machines.has(address));

function reachAll({ desired }: ClusterView, then: RemedyPhrase): Advice {
  const resting = desired.hosts.find(host => host.maintenance);
  return anyOf(
    resting === undefined ? null : adviceForAbsentMachine(resting),
    way`${byHand('reconnect', 'make every machine reachable')}, then ${then}.`,
    resting?.fe == null ? null : adviceToRestoreCluster({ desired }),
  );
}

function blockedFounding(v: ClusterView, reason: string): PlannerDecision | null {
  const message = `${describeMissingLeader(v.world)}, and a new cluster cannot be bootstrapped: ${reason}.`;
  const problem = planProblem('E_FOUNDING_REFUSED', v.desired.master_host, message, adviceForBlockedFounding(v));
  return refuseIfAnyProblems([{ ...problem, step: 'found' }]);
}

/** Lists the old and the new machines, which the first of two commits has if all machines are replaced. */
function hostsOfFirstCommit({ desired, world }: ClusterView): string {
  const old = new Set([...formerFrontendsWithMetadata(world), ...(world.former_members ?? [])]);
  return joinWithAnd([...[...old].sort(compareAddresses), ...desired.hosts.map(({ address }) => address)]);
}

function adviceForBlockedFounding(v: ClusterView): Advice {
  const former = formerFrontendsWithMetadata(v.world);
  const setAside: RemedyPhrase = {
    text: 'stop the old FEs, rename their metadata folders',
    remedies: former.map(host => ({ fix: 'move-data-aside', host, service: 'starrocks-fe' })),
  };
  if (former.length > 0)
    return anyOf(
      way`To move the cluster to new machines, ${revertKey('hosts', 'put the old machines back')} beside them as they were, and ${DEPLOY}. That commit has the hosts ${hostsOfFirstCommit(v)}. Then remove the old ones, and deploy again.`,
      'If the machines have only changed their addresses, or have copies of the old disks, this commit needs `recover`: see "All machines have new addresses" in the manual’s page "Recover a cluster at new addresses".',
      way`To begin an empty cluster, ${setAside}, and ${DEPLOY}.`,
    );
  return anyOf(
    'A new cluster could take over the machines of an existing one.',
    hasUnreachedMachine(v)
      ? reachAll(v, phrase`${DEPLOY} to all hosts`)
      : anyOf(
          way`${byHand('mount', 'mount their disks, or move old data away by hand')}, then ${DEPLOY} to all hosts.`,
          adviceToFindMetadata(v),
          adviceToRestoreCluster(v),
        ),
  );
}

/**
 * Refuses to go on if too few followers still have metadata to elect a leader. The others can only copy it from a
 * leader, so a person must decide whose metadata is right.
 *
 * A machine's list of followers may be outdated, and name FEs that were dropped long ago. If the majority is lost only
 * because of FEs that cluster.yaml does not know, the run first starts the followers and sees whether they elect a
 * leader.
 */
export function refuseIfMetadataMajorityLostRule(v: ClusterView): PlannerDecision | null {
  if (!isMajorityLost(v)) return null;
  const declared = new Quorum(
    'machines',
    quorumOf(v).voters.filter(({ node }) => node !== null),
  );
  const startsInThisRun = (node: FeNode): boolean =>
    canBeStarted(node) ||
    node.key in v.progress.started_nodes ||
    v.progress.redefined_nodes?.includes(node.key) === true;
  if (declared.holdsWith('possible') && survivorsOf(v).filter(votesByMetadata).some(startsInThisRun)) return null;
  return refuseIfAnyProblems([lostMajorityProblem(v)]);
}

/**
 * After a full stop, FEs open their ports only when a majority runs, so all followers start together. FEs without
 * metadata and FEs whose address has changed are left out, because they need a leader to join. Observers do not vote
 * and start later.
 */
export function coldStartFollowersRule(v: ClusterView): PlannerDecision | null {
  if (v.rows !== null) return null;
  const leaving = leavingFollowersNeededForQuorum(v);
  const stopped = [...v.frontends, ...leaving].filter(
    node =>
      node.state.data === 'current' && formerAddress(node) === null && votesByMetadata(node) && canBeStarted(node),
  );
  const waiting =
    pendingVersionChange(v)?.direction === 'upgrade' ? stopped.filter(node => turnOf(v, node) === 'wait') : [];
  return (
    refuseUpgradeByStart(v, waiting) ??
    runStepsDecisionOrNull(
      'start all followers together, because no leader answers',
      stopped.filter(node => !waiting.includes(node)).flatMap(node => coldStartSteps(v, node)),
    )
  );
}

function coldStartSteps(v: ClusterView, node: FeNode): readonly Step[] {
  // Start with the old release: a cold start and a new release together would leave no way back.
  if (nodeNeedsVersionChange(v, node) || v.leavingFrontends.includes(node))
    return startWithOldContainerDefinition(v, node);
  const operations = [...copyIfReleaseIsUnknown(v, node), ...moveDataAndComposeUpOperations(node)];
  return [nodeStep(node, 'start', describeWhyNodeStarts(node), operations)];
}

/**
 * In an upgrade, no FE may get the new release before the BEs. A follower without a container could only start with the
 * new release, so it stays down. Refuses if the other followers cannot elect a leader.
 * @param waiting such followers
 */
function refuseUpgradeByStart(v: ClusterView, waiting: readonly FeNode[]): PlannerDecision | null {
  const [[node], change] = [waiting, pendingVersionChange(v)];
  if (node === undefined || change === null) return null;
  if (canElectLeaderWithout(v, [...waiting, ...allFrontends(v).filter(isCrashLooping)])) return null;
  const message = `The quorum needs ${node.key}, which has no container. A new one would run ${v.desired.version} before the BEs do.`;
  return refuseWithNodeProblem(
    node,
    'E_VERSION_AND_MORE',
    message,
    way`${setRelease(change.fromRelease)}, and ${DEPLOY} that first.`,
  );
}

/**
 * Without a container and a leader, nothing shows the FE's release. So its start may be an upgrade, which needs a way
 * back.
 */
function copyIfReleaseIsUnknown(v: ClusterView, { container, host }: FeNode): Operation[] {
  const change = container === null ? pendingVersionChange(v) : null;
  return change === null
    ? []
    : [{ kind: 'copyMetadata', host: host.address, expected_digest: '', release: change.fromRelease }];
}

/** Returns the followers that cluster.yaml no longer names, if the others cannot elect a leader without them. */
function leavingFollowersNeededForQuorum(v: ClusterView): FeNode[] {
  if (canElectLeaderWithout(v, [...v.leavingFrontends, ...v.frontends.filter(isCrashLooping)])) return [];
  const voters = quorumOf(v).votersWith('possible');
  return v.leavingFrontends.filter(node => node.container !== null && voters.some(voter => voter.node === node));
}

export function awaitLeaderRule(v: ClusterView): PlannerDecision | null {
  if (v.rows !== null) return null;
  const started = v.frontends.filter(isRunningOrRestarting);
  const why = v.world.cluster.known ? '' : v.world.cluster.reason;
  if (started.length > 0) {
    return waitUntil(v, 'fe_ready', 'a leader answers', started);
  }
  const message = wasNoFrontendAsked(v.world)
    ? `No FE of ${v.desired.cluster} could be asked or started: none of the machines that were reached has one.`
    : `No FE of ${v.desired.cluster} answers, and none can be started: ${why}.`;
  const hint = hasUnreachedMachine(v)
    ? reachAll(v, RUN_AGAIN)
    : v.request.intent === 'converge'
      ? anyOf(adviceToFindMetadata(v), DIAGNOSE, adviceToRestoreCluster(v))
      : way`${DEPLOY}: that starts the FEs, or says which metadata is missing.`;
  return refuseIfAnyProblems([planProblem('E_NO_LEADER', null, message, hint)]);
}

/** Waits for a leader only if tablet balancing is switched off. Otherwise the `rebalance` command has nothing to do. */
export function awaitLeaderIfBalancingOffRule(v: ClusterView): PlannerDecision | null {
  return isBalancingSuspended(v) ? awaitLeaderRule(v) : null;
}

/** Waits for a leader only if an FE runs, because people may start BEs alone. */
export function awaitLeaderIfFrontendRunsRule(v: ClusterView): PlannerDecision | null {
  return v.frontends.some(isContainerRunning) ? awaitLeaderRule(v) : null;
}
