import { DEFAULT_BE_DOWN_TOLERANCE_SECONDS } from '#compiler/contract/cluster-json.ts';
import { abbreviateList, capitalize, joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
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
} from '#compiler/health/way-out.ts';
import { allBackends, type BeNode, type ClusterNode, type ClusterView, isComputeNode } from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../world/gates/gates.ts';
import { isShownAlive } from '../world/member-state.ts';
import { memoize } from '../world/memoize.ts';
import { adviceForUnhealthyMember, describeUnmountedDisks, dockerStop, MOUNT_IT } from '../world/node-advice.ts';
import {
  emptiedStorageFolders,
  hasEmptyFolders,
  isAnswering,
  isRunningWithLostData,
  lacksAllStorage,
  lacksData,
  memberClusterIdOf,
} from '../world/node-state.ts';
import { findOlderCopy } from '../world/older-copies.ts';
import { gatesOfOperations, type Operation } from '../world/operation.ts';
import { awaitsTabletReport } from '../world/other-replicas.ts';
import { dataPathsOf } from '../world/placement.ts';
import { type Refusal, startProblem, stopProblem } from '../world/refusal.ts';
import { allTabletGroups, type TabletGroup, tablesOfGroups } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { describeOutageOfRestart } from './outage.ts';
import { runStepsDecisionOrNull } from './rule.ts';
import { nodeStep, stopIfPresent, stopOperation } from './step-builders.ts';
import { waitUntil } from './wait-limit.ts';

/*
 * A BE whose storage folder had data and is empty now does not start by itself, because the disk may only be unmounted.
 * If StarRocks starts without that data, the leader forgets those replicas and copies them from other BEs. So a deploy
 * lets it start only if other BEs have the tablets, or if cluster.yaml says that the data is lost.
 */

const MOUNT_AND_DEPLOY = way`If a disk is not mounted, ${MOUNT_IT} and ${DEPLOY} again.`;
const DISKS_LOST = yamlLine('disks_lost', true);

const backendsRunningWithoutData = (v: ClusterView): readonly BeNode[] =>
  v.backends.filter(node => node.isSelectedForRun && isRunningWithLostData(node));

/** Returns the chosen BEs that cannot start, because data is missing. */
const backendsStoppedWithoutData = (v: ClusterView): readonly BeNode[] =>
  v.backends.filter(node => node.isSelectedForRun && lacksData(node) && !isAnswering(node));

export const backendsStoppedWithoutStorage = (v: ClusterView): readonly BeNode[] =>
  backendsStoppedWithoutData(v).filter(lacksAllStorage);

const allowedOutage = (v: ClusterView, node: BeNode): string | null =>
  v.desired.allow_outage ? describeOutageOfRestart(v, node) : null;

const gateToStop = (v: ClusterView, node: BeNode): SafetyGate => ({
  kind: allowedOutage(v, node) === null ? 'others-stand-in' : 'others-healthy',
  nodes: [node.key],
});

/**
 * Returns why a BE with missing data must not stop; null if it may. If the machine has only unmounted the disk, the
 * running container still has it and may work, but could not start again.
 */
const whyCannotStop = (v: ClusterView, node: BeNode): string | null =>
  node.state.data === 'unmounted' ? describeUnmountedDisks(node) : whyGateFails(gateToStop(v, node), v);

export const STOP_DATA_LOSS_BACKEND_TITLE = 'stop a BE that has lost data';

/**
 * Stops a BE that runs although it has lost data. Queries fail while it runs, and go to other replicas once it has
 * stopped, so this rule precedes all other steps.
 */
export function stopBackendThatLostDataRule(v: ClusterView): PlannerDecision | null {
  const node = backendsRunningWithoutData(v).find(one => whyCannotStop(v, one) === null);
  if (node === undefined) return null;
  const reason = `${emptiedStorageFolders(node).join(' and ')} is empty, so queries that read there fail`;
  const stopped = nodeStep(node, 'stop', reason, [stopOperation(node)], [gateToStop(v, node)]);
  return runStepsDecisionOrNull(STOP_DATA_LOSS_BACKEND_TITLE, [{ ...stopped, outage: allowedOutage(v, node) }]);
}

const hadData = (node: BeNode): string =>
  `${node.service.name} on ${node.host.address} had data in ${emptiedStorageFolders(node).join(' and ')}, which is empty now`;

/** Returns the BEs that could start if their machines forgot that the empty folders had data. */
const backendsThatMayForgetDisks = (v: ClusterView): readonly BeNode[] =>
  backendsStoppedWithoutData(v).filter(node => !lacksAllStorage(node) || node.host.disks_lost === true);

const forget = (node: BeNode): Operation => ({
  kind: 'forgetDisks',
  host: node.host.address,
  service: node.service.name,
  folders: emptiedStorageFolders(node),
});

