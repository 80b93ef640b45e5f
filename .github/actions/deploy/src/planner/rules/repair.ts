import type { ServiceName } from '#compiler/contract/cluster-json.ts';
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
} from '#compiler/health/way-out.ts';
import { explainDrain } from '../verify/drains.ts';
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
} from '../world/cluster-view.ts';
import { whyNoQuorumCanDrop } from '../world/gates/frontend-majority.ts';
import { type SafetyGate, whyGateFails } from '../world/gates/gates.ts';
import { findStopObstacle, maxBackendsDown, maxBackendsUnavailable } from '../world/gates/stopping-backends.ts';
import { memberEndpoint } from '../world/member-rows.ts';
import { isShownAlive } from '../world/member-state.ts';
import { adviceForUnhealthyMember, DIAGNOSE } from '../world/node-advice.ts';
import {
  describeContainer,
  isContainerRestarting,
  isContainerRunning,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
} from '../world/node-state.ts';
import { backendsNounOf, nodeNounOf } from '../world/placement.ts';
import { quorumOf } from '../world/quorum.ts';
import { placeOfNode, planProblem, type Refusal } from '../world/refusal.ts';
import type { SqlStatement } from '../world/sql-operations.ts';
import type { BackendRow, FrontendRow } from '../world/status-rows.ts';
import { type PlannerDecision, REQUESTED_REASON, type Step } from '../world/step.ts';
import { machineAddressOfMember, membersRegisteredByHostName } from '../world/unmatched-members.ts';
import { unspreadTableAdvice } from '../world/unspread-tables.ts';
import { gateToStopBackends, widestBackendWave } from './backend-waves.ts';
import { inOrder, postponeIfLeaderCannotStop, runningLeader } from './leader-first.ts';
import { stopFrontendIfQuorumHolds } from './leave.ts';
import { describeOutageOfRestart } from './outage.ts';
import { frontendStopOrder, startAgainOperations } from './restart-strategies.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';
import { addBackendOperation, machineStep, nodeStep, stopOperation } from './step-builders.ts';
import { awaitReplicasBeforeStop, waitOrPostpone } from './wait-or-postpone.ts';
import { hasWrongData } from './wrong-data.ts';

/**
 * Refuses `register` and `drop` if a declared node is registered under a host name. Both commands match nodes by
 * address, so they would register that node twice, or drop it.
 */
export function refuseNodesRegisteredByHostNameRule(v: ClusterView): PlannerDecision | null {
  const { request } = v;
  const problems = membersRegisteredByHostName(v)
    .filter(({ row, candidateNodes, mustBeDropped }) =>
      request.intent === 'drop'
        ? !mustBeDropped && requestIncludesHost(request, row.host)
        : candidateNodes.some(node => node.isSelectedForRun),
    )
    .map(one => planProblem('E_RENAMED', machineAddressOfMember(one), one.message, one));
  return refuseIfAnyProblems(problems);
}

/** Registers BEs that run but are missing from SHOW BACKENDS. */
export function registerBackendsRule(v: ClusterView): PlannerDecision | null {
  const lost = v.backends.filter(node => isSelectedAndReachable(node) && node.row === null && isContainerRunning(node));
  return runStepsDecisionOrNull(
    'register BEs',
    lost.map(node => nodeStep(node, 'register', 'it runs and is not registered', [addBackendOperation(node)])),
  );
}

export const startContainerStep = (v: ClusterView, node: ClusterNode): Step =>
  nodeStep(
    node,
    'start',
    isReplacedAtStart(v, node)
      ? (whyAdoptedContainerMustGo(node) ?? describeContainer(node, 'adopted container'))
      : describeContainer(node),
    startAgainOperations(v, node),
  );

/** A container that crashes is started once. */
const needsStart =
  (v: ClusterView) =>
  (node: ClusterNode): boolean =>
    !(isContainerRestarting(node) && node.key in v.progress.started_nodes) &&
    isSelectedAndReachable(node) &&
    node.container !== null &&
    (!isContainerRunning(node) || isAdoptedContainerGoing(v, node)) &&
    isDown(node);

/** Starts all FEs together, because they open their ports only when a majority runs. */
export const startExistingFeContainersRule = (v: ClusterView): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'start FEs',
    v.frontends.filter(node => needsStart(v)(node) && !wouldJoin(v, node)).map(node => startContainerStep(v, node)),
  );

/** An empty FE without a row registers itself. Only a deploy lets such FEs join one at a time. */
const wouldJoin = (v: ClusterView, node: FeNode): boolean =>
  v.rows !== null && node.row === null && isFrontendWithoutMetadata(node);

