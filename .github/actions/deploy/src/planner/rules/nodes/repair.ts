import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  phrase,
  singleWay,
  way,
  worded,
  yamlLine,
} from '#compiler/base/way-out.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { explainDrain } from '../../verify/drains.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isAdoptedContainerGoing,
  isComputeNode,
  isReplacedAtStart,
  isSelectedAndReachable,
  requestIncludesHost,
  requestIncludesService,
  whyAdoptedContainerMustGo,
} from '../../world/cluster-view.ts';
import { whyNoQuorumCanDrop } from '../../world/gates/frontend-majority.ts';
import { type SafetyGate, whyGateFails } from '../../world/gates/gates.ts';
import {
  findStopObstacle,
  maxBackendsDown,
  maxBackendsUnavailable,
} from '../../world/gates/stopping-backends.ts';
import { memberEndpoint, nodeKindOfMember } from '../../world/nodes/member-rows.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import { adviceForUnhealthyMember, DIAGNOSE } from '../../world/nodes/node-advice.ts';
import {
  describeContainer,
  isContainerRestarting,
  isContainerRunning,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
} from '../../world/nodes/node-state.ts';
import {
  adviceForOtherPort,
  describeOtherPort,
  frontendAtOtherPort,
  isFrontendOfRowRunning,
} from '../../world/nodes/other-port.ts';
import { backendsNounOf, nodeNounOf } from '../../world/nodes/placement.ts';
import { canSpareFrontends, quorumOf } from '../../world/nodes/quorum.ts';
import {
  commandToDropRow,
  machineAddressOfMember,
  membersRegisteredByHostName,
} from '../../world/nodes/renamed-members.ts';
import type { BackendRow, FrontendRow } from '../../world/nodes/status-rows.ts';
import { placeOfNode, planProblem, type Refusal } from '../../world/refusal.ts';
import { unspreadTableAdvice } from '../../world/replicas/unspread-tables.ts';
import type { SqlStatement } from '../../world/sql-operations.ts';
import { type PlannerDecision, REQUESTED_REASON, type Step } from '../../world/step.ts';
import { hasWrongData } from '../disks/wrong-data.ts';
import { gateToStopBackends, widestBackendWave } from '../restarts/backend-waves.ts';
import { whileBlacklisted } from '../restarts/blacklist.ts';
import { inOrder, postponeIfLeaderCannotStop, runningLeader } from '../restarts/leader-first.ts';
import { describeOutageOfRestart } from '../restarts/outage.ts';
import { frontendStopOrder, startAgainOperations } from '../restarts/restart-strategies.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { addBackendOperation, machineStep, nodeStep, stopOperation } from '../step-builders.ts';
import { awaitReplicasBeforeStop, waitOrPostpone } from '../wait-or-postpone.ts';
import { stopFrontendIfQuorumHolds } from './leave.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';

/**
 * Refuses `register` and `drop` if a declared node is registered under a host name. Both commands match nodes by
 * address, so they would register that node twice, or drop it.
 */
export function refuseNodesRegisteredByHostNameRule(view: ClusterView): PlannerDecision | null {
  const { request } = view;
  const affectedMembers = membersRegisteredByHostName(view).filter(
    ({ row, candidateNodes, mustBeDropped }) =>
      request.intent === 'drop'
        ? !mustBeDropped && requestIncludesHost(request, row.host)
        : candidateNodes.some(node => node.isSelectedForRun),
  );

  return refuseIfAnyProblems(
    affectedMembers.map(member =>
      planProblem('E_RENAMED', machineAddressOfMember(member), member.message, member),
    ),
  );
}

/** Registers BEs that run but are missing from SHOW BACKENDS. */
export function registerBackendsRule(view: ClusterView): PlannerDecision | null {
  const unregistered = view.backends.filter(
    node => isSelectedAndReachable(node) && node.row === null && isContainerRunning(node),
  );

  return runStepsDecisionOrNull(
    'register BEs',
    unregistered.map(node =>
      nodeStep(node, 'register', 'it runs and is not registered', [addBackendOperation(node)]),
    ),
  );
}

