import { abbreviateList, capitalize, joinWithAnd, plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  DEPLOY,
  manualWay,
  phrase,
  singleWay,
  waiting,
  way,
  yamlLine,
} from '#compiler/base/way-out.ts';
import { DEFAULT_BE_DOWN_TOLERANCE_SECONDS } from '#compiler/contract/cluster-json.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import {
  allBackends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  isComputeNode,
} from '../../world/cluster-view.ts';
import { pendingDataMoves } from '../../world/disks/data-moves.ts';
import { findOlderCopy } from '../../world/disks/older-copies.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../../world/gates/gates.ts';
import { memoize } from '../../world/memoize.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import {
  adviceForUnhealthyMember,
  describeUnmountedDisks,
  dockerStop,
  MOUNT_IT,
} from '../../world/nodes/node-advice.ts';
import {
  emptiedStorageFolders,
  hasEmptyFolders,
  isAnswering,
  isRunningWithLostData,
  lacksAllStorage,
  lacksData,
  memberClusterIdOf,
} from '../../world/nodes/node-state.ts';
import { dataPathsOf } from '../../world/nodes/placement.ts';
import { gatesOfOperations, type Operation } from '../../world/operation.ts';
import { type Refusal, startProblem, stopProblem } from '../../world/refusal.ts';
import { awaitsTabletReport } from '../../world/replicas/other-replicas.ts';
import {
  allTabletGroups,
  type TabletGroup,
  tablesOfGroups,
} from '../../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { describeOutageOfRestart } from '../restarts/outage.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep, stopIfPresent, stopOperation } from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';

/*
 * A BE whose storage folder had data and is empty now does not start by itself, because the disk may only be unmounted.
 * If StarRocks starts without that data, the leader forgets those replicas and copies them from other BEs. So a deploy
 * lets it start only if other BEs have the tablets, or if cluster.yaml says that the data is lost.
 */

const MOUNT_AND_DEPLOY = way`If a disk is not mounted, ${MOUNT_IT} and ${DEPLOY} again.`;
const DISKS_LOST = yamlLine('disks_lost', true);
const GIVE_UP_STORAGE = phrase`write ${DISKS_LOST} at this host in cluster.yaml and ${DEPLOY}: the BE starts empty, StarRocks copies what other BEs have, and the rest is lost`;

const backendsRunningWithoutData = (view: ClusterView): readonly BeNode[] =>
  view.backends.filter(node => node.isSelectedForRun && isRunningWithLostData(node));

/** Returns the chosen BEs that cannot start, because data is missing. */
const backendsStoppedWithoutData = (view: ClusterView): readonly BeNode[] =>
  view.backends.filter(node => node.isSelectedForRun && lacksData(node) && !isAnswering(node));

export const backendsStoppedWithoutStorage = (view: ClusterView): readonly BeNode[] =>
  backendsStoppedWithoutData(view).filter(lacksAllStorage);

const allowedOutage = (view: ClusterView, node: BeNode): string | null =>
  view.desired.allow_outage ? describeOutageOfRestart(view, node) : null;

const gateToStop = (view: ClusterView, node: BeNode): SafetyGate => ({
  kind: allowedOutage(view, node) === null ? 'others-stand-in' : 'others-healthy',
  nodes: [node.key],
});

/**
 * Returns why a BE with missing data must not stop; null if it may. If the machine has only unmounted the disk, the
 * running container still has it and may work, but could not start again.
 */
function whyCannotStop(view: ClusterView, node: BeNode): string | null {
  if (node.state.data === 'unmounted') return describeUnmountedDisks(node);
  return whyGateFails(gateToStop(view, node), view);
}

export const STOP_DATA_LOSS_BACKEND_TITLE = 'stop a BE that has lost data';

/**
 * Stops a BE that runs although it has lost data. Queries fail while it runs, and go to other replicas once it has
 * stopped, so this rule precedes all other steps.
 */