/** A BE that is to leave starts too while it has tablets, because it may have their only replica. */
export function startExistingBeContainersRule(v: ClusterView): PlannerDecision | null {
  const leaving = v.leavingBackends.filter(
    node => (node.row?.tablet_num ?? 0) > 0 && node.state.data !== 'foreign' && !hasWrongData(v, node),
  );
  return runStepsDecisionOrNull(
    'start BEs',
    [...v.backends, ...leaving].filter(needsStart(v)).map(node => startContainerStep(v, node)),
  );
}

const isStarted = (node: ClusterNode): boolean => isSelectedAndReachable(node) && isRunningOrRestarting(node);

/** Returns the stops that a person has asked for, whether or not they are safe. Only reports may use them. */
export const requestedStops = (v: ClusterView): Step[] =>
  [...v.backends, ...v.frontends].filter(isStarted).map(node => stopStep(v, node, REQUESTED_REASON));

/** Stops the chosen nodes: BEs first, then observers and followers, and the leader as late as it has a majority. */
export function stopSelectedNodesRule(v: ClusterView): PlannerDecision | null {
  const whole = v.request.hosts === null && v.request.service === null;
  const backends = v.backends.filter(isStarted);
  const frontends = v.frontends.filter(isStarted);
  if (whole) return stopAll(v, backends, frontends);
  const useless = [...backends, ...frontends].filter(node => hasWrongData(v, node));
  const steps = useless.map(node => stopStep(v, node, REQUESTED_REASON));
  return (
    runStepsDecisionOrNull('stop nodes with wrong data', steps) ??
    stopBackends(v, backends) ??
    stopFrontend(v, frontends)
  );
}

const stopStep = (v: ClusterView, node: FeNode | BeNode, reason: string, gates: readonly SafetyGate[] = []): Step =>
  nodeStep(node, 'stop', withWarning(v, node, reason), [stopOperation(node)], gates);

/**
 * Adds to the reason of a stop that the node could not start again. That refuses nothing: `stop` promises no start, and
 * a person may need it to repair the very disk, or before the power goes off.
 */
function withWarning(v: ClusterView, node: FeNode | BeNode, reason: string): string {
  const why = whyNodeCouldNotStartAgain(v, node);
  return why === null ? reason : `${reason}, although it could not start again. ${why.message.replace(/\.$/, '')}`;
}

/** Stops the whole cluster. All BEs stop first and together, so that none accepts writes that the others miss. */
function stopAll(v: ClusterView, backends: readonly BeNode[], frontends: readonly FeNode[]): PlannerDecision | null {
  const reason = 'the whole cluster is stopped';
  const stop = (title: string, nodes: readonly (FeNode | BeNode)[]) =>
    runStepsDecisionOrNull(
      title,
      nodes.map(node => stopStep(v, node, reason)),
    );
  const leader = runningLeader(v);
  if (leader === null) return stop(`stop the ${backendsNounOf(backends)}`, backends) ?? stop('stop the FEs', frontends);
  const needed = followersThatLeaderNeeds(v, leader, frontends);
  const spare = frontends.filter(node => node !== leader && !needed.includes(node));
  const last = [...frontends.filter(node => node === leader), ...needed].map(node => stopStep(v, node, reason));
  return (
    (needed.length > 0 ? postponeIfLeaderCannotStop(v, leader) : null) ??
    stop(`stop the ${backendsNounOf(backends)}`, backends) ??
    stop('stop the FEs that the leader can spare', spare) ??
    runStepsDecisionOrNull('stop the leader, and then its quorum', inOrder(last))
  );
}

/** Returns as many of these FEs as keep the leader's majority. Without the leader, they are too few to elect another. */
function followersThatLeaderNeeds(v: ClusterView, leader: FeNode, frontends: readonly FeNode[]): FeNode[] {
  const quorum = quorumOf(v);
  const followers = frontends.filter(node => node !== leader && quorum.includes(node));
  const fit = followers.filter(node => quorum.votersWith('fit').some(voter => voter.node === node));
  const staying = quorum.without(leader, ...frontends).votersWith('possible');
  const missing = Math.max(0, quorum.needed - 1 - staying.length);
  // A follower that is not known to be up may still vote.
  return fit.length >= missing ? fit.slice(0, missing) : followers;
}

