import { releaseOn } from '#compiler/contract/canary.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { compareReleases, seriesOf } from '#compiler/releases/release-table.ts';
import type { MachineOperation } from '../world/machine-operations.ts';
import type { Container, ObservedMachine } from '../world/machines/observed-machine.ts';
import { mayFrontendBeMember } from '../world/nodes/member-state.ts';
import {
  isProxyOrMonitoringService,
  nodeHostAndPort,
  type ServicePlacement,
  servicePlacementsOf,
} from '../world/nodes/placement.ts';
import { type BackendRow, isBackendAt } from '../world/nodes/status-rows.ts';
import { type Operation, type RecordOperation, writesRecord } from '../world/operation.ts';
import { releaseInImage } from '../world/releases/image-releases.ts';
import { type Step, stepTitle } from '../world/step.ts';
import { findNodeContainer, findReachedMachine, nodeKey, type World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';
import { crashesWithMostFollowers } from './journal-invariants.ts';

interface BlacklistedBackend {
  readonly placement: ServicePlacement;
  readonly row: BackendRow;
  /** The FEs that a run has asked to blacklist the BE, as recorded on the BE's machine. */
  readonly askedFrontends: readonly string[];
  /** The FEs whose blacklist has a manual entry for the BE. */
  readonly frontendsWithManualEntry: readonly string[];
}

/** Yields each registered BE on `host` (null for all machines), with its recorded and its actual blacklist entries. */
function* backendsOf(
  desired: ClusterJson,
  world: World,
  host: string | null = null,
): Generator<BlacklistedBackend> {
  const rows = world.cluster.known ? world.cluster.value.backends : [];
  const placements = [desired.hosts, world.leaving_hosts].flatMap(
    hosts => servicePlacementsOf(hosts).backends,
  );

  for (const placement of placements) {
    if (host !== null && placement.host.address !== host) continue;
    const row = rows.find(backend => isBackendAt(backend, nodeHostAndPort(placement)));
    if (row === undefined) continue;

    const machine = findReachedMachine(world.hosts, placement.host.address);
    const askedFrontends = machine?.be[placement.service.name]?.blacklisted_on_fes ?? [];
    const frontendsWithManualEntry = blacklistEntriesOf(world, row)
      .filter(({ automatic }) => !automatic)
      .map(({ frontend }) => frontend);
    yield { placement, row, askedFrontends, frontendsWithManualEntry };
  }
}

/**
 * Returns the BE's blacklist entries. Skips stopped FEs, because an FE loses its blacklist when its process ends, and
 * dropped ones, which take no writes and must restart to join again.
 */
const blacklistEntriesOf = (world: World, row: BackendRow) =>
  Object.entries(world.blacklists_by_fe ?? {}).flatMap(([frontend, list]) => {
    const { hosts } = world;
    if (!mayFrontendBeMember(world, frontend)) return [];

    const container = findNodeContainer(hosts, nodeKey(frontend, 'starrocks-fe'));
    const hasEnded =
      findReachedMachine(hosts, frontend) !== undefined && container?.state !== 'running';
    const entries =
      list.known && !hasEnded ? list.value.filter(({ backend_id }) => backend_id === row.id) : [];
    return entries.map(({ automatic }) => ({ frontend, automatic }));
  });

export const isBlacklisted = (world: World, row: BackendRow): boolean =>
  blacklistEntriesOf(world, row).length > 0;

/** Returns the key of the node that this operation blacklists; [] for other operations. */
export function nodesBlacklistedByOperation(
  desired: ClusterJson,
  world: World,
  operation: Operation,
): string[] {
  if (operation.kind !== 'sql' || operation.statement.kind !== 'addToBlacklist') return [];

  const { statement } = operation;
  return [...backendsOf(desired, world, statement.host)].flatMap(({ placement, row }) =>
    isBackendAt(row, statement) ? placement.key : [],
  );
}

/**
 * Checks that the BE's machine records exactly the blacklist entries that runs have added. That must be true after
 * every operation, because a run can be killed at any point.
 */
export function blacklistViolations(
  desired: ClusterJson,
  world: World,
  operation: Operation,
): string[] {
  if (writesRecord(operation, 'blacklisted'))
    return blacklistNoteViolations(desired, world, operation);
  if (operation.kind !== 'sql' || !('frontends' in operation.statement)) return [];

  const { statement } = operation;
  const backend = [...backendsOf(desired, world, statement.host)].find(({ row }) =>
    isBackendAt(row, statement),
  );
  if (backend === undefined) return [];
  if (statement.frontends.every(frontend => backend.askedFrontends.includes(frontend))) return [];

  return statement.kind === 'addToBlacklist'
    ? ['a BE is blacklisted, and nobody would know by whom if the run were killed']
    : ["a person's entry is removed from a blacklist"];
}

function blacklistNoteViolations(
  desired: ClusterJson,
  world: World,
  { host, service, value: frontends }: RecordOperation<'blacklisted'>,
): string[] {
  const backend = [...backendsOf(desired, world, host)].find(
    ({ placement }) => placement.service.name === service,
  );
  if (backend === undefined) return [];

  const changesNote = backend.frontendsWithManualEntry.some(
    frontend => backend.askedFrontends.includes(frontend) !== frontends.includes(frontend),
  );
  return changesNote ? ['the note about an entry of a blacklist changes while it exists'] : [];
}

/** Returns the key of a live BE that a run has left on a blacklist; null if there is none. */
export function nodeLeftBlacklisted(desired: ClusterJson, world: World): string | null {
  if (world.blacklists_by_fe === undefined) return null;

  for (const { placement, row, askedFrontends, frontendsWithManualEntry } of backendsOf(
    desired,
    world,
  )) {
    const isInService = row.alive && !placement.host.maintenance;
    const hasEntryOfRun = frontendsWithManualEntry.some(frontend =>
      askedFrontends.includes(frontend),
    );
    if (isInService && hasEntryOfRun) return placement.key;
  }

  return null;
}

type OperationOfKind<Kind> = Extract<MachineOperation, { readonly kind: Kind }>;

/** Reports a container that would start on a new data folder without a complete copy of its data there. */
export function incompleteDataCopyViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service }: OperationOfKind<'activate'>,
): string[] {
  const answer = world.hosts[host];
  if (answer?.known !== true || service === 'starrocks-cn') return [];

  const { containers, data_copies = [], folders_moved_by_hand = [] } = answer.value;
  const declaredHost = desired.hosts.find(({ address }) => address === host);
  const folders =
    [declaredHost?.fe, ...(declaredHost?.be ?? [])].find(node => node?.name === service)?.folders ??
    [];
  const mounts = containers.find(
    container => container.service === service,
  )?.mount_sources_by_target;

  const incompleteFolders = folders.filter(({ use, container, host: path }) => {
    const holdsData = use === 'meta' || use === 'storage';
    if (!holdsData || folders_moved_by_hand.includes(path)) return false;

    const copy = data_copies.find(dataCopy => dataCopy.path === path);
    const staysInPlace =
      mounts === undefined ? copy === undefined : [undefined, path].includes(mounts[container]);
    return !staysInPlace && copy?.state !== 'whole';
  });
  return incompleteFolders.map(
    ({ host: path }) => `a node starts in ${path}, which lacks data of its old folder`,
  );
}