export function startContainerStep(view: ClusterView, node: ClusterNode): Step {
  const reason = isReplacedAtStart(view, node)
    ? (whyAdoptedContainerMustGo(node) ?? describeContainer(node, 'adopted container'))
    : describeContainer(node);

  return nodeStep(node, 'start', reason, startAgainOperations(view, node));
}

/** A container that crashes is started once. */
function needsStart(view: ClusterView, node: ClusterNode): boolean {
  const crashesAfterOurStart =
    isContainerRestarting(node) && node.key in view.progress.started_nodes;
  if (crashesAfterOurStart) return false;
  if (!isSelectedAndReachable(node) || node.container === null) return false;

  const startCanHelp = !isContainerRunning(node) || isAdoptedContainerGoing(view, node);
  return startCanHelp && isDown(node);
}

/** Starts all FEs together, because they open their ports only when a majority runs. */
export function startExistingFeContainersRule(view: ClusterView): PlannerDecision | null {
  const frontends = view.frontends.filter(node => needsStart(view, node) && !wouldJoin(view, node));

  return runStepsDecisionOrNull(
    'start FEs',
    frontends.map(node => startContainerStep(view, node)),
  );
}

/** An empty FE without a row registers itself. Only a deploy lets such FEs join one at a time. */
const wouldJoin = (view: ClusterView, node: FeNode): boolean =>
  view.rows !== null && node.row === null && isFrontendWithoutMetadata(node);

/** A BE that is to leave starts too while it has tablets, because it may have their only replica. */
export function startExistingBeContainersRule(view: ClusterView): PlannerDecision | null {
  const leavingWithTablets = view.leavingBackends.filter(
    node =>
      (node.row?.tablet_num ?? 0) > 0 && node.state.data !== 'foreign' && !hasWrongData(view, node),
  );
  const backends = [...view.backends, ...leavingWithTablets].filter(node => needsStart(view, node));

  return runStepsDecisionOrNull(
    'start BEs',
    backends.map(node => startContainerStep(view, node)),
  );
}

const isSelectedAndRunning = (node: ClusterNode): boolean =>
  isSelectedAndReachable(node) && isRunningOrRestarting(node);

/** Returns the stops that a person has asked for, whether or not they are safe. Only reports may use them. */
export const requestedStops = (view: ClusterView): Step[] =>
  [...view.backends, ...view.frontends]
    .filter(isSelectedAndRunning)
    .map(node => stopStep(view, node, REQUESTED_REASON));

/** Stops the chosen nodes: BEs first, then observers and followers, and the leader as late as it has a majority. */
export function stopSelectedNodesRule(view: ClusterView): PlannerDecision | null {
  const backends = view.backends.filter(isSelectedAndRunning);
  const frontends = view.frontends.filter(isSelectedAndRunning);

  const isWholeCluster = view.request.hosts === null && view.request.service === null;
  if (isWholeCluster) return stopWholeCluster(view, backends, frontends);

  const nodesWithWrongData = [...backends, ...frontends].filter(node => hasWrongData(view, node));
  const ungatedStops = nodesWithWrongData.map(node => stopStep(view, node, REQUESTED_REASON));
  return (
    runStepsDecisionOrNull('stop nodes with wrong data', ungatedStops) ??
    stopNextBackends(view, backends) ??
    stopNextFrontend(view, frontends)
  );
}

const stopStep = (
  view: ClusterView,
  node: FeNode | BeNode,
  reason: string,
  gates: readonly SafetyGate[] = [],
): Step =>
  nodeStep(node, 'stop', withStartWarning(view, node, reason), [stopOperation(node)], gates);

/**
 * Adds to the reason of a stop that the node could not start again. That refuses nothing: `stop` promises no start, and
 * a person may need it to repair the very disk, or before the power goes off.
 */
function withStartWarning(view: ClusterView, node: FeNode | BeNode, reason: string): string {
  const obstacle = whyNodeCouldNotStartAgain(view, node);
  if (obstacle === null) return reason;

  return `${reason}, although it could not start again. ${obstacle.message.replace(/\.$/, '')}`;
}

