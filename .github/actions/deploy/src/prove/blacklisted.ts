import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Operation } from '../world/operation.ts';
import { nodeIdentity, type Placement, placementsOf } from '../world/place.ts';
import { type BackendRow, containerAt, isBackendAt, machineAt, nodeKey, type World } from '../world/world.ts';

interface Listed {
  readonly place: Placement;
  readonly row: BackendRow;
  /** The FEs that a run has recorded on the BE's machine. */
  readonly noted: readonly string[];
  /** The FEs whose blacklist has a manual entry for the BE. */
  readonly listed: readonly string[];
}

/** @param host null for all machines */
function* backendsOf(desired: ClusterJson, world: World, host: string | null = null): Generator<Listed> {
  const rows = world.cluster.known ? world.cluster.value.backends : [];
  for (const place of [desired.hosts, world.leaving].flatMap(hosts => placementsOf(hosts).backends)) {
    if (host !== null && place.host.address !== host) continue;
    const row = rows.find(one => isBackendAt(one, nodeIdentity(place)));
    if (row === undefined) continue;
    const noted = machineAt(world.hosts, place.host.address)?.be[place.service.name]?.blacklisted_on ?? [];
    const listed = entriesFor(world, row).flatMap(({ frontend, automatic }) => (automatic ? [] : frontend));
    yield { place, row, noted, listed };
  }
}

/** An FE loses its blacklist when its process ends. */
const entriesFor = ({ blacklists = {}, hosts }: World, row: BackendRow) =>
  Object.entries(blacklists).flatMap(([frontend, list]) => {
    const container = containerAt(hosts, nodeKey(frontend, 'starrocks-fe'));
    const hasEnded = machineAt(hosts, frontend) !== undefined && container?.state !== 'running';
    const entries = list.known && !hasEnded ? list.value.filter(({ id }) => id === row.id) : [];
    return entries.map(({ automatic }) => ({ frontend, automatic }));
  });

export const isBlacklisted = (world: World, row: BackendRow): boolean => entriesFor(world, row).length > 0;

/** Returns the key of the node that this operation blacklists; [] for other operations. */
export function nodesBlacklistedBy(desired: ClusterJson, world: World, operation: Operation): string[] {
  if (operation.kind !== 'sql' || operation.statement.kind !== 'addToBlacklist') return [];
  const { statement } = operation;
  return [...backendsOf(desired, world, statement.host)].flatMap(({ place, row }) =>
    isBackendAt(row, statement) ? place.key : [],
  );
}

/** The record on the BE's machine must name exactly the entries that runs added, at every point where a run can die. */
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