/**
 * Reports data that goes below the mount point of an unmounted disk. Such data fills the root disk, and is hidden once
 * the disk is mounted.
 */
export function unmountedDiskViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operation:
    | OperationOfKind<'activate'>
    | OperationOfKind<'copyData'>
    | OperationOfKind<'moveData'>,
): string[] {
  const answer = world.hosts[operation.host];
  const unmountedPaths = answer?.known === true ? (answer.value.unmounted_folders ?? []) : [];
  const targetPaths =
    'folders' in operation
      ? operation.folders.map(({ newFolder }) => newFolder)
      : pathsMountedBy(desired, operation);

  return targetPaths
    .filter(path => unmountedPaths.includes(path))
    .map(path => `data goes to ${path}, whose disk is not mounted`);
}

/** Reports a node that starts with an older copy of its data, or without the data that the leader knows of. */
export function wrongDataViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service }: OperationOfKind<'activate'> | OperationOfKind<'restart'>,
): string[] {
  const machine = findReachedMachine(world.hosts, host);
  if (machine?.misplaced_folders?.some(folder => folder.service === service) === true)
    return ['a node starts although its disks have changed places'];

  const data = service === 'starrocks-fe' ? machine?.fe : machine?.be[service];
  if (data?.possibly_older_folders?.some(({ evidence }) => evidence === 'stamp') === true)
    return ['a node starts with an older copy of its data'];

  const backend = [...backendsOf(desired, world, host)].find(
    ({ placement }) => placement.service.name === service,
  );
  if (
    backend === undefined ||
    backend.row.tablet_num === 0 ||
    backend.placement.host.disks_lost === true
  )
    return [];

  const isNew = findNodeContainer(world.hosts, backend.placement.key) === undefined;
  const isEmpty = (machine?.be[service]?.storage ?? 'empty') === 'empty';
  return isNew && isEmpty ? ['a BE starts empty, although the leader counts tablets on it'] : [];
}