/** Returns why the BE cannot do without its lost disks; null if it can. */
const whyDisksAreNeeded = (v: ClusterView, node: BeNode): string | null =>
  whyAnyGateFails(gatesOfOperations([forget(node)]), v);

/**
 * Lets a BE start without its lost disks. Takes one BE at a time: the next one must not lose the replicas from which
 * the first one is repaired.
 */
export function acceptLossOfBackendDisksRule(v: ClusterView): PlannerDecision | null {
  const node = backendsThatMayForgetDisks(v).find(one => whyDisksAreNeeded(v, one) === null);
  return node === undefined ? null : runStepsDecisionOrNull('give up lost disks', [giveUpLostDisksStep(node)]);
}

/** The BE starts in the next wave, like any other that is down. */
export function giveUpLostDisksStep(node: BeNode): Step {
  const why = node.host.disks_lost === true ? 'cluster.yaml says that its data is lost' : 'other BEs have its tablets';
  const operations = [...stopIfPresent(node), forget(node)];
  return nodeStep(node, 'forget', `${emptiedStorageFolders(node).join(' and ')} is empty, and ${why}`, operations);
}

/** Waits until the leader knows which replicas the BE lacks. Until then, it shows all of them as healthy. */
export const awaitSecondTabletReport = (v: ClusterView, node: BeNode): PlannerDecision =>
  waitUntil(v, 'be_ready', `${node.key} has reported its tablets twice`);

/**
 * Holds the deploy until a BE that has started without its data has confirmed its tablets. While a BE lacks data, waits
 * for all other BEs too, because their replicas decide whether that data may be given up.
 */
export function awaitReportsOfEmptiedBackendsRule(v: ClusterView): PlannerDecision | null {
  const wasEmptied = (node: BeNode) => node.host.disks_lost === true || v.progress.emptied_backends?.has(node.key);
  const early = v.backends.find(node => awaitsTabletReport(node) && (wasEmptied(node) || v.backends.some(lacksData)));
  return early === undefined ? null : awaitSecondTabletReport(v, early);
}

/** Reports BEs that have lost a disk whose tablets other BEs cannot replace. */
function neededDiskProblems(v: ClusterView): Refusal[] {
  const lost = backendsThatMayForgetDisks(v);
  if (lost.length === 0 || lost.some(node => whyDisksAreNeeded(v, node) === null)) return [];
  return lost
    .filter(node => !mayBeElsewhere(node))
    .map(node =>
      startProblem(
        node,
        'E_DISK_LOST',
        `${hadData(node)}, and cannot start without it: ${whyDisksAreNeeded(v, node)}.`,
        anyOf(
          MOUNT_AND_DEPLOY,
          node.host.disks_lost === true
            ? adviceForUnhealthyMember(
                v,
                allBackends(v).filter(one => !lacksData(one)),
              )
            : way`If its data is lost for good, write ${DISKS_LOST} at ${node.host.address} in cluster.yaml and ${DEPLOY}: the BE starts without that data, and StarRocks copies what other BEs have.`,
        ),
      ),
    );
}

/** Whether a new folder of the BE is not empty, so that its data may be there. `unmovableDataProblems` reports that. */
const mayBeElsewhere = ({ service, machine }: BeNode): boolean =>
  pendingDataMoves(service, machine).some(({ newFolder }) => machine?.occupied_new_folders?.includes(newFolder));

/**
 * Returns a problem for each BE whose storage is empty but had data. Starting it would hide whether a disk is only
 * unmounted or the data is lost.
 */
export const lostStorageProblems = (v: ClusterView, nodes: readonly BeNode[]): Refusal[] =>
  nodes.map(node => {
    const tables = tablesOnlyOnEmptiedBackends(v);
    const alone = tables.length === 0 ? '' : ` No other BE has all tablets of ${abbreviateList(tables, 5)}.`;
    return startProblem(
      node,
      'E_STORAGE_LOST',
      `${describeLostStorage(v, node)}${alone}`,
      anyOf(
        MOUNT_AND_DEPLOY,
        singleWay({ edit: 'set', key: 'be.storage' }, 'If the data was moved, name its new folder in cluster.yaml.'),
        tables.length === 0
          ? lostStorageAdvice(v)
          : anyOf(way`If it is lost, ${GIVE_UP_STORAGE}.`, way`Then ${RESTORE_TABLES}.`),
      ),
    );
  });

const GIVE_UP_STORAGE = phrase`write ${DISKS_LOST} at this host in cluster.yaml and ${DEPLOY}: the BE starts empty, and StarRocks copies what other BEs have`;

