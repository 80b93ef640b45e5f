import { type KnownOrUnknown, mapKnown } from '#compiler/base/known-or-unknown.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
  ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { STATE_MOUNT } from '#compiler/emit/service-folders.ts';
import type { PlannerIntent } from '../../base/verbs.ts';
import type { FeData } from './disks/node-data.ts';
import type { LoadRecord } from './loads/load-record.ts';
import { handMadeContainerOf, type ObservedMachine } from './machines/observed-machine.ts';
import { memoize } from './memoize.ts';
import { blacklistEntriesForBackend, blacklistedIds } from './nodes/blacklists.ts';
import { hasReportedTwice, isVoter, leaderRow } from './nodes/member-rows.ts';
import {
  backendsWithEmptiedFolder,
  hasRecentHeartbeat,
  mayLackReplicasForAWhile,
} from './nodes/member-state.ts';
import type { NodeState, ObservedNode } from './nodes/node-state.ts';
import {
  clusterIdOf,
  isContainerRestarting,
  isContainerRunning,
  isCrashLooping,
  isDown,
  nodeStateOf,
} from './nodes/node-state.ts';
import {
  backendPlacementOf,
  isComputeService,
  type ServicePlacement,
  servicePlacementsOf,
} from './nodes/placement.ts';
import type { BackendRow, ClusterStatusRows, FrontendRow } from './nodes/status-rows.ts';
import { releaseInImage, releaseInVersion } from './releases/image-releases.ts';
import { countUnhealthyTablets } from './replicas/replica-map.ts';
import {
  isNodeResponding,
  type MachinesByAddress,
  nodeKey,
  reachedMachines,
  type World,
} from './world.ts';

/** The task of a run, and the part of the cluster that the person has selected for it. */
export interface RunRequest {
  /** Addresses this run may change, or null for all. */
  readonly hosts: ReadonlySet<string> | null;
  /** The only service that the run may change on these hosts, or null for all. */
  readonly service: ServiceName | null;
  readonly intent: PlannerIntent;
  /** Nodes that the planner leaves out because a guard refuses them or nobody has approved their change, by `address/service`. */
  readonly skippedNodes?: readonly string[];
  /** Only for a deploy: it may neither restart nor remove a node that works. */
  readonly isWindowClosed?: boolean;
  /** Only for `reboot`: a shell command for each machine, before anything stops there. */
  readonly commandBeforeReboot?: string;
  /** That command as plans and reports show it, with its secrets masked. */
  readonly maskedCommand?: string;
  /** The person wants the secrets of this run even if an earlier run has replaced them. */
  readonly revertsSecrets?: true;
  /** Only for a backup: the routine loads of these databases pause. */
  readonly databasesToPause?: readonly string[];
  /** Only for `recover`. */
  readonly recovery?: {
    /** Addresses of the machines that are gone for good, or whose FE metadata is. They need not be in cluster.yaml. */
    readonly lost: ReadonlySet<string>;
    /** The person has seen what the metadata has missed, and gives it up. */
    readonly acceptsLoss: boolean;
  };
}

/** The request of a deploy: everything, on all machines. */
export const FULL_DEPLOY: RunRequest = { hosts: null, service: null, intent: 'converge' };

/** The request to resume the loads that a run has halted, and to change no node. */
export const ONLY_LOADS: RunRequest = { ...FULL_DEPLOY, intent: 'loads' };

export const requestIncludesHost = ({ hosts }: RunRequest, address: string): boolean =>
  hosts === null || hosts.has(address);

export const requestIncludesService = (
  { service }: RunRequest,
  name: ServiceName | null,
): boolean => service === null || service === name;

/**
 * A run's record of its own earlier steps, which observations do not always show. For example, the leader shows a node
 * as alive throughout a restart.
 */
