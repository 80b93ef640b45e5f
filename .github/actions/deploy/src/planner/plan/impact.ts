import { capitalize } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { whyCannotBlacklist } from '../rules/restarts/blacklist.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  holdsNoTablets,
  readOnlyView,
} from '../world/cluster-view.ts';
import { backendsAcceptingTablets } from '../world/gates/giving-up-replicas.ts';
import { tabletsLosingQuorum } from '../world/gates/needed-replicas.ts';
import { maxBackendsDown, maxBackendsUnavailable } from '../world/gates/stopping-backends.ts';
import { memoize } from '../world/memoize.ts';
import { blacklistOfFrontend } from '../world/nodes/blacklists.ts';
import { isDown, isDownOrDead, isServing } from '../world/nodes/node-state.ts';
import { nodeNounOf } from '../world/nodes/placement.ts';
import { type Quorum, quorumOf } from '../world/nodes/quorum.ts';
import { type Operation, runsReleaseAtLeast } from '../world/operation.ts';
import { allTablesBelowDefault } from '../world/replicas/replica-counts.ts';
import { replicasToKeepUp, tablesWithAtMostReplicas } from '../world/replicas/replica-map.ts';
import { stoppedNodes } from '../world/step.ts';
import type { World } from '../world/world.ts';
import type { ParallelStepWave, Plan } from './plan.ts';

/** The nodes that are down during a wave, and the quorum and replicas that remain. */
export interface WaveAvailabilityImpact {
  /** `address/service` of each node that is down. */
  readonly down: readonly string[];
  /** Followers that stay up, how many a majority needs, and how many there are; null before a cluster exists. */
  readonly quorum: { readonly up: number; readonly needed: number; readonly all: number } | null;
  /** BEs that are down, how many may be, and how many replicas of a tablet remain in the worst case. */
  readonly replicas: {
    readonly away: number;
    readonly allowed: number;
    readonly left: number;
    readonly all: number;
    /** The tables that `left` and `all` are about; absent if no table has fewer replicas than the default. */
    readonly tables?: readonly string[];
  } | null;
  /** One sentence about what is unavailable now or after one more failure; null if nothing is. */
  readonly next_failure: string | null;
  /**
   * Set if `next_failure` is true of every rolling restart: the cluster had all its nodes, gets them back, and loses
   * neither its quorum now nor a last replica with the next failure. It is then a detail, and otherwise a warning.
   */
  readonly is_routine?: true;
  /** One sentence for each thing that clients notice during the wave. */
  readonly clients: readonly string[];
}

/** Whether a wave takes the quorum, or the last replica of tables with the default number of replicas. */
export const isOutage = ({ quorum, replicas }: WaveAvailabilityImpact): boolean =>
  (quorum !== null && quorum.up < quorum.needed) ||
  (replicas !== null && replicas.away > 0 && replicas.left === 0 && replicas.tables === undefined);

/** Returns one impact for each wave, computed from the world at the start of that wave. */
export function availabilityImpactPerWave(
  desired: ClusterJson,
  { waves }: Pick<Plan, 'waves'>,
): WaveAvailabilityImpact[] {
  const [firstWave] = waves;
  if (firstWave === undefined) return [];

  // A rollout over hundreds of BEs has hundreds of waves. They share one view, and all that is computed from it.
  const viewOf = memoize((world: World) => readOnlyView(desired, world));

  const downBeforePlan = new Set(keysOfNodesAway(viewOf(firstWave.worldBefore), new Set()));
  return waves.map(wave =>
    impactOfWave(viewOf(wave.worldBeforeRollout ?? wave.worldBefore), wave, downBeforePlan),
  );
}

type QuorumImpact = NonNullable<WaveAvailabilityImpact['quorum']>;
type ReplicaImpact = NonNullable<WaveAvailabilityImpact['replicas']>;

/** The cluster does not miss a BE that holds no tablets. */
const backendsWithTablets = memoize((view: ClusterView): readonly BeNode[] =>
  allBackends(view).filter(node => node.row !== null && !holdsNoTablets(node)),
);

