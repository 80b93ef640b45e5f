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
import type { Operation } from '../world/operation.ts';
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
function* backendsOf(desired: ClusterJson, world: World, host: string | null = null): Generator<BlacklistedBackend> {
  const rows = world.cluster.known ? world.cluster.value.backends : [];
  for (const placement of [desired.hosts, world.leaving_hosts].flatMap(hosts => servicePlacementsOf(hosts).backends)) {
    if (host !== null && placement.host.address !== host) continue;
    const row = rows.find(one => isBackendAt(one, nodeHostAndPort(placement)));
    if (row === undefined) continue;
    const askedFrontends =
      findReachedMachine(world.hosts, placement.host.address)?.be[placement.service.name]?.blacklisted_on_fes ?? [];
    const frontendsWithManualEntry = entriesFor(world, row).flatMap(({ frontend, automatic }) =>
      automatic ? [] : frontend,
    );
    yield { placement, row, askedFrontends, frontendsWithManualEntry };
  }
}

/**
 * Returns the BE's blacklist entries. Skips stopped FEs, because an FE loses its blacklist when its process ends, and
 * dropped ones, which take no writes and must restart to join again.
 */
const entriesFor = (world: World, row: BackendRow) =>
  Object.entries(world.blacklists_by_fe ?? {}).flatMap(([frontend, list]) => {
    const { hosts } = world;
    if (!mayFrontendBeMember(world, frontend)) return [];
    const container = findNodeContainer(hosts, nodeKey(frontend, 'starrocks-fe'));
    const hasEnded = findReachedMachine(hosts, frontend) !== undefined && container?.state !== 'running';
    const entries = list.known && !hasEnded ? list.value.filter(({ backend_id }) => backend_id === row.id) : [];
    return entries.map(({ automatic }) => ({ frontend, automatic }));
  });

export const isBlacklisted = (world: World, row: BackendRow): boolean => entriesFor(world, row).length > 0;

/** Returns the key of the node that this operation blacklists; [] for other operations. */
export function nodesBlacklistedByOperation(desired: ClusterJson, world: World, operation: Operation): string[] {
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
export function blacklistViolations(desired: ClusterJson, world: World, operation: Operation): string[] {
  if (operation.kind === 'writeBlacklisted') {
    const { host, service, frontends } = operation;
    const node = [...backendsOf(desired, world, host)].find(({ placement }) => placement.service.name === service);
    const differs = (frontend: string) => node?.askedFrontends.includes(frontend) !== frontends.includes(frontend);
    return node?.frontendsWithManualEntry.some(differs) === true
      ? ['the note about an entry of a blacklist changes while it exists']
      : [];
  }
  if (operation.kind !== 'sql' || !('frontends' in operation.statement)) return [];
  const { statement } = operation;
  const noted = [...backendsOf(desired, world, statement.host)].find(({ row }) =>
    isBackendAt(row, statement),
  )?.askedFrontends;
  if (noted === undefined || statement.frontends.every(frontend => noted.includes(frontend))) return [];
  return statement.kind === 'addToBlacklist'
    ? ['a BE is blacklisted, and nobody would know by whom if the run were killed']
    : ["a person's entry is removed from a blacklist"];
}

/** Returns the key of a live BE that a run has left on a blacklist; null if there is none. */
export function nodeLeftBlacklisted(desired: ClusterJson, world: World): string | null {
  if (world.blacklists_by_fe === undefined) return null;
  for (const { placement, row, askedFrontends, frontendsWithManualEntry } of backendsOf(desired, world))
    if (
      row.alive &&
      !placement.host.maintenance &&
      frontendsWithManualEntry.some(frontend => askedFrontends.includes(frontend))
    )
      return placement.key;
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
  const declared = desired.hosts.find(one => one.address === host);
  const folders = [declared?.fe, ...(declared?.be ?? [])].find(one => one?.name === service)?.folders ?? [];
  const mounts = containers.find(one => one.service === service)?.mount_sources_by_target;
  const lacking = folders.filter(({ use, container, host: path }) => {
    if ((use !== 'meta' && use !== 'storage') || folders_moved_by_hand.includes(path)) return false;
    const copy = data_copies.find(one => one.path === path);
    const isThere = mounts === undefined ? copy === undefined : [undefined, path].includes(mounts[container]);
    return !isThere && copy?.state !== 'whole';
  });
  return lacking.map(({ host: path }) => `a node starts in ${path}, which lacks data of its old folder`);
}

/**
 * Reports data that goes below the mount point of an unmounted disk. Such data fills the root disk, and is hidden once
 * the disk is mounted.
 */
export function unmountedDiskViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operation: OperationOfKind<'activate'> | OperationOfKind<'copyData'> | OperationOfKind<'moveData'>,
): string[] {
  const answer = world.hosts[operation.host];
  const absent = answer?.known === true ? (answer.value.unmounted_folders ?? []) : [];
  const goesTo =
    'folders' in operation ? operation.folders.map(({ newFolder }) => newFolder) : mountedBy(desired, operation);
  return goesTo.filter(path => absent.includes(path)).map(path => `data goes to ${path}, whose disk is not mounted`);
}