export function stopBackendThatLostDataRule(view: ClusterView): PlannerDecision | null {
  const backend = backendsRunningWithoutData(view).find(node => whyCannotStop(view, node) === null);
  if (backend === undefined) return null;

  const reason = `${listEmptiedFolders(backend)} is empty, so queries that read there fail`;
  const step = nodeStep(
    backend,
    'stop',
    reason,
    [stopOperation(backend)],
    [gateToStop(view, backend)],
  );
  return runStepsDecisionOrNull(STOP_DATA_LOSS_BACKEND_TITLE, [
    { ...step, outage: allowedOutage(view, backend) },
  ]);
}

const listEmptiedFolders = (node: BeNode): string => emptiedStorageFolders(node).join(' and ');

const describeEmptiedFolders = (node: BeNode): string =>
  `${node.service.name} on ${node.host.address} had data in ${listEmptiedFolders(node)}, which is empty now`;

/** Returns the BEs that could start if their machines forgot that the empty folders had data. */
const backendsThatMayForgetDisks = (view: ClusterView): readonly BeNode[] =>
  backendsStoppedWithoutData(view).filter(
    node => !lacksAllStorage(node) || node.host.disks_lost === true,
  );

const forgetDisksOperation = (node: BeNode): Operation => ({
  kind: 'forgetDisks',
  host: node.host.address,
  service: node.service.name,
  folders: emptiedStorageFolders(node),
});

/** Returns why the BE cannot do without its lost disks; null if it can. */
const whyDisksAreNeeded = (view: ClusterView, node: BeNode): string | null =>
  whyAnyGateFails(gatesOfOperations([forgetDisksOperation(node)]), view);

/** Returns why the other BEs cannot replace this BE as a whole; null if they have all its tablets. */
const whyNotReplaced = (view: ClusterView, node: BeNode): string | null =>
  whyGateFails({ kind: 'replaced-elsewhere', node: node.key }, view);

/**
 * Lets a BE start without its lost disks. Takes one BE at a time: the next one must not lose the replicas from which
 * the first one is repaired.
 */
export function acceptLossOfBackendDisksRule(view: ClusterView): PlannerDecision | null {
  const backend = backendsThatMayForgetDisks(view).find(
    node => whyDisksAreNeeded(view, node) === null,
  );
  if (backend === undefined) return null;

  return runStepsDecisionOrNull('give up lost disks', [giveUpLostDisksStep(backend)]);
}

/** The BE starts in the next wave, like any other that is down. */
export function giveUpLostDisksStep(node: BeNode): Step {
  const justification =
    node.host.disks_lost === true
      ? 'cluster.yaml says that its data is lost'
      : 'other BEs have its tablets';
  const reason = `${listEmptiedFolders(node)} is empty, and ${justification}`;
  return nodeStep(node, 'forget', reason, [...stopIfPresent(node), forgetDisksOperation(node)]);
}

/** Waits until the leader knows which replicas the BE lacks. Until then, it shows all of them as healthy. */
export const awaitSecondTabletReport = (view: ClusterView, node: BeNode): PlannerDecision =>
  waitUntil(view, 'be_ready', `${node.key} has reported its tablets twice`);

/**
 * Holds the deploy until a BE that has started without its data has confirmed its tablets. While a BE lacks data, waits
 * for all other BEs too, because their replicas decide whether that data may be given up.
 */
export function awaitReportsOfEmptiedBackendsRule(view: ClusterView): PlannerDecision | null {
  const wasEmptied = (node: BeNode) =>
    node.host.disks_lost === true || view.progress.emptied_backends?.has(node.key);
  const isReportNeeded = (node: BeNode) => wasEmptied(node) || view.backends.some(lacksData);

  const unconfirmed = view.backends.find(node => awaitsTabletReport(node) && isReportNeeded(node));
  return unconfirmed === undefined ? null : awaitSecondTabletReport(view, unconfirmed);
}

/** Reports BEs that have lost a disk whose tablets other BEs cannot replace. */
function neededDiskProblems(view: ClusterView): Refusal[] {
  const damaged = backendsThatMayForgetDisks(view);
  const canDeployGoOn = damaged.some(node => whyDisksAreNeeded(view, node) === null);
  if (canDeployGoOn) return [];

  return damaged
    .filter(node => !mayHaveDataInNewFolder(node))
    .map(node => {
      const message = `${describeEmptiedFolders(node)}, and cannot start without it: ${whyDisksAreNeeded(view, node)}.`;
      return startProblem(
        node,
        'E_DISK_LOST',
        message,
        anyOf(MOUNT_AND_DEPLOY, adviceForLostDisk(view, node)),
      );
    });
}