function pathsMountedBy(
  { hosts }: ClusterJson,
  { host, service }: OperationOfKind<'activate'>,
): string[] {
  const { fe = null, be = [] } = hosts.find(({ address }) => address === host) ?? {};
  return [fe, ...be].flatMap(node =>
    node?.name === service ? node.folders.map(folder => folder.host) : [],
  );
}

/**
 * Reports an old data folder that is renamed before the node works with the copy. That folder is the only fallback if
 * the copy is bad.
 */
export function earlyFolderRenameViolations(
  { world }: SimulatedClusterState,
  { host, service, copies }: OperationOfKind<'leaveData'>,
): string[] {
  const answer = world.hosts[host];
  if (answer?.known !== true) return [];

  const { containers, data_copies = [] } = answer.value;
  const mountedPaths = new Set(
    containers.flatMap(container => Object.values(container.mount_sources_by_target)),
  );
  const isInUse = data_copies.some(
    ({ path, old_folder }) =>
      mountedPaths.has(old_folder) && copies.some(copy => copy.path === path),
  );
  const nodeAnswer = world.node_answers[`${host}/${service}`];
  const nodeWorks = nodeAnswer?.known === true && nodeAnswer.value;

  const violations: string[] = [];
  if (isInUse) violations.push('a data folder gets another name while its node uses it');
  if (!nodeWorks) violations.push('old data gets another name before the node works with its copy');
  return violations;
}

/** Settings that tell a node where its data and its peers are. It reads them only when it starts. */
const READ_AT_START =
  /_port$|_dir$|_path$|^(run_mode|priority_networks|mem_limit|cluster_id)$|^[A-Z]/;

/**
 * Checks a live change of settings: a container may be marked as up to date only if the same step has just announced
 * the changed settings and sent them to the running node.
 */
export function liveSettingChangeViolations(
  { hosts }: ClusterJson,
  world: World,
  { host, service }: Extract<Operation, { kind: 'settle' }>,
  earlierOperations: readonly Operation[],
): string[] {
  const sentNames = earlierOperations.flatMap(operation => {
    if (operation.kind !== 'sql' || operation.statement.kind !== 'setSettings') return [];

    const { statement } = operation;
    return statement.node.host === host && statement.service === service
      ? Object.keys(statement.settings)
      : [];
  });
  const announcedNames = earlierOperations.flatMap(operation =>
    operation.kind === 'announce' && operation.host === host && operation.service === service
      ? operation.setting_names
      : [],
  );

  const machine = findReachedMachine(world.hosts, host);
  const container = machine?.containers.find(candidate => candidate.service === service);
  const declaredHost = hosts.find(({ address }) => address === host);
  const declaredNode = [declaredHost?.fe, ...(declaredHost?.be ?? [])].find(
    node => node?.name === service,
  );
  const needsRestart = container?.state !== 'running' || container.image !== declaredNode?.image;

  const violations: string[] = [];
  if (sentNames.length === 0)
    violations.push('settings pass for changed that the node was not given');
  if (sentNames.some(name => !announcedNames.includes(name)))
    violations.push('settings change live, and nobody would know of them if the run were killed');
  if (sentNames.some(name => READ_AT_START.test(name)))
    violations.push('a setting changes live that a node reads only at its start');
  if (needsRestart) violations.push('a node passes for changed that needs a restart');
  return violations;
}

/** Returns one sentence for each way in which these steps break StarRocks' documented order for release changes. */
export function upgradeOrderViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const outdated = otherReleaseContainers(desired, truth);

  const orderViolations = steps.flatMap((step, stepIndex) =>
    step.operations.flatMap((operation, operationIndex) => {
      if (operation.kind !== 'activate') return [];

      const replaced = outdated.find(node => isReplacedBy(node, operation));
      if (replaced === undefined) {
        const isOutOfTurn = joinsOutOfTurn(desired, truth, operation, outdated);
        return isOutOfTurn ? `${stepTitle(step)}: a BE would be older than an FE` : [];
      }

      const finishedSteps = step.waitsForEarlierSteps ? steps.slice(0, stepIndex) : [];
      const violations = releaseChangeViolations(desired, truth, operation, {
        oldRelease: replaced.release,
        earlierOperations: step.operations.slice(0, operationIndex),
        stillOutdated: outdated.filter(
          node => !finishedSteps.some(finished => replacesContainer(finished, node)),
        ),
      });
      return violations.map(violation => `${stepTitle(step)}: ${violation}`);
    }),
  );

  return [...trialViolations(desired, outdated, steps), ...orderViolations];
}