/** Reports a node that starts with an older copy of its data, or without the data that the leader knows of. */
export function wrongDataViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service }: OperationOfKind<'activate'> | OperationOfKind<'restart'>,
): string[] {
  const machine = findReachedMachine(world.hosts, host);
  if (machine?.misplaced_folders?.some(one => one.service === service) === true)
    return ['a node starts although its disks have changed places'];
  const data = service === 'starrocks-fe' ? machine?.fe : machine?.be[service];
  if (data?.possibly_older_folders?.some(({ evidence }) => evidence === 'stamp') === true)
    return ['a node starts with an older copy of its data'];
  const be = [...backendsOf(desired, world, host)].find(({ placement }) => placement.service.name === service);
  if (be === undefined || be.row.tablet_num === 0 || be.placement.host.disks_lost === true) return [];
  const isNew = findNodeContainer(world.hosts, be.placement.key) === undefined;
  return isNew && (machine?.be[service]?.storage ?? 'empty') === 'empty'
    ? ['a BE starts empty, although the leader counts tablets on it']
    : [];
}

function mountedBy({ hosts }: ClusterJson, { host, service }: OperationOfKind<'activate'>): string[] {
  const { fe = null, be = [] } = hosts.find(one => one.address === host) ?? {};
  return [fe, ...be].flatMap(one => (one?.name === service ? one.folders.map(folder => folder.host) : []));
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
  const { containers, data_copies: made = [] } = answer.value;
  const used = new Set(containers.flatMap(({ mount_sources_by_target }) => Object.values(mount_sources_by_target)));
  const isInUse = made.some(({ path, old_folder }) => used.has(old_folder) && copies.some(one => one.path === path));
  const works = world.node_answers[`${host}/${service}`];
  return [
    ...(isInUse ? ['a data folder gets another name while its node uses it'] : []),
    ...(works?.known === true && works.value ? [] : ['old data gets another name before the node works with its copy']),
  ];
}

/** Settings that tell a node where its data and its peers are. It reads them only when it starts. */
const READ_AT_START = /_port$|_dir$|_path$|^(run_mode|priority_networks|mem_limit|cluster_id)$|^[A-Z]/;

/**
 * Checks a live change of settings: a container may be marked as up to date only if the same step has just announced
 * the changed settings and sent them to the running node.
 */
export function liveSettingChangeViolations(
  { hosts }: ClusterJson,
  world: World,
  { host, service }: Extract<Operation, { kind: 'settle' }>,
  before: readonly Operation[],
): string[] {
  const set = before.flatMap(one =>
    one.kind === 'sql' && one.statement.kind === 'setSettings' && one.statement.node.host === host ? one.statement : [],
  );
  const names = set.flatMap(one => (one.service === service ? Object.keys(one.settings) : []));
  const announced = new Set(
    before.flatMap(one =>
      one.kind === 'announce' && one.host === host && one.service === service ? one.setting_names : [],
    ),
  );
  const answer = world.hosts[host];
  const container = answer?.known === true ? answer.value.containers.find(one => one.service === service) : undefined;
  const there = hosts.find(({ address }) => address === host);
  const declared = [there?.fe, ...(there?.be ?? [])].find(one => one?.name === service);
  return [
    ...(names.length === 0 ? ['settings pass for changed that the node was not given'] : []),
    ...(names.some(name => !announced.has(name))
      ? ['settings change live, and nobody would know of them if the run were killed']
      : []),
    ...(names.some(name => READ_AT_START.test(name))
      ? ['a setting changes live that a node reads only at its start']
      : []),
    ...(container?.state !== 'running' || container.image !== declared?.image
      ? ['a node passes for changed that needs a restart']
      : []),
  ];
}

/** Returns one sentence for each way in which these steps break StarRocks' documented order for release changes. */
export function upgradeOrderViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const left = otherReleaseContainers(desired, truth);
  const activated = steps.flatMap((step, nth) =>
    step.operations.flatMap((operation, at) => {
      if (operation.kind !== 'activate') return [];
      const old = left.find(one => isOf(one, operation));
      if (old === undefined)
        return joinsOutOfTurn(desired, truth, operation, left)
          ? `${stepTitle(step)}: a BE would be older than an FE`
          : [];
      const before = step.operations.slice(0, at);
      const ended = step.waitsForEarlierSteps ? steps.slice(0, nth).flatMap(one => one.operations) : [];
      const still = left.filter(one => !ended.some(done => done.kind === 'activate' && isOf(one, done)));
      const wrong = wrongChange(desired, truth, operation, before, old.release, still);
      return wrong.map(what => `${stepTitle(step)}: ${what}`);
    }),
  );
  return [...canaryViolations(desired, left, steps), ...activated];
}

