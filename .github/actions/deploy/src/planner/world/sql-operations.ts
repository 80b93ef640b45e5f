import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  newBackendRow,
  newFrontendRow,
  updateBackendRow,
  updateClusterRows,
  updateFeData,
  updateMachine,
  withNewLeader,
} from './build-world.ts';
import { type SqlReconcilerStatement, sqlReconcilers } from './by-sql/reconcilers.ts';
import type { MetadataCheckpointPhase } from './cluster-view.ts';
import type { LoadLimit } from './disks/load-limit.ts';
import type { FeData } from './disks/node-data.ts';
import { type LoadJob, withLoadState } from './loads/load-jobs.ts';
import { withBlacklistEntry } from './nodes/blacklists.ts';
import {
  type BackendRow,
  type FrontendRow,
  IPV4_MAPPED_PREFIX,
  isBackendAt,
} from './nodes/status-rows.ts';
import { withRaisedVersions } from './recovery/recovery-facts.ts';
import type { IdCounter, LaggingPartition } from './recovery/recovery-types.ts';
import { withWriterOfNewImage } from './releases/simulated-writers.ts';
import type { SettingsOverriddenForUpgrade } from './releases/upgrade-overrides.ts';
import type { BlacklistEntry, World } from './world.ts';

/** A kind of statement. `Fields` are its properties besides `kind`. */
interface StatementKind<Fields> {
  /** Names the statement in error messages, such as `adding the BE` in "in the middle of adding the BE 10.0.0.3". */
  readonly nameInErrors: string;
  /** Returns the world after the statement. Called only while the cluster has a leader. */
  readonly worldAfter: (world: World, statement: Fields, desired: ClusterJson) => World;
  /** Returns the intermediate states in which a broken connection can leave the cluster. */
  readonly statesIfCutOff?: (world: World, statement: Fields) => readonly World[];
}

interface AboutNode {
  readonly host: string;
  readonly port: number;
}

interface OnBlacklists extends AboutNode {
  /** Addresses of the FEs whose lists change. */
  readonly frontends: readonly string[];
}

interface OnLoads {
  readonly jobs: readonly LoadJob[];
}

/** Returns its argument. It only lets the type checker infer the fields of each kind of statement. */
const kind = <Fields = unknown>(definition: StatementKind<Fields>) => definition;

/**
 * Every statement that a plan may hold, besides those of `SQL_RECONCILERS_BY_ACTION`. All may be repeated, because a
 * SHOW checks the state first. `remote/starrocks/` has their SQL and carries them out.
 */