const replacesContainer = ({ operations }: Step, node: OtherReleaseContainer): boolean =>
  operations.some(operation => operation.kind === 'activate' && isReplacedBy(node, operation));

const isReplacedBy = ({ host, container }: OtherReleaseContainer, operation: Activation): boolean =>
  host === operation.host && container.service === operation.service;

/** Whether a node gets its first container while nodes of the other kind have yet to change their release. */
function joinsOutOfTurn(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service, expected_digest }: Activation,
  outdated: readonly OtherReleaseContainer[],
): boolean {
  if (expected_digest !== null || !world.cluster.known || isProxyOrMonitoringService(service))
    return false;

  const isFrontend = service === 'starrocks-fe';
  return outdated.some(({ container, release }) => {
    const isOtherKind = (container.service === 'starrocks-fe') !== isFrontend;
    if (!isOtherKind) return false;

    const order = compareReleases(release, releaseOn(desired, host, isFrontend ? 'fe' : 'be'));
    return isFrontend ? order < 0 : order > 0;
  });
}

type Activation = Extract<Operation, { kind: 'activate' }>;

/** Reports several BEs that get a release together while no BE runs it yet. One must try it first. */
function trialViolations(
  desired: ClusterJson,
  outdated: readonly OtherReleaseContainer[],
  steps: readonly Step[],
): string[] {
  const releases = [desired.version, ...(desired.canary ? [desired.canary.version] : [])];

  return releases.flatMap(release => {
    const getsRelease = (address: string) => releaseOn(desired, address, 'be') === release;
    const outdatedBackends = outdated.filter(
      ({ host, container }) => container.service.startsWith('starrocks-be') && getsRelease(host),
    );
    const backendCount = desired.hosts
      .filter(({ address }) => getsRelease(address))
      .flatMap(host => host.be.filter(({ index }) => index !== 'cn')).length;
    const replacingSteps = steps.filter(step =>
      outdatedBackends.some(node => replacesContainer(step, node)),
    );

    return replacingSteps.length > 1 && outdatedBackends.length === backendCount
      ? [`${replacingSteps.length} BEs try ${release} at once, and none has run it yet`]
      : [];
  });
}

interface OtherReleaseContainer {
  readonly host: string;
  readonly container: Container;
  readonly release: string;
}

/** All containers with another release than the declared one, including those on machines that are down. */
function otherReleaseContainers(
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
): OtherReleaseContainer[] {
  const machines: [string, ObservedMachine][] = [
    ...Object.entries(world.hosts).flatMap(([host, answer]): [string, ObservedMachine][] =>
      answer.known ? [[host, answer.value]] : [],
    ),
    ...Object.entries(downMachinesByAddress),
  ];

  return machines.flatMap(([host, machine]) =>
    machine.containers.flatMap(container => {
      const release = releaseInImage(machine, container);
      const kind = container.service === 'starrocks-fe' ? 'fe' : 'be';
      if (
        release === null ||
        release === releaseOn(desired, host, kind) ||
        isProxyOrMonitoringService(container.service)
      )
        return [];

      const matters =
        !hasDeclaredImage(desired, host, container) && !hasLeft(world, host, container);
      return matters ? [{ host, container, release }] : [];
    }),
  );
}

/** Whether the node has left the cluster, so that the release of its container does not matter. */
function hasLeft(
  { cluster, leaving_hosts }: World,
  address: string,
  { service }: Container,
): boolean {
  if (!cluster.known) return false;

  const { frontends, backends } = cluster.value;
  const { frontendsByHost, backendsByHost } = servicePlacementsOf(leaving_hosts);
  const fe = frontendsByHost.get(address)?.find(place => place.service.name === service);
  const be = backendsByHost.get(address)?.find(place => place.service.name === service);
  const port = be?.service.ports.heartbeat_service_port;

  return (
    (fe !== undefined && frontends.every(row => row.host !== address)) ||
    (be !== undefined && backends.every(row => row.host !== address || row.heartbeat_port !== port))
  );
}