/** The BEs with tablets of each machine, beginning with the machine that has the most. */
const backendsByMachine = memoize((view: ClusterView): readonly (readonly BeNode[])[] => {
  const groups = Map.groupBy(backendsWithTablets(view), node => node.host.address);
  return [...groups.values()].sort((a, b) => b.length - a.length);
});

/** Returns `address/service` of the members that are down, or that `stoppedKeys` names. */
const keysOfNodesAway = (view: ClusterView, stoppedKeys: ReadonlySet<string>): string[] =>
  [...allFrontends(view), ...backendsWithTablets(view)]
    .filter(
      node =>
        node.row !== null && (stoppedKeys.has(node.key) || isDownOrDead(node) || !node.row.alive),
    )
    .map(node => node.key);

/** A follower that is dropped before it stops takes no vote with it. `transferLeader` before the drop stops nothing. */
function quorumAfterFirstDrops(view: ClusterView, { steps }: ParallelStepWave): Quorum {
  const droppedHosts = steps.flatMap(({ operations }) => {
    if (stoppedNodes(operations).size === 0) return [];

    const first = operations.find(
      operation => operation.kind !== 'sql' || operation.statement.kind !== 'transferLeader',
    );
    return first?.kind === 'sql' && first.statement.kind === 'dropFollower'
      ? first.statement.host
      : [];
  });

  return quorumOf(view).afterDropOf(droppedHosts);
}

/** @param downBeforePlan the keys of the nodes that were down before the plan began */
function impactOfWave(
  view: ClusterView,
  wave: ParallelStepWave,
  downBeforePlan: ReadonlySet<string>,
): WaveAvailabilityImpact {
  const operations = wave.steps.flatMap(step => step.operations);
  const stoppedKeys = stoppedNodes(operations);
  const awayKeys = new Set(keysOfNodesAway(view, stoppedKeys));
  const clients = clientEffects(view, operations);
  if (view.rows === null)
    return { down: [...awayKeys], quorum: null, replicas: null, next_failure: null, clients };

  const stoppedFrontends = allFrontends(view).filter(node => stoppedKeys.has(node.key));
  const quorumLeft = quorumAfterFirstDrops(view, wave).without(...stoppedFrontends);
  const quorum = {
    up: quorumLeft.votersWith('serving').length,
    needed: quorumLeft.needed,
    all: quorumLeft.voters.length,
  };
  const keepsQuorum = quorum.up >= quorum.needed;

  const replicas = replicasDuringWave(view, wave, stoppedKeys, awayKeys);
  const replicasAfterFailure = replicasAfterOneMoreFailure(view, replicas, awayKeys);
  const next_failure =
    awayKeys.size === 0 ? null : describeNextFailure(quorum, replicas, replicasAfterFailure);

  const otherVotersServe = quorumLeft.voters.every(
    ({ node }) => node === null || awayKeys.has(node.key) || isServing(node),
  );
  const keepsLastReplica = replicas.away === 0 || replicasAfterFailure > 0;
  const hadAllNodes = awayKeys.isDisjointFrom(downBeforePlan);
  const getsNodesBack = wave.steps.every(({ action }) => action !== 'stop');
  const isRoutine =
    keepsQuorum && otherVotersServe && keepsLastReplica && hadAllNodes && getsNodesBack;

  const stopsLeader = stoppedFrontends.some(node => node.host.address === view.rows?.leader);
  return {
    down: [...awayKeys],
    quorum,
    replicas,
    next_failure,
    ...(next_failure !== null && isRoutine && { is_routine: true }),
    // Without a quorum, no FE takes over, and `next_failure` says so.
    clients: stopsLeader && keepsQuorum ? [LEADER_CHANGE_WARNING, ...clients] : clients,
  };
}

/**
 * Returns how many replicas of a tablet remain during the wave, in the worst case.
 * @param stoppedKeys the nodes that the wave stops
 * @param awayKeys the members among them, and those that are down anyway
 */
