import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { capitalize } from '#compiler/diagnostics/message-text.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { groupBy } from '../../base/group-by.ts';
import { whyCannotBlacklist } from '../rules/blacklist.ts';
import { blacklistOfFrontend } from '../world/blacklists.ts';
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
import { isDown, isDownOrDead, isServing } from '../world/node-state.ts';
import { type Operation, runsReleaseAtLeast } from '../world/operation.ts';
import { nodeNounOf } from '../world/placement.ts';
import { type Quorum, quorumOf } from '../world/quorum.ts';
import { tablesBelowDefaultReplicas } from '../world/replica-counts.ts';
import { replicasToKeepUp, tablesWithAtMostReplicas } from '../world/replica-map.ts';
import { stoppedNodes } from '../world/step.ts';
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

/** Returns one impact for each wave, computed from the world at the start of that wave. */
export const availabilityImpactPerWave = (
  desired: ClusterJson,
  { waves }: Pick<Plan, 'waves'>,
): WaveAvailabilityImpact[] => {
  const [first] = waves;
  if (first === undefined) return [];
  const wasDown = new Set(nodesAway(readOnlyView(desired, first.worldBefore), new Set()));
  return waves.map(wave => impactOfWave(readOnlyView(desired, wave.worldBefore), wave, wasDown));
};

/** The cluster does not miss a BE that holds no tablets. */
const holdingBackends = (v: ClusterView): BeNode[] =>
  allBackends(v).filter(node => node.row !== null && !holdsNoTablets(node));

/** Returns `address/service` of the members that are down, or that `stops` names. */
const nodesAway = (v: ClusterView, stops: ReadonlySet<string>): string[] =>
  [...allFrontends(v), ...holdingBackends(v)]
    .filter(node => node.row !== null && (stops.has(node.key) || isDownOrDead(node) || !node.row.alive))
    .map(node => node.key);

/** A follower that is dropped before it stops takes no vote with it. `transferLeader` before the drop stops nothing. */
function quorumAfterFirstDrops(v: ClusterView, { steps }: ParallelStepWave): Quorum {
  const dropped = steps.flatMap(({ operations }) => {
    if (stoppedNodes(operations).size === 0) return [];
    const first = operations.find(one => one.kind !== 'sql' || one.statement.kind !== 'transferLeader');
    return first?.kind === 'sql' && first.statement.kind === 'dropFollower' ? first.statement.host : [];
  });
  return quorumOf(v).afterDropOf(dropped);
}

/** @param wasDown the nodes that were down before the plan began */
function impactOfWave(v: ClusterView, wave: ParallelStepWave, wasDown: ReadonlySet<string>): WaveAvailabilityImpact {
  const operations = wave.steps.flatMap(step => step.operations);
  const stops = stoppedNodes(operations);
  const holding = holdingBackends(v);
  const gone = new Set(nodesAway(v, stops));
  const clients = clientEffects(v, operations);
  if (v.rows === null) return { down: [...gone], quorum: null, replicas: null, next_failure: null, clients };
  const rest = quorumAfterFirstDrops(v, wave).without(...allFrontends(v).filter(node => stops.has(node.key)));
  const quorum = { up: rest.votersWith('serving').length, needed: rest.needed, all: rest.voters.length };
  const { all, ...named } = fewestReplicas(v);
  const absent = allBackends(v).filter(node => gone.has(node.key));
  // The gate reads where the replicas are, and lets no BE stop that a tablet needs for its majority.
  const isChecked = wave.steps.some(({ gates }) => gates.some(({ kind }) => kind === 'replicas-without'));
  const isSpared = isChecked && absent.some(node => !isDown(node) && stops.has(node.key));
  const keptIfHealthy = Math.max(
    isSpared ? replicasToKeepUp({ is_internal: false, wanted_replicas: all }) : 0,
    all - replicasAtMostOn(absent, holding, all),
  );
  const kept = tabletsLosingQuorum(v, stops).reduce(
    (least, { complete_backend_ids: ids }) =>
      Math.min(least, ids.filter(id => absent.every(({ row }) => row?.id !== id)).length),
    keptIfHealthy,
  );
  const replicas = { away: absent.length, allowed: maxBackendsUnavailable(v.desired), all, left: kept, ...named };
  const machines = groupBy(
    holding.filter(node => !gone.has(node.key)),
    node => node.host.address,
  );
  const [largest = []] = [...machines.values()].sort((a, b) => b.length - a.length);
  const then = Math.max(0, kept - replicasAtMostOn(largest, holding, all));
  const next_failure = gone.size === 0 ? null : nextFailure(quorum, replicas, then);
  const keepsQuorum = quorum.up >= quorum.needed;
  const isRoutine =
    keepsQuorum &&
    rest.voters.every(({ node }) => node === null || gone.has(node.key) || isServing(node)) &&
    (absent.length === 0 || then > 0) &&
    [...gone].every(key => !wasDown.has(key)) &&
    wave.steps.every(({ action }) => action !== 'stop');
  const stopsLeader = allFrontends(v).some(node => stops.has(node.key) && node.host.address === v.rows?.leader);
  return {
    down: [...gone],
    quorum,
    replicas,
    next_failure,
    ...(next_failure !== null && isRoutine && { is_routine: true }),
    // Without a quorum, no FE takes over, and `next_failure` says so.
    clients: stopsLeader && keepsQuorum ? [LEADER_CHANGE_WARNING, ...clients] : clients,
  };
}