export interface RunProgress {
  /** For each node that this run has started, by `address/service`: the start time that StarRocks showed before. */
  readonly started_nodes: Readonly<Record<string, { readonly start_time: string | null }>>;
  /** How many tablets were known to be unhealthy before this run's first step. */
  readonly unhealthy_tablets_before: number;
  /** Ids of the BEs that were dead or blacklisted before this run's first step. */
  readonly initially_dead_backend_ids?: ReadonlySet<string>;
  /** Ids of the BEs that were alive and had reported their tablets twice before this run's first step. */
  readonly initially_confirmed_backend_ids?: ReadonlySet<string>;
  /**
   * The BEs that had an emptied storage folder before this run, or whose data it has moved aside, by `address/service`.
   */
  readonly emptied_backends?: ReadonlySet<string>;
  /** The FEs' newest metadata images at the moments when this run asked for a new one; absent if it has not asked. */
  readonly images_before_checkpoint?: Readonly<Partial<Record<MetadataCheckpointPhase, Images>>>;
  /**
   * Optional work that the run has given up: the reasons of timed-out waits, and the `address/service` of each proxy or
   * monitoring service that failed.
   */
  readonly abandoned_waits_and_tools?: readonly string[];
  /**
   * Machines on which this run has executed the user's `before` command. Absent until the run has marked the machines
   * that it will reboot.
   */
  readonly hosts_prepared_for_reboot?: readonly string[];
  /**
   * Setting values that this run has tried on a single node, before the others get them. If that node fails, the run
   * ends.
   */
  readonly tried_setting_assignments?: readonly string[];
  /** The nodes whose container this run has replaced with one of the declared definition, by `address/service`. */
  readonly redefined_nodes?: readonly string[];
  /** No leader answered when this run was planned, so its plan could not warn of any table. */
  readonly was_planned_without_tables?: true;
  readonly has_stopped_node?: true;
  readonly has_dropped_member?: true;
  /** This run has ended a recovery, so a leader is no reason to refuse it. */
  readonly has_ended_recovery?: true;
  /** The record of loads that this run has written last. */
  readonly load_record?: LoadRecord;
  /** By the id of a job: how often this run has tried to pause or resume it, and its progress before the last try. */
  readonly load_statements?: Readonly<
    Record<string, { readonly tries: number; readonly progress: string }>
  >;
}

/** The writable form of a run's progress, which the run updates after each operation. */
export interface MutableRunProgress extends RunProgress {
  load_record?: LoadRecord;
  load_statements?: NonNullable<RunProgress['load_statements']>;
  has_ended_recovery?: true;
  emptied_backends?: ReadonlySet<string>;
  readonly started_nodes: Record<string, { readonly start_time: string | null }>;
  images_before_checkpoint?: NonNullable<RunProgress['images_before_checkpoint']>;
  abandoned_waits_and_tools?: readonly string[];
  hosts_prepared_for_reboot?: readonly string[];
  tried_setting_assignments?: readonly string[];
  has_stopped_node?: true;
  has_dropped_member?: true;
  redefined_nodes?: readonly string[];
}

/** Returns the progress of a run that has done nothing yet, with the state of the tablets and BEs at its start. */
export function initialRunProgress(world: World): MutableRunProgress {
  const backends = world.cluster.known ? world.cluster.value.backends : [];
  const blacklisted = blacklistedIds(world);
  const dead = backends.filter(
    row => (!row.alive || blacklisted.has(row.id)) && row.is_compute_node !== true,
  );
  const confirmed = backends.filter(row => row.alive && hasReportedTwice(row));
  const unhealthy = countUnhealthyTablets(world.replicas);

  return {
    started_nodes: {},
    ...(!world.cluster.known &&
      !world.table_replication.known && { was_planned_without_tables: true }),
    unhealthy_tablets_before:
      unhealthy.known && !mayLackReplicasForAWhile(world) ? unhealthy.value : 0,
    initially_dead_backend_ids: new Set(dead.map(({ id }) => id)),
    initially_confirmed_backend_ids: new Set(confirmed.map(({ id }) => id)),
    emptied_backends: new Set(backendsWithEmptiedFolder(world)),
  };
}

/**
 * When a metadata image is written: `before` any node changes its release, `after` all FEs are downgraded, or before
 * the FEs stop `skipping` journal entries.
 */