function adviceForLostDisk(view: ClusterView, node: BeNode): Advice | null {
  if (node.host.disks_lost === true) {
    const backendsWithData = allBackends(view).filter(backend => !lacksData(backend));
    return adviceForUnhealthyMember(view, backendsWithData);
  }

  return way`If its data is lost for good, write ${DISKS_LOST} at ${node.host.address} in cluster.yaml and ${DEPLOY}: the BE starts without that data, StarRocks copies what other BEs have, and the rest is lost.`;
}

/** Whether a new folder of the BE is not empty, so that its data may be there. `unmovableDataProblems` reports that. */
const mayHaveDataInNewFolder = ({ service, machine }: BeNode): boolean =>
  pendingDataMoves(service, machine).some(({ newFolder }) =>
    machine?.occupied_new_folders?.includes(newFolder),
  );

/**
 * Returns a problem for each BE whose storage is empty but had data. Starting it would hide whether a disk is only
 * unmounted or the data is lost.
 */
export const lostStorageProblems = (view: ClusterView, nodes: readonly BeNode[]): Refusal[] =>
  nodes.map(node => lostStorageProblem(view, node));

function lostStorageProblem(view: ClusterView, node: BeNode): Refusal {
  const lostTables = tablesOnlyOnEmptiedBackends(view);
  const losesTables = lostTables.length > 0;

  const tablesSentence = losesTables
    ? ` No other BE has all tablets of ${abbreviateList(lostTables, 5)}.`
    : '';
  const message = `${describeLostStorage(view, node)}${tablesSentence}`;

  const ifMoved = singleWay(
    { edit: 'set', key: 'be.storage' },
    'If the data was moved, name its new folder in cluster.yaml.',
  );
  const ifLost = losesTables
    ? anyOf(way`If it is lost, ${GIVE_UP_STORAGE}.`, way`Then ${RESTORE_TABLES}.`)
    : adviceForLostStorage(view);
  return startProblem(node, 'E_STORAGE_LOST', message, anyOf(MOUNT_AND_DEPLOY, ifMoved, ifLost));
}

/**
 * Names the tables of users with a tablet whose complete replicas were all in storage that is empty now, or on dead
 * machines that leave.
 */
function tablesOnlyOnEmptiedBackends(view: ClusterView): string[] {
  const tabletGroups = allTabletGroups(view.world.replicas);
  if (!tabletGroups.known) return [];

  const deadAndLeaving = view.leavingBackends.filter(node => node.state.process === 'dead');
  const lostBackendIds = new Set(
    [...backendsStoppedWithoutStorage(view), ...deadAndLeaving].map(({ row }) => row?.id),
  );
  const isLost = ({ is_internal, complete_backend_ids }: TabletGroup) =>
    !is_internal &&
    complete_backend_ids.length > 0 &&
    complete_backend_ids.every(id => lostBackendIds.has(id));

  return tablesOfGroups(tabletGroups.value.filter(isLost));
}

function describeLostStorage(view: ClusterView, node: BeNode): string {
  const { host, service, row } = node;

  const isOnlyLeaderWitness = emptiedStorageFolders(node).length === 0;
  if (isOnlyLeaderWitness) {
    const folders = dataPathsOf(node);
    const subject = hasEmptyFolders(node)
      ? `${joinWithAnd(folders)} ${folders.length === 1 ? 'is' : 'are'}`
      : `one of ${joinWithAnd(folders)} is`;
    return `The leader counts ${plural(row?.tablet_num ?? 0, 'tablet')} on ${service.name} on ${host.address}, but ${subject} empty.`;
  }

  const clusterId = memberClusterIdOf(node) || '(id unknown)';
  const sentence = `The storage of ${service.name} on ${host.address} was part of cluster ${clusterId} and is empty now.`;
  // The leader shows a BE alive for some seconds after its stop.
  const obstacle = view.rows === null || isShownAlive(row) ? null : whyNotReplaced(view, node);
  return obstacle === null ? sentence : `${sentence} ${capitalize(obstacle)}.`;
}

