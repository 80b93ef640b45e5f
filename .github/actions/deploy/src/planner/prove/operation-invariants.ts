import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { MachineOperation } from '../world/machine-operations.ts';
import type { Operation } from '../world/operation.ts';
import { nodeHostAndPort, type ServicePlacement, servicePlacementsOf } from '../world/placement.ts';
import {
  type BackendRow,
  findNodeContainer,
  findReachedMachine,
  isBackendAt,
  nodeKey,
  type World,
} from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';

interface Listed {
  readonly place: ServicePlacement;
  readonly row: BackendRow;
  /** The FEs that a run has asked to blacklist the BE, as recorded on the BE's machine. */
  readonly noted: readonly string[];
  /** The FEs whose blacklist has a manual entry for the BE. */
  readonly listed: readonly string[];
}

/** Yields each registered BE on `host` (null for all machines), with its recorded and its actual blacklist entries. */
function* backendsOf(desired: ClusterJson, world: World, host: string | null = null): Generator<Listed> {
  const rows = world.cluster.known ? world.cluster.value.backends : [];
  for (const place of [desired.hosts, world.leaving].flatMap(hosts => servicePlacementsOf(hosts).backends)) {
    if (host !== null && place.host.address !== host) continue;
    const row = rows.find(one => isBackendAt(one, nodeHostAndPort(place)));
    if (row === undefined) continue;
    const noted = findReachedMachine(world.hosts, place.host.address)?.be[place.service.name]?.blacklisted_on ?? [];
    const listed = entriesFor(world, row).flatMap(({ frontend, automatic }) => (automatic ? [] : frontend));
    yield { place, row, noted, listed };
  }
}

/** Returns the BE's blacklist entries. Skips stopped FEs, because an FE loses its blacklist when its process ends. */
const entriesFor = ({ blacklists = {}, hosts }: World, row: BackendRow) =>
  Object.entries(blacklists).flatMap(([frontend, list]) => {
    const container = findNodeContainer(hosts, nodeKey(frontend, 'starrocks-fe'));
    const hasEnded = findReachedMachine(hosts, frontend) !== undefined && container?.state !== 'running';
    const entries = list.known && !hasEnded ? list.value.filter(({ id }) => id === row.id) : [];
    return entries.map(({ automatic }) => ({ frontend, automatic }));
  });

export const isBlacklisted = (world: World, row: BackendRow): boolean => entriesFor(world, row).length > 0;

/** Returns the key of the node that this operation blacklists; [] for other operations. */
export function nodesBlacklistedByOperation(desired: ClusterJson, world: World, operation: Operation): string[] {
  if (operation.kind !== 'sql' || operation.statement.kind !== 'addToBlacklist') return [];
  const { statement } = operation;
  return [...backendsOf(desired, world, statement.host)].flatMap(({ place, row }) =>
    isBackendAt(row, statement) ? place.key : [],
  );
}

/**
 * Checks that the BE's machine records exactly the blacklist entries that runs have added. That must be true after
 * every operation, because a run can be killed at any point.
 */
export function blacklistViolations(desired: ClusterJson, world: World, operation: Operation): string[] {
  if (operation.kind === 'writeBlacklisted') {
    const { host, service, frontends } = operation;
    const node = [...backendsOf(desired, world, host)].find(({ place }) => place.service.name === service);
    const differs = (frontend: string) => node?.noted.includes(frontend) !== frontends.includes(frontend);
    return node?.listed.some(differs) === true
      ? ['the note about an entry of a blacklist changes while it exists']
      : [];
  }
  if (operation.kind !== 'sql' || !('frontends' in operation.statement)) return [];
  const { statement } = operation;
  const noted = [...backendsOf(desired, world, statement.host)].find(({ row }) => isBackendAt(row, statement))?.noted;
  if (noted === undefined || statement.frontends.every(frontend => noted.includes(frontend))) return [];
  return statement.kind === 'addToBlacklist'
    ? ['a BE is blacklisted, and nobody would know by whom if the run were killed']
    : ["a person's entry is removed from a blacklist"];
}

/** Returns the key of a live BE that a run has left on a blacklist; null if there is none. */
export function nodeLeftBlacklisted(desired: ClusterJson, world: World): string | null {
  if (world.blacklists === undefined) return null;
  for (const { place, row, noted, listed } of backendsOf(desired, world))
    if (row.alive && !place.host.maintenance && listed.some(frontend => noted.includes(frontend))) return place.key;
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
  const { containers, copies = [], brought = [] } = answer.value;
  const declared = desired.hosts.find(one => one.address === host);
  const folders = [declared?.fe, ...(declared?.be ?? [])].find(one => one?.name === service)?.folders ?? [];
  const mounts = containers.find(one => one.service === service)?.mounts;
  const lacking = folders.filter(({ use, container, host: path }) => {
    if ((use !== 'meta' && use !== 'storage') || brought.includes(path)) return false;
    const copy = copies.find(one => one.path === path);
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
  const absent = answer?.known === true ? (answer.value.unmounted ?? []) : [];
  const goesTo = 'folders' in operation ? operation.folders.map(({ to }) => to) : mountedBy(desired, operation);
  return goesTo.filter(path => absent.includes(path)).map(path => `data goes to ${path}, whose disk is not mounted`);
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
  const { containers, copies: made = [] } = answer.value;
  const used = new Set(containers.flatMap(({ mounts }) => Object.values(mounts)));
  const isInUse = made.some(({ path, from }) => used.has(from) && copies.some(one => one.path === path));
  const works = world.answers[`${host}/${service}`];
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
      one.kind === 'announce' && one.host === host && one.service === service ? one.settings : [],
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