function replicasDuringWave(
  view: ClusterView,
  wave: ParallelStepWave,
  stoppedKeys: ReadonlySet<string>,
  awayKeys: ReadonlySet<string>,
): ReplicaImpact {
  const { all, ...namedTables } = fewestReplicas(view);
  const awayBackends = allBackends(view).filter(node => awayKeys.has(node.key));

  // The gate reads where the replicas are, and lets no BE stop that a tablet needs for its majority.
  const hasReplicaGate = wave.steps.some(({ gates }) =>
    gates.some(({ kind }) => kind === 'replicas-without'),
  );
  const gateKeepsMajority =
    hasReplicaGate && awayBackends.some(node => !isDown(node) && stoppedKeys.has(node.key));
  const leftIfHealthy = Math.max(
    gateKeepsMajority ? replicasToKeepUp({ is_internal: false, wanted_replicas: all }) : 0,
    all - mostReplicasOn(view, awayBackends, all),
  );

  // An unhealthy tablet has fewer replicas to begin with.
  let left = leftIfHealthy;
  for (const { complete_backend_ids } of tabletsLosingQuorum(view, stoppedKeys)) {
    const remainingIds = complete_backend_ids.filter(id =>
      awayBackends.every(({ row }) => row?.id !== id),
    );
    left = Math.min(left, remainingIds.length);
  }

  return {
    away: awayBackends.length,
    allowed: maxBackendsUnavailable(view.desired),
    all,
    left,
    ...namedTables,
  };
}

/** Returns how many replicas of a tablet remain if the machine with the most BEs fails during the wave. */
function replicasAfterOneMoreFailure(
  view: ClusterView,
  { left, all }: ReplicaImpact,
  awayKeys: ReadonlySet<string>,
): number {
  let onLargestMachine: readonly BeNode[] = [];
  for (const backends of backendsByMachine(view)) {
    if (backends.length <= onLargestMachine.length) break;

    const remaining = backends.filter(node => !awayKeys.has(node.key));
    if (remaining.length > onLargestMachine.length) onLargestMachine = remaining;
  }

  return Math.max(0, left - mostReplicasOn(view, onLargestMachine, all));
}

/** Returns the lowest replica count of any partition that was read, or else of new tables. */
function fewestReplicas({ desired, world }: ClusterView): Pick<ReplicaImpact, 'all' | 'tables'> {
  const replication = world.table_replication;
  const tablesBelowDefault = replication.known
    ? allTablesBelowDefault(desired, replication.value)
    : [];

  const all = tablesBelowDefault.reduce(
    (fewest, table) => Math.min(fewest, table.fewest_replicas),
    desired.default_replication_num,
  );
  return tablesBelowDefault.length === 0
    ? { all }
    : { all, tables: tablesWithAtMostReplicas(tablesBelowDefault, all) };
}

/**
 * Returns how many replicas of one tablet these BEs can have. StarRocks puts replicas on different machines if there are
 * enough. Locations do not count, because older and colocated tables ignore them.
 */
const mostReplicasOn = (
  view: ClusterView,
  backends: readonly BeNode[],
  replicaCount: number,
): number =>
  backendsByMachine(view).length >= replicaCount ? countMachines(backends) : backends.length;

/**
 * Returns a sentence about what is unavailable now or after one more failure; null if nothing is.
 * @param replicasAfterFailure replicas that remain in the worst case after one more machine fails
 */
function describeNextFailure(
  quorum: QuorumImpact,
  { away, left, all }: ReplicaImpact,
  replicasAfterFailure: number,
): string | null {
  const clauses: string[] = [];

  // Unavailable during the wave.
  const isLeaderless = quorum.up < quorum.needed;
  const hasUnreadableTablets = away > 0 && left === 0;
  if (isLeaderless) clauses.push('there is no leader until the quorum is back');
  if (hasUnreadableTablets)
    clauses.push('tablets with all their replicas on these BEs cannot be read');

  // Unavailable after one more failure.
  const hasLostSpareVote = !isLeaderless && quorum.up - 1 < quorum.needed && quorum.up < quorum.all;
  if (hasLostSpareVote) clauses.push('if one more FE fails, there is no leader until one is back');
  if (away > 0 && !hasUnreadableTablets) {
    if (replicasAfterFailure === 0)
      clauses.push('if one more BE fails, some tablets may have no replica to read');
    else if (all - replicasAfterFailure > maxBackendsDown(all))
      clauses.push(
        `if one more BE fails, writes may stop for tablets with ${replicasAfterFailure} of ${all} replicas left`,
      );
  }

  return clauses.length === 0 ? null : `${capitalize(clauses.join(', and '))}.`;
}