/** Stops the chosen BEs, one at a time unless `max_unavailable` is set. They stay down until somebody starts them. */
function stopBackends(v: ClusterView, backends: readonly BeNode[]): PlannerDecision | null {
  const [first] = backends;
  if (first === undefined) return null;
  if (!isDown(first) && !isComputeNode(first) && describeOutageOfRestart(v, first) !== null) {
    return refuseWithNodeProblem(
      first,
      'E_OUTAGE',
      `Stopping ${first.key} makes its data unavailable: there are too few replicas of each tablet.`,
      way`To stop the whole cluster instead, run ${command('stop')} without choosing hosts.`,
    );
  }
  const together = v.desired.max_unavailable === undefined ? [first] : widestBackendWave(v, first, backends);
  const gate = gateToStopBackends(together);
  const reason = whyGateFails(gate, v);
  if (reason !== null)
    return awaitReplicasBeforeStop(v, gate, 'stopped') ?? waitOrPostpone(v, first, reason, 'be_ready', 'stopped');
  const steps = together.map(node => stopStep(v, node, REQUESTED_REASON, [gate]));
  return (
    refuseStopOfTooMany(v, backends) ??
    runStepsDecisionOrNull(
      together.length === 1 ? `stop a ${nodeNounOf(steps[0]?.service ?? null)}` : `stop ${backendsNounOf(steps)}`,
      steps,
    )
  );
}

/** Refuses before the first stop if the chosen BEs cannot all be down, however healthy the cluster is. */
function refuseStopOfTooMany(v: ClusterView, chosen: readonly BeNode[]): PlannerDecision | null {
  const nodes = chosen.filter(node => node.row !== null && !holdsNoTablets(node) && !isDown(node));
  const [first, second] = nodes;
  const obstacle = findStopObstacle(v, gateToStopBackends(nodes));
  if (first === undefined || second === undefined || obstacle === null) return null;
  const fewer = (hint: string) => singleWay({ run: 'stop', ...placeOfNode(first) }, hint);
  const refuse = (advice: Advice) =>
    refuseWithNodeProblem(first, 'E_GATE', `These BEs cannot all be stopped: ${obstacle.reason}.`, advice);
  if (obstacle.kind === 'placement') return refuse(anyOf(fewer('Stop fewer BEs.'), ...unspreadTableAdvice(v)));
  if (nodes.some(node => node.host.location !== first.host.location))
    return nodes.length > maxBackendsDown(v.desired.default_replication_num)
      ? refuse(fewer('Stop only BEs of one location.'))
      : null;
  return nodes.length > maxBackendsUnavailable(v.desired)
    ? refuse(
        anyOf(
          fewer('Stop fewer BEs,'),
          way`or set ${yamlLine('max_unavailable', nodes.length)} in cluster.yaml and compile. The run then checks where the replicas are.`,
        ),
      )
    : awaitReplicasBeforeStop(v, gateToStopBackends(nodes), 'stopped');
}

function stopFrontend(v: ClusterView, frontends: readonly FeNode[]): PlannerDecision | null {
  const [first] = frontends.toSorted((a, b) => frontendStopOrder(v, a) - frontendStopOrder(v, b));
  if (first === undefined) return null;
  return stopFrontendIfQuorumHolds(v, first, {
    waveTitle: 'stop an FE',
    reason: withWarning(v, first, REQUESTED_REASON),
    actionParticiple: 'stopped',
  });
}

/** Drops members that cluster.yaml does not name, FEs one at a time. Drops none if any of them is unsafe to drop. */
export function dropUndeclaredMembersRule(v: ClusterView): PlannerDecision | null {
  const { rows } = v;
  if (rows === null) return null;
  const declared = new Set([...v.frontends, ...v.backends].map(node => node.row));
  const { request } = v;
  const chosen = (row: FrontendRow | BackendRow) => requestIncludesHost(request, row.host) && !declared.has(row);
  const frontends = requestIncludesService(request, 'starrocks-fe') ? rows.frontends.filter(chosen) : [];
  const backends = request.service === 'starrocks-fe' ? [] : rows.backends.filter(chosen);
  const problems = [
    ...stillDeclared(v, [...rows.frontends, ...rows.backends].filter(chosen)),
    ...frontends.flatMap(row => frontendDropProblems(v, row)),
    ...backends.flatMap(row => backendDropProblems(v, row)),
  ];
  if (problems.length > 0) return { kind: 'blocked', problems };
  const [first] = frontends;
  if (first !== undefined) return runStepsDecisionOrNull('drop an FE', [dropFrontend(first)]);
  return runStepsDecisionOrNull(
    backends.every(row => row.is_compute_node) ? 'drop compute nodes' : 'drop BEs',
    backends.map(dropBackend),
  );
}

const dropStep = (host: string, service: ServiceName, statement: SqlStatement): Step => ({
  ...machineStep(host, 'drop', 'it is not in cluster.yaml', [{ kind: 'sql', statement }]),
  service,
});

