import type { BeService, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { MANY_RESTARTS } from '#compiler/health/crash-checks.ts';
import type { BeData, MisplacedFolder, PossiblyOlderFolder } from '../disks/node-data.ts';
import {
  type Container,
  containerStatePhrase,
  handMadeContainerOf,
  type ObservedMachine,
} from '../machines/observed-machine.ts';
import {
  hasHeartbeatSince,
  hasReportedTwice,
  isRestartUnseenByLeader,
  parseStarRocksTime,
  reportedStartTime,
} from './member-rows.ts';
import { dataFoldersOf } from './placement.ts';
import type { BackendRow, FrontendRow } from './status-rows.ts';

/*
 * Does a node run, and is its data usable? Three witnesses know a part of the answer: the node's machine, the node
 * itself, and the leader. Only this file weighs them. If they disagree, the state is `unknown`, which permits nothing.
 */

export interface NodeState {
  readonly process: ProcessState;
  readonly data: DataState;
  /** The BE may have started empty, and the leader may still show replicas on it that are gone. */
  readonly hasUnconfirmedTablets: boolean;
  /** The node is in a crash loop, or was until this run stopped it. */
  readonly keepsExiting: boolean;
}

type ProcessState =
  /** The node answers, the leader confirms that, and the machine shows no emptied folder. Only such a node counts. */
  | 'serving'
  /**
   * The node answers and the leader confirms that, but the machine is unseen. It could hide an emptied or a full disk.
   */
  | 'serving-unseen'
  /** The node answers, but no leader confirms that it works, or it runs without its data. */
  | 'answering'
  /** The container runs or is being restarted, and the node does not work: it starts, hangs, or waits for a quorum. */
  | 'not-ready'
  /** Docker has started the node again and again, and it still does not work. */
  | 'crash-looping'
  | 'stopped'
  /** The machine has no container for the node. */
  | 'absent'
  /** The machine is unseen, and the leader calls the node dead. */
  | 'dead'
  | 'unknown';

type DataState =
  | 'current'
  /** The node has no data, and may start so: a new BE, a compute node, or an FE that can copy the leader's metadata. */
  | 'empty'
  /** The FE is creating or joining the cluster right now. */
  | 'joining'
  /** The FE's metadata is from an interrupted attempt to create or join the cluster. */
  | 'half-joined'
  /** A storage folder of the BE is empty, and its disk is in /etc/fstab but not mounted. The data may be intact. */
  | 'unmounted'
  /** Some storage folders of the BE had data, and are empty now. */
  | 'partly-lost'
  /** The BE had data, and none is known to be left. */
  | 'lost'
  /** A folder holds the data of another node, or the node's data is on another disk. Nothing is known to be lost. */
  | 'misplaced'
  /** A folder holds an older copy than the node last ran with. */
  | 'older'
  /** The data, or the machine's record of the node, has another id than the leader's cluster. */
  | 'foreign'
  /** The machine is unseen. */
  | 'unknown';

/** A declared FE or BE, with all that was observed of it. */
export interface ObservedNode {
  readonly key: string;
  readonly host: CompiledHost;
  readonly service: FeService | BeService;
  /** The observed state of the node's machine; null if the machine did not answer or is in maintenance. */
  readonly machine: ObservedMachine | null;
  readonly container: Container | null;
  readonly row: FrontendRow | BackendRow | null;
  /** Whether the node answers a direct request; null if that is unknown. */
  readonly answersRequests: boolean | null;
}

/** The facts beyond a node that its state depends on. */
interface Surroundings {
  /** The id of the leader's cluster; undefined without a leader. */
  readonly clusterId: string | undefined;
  readonly leaderMachine: ObservedMachine | null;
  /** The leader shows the node alive, and has missed none of its recent heartbeats. */
  readonly hasRecentHeartbeat: boolean;
  readonly hasRunStoppedNodes: boolean;
  /** If this run has started the node: the start time that the leader showed before. Otherwise null. */
  readonly earlierStartTime: string | null;
  /** The BE keeps no replicas, or it had confirmed them before this run and has lost none since. */
  readonly needsNoTabletReport: boolean;
}

export function nodeStateOf(node: ObservedNode, surroundings: Surroundings): NodeState {
  const { row } = node;
  const mustReport = row !== null && 'tablet_num' in row && !surroundings.needsNoTabletReport;
  const process = processStateOf(node, surroundings);
  const wasStoppedInLoop =
    surroundings.hasRunStoppedNodes && PROVES[process] === 'down' && wasRestartedOften(node);

  return {
    process,
    data: dataStateOf(node, surroundings),
    hasUnconfirmedTablets: mustReport && !hasReportedTwice(row),
    keepsExiting: process === 'crash-looping' || wasStoppedInLoop,
  };
}

type Judged = { readonly state: NodeState };
export type JudgedNode = ObservedNode & Judged;

/** Each state proves that the process answers, is down or is called dead, or it proves nothing. */
const PROVES: Readonly<Record<ProcessState, 'answers' | 'down' | 'dead' | 'nothing'>> = {
  serving: 'answers',
  'serving-unseen': 'answers',
  answering: 'answers',
  'not-ready': 'down',
  'crash-looping': 'down',
  stopped: 'down',
  absent: 'down',
  dead: 'dead',
  unknown: 'nothing',
};

export const isServing = ({ state }: Judged): boolean => state.process === 'serving';

/** For advice and diagnoses, which may believe the leader about a node whose machine is unseen. No gate may. */
export const seemsToServe = (node: Judged): boolean =>
  isServing(node) || node.state.process === 'serving-unseen';

export const isAnswering = ({ state }: Judged): boolean => PROVES[state.process] === 'answers';

/** Whether the node's machine shows that the node does not work, so that touching it makes nothing worse. */
export const isDown = ({ state }: Judged): boolean => PROVES[state.process] === 'down';

/** Like `isDown`, but the leader's word suffices for a node whose machine is unseen. */
export const isDownOrDead = (node: Judged): boolean =>
  isDown(node) || PROVES[node.state.process] === 'dead';

export const isCrashLooping = ({ state }: Judged): boolean => state.process === 'crash-looping';

/** Whether the node has run for longer than a start takes, and still does not work. */
export const isStuck = (node: JudgedNode): boolean =>
  isContainerRunning(node) &&
  ((isDown(node) && node.container?.health === 'unhealthy') || hasNeverComeUp(node));

/** For a container without a health check. An FE that has come up keeps both ports open, also without a leader. */
const hasNeverComeUp = ({ container, machine, service, answersRequests }: ObservedNode): boolean =>
  answersRequests === false &&
  container?.health === 'none' &&
  container.has_outlasted_start === true &&
  service.kind === 'fe' &&
  machine?.listeners.every(
    ({ port }) => port !== service.ports.query_port && port !== service.ports.http_port,
  ) === true;

/** Whether the node is registered, and the leader has never heard from it. */
export const awaitsFirstHeartbeat = ({ row }: ObservedNode): boolean =>
  row?.last_heartbeat === null;

/**
 * Returns the FEs that work by Docker's account, but not at the declared query port. Returns [] if any running FE may
 * answer there, because a single silent FE may have exited before Docker noticed.
 */
export function frontendsAtOtherQueryPort<Node extends ObservedNode & { service: FeService }>(
  frontends: readonly Node[],
  ports: Pick<FeService['ports'], 'http_port' | 'query_port'>,
): Node[] {
  const running = frontends.filter(isContainerRunning);
  if (running.some(node => node.answersRequests !== false)) return [];

  return running.filter(({ machine, container, service: { name } }) => {
    const listensOn = (port: number) =>
      machine?.listeners.some(listener => listener.port === port && listener.service === name);

    // Without Docker's health check, the HTTP port is the witness: an FE opens it together with the query port.
    const works =
      container?.health === 'healthy' ||
      (container?.health === 'none' && listensOn(ports.http_port));
    // An FE that listens on the declared port may be silent because the majority was just lost.
    return works && !listensOn(ports.query_port);
  });
}

/** Whether a disk of the BE has lost its data, and is not just unmounted. */
export const hasLostDisk = ({ state: { data } }: Judged): boolean =>
  data === 'lost' || data === 'partly-lost';

/** Whether data of the BE is missing. Such a BE does not start, and queries fail that read from it while it runs. */
export const lacksData = (node: Judged): boolean =>
  hasLostDisk(node) || node.state.data === 'unmounted';

/** Whether the BE has none of its storage, be it lost or on disks that are not mounted. */
export const lacksAllStorage = (node: JudgedNode): boolean =>
  node.state.data === 'lost' ||
  (node.state.data === 'unmounted' &&
    emptiedStorageFolders(node).length >= dataFoldersOf(node.service).length);

/** A running BE does not notice an emptied folder, and stays alive (seen on a real BE). */
export const isRunningWithLostData = (node: Judged): boolean =>
  isAnswering(node) && lacksData(node);

export const isFrontendWithoutMetadata = ({ service, state }: JudgedNode): boolean =>
  service.kind === 'fe' && state.data === 'empty';

/** Whether the node has started without data, and only needs time to copy it from the others. */
export function isFillingUp(node: JudgedNode): boolean {
  const { service, machine, state } = node;
  const isRefused = service.kind === 'fe' && machine?.fe.state.metadata_refused === true;
  const isEmpty = state.data === 'empty' || (lacksData(node) && clusterIdOf(node) === null);
  return state.data === 'joining' || (isRunningOrRestarting(node) && !isRefused && isEmpty);
}

type NodeOnMachine = Pick<ObservedNode, 'machine' | 'service'>;

/** The content of the data folders decides what there is to move or copy. It does not tell whether the data is usable. */
const contentOf = ({ machine, service }: NodeOnMachine): BeData['storage'] | undefined =>
  service.kind === 'fe'
    ? machine?.fe.metadata
    : (machine?.be[service.name]?.storage ?? (machine ? 'empty' : undefined));

export const hasWholeFolders = (node: NodeOnMachine): boolean => contentOf(node) === 'whole';

/** Whether each folder that has had data still has it. A BE's record tells a new folder, which is empty, from a lost one. */
export const hasAllItsData = (node: NodeOnMachine): boolean =>
  hasWholeFolders(node) ||
  (node.service.kind === 'be' &&
    contentOf(node) === 'partial' &&
    hasMembershipRecord(node) &&
    node.machine?.be[node.service.name]?.lost_folders === undefined);

export const hasEmptyFolders = (node: NodeOnMachine): boolean => contentOf(node) === 'empty';

/** Whether the FE has whole metadata from a join or a bootstrap that has ended. */
export const hasFinishedJoin = (node: NodeOnMachine): boolean =>
  hasWholeFolders(node) && !node.machine?.fe.state.joining;

/** Docker's own state decides which operation a container needs. It does not tell whether the node works. */
export const isContainerRunning = (node: Pick<ObservedNode, 'container'>): boolean =>
  node.container?.state === 'running';

export const isContainerRestarting = (node: Pick<ObservedNode, 'container'>): boolean =>
  node.container?.state === 'restarting';

/** Whether the container runs, or Docker restarts it whenever it exits. Starting it again would not help. */
export const isRunningOrRestarting = (node: Pick<ObservedNode, 'container'>): boolean =>
  isContainerRunning(node) || isContainerRestarting(node);

/** Docker's `.State.Running`, which the scripts on the machines ask, is also true of a paused container. */
export const mayHaveProcess = (node: Pick<ObservedNode, 'container'>): boolean =>
  isRunningOrRestarting(node) || node.container?.state === 'paused';

export const describeContainer = (
  { container }: Pick<ObservedNode, 'container'>,
  noun = 'container',
): string => `its ${noun} ${containerStatePhrase(container)}`;

export const wasRestartedOften = ({ container }: Pick<ObservedNode, 'container'>): boolean =>
  (container?.restarts ?? 0) >= MANY_RESTARTS;

/** Whether Docker has started the node again and again, and the last start has not passed a health check yet. */
export const isBetweenExits = (node: Pick<ObservedNode, 'container'>): boolean =>
  wasRestartedOften(node) && node.container?.health === 'starting';

/**
 * An answer outranks a stopped container: the node is asked later than its machine, and a person may have made its
 * container.
 */
function processStateOf(node: ObservedNode, surroundings: Surroundings): ProcessState {
  const { machine, container, row, answersRequests } = node;
  if (answersRequests === true) {
    if (!isConfirmedByLeader(node, surroundings) || emptiedStorageFolders(node).length > 0)
      return 'answering';
    return machine === null ? 'serving-unseen' : 'serving';
  }

  if (machine === null) return row?.alive === false ? 'dead' : 'unknown';
  if (container === null) return 'absent';
  if (!isRunningOrRestarting(node)) return 'stopped';

  const mayWork =
    isContainerRunning(node) &&
    (answersRequests === null || !isFailureConfirmed(node, surroundings));
  if (mayWork) return 'unknown';
  return wasRestartedOften(node) ? 'crash-looping' : 'not-ready';
}

/** Whether the leader shows the node alive with a recent heartbeat, which is from after a start by this run. */
function isConfirmedByLeader(node: ObservedNode, surroundings: Surroundings): boolean {
  const { row } = node;
  const { hasRecentHeartbeat, earlierStartTime } = surroundings;
  if (row === null || !hasRecentHeartbeat) return false;
  if ('join' in row && !row.join) return false;

  if (earlierStartTime === null) return true;
  // Alive and Join stay true through a whole restart (seen on a real FE): only a newer start time says that the node is
  // back. It comes with the answer to a heartbeat, and is by the node's clock: the leader's may be behind it.

  const start = reportedStartTime(row);
  return (start !== null && start > earlierStartTime) || hasHeartbeatSinceStart(node, surroundings);
}

/**
 * Whether the leader has had a heartbeat since the container started. The reported start time cannot always show that:
 * a BE whose clock was set back keeps its old one until the clock catches up (ComputeNode.handleHbResponse).
 */
function hasHeartbeatSinceStart(
  { container, machine, row }: ObservedNode,
  { leaderMachine }: Surroundings,
): boolean {
  if (container === null || machine === null || row === null || leaderMachine === null)
    return false;
  const skews = { nodeSkewMs: machine.clock_skew_ms, leaderSkewMs: leaderMachine.clock_skew_ms };

  return hasHeartbeatSince(row, container.started_at, skews);
}

/**
 * Whether a running node that gives no answer really does not work. It may only have been asked at the wrong port. So
 * Docker's health check must fail too, and the leader must have no recent heartbeat of this process. An adopted
 * container may have no health check: then the leader must call it dead, or restarts must have left no port open.
 */
function isFailureConfirmed(node: ObservedNode, { hasRecentHeartbeat }: Surroundings): boolean {
  const { container, row, machine, service } = node;
  if (container === null || container.health === 'healthy') return false;

  const isUnheard =
    row === null || isRestartUnseenByLeader(container.started_at, reportedStartTime(row));
  if (container.health !== 'none') return isUnheard || !hasRecentHeartbeat;
  if (row?.alive === false) return true;
  return (
    isUnheard &&
    wasRestartedOften(node) &&
    !machine?.listeners.some(listener => listener.service === service.name)
  );
}

/** If several states apply, the first one in this function counts. */
function dataStateOf(node: ObservedNode, { clusterId }: Surroundings): DataState {
  const { machine, service } = node;
  if (machine === null) return 'unknown';
  if (misplacedFoldersOf(node).length > 0) return 'misplaced';

  // Without a leader, the data must have the id with which the node last ran.
  const acceptedIds = [null, '', clusterId ?? memberClusterIdOf(node)];
  if (!acceptedIds.includes(clusterIdOf(node))) return 'foreign';

  const incomplete =
    service.kind === 'fe' ? incompleteMetadata(node, machine) : incompleteStorage(node, machine);
  return incomplete ?? (olderFolderOf(node) === null ? 'current' : 'older');
}

function incompleteMetadata(node: ObservedNode, { fe }: ObservedMachine): DataState | null {
  if (fe.metadata === 'empty') return 'empty';

  const isUnfinished =
    node.answersRequests !== true && (fe.metadata === 'partial' || fe.state.joining);
  if (!isUnfinished) return null;
  // The start script refuses the metadata of an interrupted attempt, and then waits.
  return isRunningOrRestarting(node) && !fe.state.metadata_refused ? 'joining' : 'half-joined';
}

function incompleteStorage(node: ObservedNode, { be }: ObservedMachine): DataState | null {
  const { storage = 'empty', joined_cluster_id = null } = be[node.service.name] ?? {};
  const isEmpty = storage === 'empty';

  if (unmountedStorageFolders(node).length > 0) return 'unmounted';
  const hadData = emptiedStorageFolders(node).length > 0 || (isEmpty && joined_cluster_id !== null);
  if (hadData) return isEmpty ? 'lost' : 'partly-lost';
  if (lacksTabletsThatLeaderCounts(node)) return 'lost';
  return isEmpty ? 'empty' : null;
}

export const misplacedFoldersOf = ({
  machine,
  service,
}: NodeOnMachine): readonly MisplacedFolder[] =>
  machine?.misplaced_folders?.filter(folder => folder.service === service.name) ?? [];

/** Whether the BE works with its folders, and they do not have its id yet. */
export const hasUnclaimedFolders = (node: JudgedNode): boolean =>
  node.machine?.be[node.service.name]?.is_unclaimed === true &&
  isServing(node) &&
  node.state.data === 'current' &&
  hasWholeFolders(node);

/** Returns the storage folders of a BE that had data and are empty now. Newly declared folders do not count. */
export function emptiedStorageFolders({ machine, service }: ObservedNode): readonly string[] {
  const data = machine?.be[service.name];
  if (data?.lost_folders !== undefined) return data.lost_folders.map(({ path }) => path);

  // If the machine has recorded only that the BE was a member, and all storage is empty, every folder counts as lost.
  const isEmptied = data?.storage === 'empty' && data.joined_cluster_id !== null;
  return isEmptied
    ? service.folders.filter(({ use }) => use === 'storage').map(({ host }) => host)
    : [];
}

export const unmountedStorageFolders = ({ machine, service }: ObservedNode): readonly string[] =>
  machine?.be[service.name]?.lost_folders?.flatMap(({ path, unmounted }) =>
    unmounted ? path : [],
  ) ?? [];

/**
 * Whether the leader counts tablets on a BE that has an empty storage folder, and whose machine has no record of it, as
 * after a new installation of Linux. False with `disks_lost: true`, because such a machine has nothing to forget.
 */
function lacksTabletsThatLeaderCounts(node: ObservedNode): boolean {
  const { host, row } = node;
  const hasTablets = row !== null && 'tablet_num' in row && row.tablet_num > 0;
  if (!hasTablets || host.disks_lost === true || !isAtRest(node)) return false;
  return !hasWholeFolders(node) && !hasMembershipRecord(node);
}

/**
 * Whether nothing runs that could have changed the node's folders since its machine was observed. Only then can they be
 * compared with the leader's row, which is newer. A container that a person has made may have other folders.
 */
const isAtRest = (node: ObservedNode): boolean =>
  node.answersRequests !== true &&
  !isContainerRunning(node) &&
  handMadeContainerOf(node.machine, node.service.name) === null;

/**
 * The longest time between the last write in a folder and the last heartbeat of the node that used it. A BE writes a
 * test file every 5 s (DataDir::health_check), an FE's journal gets a timestamp every 10 s, and a loss of power takes
 * the times of the last 30 s.
 */
const MAX_IDLE_SECONDS = 60;

/**
 * Returns a data folder that is older than the one with which the node last ran, with the time of that run.
 *
 * A node that once ran without its disk has left a copy of its data below the mount point. That copy looks whole, and
 * comes to light whenever the disk is missing again. Two witnesses tell it from the right folder: the stamp that a
 * node keeps raising in the data and in state/, and, if the machine has lost state/, the leader's last heartbeat.
 */
export function olderFolderOf(node: ObservedNode): Omit<PossiblyOlderFolder, 'evidence'> | null {
  const { machine, service, row } = node;
  const data = service.kind === 'fe' ? machine?.fe : machine?.be[service.name];

  for (const { path, evidence, epoch_seconds } of data?.possibly_older_folders ?? []) {
    if (evidence === 'stamp') return { path, epoch_seconds };

    const heartbeatSeconds = parseStarRocksTime(row?.last_heartbeat ?? '') / 1000;
    if (isAtRest(node) && heartbeatSeconds - epoch_seconds > MAX_IDLE_SECONDS)
      return { path, epoch_seconds: heartbeatSeconds };
  }

  return null;
}

/** Returns the id of the cluster that the node's data belongs to; null or '' if it has none. */
export function clusterIdOf({ machine, service }: ObservedNode): string | null {
  if (service.kind === 'fe')
    return machine?.fe.cluster_id ?? machine?.fe.state.joined_cluster_id ?? null;
  const data = machine?.be[service.name];
  return data?.cluster_id ?? data?.joined_cluster_id ?? null;
}

/** Returns the cluster id in the machine's record of the node: '' if it never learnt the id, null without a record. */
const recordedClusterIdOf = ({ machine, service }: NodeOnMachine): string | null =>
  (service.kind === 'fe' ? machine?.fe.state : machine?.be[service.name])?.joined_cluster_id ??
  null;

export const hasMembershipRecord = (node: NodeOnMachine): boolean =>
  recordedClusterIdOf(node) !== null;

/** Returns the id of the cluster that the node last ran in, by the machine's record. The data may have been swapped. */
export const memberClusterIdOf = (node: ObservedNode): string | null =>
  recordedClusterIdOf(node) || clusterIdOf(node);