export type MetadataCheckpointPhase = 'before' | 'after' | 'skipping';

/** The journal ids of the newest metadata images, by address of the FE. */
type Images = Readonly<Record<string, readonly number[]>>;

/**
 * Journal ids of the newest images of the metadata, -1 where there is none. An FE of a cluster on object storage has a
 * second one, about that storage.
 */
export const newestMetadataImages = ({
  image_journal_id,
  shared_data,
  storage_image_journal_id,
}: FeData): readonly number[] => [
  image_journal_id ?? -1,
  ...(shared_data ? [storage_image_journal_id ?? -1] : []),
];

/** Returns the ids of each FE's newest metadata images. Skips FEs that do not answer, because they get no new image. */
export const metadataImagesByFrontend = (world: World): Images =>
  Object.fromEntries(
    Object.entries(world.hosts).flatMap(([address, machine]) => {
      const isResponding = isNodeResponding(world.node_answers, nodeKey(address, 'starrocks-fe'));
      return isResponding && machine.known
        ? [[address, newestMetadataImages(machine.value.fe)]]
        : [];
    }),
  );

/**
 * Returns for each FE the highest ids of images that lack a part of the leader's journal. An image that StarRocks is
 * just writing may be newer than the FE's, and still end before the entries that must be replaced.
 */
export function imagesShortOfJournal({ hosts, cluster }: World): Images {
  const leader = cluster.known ? leaderRow(cluster.value.frontends) : undefined;
  const lastIncompleteId = (leader?.replayed_journal_id ?? 0) - 1;

  return Object.fromEntries(
    [...reachedMachines(hosts)].map(([address, { fe }]) => {
      const [metadataImage = -1, ...storageImage] = newestMetadataImages(fe);
      return [address, [Math.max(metadataImage, lastIncompleteId), ...storageImage]];
    }),
  );
}

export interface PlannerInput {
  readonly desired: ClusterJson;
  readonly world: World;
  readonly request: RunRequest;
  readonly progress: RunProgress;
}

/** A declared FE or BE, with all that is known of it. */
export interface ClusterNode extends ObservedNode {
  readonly state: NodeState;
  readonly isSelectedForRun: boolean;
}

export interface FeNode extends ClusterNode {
  readonly service: FeService;
  readonly row: FrontendRow | null;
}

export interface BeNode extends ClusterNode {
  readonly service: BeService;
  readonly row: BackendRow | null;
}

/** The planner's input, with each node joined to its machine, container and row. Every rule reads this. */
export interface ClusterView extends PlannerInput {
  readonly machines: MachinesByAddress;
  readonly rows: ClusterStatusRows | null;
  readonly frontends: readonly FeNode[];
  readonly backends: readonly BeNode[];
  /** Nodes that cluster.yaml no longer names, until their rows and containers are gone. */
  readonly leavingFrontends: readonly FeNode[];
  readonly leavingBackends: readonly BeNode[];
}

/** Builds a view of the whole cluster for code that only inspects it, such as reports: no step has run yet. */
export const readOnlyView = (desired: ClusterJson, world: World): ClusterView =>
  buildView({ desired, world, request: FULL_DEPLOY, progress: EMPTY_RUN_PROGRESS });

export const EMPTY_RUN_PROGRESS: RunProgress = { started_nodes: {}, unhealthy_tablets_before: 0 };

/** Returns the declared FEs, and those that were removed from cluster.yaml but may still vote. */
export const allFrontends = (view: ClusterView): readonly FeNode[] => [
  ...view.frontends,
  ...view.leavingFrontends,
];

/** Returns the declared BEs, and those that were removed from cluster.yaml but may still hold replicas. */
export const allBackends = (view: ClusterView): readonly BeNode[] => [
  ...view.backends,
  ...view.leavingBackends,
];

export const isFrontend = (node: FeNode | BeNode): node is FeNode => node.service.kind === 'fe';

/** A declared host, and the observation of its machine. */
export interface ReachedMachine {
  readonly host: CompiledHost;
  readonly machine: ObservedMachine;
}