/** Stops the whole cluster. All BEs stop first and together, so that none accepts writes that the others miss. */
function stopWholeCluster(
  view: ClusterView,
  backends: readonly BeNode[],
  frontends: readonly FeNode[],
): PlannerDecision | null {
  const stopSteps = (nodes: readonly (FeNode | BeNode)[]) =>
    nodes.map(node => stopStep(view, node, 'the whole cluster is stopped'));
  const stopAllBackends = () =>
    runStepsDecisionOrNull(`stop the ${backendsNounOf(backends)}`, stopSteps(backends));

  const leader = runningLeader(view);
  if (leader === null)
    return stopAllBackends() ?? runStepsDecisionOrNull('stop the FEs', stopSteps(frontends));

  const neededFollowers = followersThatLeaderNeeds(view, leader, frontends);
  const postponement = neededFollowers.length > 0 ? postponeIfLeaderCannotStop(view, leader) : null;
  if (postponement !== null) return postponement;

  const spareFrontends = frontends.filter(
    node => node !== leader && !neededFollowers.includes(node),
  );
  const leaderAndQuorum = [...frontends.filter(node => node === leader), ...neededFollowers];
  return (
    stopAllBackends() ??
    runStepsDecisionOrNull('stop the FEs that the leader can spare', stopSteps(spareFrontends)) ??
    runStepsDecisionOrNull(
      'stop the leader, and then its quorum',
      inOrder(stopSteps(leaderAndQuorum)),
    )
  );
}

/** Returns as many of these FEs as keep the leader's majority. Without the leader, they are too few to elect another. */
function followersThatLeaderNeeds(
  view: ClusterView,
  leader: FeNode,
  frontends: readonly FeNode[],
): FeNode[] {
  const quorum = quorumOf(view);
  const followers = frontends.filter(node => node !== leader && quorum.includes(node));
  const fitFollowers = followers.filter(node =>
    quorum.votersWith('fit').some(voter => voter.node === node),
  );

  const stayingVoters = quorum.without(leader, ...frontends).votersWith('possible');
  const missingVotes = Math.max(0, quorum.needed - 1 - stayingVoters.length);

  // A follower that is not known to be up may still vote.
  return fitFollowers.length >= missingVotes ? fitFollowers.slice(0, missingVotes) : followers;
}

/** Stops the chosen BEs, one at a time unless `max_unavailable` is set. They stay down until somebody starts them. */
function stopNextBackends(view: ClusterView, backends: readonly BeNode[]): PlannerDecision | null {
  const [first] = backends;
  if (first === undefined) return null;

  const causesOutage =
    !isDown(first) && !isComputeNode(first) && describeOutageOfRestart(view, first) !== null;
  if (causesOutage) {
    return refuseWithNodeProblem(
      first,
      'E_OUTAGE',
      `Stopping ${first.key} makes its data unavailable: there are too few replicas of each tablet.`,
      way`To stop the whole cluster instead, run ${command('stop')} without choosing hosts.`,
    );
  }

  const waveNodes =
    view.desired.max_unavailable === undefined ? [first] : widestBackendWave(view, first, backends);
  const gate = gateToStopBackends(waveNodes);
  const gateFailure = whyGateFails(gate, view);
  if (gateFailure !== null)
    return (
      awaitReplicasBeforeStop(view, gate, 'stopped') ??
      waitOrPostpone(view, first, gateFailure, 'be_ready', 'stopped')
    );

  const steps = waveNodes.map((node): Step => {
    const stop = stopStep(view, node, REQUESTED_REASON, [gate]);
    return { ...stop, operations: whileBlacklisted(view, node, stop.operations) };
  });
  const title =
    waveNodes.length === 1
      ? `stop a ${nodeNounOf(steps[0]?.service ?? null)}`
      : `stop ${backendsNounOf(steps)}`;
  return refuseStopOfTooMany(view, backends) ?? runStepsDecisionOrNull(title, steps);
}

