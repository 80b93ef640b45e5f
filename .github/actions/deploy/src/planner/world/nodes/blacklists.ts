import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { type BlacklistEntry, isNodeResponding, nodeKey, type World } from '../world.ts';
import { mayFrontendBeMember, mayFrontendRun } from './member-state.ts';
import type { BackendRow } from './status-rows.ts';

/*
 * An FE sends neither queries nor writes to a BE on its blacklist, although the BE's row stays alive. Each FE has its
 * own list, in memory. An entry does not say who added it, so a run first records on the BE's machine which FEs it is
 * about to ask. Only the lists of members count.
 */

interface Backend {
  readonly row: BackendRow | null;
  readonly machine: ObservedMachine | null;
  readonly service: { readonly name: ServiceName };
}

/** A BE on the blacklist of one FE. */
export interface BackendBlacklistEntry {
  /** Address of the FE. */
  readonly frontendAddress: string;
  /** Who added the entry. StarRocks adds one after a failed connection, and later removes it by itself. */
  readonly addedBy: 'run' | 'person' | 'starrocks';
}

/** Returns the addresses of the FEs that a run has asked to blacklist the BE, as recorded on the BE's machine. */
export const frontendsAskedToBlacklist = ({ machine, service }: Backend): readonly string[] =>
  machine?.be[service.name]?.blacklisted_on_fes ?? [];

const answersAsMember = (world: World, frontend: string): boolean =>
  isNodeResponding(world.node_answers, nodeKey(frontend, 'starrocks-fe')) &&
  mayFrontendBeMember(world, frontend);

/** Returns the BE blacklist of this FE; null if it was not read, or if the FE does not answer or is no member. */
export function blacklistOfFrontend(
  world: World,
  frontend: string,
): readonly BlacklistEntry[] | null {
  const list = world.blacklists_by_fe?.[frontend];
  return list?.known === true && answersAsMember(world, frontend) ? list.value : null;
}

/**
 * Returns one entry for each FE that has blacklisted this BE. If a run has asked an FE to blacklist it and that FE's
 * list cannot be read, the entry is assumed to exist until the FE stops.
 */
export function blacklistEntriesForBackend(world: World, node: Backend): BackendBlacklistEntry[] {
  const { row } = node;
  if (row === null) return [];

  const askedFrontends = frontendsAskedToBlacklist(node);
  const frontends = new Set([...Object.keys(world.blacklists_by_fe ?? {}), ...askedFrontends]);

  return [...frontends].flatMap((frontend): BackendBlacklistEntry[] => {
    const wasAsked = askedFrontends.includes(frontend);
    const list = blacklistOfFrontend(world, frontend);
    if (list === null) {
      const mayHaveEntry =
        wasAsked && mayFrontendRun(world, frontend) && mayFrontendBeMember(world, frontend);
      return mayHaveEntry ? [{ frontendAddress: frontend, addedBy: 'run' }] : [];
    }

    const entry = list.find(({ backend_id }) => backend_id === row.id);
    if (entry === undefined) return [];
    if (entry.automatic) return [{ frontendAddress: frontend, addedBy: 'starrocks' }];
    return [{ frontendAddress: frontend, addedBy: wasAsked ? 'run' : 'person' }];
  });
}

/** Returns the addresses of FEs that answer, but have not shown their list. */
export const frontendsWithUnknownBlacklist = (world: World): string[] =>
  Object.entries(world.blacklists_by_fe ?? {}).flatMap(([frontend, list]) =>
    !list.known && answersAsMember(world, frontend) ? frontend : [],
  );

/** Whether the next observation may show different blacklists although nobody has changed them. */
export const hasUnreadOrAutomaticBlacklists = ({ blacklists_by_fe = {} }: World): boolean =>
  Object.values(blacklists_by_fe).some(
    list => !list.known || list.value.some(({ automatic }) => automatic),
  );

/** Returns the BackendIds on the list of any FE. */
export const blacklistedIds = (world: World): ReadonlySet<string> =>
  new Set(
    Object.keys(world.blacklists_by_fe ?? {}).flatMap(
      frontend => blacklistOfFrontend(world, frontend)?.map(({ backend_id }) => backend_id) ?? [],
    ),
  );

/** Returns the world in which these FEs have this entry for the BE, or none if it is null. */
export function withBlacklistEntry(
  world: World,
  frontends: readonly string[],
  id: string,
  entry: BlacklistEntry | null,
): World {
  const changedLists = frontends.flatMap(frontend => {
    const otherEntries = blacklistOfFrontend(world, frontend)?.filter(
      ({ backend_id }) => backend_id !== id,
    );
    if (otherEntries === undefined) return [];
    return [
      [frontend, knownValue(entry === null ? otherEntries : [...otherEntries, entry])] as const,
    ];
  });
  if (changedLists.length === 0) return world;

  return {
    ...world,
    blacklists_by_fe: { ...world.blacklists_by_fe, ...Object.fromEntries(changedLists) },
  };
}