/** Machines that answered and that this run may change. */
export function selectedMachines({ desired, machines, request }: ClusterView): ReachedMachine[] {
  const selected: ReachedMachine[] = [];

  for (const host of desired.hosts) {
    const machine = machines.get(host.address);
    if (machine !== undefined && !host.maintenance && requestIncludesHost(request, host.address))
      selected.push({ host, machine });
  }

  return selected;
}

const NO_ROWS = { frontends: [], backends: [] };
const frontendRows = memoize((rows: ClusterStatusRows['frontends']) =>
  Map.groupBy(rows, row => row.host),
);
const backendRows = memoize((rows: ClusterStatusRows['backends']) =>
  Map.groupBy(rows, row => row.host),
);

export function buildView(input: PlannerInput): ClusterView {
  const { desired, world } = input;
  const rows = world.cluster.known ? world.cluster.value : null;
  const { frontends, backends } = rows ?? NO_ROWS;
  const frontendRowsByHost = frontendRows(frontends);
  const backendRowsByHost = backendRows(backends);

  const machines = reachedMachines(world.hosts);
  const sources: NodeSources = {
    input,
    rows,
    machines,
    leaderMachine: machines.get(rows?.leader ?? '') ?? null,
  };
  const buildFrontend = (place: ServicePlacement<FeService>): FeNode => {
    const port = place.service.ports.edit_log_port;
    const row = frontendRowsByHost
      .get(place.host.address)
      ?.find(({ edit_log_port }) => edit_log_port === port);
    return buildNode(sources, place, row ?? null);
  };
  const buildBackend = (place: ServicePlacement<BeService>): BeNode => {
    const port = place.service.ports.heartbeat_service_port;
    const row = backendRowsByHost
      .get(place.host.address)
      ?.find(({ heartbeat_port }) => heartbeat_port === port);
    return buildNode(sources, place, row ?? null);
  };

  const declared = servicePlacementsOf(desired.hosts);
  const leaving = servicePlacementsOf(world.leaving_hosts);
  return {
    ...input,
    machines,
    rows,
    frontends: declared.frontends.map(buildFrontend),
    backends: declared.backends.map(buildBackend),
    leavingFrontends: leaving.frontends.map(buildFrontend),
    leavingBackends: leaving.backends.map(buildBackend),
  };
}

/** The facts that all nodes of a view share. */
interface NodeSources extends Pick<ClusterView, 'rows' | 'machines'> {
  readonly input: PlannerInput;
  readonly leaderMachine: ObservedMachine | null;
}

function buildNode<Service extends ClusterNode['service'], Row extends FrontendRow | BackendRow>(
  { input: { desired, world, request, progress }, rows, machines, leaderMachine }: NodeSources,
  { host, service, key }: ServicePlacement<Service>,
  row: Row | null,
) {
  const machine = machines.get(host.address) ?? null;
  const answer = world.node_answers[key];
  const answersRequests = answer?.known === true ? answer.value : null;
  const container =
    machine?.containers.find(candidate => candidate.service === service.name) ?? null;

  const needsNoTabletReport =
    desired.shared_data !== undefined ||
    isComputeService(service) ||
    keepsConfirmedTablets(progress, host, key, row);
  const state = nodeStateOf(
    { key, host, service, machine, container, row, answersRequests },
    {
      clusterId: rows?.frontends[0]?.cluster_id,
      leaderMachine,
      hasRecentHeartbeat: row !== null && hasRecentHeartbeat(rows, row),
      hasRunStoppedNodes: progress.has_stopped_node === true,
      earlierStartTime: progress.started_nodes[key]?.start_time ?? null,
      needsNoTabletReport,
    },
  );

  const isSelectedForRun =
    !host.maintenance &&
    requestIncludesHost(request, host.address) &&
    requestIncludesService(request, service.name) &&
    request.skippedNodes?.includes(key) !== true;

  // A spread of the observed facts would be slower, and a plan for many machines builds thousands of views.
  return { key, host, service, machine, container, row, answersRequests, state, isSelectedForRun };
}