const sqlOperations = {
  addFollower: kind<AboutNode>({
    nameInErrors: 'adding the follower',
    worldAfter: (world, node) => withFrontend(world, node, 'FOLLOWER'),
  }),
  addObserver: kind<AboutNode>({
    nameInErrors: 'adding the observer',
    worldAfter: (world, node) => withFrontend(world, node, 'OBSERVER'),
  }),
  addBackend: kind<AboutNode>({
    nameInErrors: 'adding the BE',
    worldAfter: (world, { host, port }) => withBackend(world, newBackendRow(host, port)),
  }),
  addComputeNode: kind<AboutNode>({
    nameInErrors: 'adding the compute node',
    worldAfter: (world, { host, port }) => withBackend(world, newBackendRow(host, port, 'cn')),
  }),
  /**
   * Drops a follower, which must be stopped first: a dropped FE that still runs answers from old metadata (seen on a
   * real FE). Only in a cluster of two followers is the FE dropped first, and stopped right afterwards.
   */
  dropFollower: kind<AboutNode>({
    nameInErrors: 'dropping the follower',
    worldAfter: withoutFrontend,
  }),
  dropObserver: kind<AboutNode>({
    nameInErrors: 'dropping the observer',
    worldAfter: withoutFrontend,
  }),
  /** Drops a BE, which must hold no tablets. */
  dropBackend: kind<AboutNode>({ nameInErrors: 'dropping the BE', worldAfter: withoutBackend }),
  /** Drops a BE with its replicas, also the last one of a tablet. Only for a BE that a recovery could not compare. */
  abandonBackend: kind<AboutNode>({ nameInErrors: 'dropping the BE', worldAfter: withoutBackend }),
  /** Drops a compute node. It holds no tablets, so it needs no drain first. */
  dropComputeNode: kind<AboutNode>({
    nameInErrors: 'dropping the compute node',
    worldAfter: withoutBackend,
  }),
  /** The tablets move to the other BEs. A separate `dropBackend` removes the row when none is left. */
  decommissionBackend: kind<AboutNode>({
    nameInErrors: 'draining the BE',
    worldAfter: (world, node) => updateBackendRow(world, node, { system_decommissioned: true }),
  }),
  /**
   * Changes the address under which a BE is registered. It keeps its id and its tablets, and works once it starts
   * there.
   */
  moveBackend: kind<AboutNode & { readonly new_address: string }>({
    nameInErrors: 'registering the new address of the BE',
    worldAfter: withMovedBackend,
    statesIfCutOff: (world, { new_address, ...node }) => [
      updateBackendRow(world, node, {
        host: new_address,
        registered_host: `${IPV4_MAPPED_PREFIX}${new_address}`,
      }),
    ],
  }),
  cancelDecommission: kind<AboutNode>({
    nameInErrors: 'cancelling the drain of the BE',
    worldAfter: (world, node) => updateBackendRow(world, node, { system_decommissioned: false }),
  }),
  addToBlacklist: blacklistChange('blacklisting the node', id => ({
    backend_id: id,
    automatic: false,
  })),
  removeFromBlacklist: blacklistChange('ending the blacklisting of the node', () => null),
  /** Waits a limited time for the running loads to end, because a load keeps using the BEs that it began with. */
  awaitLoads: kind<{ readonly is_node_back?: true }>({
    nameInErrors: 'waiting for running loads',
    worldAfter: world => world,
  }),
  pauseLoads: kind<OnLoads>({
    nameInErrors: 'pausing routine loads',
    worldAfter: (world, { jobs }) => withLoadState(world, jobs, 'by-hand'),
  }),
  resumeLoads: kind<OnLoads>({
    nameInErrors: 'resuming routine loads',
    worldAfter: (world, { jobs }) => withLoadState(world, jobs, 'running'),
  }),
  /**
   * Makes this follower the leader, while the old leader keeps running. If that fails, the cluster elects one later.
   */
  transferLeader: kind<AboutNode>({
    nameInErrors: 'handing leadership over to',
    worldAfter: (world, { host }) => withNewLeader(world, host),
  }),
  /**
   * Makes this follower the leader through the FEs' journal, where `transferLeader` is not available. The process of the
   * old leader ends, and the statement lasts until Docker has started it again.
   */
  replaceLeader: kind<AboutNode>({
    nameInErrors: 'handing leadership over to',
    worldAfter: (world, { host }) => withNewLeader(world, host),
  }),
  /** Sets the tablet balancing settings on all running FEs. An FE that starts later has the values of its fe.conf. */
  setSwitches: kind<{ readonly switches: SettingsOverriddenForUpgrade }>({
    nameInErrors: 'changing tablet balancing',
    worldAfter: (world, { switches }) =>
      withSwitches(world, Object.keys(world.upgrade_overrides_by_fe), switches),
    // The statement changes one FE after another. If one is down, it fails with the others changed (seen on real FEs).
    statesIfCutOff: (world, { switches }) => {
      const addresses = Object.keys(world.upgrade_overrides_by_fe);
      return addresses
        .slice(1)
        .map((_, index) => withSwitches(world, addresses.slice(0, index + 1), switches));
    },
  }),
  /** Sets `checkpoint_only_on_leader` on all running FEs. The value of the FE that leads decides. */
  setImageWriter: kind<{ readonly only_leader: boolean }>({
    nameInErrors: 'choosing the FE that writes metadata images',
    worldAfter: (world, { only_leader }) =>
      withImageSetting(world, only_leader, Number.POSITIVE_INFINITY),
    statesIfCutOff: (world, { only_leader }) => [withImageSetting(world, only_leader, 1)],
  }),
  /** Sets the limit for full disks on all running FEs. An FE that starts later has it from the record `load-limit`. */
  setLoadLimit: kind<{ readonly limit: LoadLimit }>({
    nameInErrors: 'setting the limit for full disks',
    worldAfter: world => world,
  }),
  /** Creates the user of Prometheus, or gives it a new password. `writeMetricsLogin` must follow. */
  createMetricsUser: kind<object>({
    nameInErrors: 'creating the user of Prometheus',
    worldAfter: world => world,
  }),
  /** Gives partitions the versions that the BEs have. Only while the FE takes no writes. */
  raiseVersions: kind<{ readonly partitions: readonly LaggingPartition[] }>({
    nameInErrors: 'raising the versions of partitions',
    worldAfter: (world, { partitions }) => withRaisedVersions(world, partitions),
  }),
  /**
   * Lifts AUTO_INCREMENT counters above these ids, and makes the BEs forget the blocks of ids that they hold. StarRocks
   * refuses while any member is dead (OlapTable.sendDropAutoIncrementMapTask).
   */
  raiseCounters: kind<{ readonly counters: readonly IdCounter[] }>({
    nameInErrors: 'raising the AUTO_INCREMENT counters',
    worldAfter: world => world,
  }),
  /**
   * Makes the FE give out only ids above this one. If the FE asks a BE to create a tablet with an id that the BE has,
   * the BE keeps the old tablet with its rows (TabletManager::create_tablet).
   */
  skipCatalogIds: kind<{ readonly highest_id: number }>({
    nameInErrors: 'skipping the ids of lost tablets',
    worldAfter: world => world,
  }),
  /** The leader has one FE write the metadata to an image file, and hands that to all FEs. */
  createImage: kind<{ readonly phase: MetadataCheckpointPhase }>({
    nameInErrors: 'writing the metadata as an image',
    worldAfter: withImageOnLivingFrontends,
  }),
};