/** The BEs that can take the tablets of a new table, for each machine that has one. */
const acceptingBackendsByMachine = memoize((view: ClusterView): readonly (readonly BeNode[])[] => [
  ...Map.groupBy(backendsAcceptingTablets(view, []), node => node.host.address).values(),
]);

/** Returns one sentence for each thing that clients notice during these operations. */
function clientEffects(view: ClusterView, operations: readonly Operation[]): string[] {
  const stoppedKeys = stoppedNodes(operations);
  if (stoppedKeys.size === 0) return [];

  const effects: string[] = [];

  const machines = acceptingBackendsByMachine(view);
  const machinesBefore = machines.length;
  const machinesLeft = machines.filter(backends =>
    backends.some(node => !stoppedKeys.has(node.key)),
  ).length;
  const machinesNeeded = view.desired.default_replication_num;
  if (machinesLeft < machinesNeeded && machinesLeft < machinesBefore)
    effects.push(
      `CREATE TABLE fails while only ${machinesLeft} of ${machinesBefore} machines run a BE: a table needs ${machinesNeeded}.`,
    );

  const stoppedBackends = allBackends(view).filter(
    node => stoppedKeys.has(node.key) && isServing(node),
  );
  effects.push(...new Set(stoppedBackends.flatMap(backend => effectsOnWrites(view, backend))));

  const stoppedFrontends = allFrontends(view).filter(
    node => stoppedKeys.has(node.key) && !isDown(node),
  );
  const abruptlyStoppedKeys = stoppedNodes(
    operations.filter(operation => !('graceful' in operation)),
  );
  if (stoppedFrontends.some(node => abruptlyStoppedKeys.has(node.key)))
    effects.push('Queries that run on an FE are cut off when it stops.');

  return effects;
}

/** Returns a sentence for each reason why clients may notice the stop of this BE. */
function effectsOnWrites(view: ClusterView, backend: BeNode): string[] {
  if (view.desired.shared_data !== undefined) return [SHARED_DATA_WRITES_WARNING];

  const noun = nodeNounOf(backend.service.name);
  const obstacle = whyCannotBlacklist(view, backend);
  if (obstacle !== null)
    return [
      `Writes can fail when a ${noun} stops. The run cannot take it out of service first: ${obstacle}.`,
    ];
  if (view.world.blacklists_by_fe === undefined) return [];

  const frontendsWithUnreadBlacklist = allFrontends(view).filter(
    frontend =>
      frontend.row?.alive === true &&
      frontend.answersRequests !== false &&
      blacklistOfFrontend(view.world, frontend.host.address) === null,
  );
  const effects = frontendsWithUnreadBlacklist.map(
    ({ host }) =>
      `Writes through the FE ${host.address} can fail when a ${noun} stops: this run cannot ask that FE.`,
  );

  const { beAwaitsHeartbeat } = FIRST_RELEASE_BY_FEATURE;
  if (!runsReleaseAtLeast(backend, beAwaitsHeartbeat))
    effects.push(
      `Before StarRocks ${beAwaitsHeartbeat}, a ${noun} stops before the leader knows: writes can pause or fail then.`,
    );

  return effects;
}

/**
 * Counts the machines of these BEs, because StarRocks puts each replica of a tablet on another machine
 * (NodeSelector.chooseNodesNoLocReq).
 */
const countMachines = (backends: readonly BeNode[]): number =>
  new Set(backends.map(node => node.host.address)).size;

const LEADER_CHANGE_WARNING =
  'Writes and DDL pause for a few seconds while the FEs elect a new leader.';

/** The node that owns a tablet's shard writes it, whether or not it is on a blacklist (OlapTableSink.createLocation). */
const SHARED_DATA_WRITES_WARNING =
  'Writes can fail when a compute node stops, and until StarRocks has given its tablets to other nodes.';