/** Whether the BE had confirmed its tablets before this run, and has lost no data since. */
const keepsConfirmedTablets = (
  progress: RunProgress,
  host: CompiledHost,
  key: string,
  row: ClusterNode['row'],
): boolean =>
  row !== null &&
  'id' in row &&
  progress.initially_confirmed_backend_ids?.has(row.id) === true &&
  progress.emptied_backends?.has(key) !== true &&
  host.disks_lost !== true;

/**
 * Returns how many tablets were unhealthy before this run's first step. Returns 0 once a BE is back that was
 * dead or blacklisted then: it lacks replicas until they are copied, and the other BEs are needed meanwhile.
 */
export function unhealthyTabletsAtRunStart({ progress, rows, world }: ClusterView): number {
  const blacklisted = blacklistedIds(world);
  const isBack = (rows?.backends ?? []).some(
    ({ id, alive }) =>
      alive && !blacklisted.has(id) && progress.initially_dead_backend_ids?.has(id),
  );
  return isBack ? 0 : progress.unhealthy_tablets_before;
}

/**
 * Returns how many unhealthy tablets a restart tolerates: the number from before any change. An upgrade or downgrade
 * uses the number that its first run saved, so that a later run does not accept damage that a killed run has left.
 */
export const unhealthyTabletBaseline = memoize((view: ClusterView): number => {
  const savedCounts = view.frontends.map(node => node.machine?.fe.state.unhealthy_tablets_before);
  return savedCounts.find(count => count !== undefined) ?? unhealthyTabletsAtRunStart(view);
});

/** Returns how many more tablets are unhealthy than a restart tolerates; 0 if none are. */
export const newlyUnhealthyTablets = (view: ClusterView): KnownOrUnknown<number> =>
  mapKnown(countUnhealthyTablets(view.world.replicas), count =>
    Math.max(0, count - unhealthyTabletBaseline(view)),
  );

/** Rows of BEs that neither cluster.yaml nor its history in git names. */
export const undeclaredBackendMembers = memoize(
  ({ rows, desired, world }: ClusterView): readonly BackendRow[] => {
    const places = [servicePlacementsOf(desired.hosts), servicePlacementsOf(world.leaving_hosts)];
    return (
      rows?.backends.filter(row =>
        places.every(placements => backendPlacementOf(placements, row) === undefined),
      ) ?? []
    );
  },
);

/** Returns the BEs and compute nodes that any FE has blacklisted. For the clients of that FE, they are down. */
export const blacklistedBackends = memoize((view: ClusterView): readonly BeNode[] =>
  allBackends(view).filter(node => blacklistEntriesForBackend(view.world, node).length > 0),
);

/** Whether this run may change the node, and its machine has answered. */
export const isSelectedAndReachable = (node: ClusterNode): boolean =>
  node.isSelectedForRun && node.machine !== null;

/** Whether the node's container has the declared definition, and can stay. */
export const isContainerUpToDate = (node: ClusterNode): boolean =>
  node.container?.digest === node.service.digest && whyAdoptedContainerMustGo(node) === null;

/** Whether the node's container is up to date and runs, so that the node needs no new one. */
export const runsDeclaredContainer = (node: ClusterNode): boolean =>
  isContainerUpToDate(node) && isContainerRunning(node);

/** Says why only a new container helps an adopted node; null for any other node. */
export function whyAdoptedContainerMustGo(node: ClusterNode): string | null {
  const { container } = node;
  if (container?.is_adopted !== true) return null;

  const keepsExiting = isCrashLooping(node) || (isContainerRestarting(node) && isDown(node));
  if (keepsExiting) return 'its adopted container keeps exiting';

  const sharedFile = container.overwritten_files?.find(({ is_shared }) => is_shared);
  return sharedFile === undefined
    ? null
    : `its adopted container could not start with ${sharedFile.path}`;
}

/**
 * Whether a start or restart gives this adopted node a new container. It does not if that would apply a change of
 * cluster.yaml, which only a deploy may. A node that leaves has no compiled files for a new container.
 */
export const isReplacedAtStart = (view: ClusterView, node: ClusterNode): boolean =>
  node.container?.is_adopted === true &&
  node.container.digest === node.service.digest &&
  view.leavingBackends.every(leaving => leaving !== node);