/** Names the tables of users with a tablet whose complete replicas were all in storage that is empty now, or on dead machines that leave. */
function tablesOnlyOnEmptiedBackends(v: ClusterView): string[] {
  const groups = allTabletGroups(v.world.replicas);
  const gone = v.leavingBackends.filter(node => node.state.process === 'dead');
  const emptied = new Set([...backendsStoppedWithoutStorage(v), ...gone].map(({ row }) => row?.id));
  const isLost = ({ is_internal, complete_backend_ids: ids }: TabletGroup) =>
    !is_internal && ids.length > 0 && ids.every(id => emptied.has(id));
  return groups.known ? tablesOfGroups(groups.value.filter(isLost)) : [];
}

function describeLostStorage(v: ClusterView, node: BeNode): string {
  const { host, service, key, row } = node;
  if (emptiedStorageFolders(node).length === 0) {
    const folders = dataPathsOf(node);
    const empty = hasEmptyFolders(node)
      ? `${joinWithAnd(folders)} ${folders.length === 1 ? 'is' : 'are'}`
      : `one of ${joinWithAnd(folders)} is`;
    return `The leader counts ${plural(row?.tablet_num ?? 0, 'tablet')} on ${service.name} on ${host.address}, but ${empty} empty.`;
  }
  // The leader shows a BE alive for some seconds after its stop.
  const why = v.rows === null || isShownAlive(row) ? null : whyGateFails({ kind: 'replaced-elsewhere', node: key }, v);
  return `The storage of ${service.name} on ${host.address} was part of cluster ${memberClusterIdOf(node) || '(id unknown)'} and is empty now.${why === null ? '' : ` ${capitalize(why)}.`}`;
}

/** Returns a problem for each chosen node that is silent, and would start with an older copy of its data. */
export const olderCopyProblems = memoize(({ frontends, backends }: ClusterView): readonly Refusal[] =>
  [...frontends, ...backends].flatMap(node => {
    const copy = node.isSelectedForRun && !isAnswering(node) ? findOlderCopy(node) : null;
    return copy === null ? [] : startProblem(node, 'E_OLDER_COPY', copy.message, copy.advice);
  }),
);

/**
 * Returns the advice for a BE that has lost its storage. StarRocks copies the tablets of colocated tables only after
 * tablet_sched_colocate_be_down_tolerate_time_s, which is 12 hours by default.
 */
function lostStorageAdvice({ desired, backends }: ClusterView): Advice {
  const others = backends.filter(node => !isComputeNode(node) && !lacksAllStorage(node)).length;
  const { default_replication_num: replicas, be_awaited_seconds: seconds = DEFAULT_BE_DOWN_TOLERANCE_SECONDS } =
    desired;

  return others < replicas
    ? way`If it is lost, waiting does not help, with only ${plural(others, 'other BE')} for ${plural(replicas, 'replica')}. ${GIVE_UP_STORAGE}.`
    : anyOf(
        way`If it is lost, ${waiting('wait until other BEs have all its tablets')}, and ${DEPLOY} again. StarRocks begins to copy them ${plural(Math.ceil(seconds / 60), 'minute')} after the BE stopped, and those of colocated tables hours later.`,
        way`To go on sooner, ${GIVE_UP_STORAGE}.`,
      );
}

/**
 * Reports BEs that have lost all their storage, unless other BEs have all their tablets: `replaceLostBackendsRule` then
 * registers them anew.
 */
function neededStorageProblems(v: ClusterView): Refusal[] {
  // `neededDiskProblems` reports the machines that have `disks_lost` set.
  const lost = backendsStoppedWithoutStorage(v).filter(node => node.host.disks_lost !== true);
  return lostStorageProblems(
    v,
    lost.filter(
      node => !mayBeElsewhere(node) && whyGateFails({ kind: 'replaced-elsewhere', node: node.key }, v) !== null,
    ),
  );
}

/** Reports BEs that run with lost data and cannot be stopped safely. */
function stillRunning(v: ClusterView): Refusal[] {
  return backendsRunningWithoutData(v).map(node =>
    stopProblem(
      node,
      'E_DISK_LOST',
      `${hadData(node)}. It still runs, and cannot be stopped: ${whyCannotStop(v, node)}.`,
      anyOf(
        MOUNT_AND_DEPLOY,
        way`If the data is lost, do not wait: StarRocks goes on moving tablets to this BE, and they are lost too. Accept the outage with ${dockerStop(node)} on that machine, and ${DEPLOY} again.`,
      ),
    ),
  );
}

/** Returns the problems with lost data that block a deploy; [] while the deploy can still stop a BE without data. */
export const lostDataProblems = (v: ClusterView): Refusal[] =>
  // No BE starts before a leader answers, and only a leader knows which other BEs have the tablets.
  v.rows !== null && stopBackendThatLostDataRule(v) === null
    ? [...stillRunning(v), ...neededStorageProblems(v), ...neededDiskProblems(v)]
    : [];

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