/** Returns the lowest replica count of any partition that was read, or else of new tables. */
function fewestReplicas({ desired, world }: ClusterView): {
  readonly all: number;
  readonly tables?: readonly string[];
} {
  const few = world.table_replication.known ? tablesBelowDefaultReplicas(desired, world.table_replication.value) : [];
  const all = few.reduce((least, table) => Math.min(least, table.fewest_replicas), desired.default_replication_num);
  return few.length === 0 ? { all } : { all, tables: tablesWithAtMostReplicas(few, all) };
}

/**
 * Returns how many replicas of one tablet these BEs can have. StarRocks puts replicas on different machines if there are
 * enough. Locations do not count, because older and colocated tables ignore them.
 */
const replicasAtMostOn = (nodes: readonly BeNode[], holding: readonly BeNode[], all: number): number =>
  countMachines(holding) >= all ? countMachines(nodes) : nodes.length;

/**
 * Returns a sentence about what is unavailable now or after one more failure; null if nothing is.
 * @param then replicas that remain in the worst case after one more machine fails
 */
function nextFailure(
  quorum: NonNullable<WaveAvailabilityImpact['quorum']>,
  { away, left, all }: NonNullable<WaveAvailabilityImpact['replicas']>,
  then: number,
): string | null {
  const leaderless = quorum.up < quorum.needed;
  const fe = !leaderless && quorum.up - 1 < quorum.needed && quorum.up < quorum.all;
  const unread = away > 0 && left === 0;
  const writes = away > 0 && all - then > maxBackendsDown(all);
  const says = [
    ...(leaderless ? ['there is no leader until the quorum is back'] : []),
    ...(unread ? ['tablets with all their replicas on these BEs cannot be read'] : []),
    ...(fe ? ['if one more FE fails, there is no leader until one is back'] : []),
    ...(unread
      ? []
      : away > 0 && then === 0
        ? ['if one more BE fails, some tablets may have no replica to read']
        : writes
          ? [`if one more BE fails, writes may stop for tablets with ${then} of ${all} replicas left`]
          : []),
  ];
  if (says.length === 0) return null;
  const text = says.join(', and ');
  return `${capitalize(text)}.`;
}

/** Returns one sentence for each thing that clients notice during these operations. */
function clientEffects(v: ClusterView, operations: readonly Operation[]): string[] {
  const stopped = stoppedNodes(operations);
  const cut = stoppedNodes(operations.filter(operation => !('graceful' in operation)));
  const frontends = allFrontends(v).filter(node => stopped.has(node.key) && !isDown(node));
  const backends = backendsAcceptingTablets(v, []);
  const all = countMachines(backends);
  const left = countMachines(backends.filter(node => !stopped.has(node.key)));
  const needed = v.desired.default_replication_num;
  return [
    ...(left < needed && left < all
      ? [`CREATE TABLE fails while only ${left} of ${all} machines run a BE: a table needs ${needed}.`]
      : []),
    ...new Set(allBackends(v).flatMap(node => (stopped.has(node.key) && isServing(node) ? cutOffWrites(v, node) : []))),
    ...(frontends.some(node => cut.has(node.key)) ? ['Queries that run on an FE are cut off when it stops.'] : []),
  ];
}

/** Returns a sentence for each reason why clients may notice the stop of this BE. */
function cutOffWrites(v: ClusterView, node: BeNode): string[] {
  if (v.desired.shared_data !== undefined) return [SHARED_DATA_WRITES_WARNING];
  const noun = nodeNounOf(node.service.name);
  const why = whyCannotBlacklist(v, node);
  if (why !== null)
    return [`Writes can fail when a ${noun} stops. The run cannot take it out of service first: ${why}.`];
  if (v.world.blacklists_by_fe === undefined) return [];
  const unread = allFrontends(v).filter(
    fe =>
      fe.row?.alive === true && fe.answersRequests !== false && blacklistOfFrontend(v.world, fe.host.address) === null,
  );
  return [
    ...unread.map(
      ({ host }) => `Writes through the FE ${host.address} can fail when a ${noun} stops: this run cannot ask that FE.`,
    ),
    ...(runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.beAwaitsHeartbeat)
      ? []
      : [
          `Before StarRocks ${FIRST_RELEASE_BY_FEATURE.beAwaitsHeartbeat}, a ${noun} stops before the leader knows: writes can pause or fail then.`,
        ]),
  ];
}

/**
 * Counts the machines of these BEs, because StarRocks puts each replica of a tablet on another machine
 * (NodeSelector.chooseNodesNoLocReq).
 */
const countMachines = (backends: readonly BeNode[]): number => new Set(backends.map(node => node.host.address)).size;

const LEADER_CHANGE_WARNING = 'Writes and DDL pause for a few seconds while the FEs elect a new leader.';

/** The node that owns a tablet's shard writes it, whether or not it is on a blacklist (OlapTableSink.createLocation). */
const SHARED_DATA_WRITES_WARNING =
  'Writes can fail when a compute node stops, and until StarRocks has given its tablets to other nodes.';