const dropFrontend = ({ host, edit_log_port: port, role }: FrontendRow): Step =>
  dropStep(host, 'starrocks-fe', { kind: role === 'OBSERVER' ? 'dropObserver' : 'dropFollower', host, port });

const dropBackend = ({ host, heartbeat_port: port, is_compute_node }: BackendRow): Step =>
  is_compute_node === true
    ? dropStep(host, 'starrocks-cn', { kind: 'dropComputeNode', host, port })
    : dropStep(host, 'starrocks-be', { kind: 'dropBackend', host, port });

/**
 * Refuses `drop` for selected hosts that are still in cluster.yaml. Their nodes must be removed with a deploy instead.
 */
const stillDeclared = (v: ClusterView, undeclared: readonly (FrontendRow | BackendRow)[]): Refusal[] =>
  v.desired.hosts
    .filter(({ address }) => v.request.hosts?.has(address) === true)
    .filter(({ address }) =>
      [...v.frontends, ...v.backends].some(node => node.host.address === address && node.row !== null),
    )
    .filter(({ address }) => undeclared.every(row => row.host !== address))
    .map(({ address }) =>
      planProblem(
        'E_DECLARED',
        address,
        `${address} is in cluster.yaml, so it is not dropped.`,
        singleWay({ edit: 'remove-host' }, 'Remove it from cluster.yaml first.'),
      ),
    );

const STOP_PROCESS = byHand('stop-container', 'stop its process');
const DROP_AGAIN = worded({ run: 'again' }, 'run drop again');

function frontendDropProblems(v: ClusterView, row: FrontendRow): Refusal[] {
  const at = memberEndpoint(row);
  if (row.host === v.rows?.leader) {
    return [
      planProblem(
        'E_LEADER',
        row.host,
        `The FE ${at} is the leader, so it cannot be dropped.`,
        way`${STOP_PROCESS}, so that another FE is elected, and ${DROP_AGAIN}.`,
      ),
    ];
  }
  if (isShownAlive(row)) {
    return [
      planProblem(
        'E_STILL_RUNS',
        row.host,
        `The FE ${at} still runs. If it is dropped now, it keeps answering from old metadata.`,
        way`${STOP_PROCESS} on that machine, and ${DROP_AGAIN}.`,
      ),
    ];
  }
  const reason = whyNoQuorumCanDrop(v, row);
  if (reason === null) return [];
  const advice = adviceForUnhealthyMember(v, v.frontends) ?? DIAGNOSE;
  return [planProblem('E_QUORUM', row.host, `The FE ${at} cannot be dropped: ${reason}.`, advice)];
}

function backendDropProblems(v: ClusterView, row: BackendRow): Refusal[] {
  if (row.is_compute_node === true) return [];
  const at = memberEndpoint(row);
  const drain = byHand('other', `drain it with ALTER SYSTEM DECOMMISSION BACKEND "${at}"`);
  // Refuse while the BE has any tablet. StarRocks itself protects only tablets with a single replica.
  if (row.tablet_num > 0) {
    const isLeaving = v.leavingBackends.some(node => node.row === row);
    const draining = row.system_decommissioned
      ? explainDrain(v, row, isLeaving ? phrase`${DEPLOY} again` : DROP_AGAIN)
      : null;
    return [
      planProblem(
        'E_TABLETS',
        row.host,
        `The BE ${at} still holds ${row.tablet_num} tablets, so it cannot be dropped.`,
        draining ??
          (isLeaving
            ? way`A ${DEPLOY} drains it (DECOMMISSION) and drops it when none is left.`
            : way`${drain}, and ${DROP_AGAIN} when none is left.`),
      ),
    ];
  }
  if (isShownAlive(row) && !row.system_decommissioned) {
    return [
      planProblem(
        'E_STILL_RUNS',
        row.host,
        `The BE ${at} still runs and can receive tablets at any moment.`,
        anyOf(way`${STOP_PROCESS},`, way`or ${drain}, and ${DROP_AGAIN}.`),
      ),
    ];
  }
  const left = (v.rows?.backends ?? []).filter(
    one => one !== row && isShownAlive(one) && one.is_compute_node !== true,
  ).length;
  if (left >= v.desired.default_replication_num) return [];
  return [
    planProblem(
      'E_REPLICAS',
      row.host,
      `Without ${at}, ${left} BEs are alive, but each tablet needs ${v.desired.default_replication_num} replicas.`,
      adviceForUnhealthyMember(v, v.backends) ?? singleWay({ edit: 'add-host' }, 'Add more BEs first.'),
    ),
  ];
}