type Kinds = typeof sqlOperations;

export type SqlStatement =
  | SqlReconcilerStatement
  | {
      [Kind in keyof Kinds]: { readonly kind: Kind } & (Kinds[Kind] extends StatementKind<
        infer Fields
      >
        ? Fields
        : never);
    }[keyof Kinds];

const kinds: Readonly<Record<string, unknown>> = {
  ...sqlOperations,
  ...Object.fromEntries(sqlReconcilers.map(([, entry]) => [entry.kind, entry])),
};

export const SQL_STATEMENT_KINDS: readonly string[] = Object.keys(kinds);

export type BlacklistStatement = Extract<SqlStatement, OnBlacklists>;

export type LoadStatement = Extract<SqlStatement, OnLoads>;

export const sqlStatementDefinition = (statement: SqlStatement): StatementKind<SqlStatement> =>
  kinds[statement.kind] as StatementKind<SqlStatement>;

/**
 * Defines a statement that adds a BE to the FEs' blacklists, or removes it. Each FE changes its own list, so a broken
 * connection can leave only some of the lists changed.
 */
function blacklistChange(
  nameInErrors: string,
  entryFor: (id: string) => BlacklistEntry | null,
): StatementKind<OnBlacklists> {
  const withChangedLists = (world: World, node: AboutNode, frontends: readonly string[]): World => {
    const row = world.cluster.known
      ? world.cluster.value.backends.find(backend => isBackendAt(backend, node))
      : undefined;
    return row === undefined
      ? world
      : withBlacklistEntry(world, frontends, row.id, entryFor(row.id));
  };

  return {
    nameInErrors,
    worldAfter: (world, statement) => withChangedLists(world, statement, statement.frontends),
    statesIfCutOff: (world, statement) =>
      statement.frontends.length < 2
        ? []
        : [withChangedLists(world, statement, statement.frontends.slice(0, 1))],
  };
}

const withFrontend = (world: World, { host, port }: AboutNode, role: FrontendRow['role']): World =>
  updateClusterRows(world, ({ frontends }) =>
    frontends.some(row => row.host === host)
      ? {}
      : {
          frontends: [
            ...frontends,
            newFrontendRow(host, port, role, frontends[0]?.cluster_id ?? ''),
          ],
        },
  );

const withBackend = (world: World, added: BackendRow): World =>
  updateClusterRows(world, ({ backends }) => {
    const isRegistered = backends.some(row =>
      isBackendAt(row, { host: added.host, port: added.heartbeat_port }),
    );
    return isRegistered ? {} : { backends: [...backends, added] };
  });

function withoutFrontend(world: World, { host }: AboutNode): World {
  return updateClusterRows(world, rows => ({
    frontends: rows.frontends.filter(row => row.host !== host),
  }));
}

function withoutBackend(world: World, node: AboutNode): World {
  return updateClusterRows(world, rows => ({
    backends: rows.backends.filter(row => !isBackendAt(row, node)),
  }));
}

function withMovedBackend(
  world: World,
  { new_address, ...node }: AboutNode & { readonly new_address: string },
): World {
  return updateClusterRows(world, rows => ({
    backends: rows.backends.map(row => {
      const { registered_host: _, ...rest } = row;
      return isBackendAt(row, node) ? { ...rest, host: new_address } : row;
    }),
  }));
}

const withSwitches = (
  world: World,
  addresses: readonly string[],
  switches: SettingsOverriddenForUpgrade,
): World => ({
  ...world,
  upgrade_overrides_by_fe: {
    ...world.upgrade_overrides_by_fe,
    ...Object.fromEntries(addresses.map(address => [address, switches])),
  },
});

/** Returns the world in which the first `count` FEs that have the setting have this value. */
function withImageSetting(world: World, value: boolean, count: number): World {
  const changed = Object.keys(world.leader_writes_images_by_fe ?? {})
    .slice(0, count)
    .map(address => [address, value]);
  return {
    ...world,
    leader_writes_images_by_fe: {
      ...world.leader_writes_images_by_fe,
      ...Object.fromEntries(changed),
    },
  };
}

function withImageOnLivingFrontends(world: World): World {
  const frontends = world.cluster.known ? world.cluster.value.frontends : [];

  let after = withWriterOfNewImage(world);
  for (const { host } of frontends.filter(row => row.alive))
    after = updateMachine(after, host, machine =>
      updateFeData(machine, fe => withNewImage(fe, world)),
    );
  return after;
}

const withNewImage = (fe: FeData, { cluster }: World): FeData => ({
  ...fe,
  image_journal_id: Math.max(
    (fe.image_journal_id ?? 0) + 1,
    ...(cluster.known ? cluster.value.frontends.map(row => row.replayed_journal_id) : []),
  ),
  ...(fe.shared_data && { storage_image_journal_id: (fe.storage_image_journal_id ?? 0) + 1 }),
});