/**
 * Whether a restart gives the node a new container, because its own is from 0.11.0 or earlier and mounts all of state/.
 * As with an adopted one, it does not if that would apply a change of cluster.yaml.
 */
export const isConfinedAtRestart = (view: ClusterView, node: ClusterNode): boolean =>
  node.container?.mount_sources_by_target[STATE_MOUNT] !== undefined &&
  node.container.digest === node.service.digest &&
  node.service.folders.every(({ container }) => container !== STATE_MOUNT) &&
  view.leavingBackends.every(leaving => leaving !== node);

/** Whether the node is down, and its adopted container goes at once. One that keeps exiting runs for moments. */
export const isAdoptedContainerGoing = (view: ClusterView, node: ClusterNode): boolean =>
  isReplacedAtStart(view, node) &&
  isDown(node) &&
  (!isContainerRunning(node) || whyAdoptedContainerMustGo(node) !== null);

/** Whether the node's container has an outdated definition, and this run may restart it. */
export const needsNewContainerDefinition = (node: ClusterNode): boolean =>
  isSelectedAndReachable(node) && node.container !== null && !isContainerUpToDate(node);

/** Whether no deploy has reached the node yet: it has neither a container nor data, and never was a member. */
export const wasNodeNeverDeployed = (node: ClusterNode): boolean =>
  node.container === null &&
  node.row === null &&
  node.state.data === 'empty' &&
  clusterIdOf(node) === null &&
  handMadeContainerOf(node.machine, node.service.name) === null;

/** Whether the node is a compute node (CN), which never holds tablets. */
export const isComputeNode = ({ service }: BeNode): boolean => isComputeService(service);

/** Whether this is a compute node or a fully drained BE, so that no tablet suffers while it is down. */
export const holdsNoTablets = (node: BeNode): boolean =>
  isComputeNode(node) || (node.row?.system_decommissioned === true && node.row.tablet_num === 0);

/** Whether the FE is registered with another role than cluster.yaml declares. */
export const frontendRoleDiffers = ({ row, service }: Pick<FeNode, 'row' | 'service'>): boolean =>
  row !== null && (row.role === 'OBSERVER') !== (service.role === 'observer');

/**
 * Returns the release in the node's row (`reported`), and that of its container's image (`tagged`): the image's own answer,
 * or else its tag. Each is null if unknown. A build that reports the name of a branch counts as the release in its tag.
 */
export function observedReleases({
  row,
  container,
  machine,
}: ClusterNode): Record<'reported' | 'tagged', string | null> {
  const tagged = container === null ? null : releaseInImage(machine, container);
  return {
    reported: row?.version == null ? null : (releaseInVersion(row.version) ?? tagged),
    tagged,
  };
}

/** Caches the result of `staleFiles` for each observed machine, because the planner asks for it many times. */
const staleFilesCache = new WeakMap<
  ObservedMachine,
  { readonly host: CompiledHost; readonly stalePaths: readonly string[] }
>();

/** Paths of the host whose bytes differ from the compiled ones. */
export function staleFiles(host: CompiledHost, machine: ObservedMachine): readonly string[] {
  const cached = staleFilesCache.get(machine);
  if (cached?.host === host) return cached.stalePaths;

  const paths = host.files
    .filter(file => machine.file_hashes[file.path] !== file.sha256)
    .map(file => file.path);
  staleFilesCache.set(machine, { host, stalePaths: paths });
  return paths;
}

/** Returns the addresses of the other FEs that a machine should know: the followers that have joined. */
export function peerFrontendsFor(view: ClusterView, address: string): string[] {
  const voters = view.rows?.frontends.filter(isVoter) ?? [];
  return voters
    .map(row => row.host)
    .filter(host => host !== address)
    .sort();
}

/** The machines of a cluster, and the leader's rows if the caller has asked for them. */
export type Fleet = Pick<ClusterView, 'desired' | 'machines'> & Partial<Pick<ClusterView, 'rows'>>;