/** Refuses before the first stop if the chosen BEs cannot all be down, however healthy the cluster is. */
function refuseStopOfTooMany(view: ClusterView, chosen: readonly BeNode[]): PlannerDecision | null {
  const backends = chosen.filter(
    node => node.row !== null && !holdsNoTablets(node) && !isDown(node),
  );
  const [first] = backends;
  const gate = gateToStopBackends(backends);
  const obstacle = findStopObstacle(view, gate);
  if (first === undefined || backends.length === 1 || obstacle === null) return null;

  const stopFewer = (hint: string) => singleWay({ run: 'stop', ...placeOfNode(first) }, hint);
  const refuse = (advice: Advice) =>
    refuseWithNodeProblem(
      first,
      'E_GATE',
      `These BEs cannot all be stopped: ${obstacle.reason}.`,
      advice,
    );

  if (obstacle.kind === 'placement')
    return refuse(anyOf(stopFewer('Stop fewer BEs.'), ...unspreadTableAdvice(view)));

  const spansLocations = backends.some(node => node.host.location !== first.host.location);
  if (spansLocations) {
    const areTooMany = backends.length > maxBackendsDown(view.desired.default_replication_num);
    return areTooMany ? refuse(stopFewer('Stop only BEs of one location.')) : null;
  }

  if (backends.length > maxBackendsUnavailable(view.desired)) {
    const raiseLimit = way`or set ${yamlLine('max_unavailable', backends.length)} in cluster.yaml and compile. The run then checks where the replicas are.`;
    return refuse(anyOf(stopFewer('Stop fewer BEs,'), raiseLimit));
  }

  return awaitReplicasBeforeStop(view, gate, 'stopped');
}

function stopNextFrontend(view: ClusterView, frontends: readonly FeNode[]): PlannerDecision | null {
  const [frontend] = frontends.toSorted(
    (a, b) => frontendStopOrder(view, a) - frontendStopOrder(view, b),
  );
  if (frontend === undefined) return null;

  return stopFrontendIfQuorumHolds(view, frontend, {
    waveTitle: 'stop an FE',
    reason: withStartWarning(view, frontend, REQUESTED_REASON),
    actionParticiple: 'stopped',
  });
}

/** Drops members that cluster.yaml does not name, FEs one at a time. Drops none if any of them is unsafe to drop. */
export function dropUndeclaredMembersRule(view: ClusterView): PlannerDecision | null {
  const { rows, request } = view;
  if (rows === null) return null;

  const declaredRows = new Set([...view.frontends, ...view.backends].map(node => node.row));
  const isToDrop = (row: FrontendRow | BackendRow) =>
    requestIncludesHost(request, row.host) && !declaredRows.has(row);
  const frontendRows = requestIncludesService(request, 'starrocks-fe')
    ? rows.frontends.filter(isToDrop)
    : [];
  const backendRows = request.service === 'starrocks-fe' ? [] : rows.backends.filter(isToDrop);

  const problems = [
    ...declaredHostProblems(view, [...rows.frontends, ...rows.backends].filter(isToDrop)),
    ...frontendRows.flatMap(row => frontendDropProblems(view, row, frontendRows)),
    ...backendRows.flatMap(row => backendDropProblems(view, row, backendRows)),
  ];
  const refusal =
    refuseIfAnyProblems(problems) ??
    refuseIfAnyProblems(unnamedStrangerProblems(view, [...frontendRows, ...backendRows]));
  if (refusal !== null) return refusal;

  const [frontendRow] = frontendRows;
  if (frontendRow !== undefined)
    return runStepsDecisionOrNull('drop an FE', [dropFrontendStep(frontendRow)]);

  const title = backendRows.every(row => row.is_compute_node) ? 'drop compute nodes' : 'drop BEs';
  return runStepsDecisionOrNull(title, backendRows.map(dropBackendStep));
}

const dropStep = (host: string, service: ServiceName, statement: SqlStatement): Step => ({
  ...machineStep(host, 'drop', 'it is not in cluster.yaml', [{ kind: 'sql', statement }]),
  service,
});