const isOf = ({ host, container }: OtherReleaseContainer, operation: Activation): boolean =>
  host === operation.host && container.service === operation.service;

/** Whether a node gets its first container while nodes of the other kind have yet to change their release. */
function joinsOutOfTurn(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { service, expected_digest }: Activation,
  left: readonly OtherReleaseContainer[],
): boolean {
  if (expected_digest !== null || !world.cluster.known || isProxyOrMonitoringService(service)) return false;
  const isFe = service === 'starrocks-fe';
  return left.some(
    ({ container, release }) =>
      (container.service === 'starrocks-fe') !== isFe && compareReleases(release, desired.version) < 0 === isFe,
  );
}

type Activation = Extract<Operation, { kind: 'activate' }>;

/** Reports several BEs that change their release together while no BE runs the new one yet. One must try it first. */
function canaryViolations(
  desired: ClusterJson,
  left: readonly OtherReleaseContainer[],
  steps: readonly Step[],
): string[] {
  const old = left.filter(({ container }) => container.service.startsWith('starrocks-be'));
  const backends = desired.hosts.flatMap(host => host.be.filter(({ index }) => index !== 'cn')).length;
  const first = steps.filter(step =>
    step.operations.some(operation => operation.kind === 'activate' && old.some(one => isOf(one, operation))),
  );
  return first.length > 1 && old.length === backends
    ? [`${first.length} BEs try ${desired.version} at once, and none has run it yet`]
    : [];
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
      if (release === null || release === desired.version || isProxyOrMonitoringService(container.service)) return [];
      const matters = !isWanted(desired, host, container) && !hasLeft(world, host, container);
      return matters ? [{ host, container, release }] : [];
    }),
  );
}

/** Whether the node has left the cluster, so that the release of its container does not matter. */
function hasLeft({ cluster, leaving_hosts }: World, address: string, { service }: Container): boolean {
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
function isWanted(desired: ClusterJson, address: string, { service, image }: Container): boolean {
  const { frontendsByHost, backendsByHost } = servicePlacementsOf(desired.hosts);
  const here = [...(frontendsByHost.get(address) ?? []), ...(backendsByHost.get(address) ?? [])];
  return here.some(place => place.service.name === service && place.service.image === image);
}

function wrongChange(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  { host, service }: Activation,
  before: readonly Operation[],
  release: string,
  left: readonly OtherReleaseContainer[],
): string[] {
  const up = compareReleases(release, desired.version) < 0;
  const fe = service === 'starrocks-fe';
  const older = (one: OtherReleaseContainer) => compareReleases(one.release, desired.version) < 0;
  const waitingFes = left.filter(one => one.container.service === 'starrocks-fe');
  const waitingBes = left.filter(one => one.container.service !== 'starrocks-fe');
  const { cluster, upgrade_overrides_by_fe } = truth.world;
  const rows = cluster.known ? cluster.value : null;
  const voters = new Set(rows?.frontends.filter(row => row.role !== 'OBSERVER').map(row => row.host));
  const leads = fe && rows?.leader === host;
  const followersLeft = left.some(
    one => one.container.service === 'starrocks-fe' && one.host !== host && voters.has(one.host),
  );
  const machine = truth.world.hosts[host];
  const knows =
    fe &&
    machine?.known === true &&
    machine.value.fe.metadata === 'whole' &&
    before.every(one => one.kind !== 'asideMetadata');
  const balanced = Object.values(upgrade_overrides_by_fe).some(one => one.tablet_sched_disable_balance !== 'true');
  // BEs change only under a leader. FEs that cannot elect one may go first, but only a patch ahead.
  const mayGoFirst = () =>
    waitingBes.every(one => !older(one) || seriesOf(one.release) === seriesOf(desired.version)) &&
    crashesWithMostFollowers(desired, truth.world, host);
  return [
    ...(fe && up && waitingBes.some(older) && !mayGoFirst() ? ['an FE is upgraded before every BE is'] : []),
    ...(!fe && !up && waitingFes.some(one => !older(one)) ? ['a BE is downgraded before every FE is'] : []),
    ...(leads && followersLeft ? ['the leader changes its release before the followers'] : []),
    ...(knows && !before.some(one => one.kind === 'copyMetadata') ? ['its metadata was not copied'] : []),
    ...(knows && !up && !machine.value.fe.state.reads_newer_journal && seriesOf(release) !== seriesOf(desired.version)
      ? ['the older FE would exit at the first journal entry that it does not know']
      : []),
    ...(balanced && !fe ? ['a BE is away while tablets are balanced'] : []),
  ];
}