/** Whether the container has the declared image. That counts as the declared release, whatever the image's tag says. */
function hasDeclaredImage(
  desired: ClusterJson,
  address: string,
  { service, image }: Container,
): boolean {
  const { frontendsByHost, backendsByHost } = servicePlacementsOf(desired.hosts);
  const placements = [
    ...(frontendsByHost.get(address) ?? []),
    ...(backendsByHost.get(address) ?? []),
  ];
  return placements.some(place => place.service.name === service && place.service.image === image);
}

/** The circumstances in which a node gets the declared release. */
interface ReleaseChange {
  readonly oldRelease: string;
  /** The operations of the same step that come before the activation. */
  readonly earlierOperations: readonly Operation[];
  /** The containers that may still have another release at that moment. */
  readonly stillOutdated: readonly OtherReleaseContainer[];
}

function releaseChangeViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service }: Activation,
  change: ReleaseChange,
): string[] {
  return service === 'starrocks-fe'
    ? [
        ...frontendOrderViolations(desired, world, host, change),
        ...keptMetadataViolations(desired, world, host, change),
      ]
    : backendOrderViolations(releaseOn(desired, host, 'be'), world, change);
}

const isOlderThanDeclared = (desired: ClusterJson, release: string): boolean =>
  compareReleases(release, desired.version) < 0;

function frontendOrderViolations(
  desired: ClusterJson,
  world: World,
  host: string,
  { oldRelease, stillOutdated }: ReleaseChange,
): string[] {
  const isUpgrade = isOlderThanDeclared(desired, oldRelease);
  const olderBackends = stillOutdated.filter(
    ({ container, release }) =>
      container.service !== 'starrocks-fe' && isOlderThanDeclared(desired, release),
  );
  // BEs change only under a leader. FEs that cannot elect one may go first, but only a patch ahead.
  const mayGoFirst = (): boolean =>
    olderBackends.every(({ release }) => seriesOf(release) === seriesOf(desired.version)) &&
    crashesWithMostFollowers(desired, world, host);

  const rows = world.cluster.known ? world.cluster.value : null;
  const voters = new Set(
    rows?.frontends.filter(row => row.role !== 'OBSERVER').map(row => row.host),
  );
  const hasOutdatedFollowers = stillOutdated.some(
    node =>
      node.container.service === 'starrocks-fe' && node.host !== host && voters.has(node.host),
  );

  const violations: string[] = [];
  if (isUpgrade && olderBackends.length > 0 && !mayGoFirst())
    violations.push('an FE is upgraded before every BE is');
  if (rows?.leader === host && hasOutdatedFollowers)
    violations.push('the leader changes its release before the followers');
  return violations;
}

/** Checks that an FE which keeps its metadata has a copy of it, and can read the journal after a downgrade. */
function keptMetadataViolations(
  desired: ClusterJson,
  world: World,
  host: string,
  { oldRelease, earlierOperations }: ReleaseChange,
): string[] {
  const fe = findReachedMachine(world.hosts, host)?.fe;
  if (fe?.metadata !== 'whole' || earlierOperations.some(({ kind }) => kind === 'asideMetadata'))
    return [];

  const isCopied = earlierOperations.some(({ kind }) => kind === 'copyMetadata');
  const getsOlderSeries =
    !isOlderThanDeclared(desired, oldRelease) && seriesOf(oldRelease) !== seriesOf(desired.version);

  const violations: string[] = [];
  if (!isCopied) violations.push('its metadata was not copied');
  if (getsOlderSeries && !fe.state.reads_newer_journal)
    violations.push('the older FE would exit at the first journal entry that it does not know');
  return violations;
}

function backendOrderViolations(
  newRelease: string,
  world: World,
  { oldRelease, stillOutdated }: ReleaseChange,
): string[] {
  const isDowngrade = compareReleases(oldRelease, newRelease) > 0;
  const hasNewerFrontends = stillOutdated.some(
    ({ container, release }) =>
      container.service === 'starrocks-fe' && compareReleases(release, newRelease) > 0,
  );
  const isBalancing = Object.values(world.upgrade_overrides_by_fe).some(
    overrides => overrides.tablet_sched_disable_balance !== 'true',
  );

  const violations: string[] = [];
  if (isDowngrade && hasNewerFrontends) violations.push('a BE is downgraded before every FE is');
  if (isBalancing) violations.push('a BE is away while tablets are balanced');
  return violations;
}