/** Returns a problem for each chosen node that is silent, and would start with an older copy of its data. */
export const olderCopyProblems = memoize(
  ({ frontends, backends }: ClusterView): readonly Refusal[] => {
    const silentNodes = [...frontends, ...backends].filter(
      node => node.isSelectedForRun && !isAnswering(node),
    );

    return silentNodes.flatMap(node => {
      const olderCopy = findOlderCopy(node);
      return olderCopy === null
        ? []
        : startProblem(node, 'E_OLDER_COPY', olderCopy.message, olderCopy.advice);
    });
  },
);

/**
 * Returns the advice for a BE that has lost its storage. StarRocks copies the tablets of colocated tables only after
 * tablet_sched_colocate_be_down_tolerate_time_s, which is 12 hours by default.
 */
function adviceForLostStorage({ desired, backends }: ClusterView): Advice {
  const intactCount = backends.filter(
    node => !isComputeNode(node) && !lacksAllStorage(node),
  ).length;
  const replicas = desired.default_replication_num;
  if (intactCount < replicas) {
    return way`If it is lost, waiting does not help, with only ${plural(intactCount, 'other BE')} for ${plural(replicas, 'replica')}. ${GIVE_UP_STORAGE}.`;
  }

  const { be_awaited_seconds = DEFAULT_BE_DOWN_TOLERANCE_SECONDS } = desired;
  const minutes = Math.ceil(be_awaited_seconds / 60);
  return anyOf(
    way`If it is lost, ${waiting('wait until other BEs have all its tablets')}, and ${DEPLOY} again. StarRocks begins to copy them ${plural(minutes, 'minute')} after the BE stopped, and those of colocated tables hours later.`,
    way`To go on sooner, ${GIVE_UP_STORAGE}.`,
  );
}

/**
 * Reports BEs that have lost all their storage, unless other BEs have all their tablets: `replaceLostBackendsRule` then
 * registers them anew.
 */
function neededStorageProblems(view: ClusterView): Refusal[] {
  // `neededDiskProblems` reports the machines that have `disks_lost` set.
  const emptied = backendsStoppedWithoutStorage(view).filter(node => node.host.disks_lost !== true);
  const needed = emptied.filter(
    node => !mayHaveDataInNewFolder(node) && whyNotReplaced(view, node) !== null,
  );
  return lostStorageProblems(view, needed);
}

/** Reports BEs that run with lost data and cannot be stopped safely. */
function unstoppableBackendProblems(view: ClusterView): Refusal[] {
  return backendsRunningWithoutData(view).map(node => {
    const message = `${describeEmptiedFolders(node)}. It still runs, and cannot be stopped: ${whyCannotStop(view, node)}.`;
    const advice = anyOf(
      MOUNT_AND_DEPLOY,
      way`If the data is lost, do not wait: StarRocks goes on moving tablets to this BE, and they are lost too. Accept the outage with ${dockerStop(node)} on that machine, and ${DEPLOY} again.`,
    );
    return stopProblem(node, 'E_DISK_LOST', message, advice);
  });
}

/** Returns the problems with lost data that block a deploy; [] while the deploy can still stop a BE without data. */
export function lostDataProblems(view: ClusterView): Refusal[] {
  // No BE starts before a leader answers, and only a leader knows which other BEs have the tablets.
  if (view.rows === null) return [];
  if (stopBackendThatLostDataRule(view) !== null) return [];

  return [
    ...unstoppableBackendProblems(view),
    ...neededStorageProblems(view),
    ...neededDiskProblems(view),
  ];
}

/** Returns the problem that refuses a restart or reboot: a data folder is empty, so the node would not start again. */
export const dataMissingProblem = (node: ClusterNode): Refusal =>
  startProblem(
    node,
    'E_DATA_MISSING',
    `A data folder of ${node.service.name} on ${node.host.address} is empty and was not.`,
    anyOf(
      manualWay('Check whether its disk is mounted there.', 'mount'),
      way`If the data is lost or was moved, ${DEPLOY}, which says what can be done.`,
    ),
  );