const dropFrontendStep = ({ host, edit_log_port: port, role }: FrontendRow): Step =>
  dropStep(host, 'starrocks-fe', {
    kind: role === 'OBSERVER' ? 'dropObserver' : 'dropFollower',
    host,
    port,
  });

const dropBackendStep = ({ host, heartbeat_port: port, is_compute_node }: BackendRow): Step =>
  is_compute_node === true
    ? dropStep(host, 'starrocks-cn', { kind: 'dropComputeNode', host, port })
    : dropStep(host, 'starrocks-be', { kind: 'dropBackend', host, port });

/**
 * Refuses `drop` for selected hosts that are still in cluster.yaml. Their nodes must be removed with a deploy instead.
 */
function declaredHostProblems(
  view: ClusterView,
  undeclaredRows: readonly (FrontendRow | BackendRow)[],
): Refusal[] {
  // The request has passed this check before, and a machine's stray row may be gone since.
  if (view.progress.has_dropped_member === true) return [];

  const isNamedByRequest = (address: string) => view.request.hosts?.has(address) === true;
  const hasDeclaredMember = (address: string) =>
    [...view.frontends, ...view.backends].some(
      node => node.host.address === address && node.row !== null,
    );
  const hasRowToDrop = (address: string) => undeclaredRows.some(row => row.host === address);

  const declaredHosts = view.desired.hosts.filter(
    ({ address }) =>
      isNamedByRequest(address) && hasDeclaredMember(address) && !hasRowToDrop(address),
  );

  return declaredHosts.map(({ address }) =>
    planProblem(
      'E_DECLARED',
      address,
      `${address} is in cluster.yaml, so it is not dropped.`,
      singleWay({ edit: 'remove-host' }, 'Remove it from cluster.yaml first.'),
    ),
  );
}

/**
 * Without `--hosts`, `drop` takes only the nodes that a commit has taken out of cluster.yaml. Any other node may be
 * somebody else's, or be in a commit that this checkout lacks, and be down only for a reboot.
 */
function unnamedStrangerProblems(
  view: ClusterView,
  dropped: readonly (FrontendRow | BackendRow)[],
): Refusal[] {
  if (view.request.hosts !== null) return [];

  const leaving = [...view.leavingFrontends, ...view.leavingBackends];
  return dropped
    .filter(row => leaving.every(node => node.row !== row))
    .map(row =>
      planProblem(
        'E_UNKNOWN_MEMBER',
        row.host,
        `No commit has taken the ${nodeKindOfMember(row)} ${memberEndpoint(row)} out of cluster.yaml, so it is dropped only if you name its machine.`,
        way`If nobody needs it, run ${commandToDropRow(row)}.`,
      ),
    );
}

const STOP_PROCESS = byHand('stop-container', 'stop its process');
const DROP_AGAIN = worded({ run: 'again' }, 'run drop again');

/** A person follows all advice of a screen, so the stops of all running FEs among `dropped` are judged together. */
function adviceForRunningFrontend(
  view: ClusterView,
  row: FrontendRow,
  dropped: readonly FrontendRow[],
): Advice {
  const running = dropped.filter(other => isFrontendOfRowRunning(view, other));
  if (canSpareFrontends(view, running)) {
    const purpose = row.role === 'LEADER' ? ', so that another FE is elected' : ' on that machine';
    return way`${STOP_PROCESS}${purpose}, and ${DROP_AGAIN}.`;
  }

  const keepIt = 'The majority needs it now, so keep it running.';
  if (view.leavingFrontends.some(node => node.row === row))
    return way`${keepIt} A ${DEPLOY} removes the FEs that have left cluster.yaml one at a time, and keeps the quorum.`;

  const declare = worded({ edit: 'add-host', host: row.host }, 'add its machine to cluster.yaml');
  return anyOf(
    way`${keepIt} ${byHand('other', 'Repair or add other followers')}, and ${DROP_AGAIN}.`,
    way`Or ${declare}, ${DEPLOY}, and take it out with a later commit.`,
  );
}

function frontendDropProblems(
  view: ClusterView,
  row: FrontendRow,
  dropped: readonly FrontendRow[],
): Refusal[] {
  const endpoint = memberEndpoint(row);

  if (isFrontendOfRowRunning(view, row) && frontendAtOtherPort(view, row) !== undefined)
    return [
      planProblem(
        'E_FE_PORT_MOVED',
        row.host,
        describeOtherPort(view, row),
        adviceForOtherPort(view),
      ),
    ];

  if (row.role === 'LEADER') {
    const message = `The FE ${endpoint} is the leader, so it cannot be dropped.`;
    return [
      planProblem('E_LEADER', row.host, message, adviceForRunningFrontend(view, row, dropped)),
    ];
  }

  if (isShownAlive(row)) {
    const message = `The FE ${endpoint} still runs. If it is dropped now, it keeps answering from old metadata.`;
    return [
      planProblem('E_STILL_RUNS', row.host, message, adviceForRunningFrontend(view, row, dropped)),
    ];
  }

  const quorumObstacle = whyNoQuorumCanDrop(view, row);
  if (quorumObstacle === null) return [];

  const advice = adviceForUnhealthyMember(view, view.frontends) ?? DIAGNOSE;
  return [
    planProblem(
      'E_QUORUM',
      row.host,
      `The FE ${endpoint} cannot be dropped: ${quorumObstacle}.`,
      advice,
    ),
  ];
}

function backendDropProblems(
  view: ClusterView,
  row: BackendRow,
  dropped: readonly BackendRow[],
): Refusal[] {
  if (row.is_compute_node === true) return [];
  const endpoint = memberEndpoint(row);

  // Refuse while the BE has any tablet. StarRocks itself protects only tablets with a single replica.
  if (row.tablet_num > 0) {
    const message = `The BE ${endpoint} still holds ${row.tablet_num} tablets, so it cannot be dropped.`;
    return [planProblem('E_TABLETS', row.host, message, adviceToDrain(view, row))];
  }

  if (isShownAlive(row) && !row.system_decommissioned) {
    const message = `The BE ${endpoint} still runs and can receive tablets at any moment.`;
    const advice = anyOf(way`${STOP_PROCESS},`, way`or ${drainByHand(row)}, and ${DROP_AGAIN}.`);
    return [planProblem('E_STILL_RUNS', row.host, message, advice)];
  }

  const replicaCount = view.desired.default_replication_num;
  const otherLiveBackends = (view.rows?.backends ?? []).filter(
    other => !dropped.includes(other) && isShownAlive(other) && other.is_compute_node !== true,
  );
  if (otherLiveBackends.length >= replicaCount) return [];

  const message = `Without ${endpoint}, ${otherLiveBackends.length} BEs are alive, but each tablet needs ${replicaCount} replicas.`;
  const advice =
    adviceForUnhealthyMember(view, view.backends) ??
    singleWay({ edit: 'add-host' }, 'Add more BEs first.');
  return [planProblem('E_REPLICAS', row.host, message, advice)];
}

/** A deploy drains a BE that was taken out of cluster.yaml. Any other BE needs a person. */
function adviceToDrain(view: ClusterView, row: BackendRow): Advice {
  const isLeaving = view.leavingBackends.some(node => node.row === row);

  const afterDrain = isLeaving ? phrase`${DEPLOY} again` : DROP_AGAIN;
  const adviceForRunningDrain = row.system_decommissioned
    ? explainDrain(view, row, afterDrain)
    : null;
  if (adviceForRunningDrain !== null) return adviceForRunningDrain;

  return isLeaving
    ? way`A ${DEPLOY} drains it (DECOMMISSION) and drops it when none is left.`
    : way`${drainByHand(row)}, and ${DROP_AGAIN} when none is left.`;
}

const drainByHand = (row: BackendRow) =>
  byHand('other', `drain it with ALTER SYSTEM DECOMMISSION BACKEND "${memberEndpoint(row)}"`);
