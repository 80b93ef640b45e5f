import type { Backend, ClusterState } from './cluster-state.ts';
import type { FeConfig } from './fe-config.ts';
import { tablesHeldOn } from './held-drains.ts';
import { assignTablets } from './stored-tablets.ts';
import { repairedTables } from './written-tables.ts';

/**
 * Number of tablets in the cluster (STANDIN_TABLETS), with three replicas each if there are three BEs. The stand-in
 * stores only numbers: a BE holds at most one replica of a tablet, so at most this many.
 */
export const total = Number(process.env['STANDIN_TABLETS'] ?? '30');
const movesPerRound = Math.max(1, Math.ceil(total / 4));

/** Without the shop, these tablets are those of `_statistics_`. */
export const hasShop = process.env['STANDIN_TABLES'] !== 'none';

const holdsReplicas = (be: Backend): boolean =>
  be.kind === 'backend' && be.alive && !be.decommissioned;

/** Whether this BE could take a replica of some tablet. */
export const hasRoom = (be: Backend): boolean => holdsReplicas(be) && be.tablets < total;

/** A tablet has at most one replica on a machine, even on one with several BEs (NodeSelector.chooseNodesNoLocReq). */
const countMachines = (backends: readonly Backend[]): number =>
  new Set(backends.map(({ host }) => host)).size;

/** How many replicas each should have: three, or one on each machine with a BE, until a client says another number. */
export const mainReplicas = ({ backends, replication_num = 3 }: ClusterState): number =>
  Math.min(replication_num, countMachines(backends.filter(be => be.kind === 'backend')));

export interface Tablets {
  readonly tablets: number;
  readonly replicas: number;
  readonly unhealthy: number;
}

export function countTablets(state: ClusterState): Tablets {
  // Tablets on object storage have no replicas (StatisticProcDir.java).
  if (state.run_mode === 'shared_data')
    return { tablets: state.stored_tablets, replicas: 0, unhealthy: 0 };
  // The replicas of a dead BE count until it is gone (TabletChecker.isReplicaBackendDead).
  const whole = sum(
    state.backends.filter(be => be.kind === 'backend' && !be.gone && !be.decommissioned),
  );
  const replicas = sum(state.backends);
  const wanted = total * mainReplicas(state);
  return replicas === 0
    ? { tablets: 0, replicas: 0, unhealthy: 0 }
    : { tablets: total, replicas, unhealthy: Math.min(total, Math.max(0, wanted - whole)) };
}

/**
 * Runs one round of the tablet scheduler on the leader: clones missing replicas, moves replicas away from
 * decommissioned BEs and from BEs that were dead for longer than the repair delay, balances, and removes the rows of
 * drained BEs.
 *
 * @param repaired ids of the BEs whose replicas get the rows that they lack
 */
export function moveTablets(
  state: ClusterState,
  config: FeConfig,
  repaired: readonly number[],
): ClusterState {
  const moved =
    state.run_mode === 'shared_data' ? assignTablets(state, total) : copyTablets(state, config);
  const held = state.backends.flatMap(be => tablesHeldOn(state, config, be));
  const keep = config.get('drop_backend_after_decommission') !== 'true';
  return {
    ...moved,
    ...(cloning(config) &&
      state.databases !== undefined && { databases: repairedTables(state, repaired, held) }),
    backends: moved.backends.filter(be => keep || !be.decommissioned || be.tablets > 0),
  };
}

function copyTablets(state: ClusterState, config: FeConfig): ClusterState {
  const counts = new Map(state.backends.map(be => [be.id, be.tablets]));
  const hosts = state.backends.filter(holdsReplicas);
  const byMachines = Math.min(3, countMachines(hosts));
  const { most_replicas_by_machines: mostSoFar = 0 } = state;
  if (cloning(config) && hosts.length > 0) {
    const leaving = state.backends.filter(
      be => be.tablets > 0 && (be.gone || (be.decommissioned && be.alive)),
    );
    const wanted = total * Math.min(state.replication_num ?? 3, countMachines(hosts));
    // A BE that is down for a moment keeps its replicas, so those of the others are no surplus.
    const keepers = state.backends.filter(
      be => be.kind === 'backend' && !be.gone && !be.decommissioned,
    );
    const kept = total * Math.min(state.replication_num ?? 3, countMachines(keepers));
    if (state.replication_num !== undefined)
      forget(counts, [...leaving, ...hosts], sum(state.backends) - kept);
    // StarRocks lowers the replicas of its own tables to the BEs that stay (getSystemTableExpectedReplicationNum).
    else if (!hasShop)
      forget(
        counts,
        leaving.filter(be => be.alive),
        sum(state.backends) - wanted,
      );
    for (const be of leaving) {
      const stay = Math.max(strandedOn(state, be), tablesHeldOn(state, config, be).length);
      move(counts, [be], hosts, Math.min(movesPerRound, be.tablets - stay));
    }
    const missing = wanted - [...counts.values()].reduce((a, b) => a + b, 0);
    // No real table asks for more replicas because a machine has joined, so this one must not lack them meanwhile.
    const isNew =
      sum(state.backends) === 0 || (state.replication_num === undefined && byMachines > mostSoFar);
    place(counts, hosts, isNew ? missing : Math.min(missing, movesPerRound));
    if (balances(config)) balance(counts, hosts);
  }
  const backends = state.backends.map(be => ({ ...be, tablets: counts.get(be.id) ?? be.tablets }));
  return { ...state, backends, most_replicas_by_machines: Math.max(mostSoFar, byMachines) };
}

/** Counts the tables of clients whose only replica is on this dead BE. Nobody can copy them, so its drain never ends. */
const strandedOn = ({ databases = {} }: ClusterState, { id, alive }: Backend): number =>
  Object.values(databases)
    .flatMap(tables => Object.values(tables))
    .filter(({ backends }) => !alive && backends.length === 1 && backends[0] === id).length;

const sum = (backends: readonly Backend[]): number =>
  backends.reduce((all, be) => all + be.tablets, 0);

const cloning = (config: FeConfig): boolean =>
  config.get('tablet_sched_max_scheduling_tablets') !== '0';

const balances = (config: FeConfig): boolean =>
  config.get('tablet_sched_disable_balance') !== 'true' &&
  config.get('tablet_sched_max_balancing_tablets') !== '0';

/** Counts the replicas that the leader has yet to move to the BEs that have fewer than the average. */
export function countTabletsToBalance(state: ClusterState, config: FeConfig): number {
  if (state.run_mode === 'shared_data' || !cloning(config) || !balances(config)) return 0;

  const hosts = state.backends.filter(holdsReplicas);
  const average = sum(hosts) / hosts.length;
  const count = (of: (be: Backend) => number): number =>
    hosts.reduce((all, be) => all + Math.max(0, of(be)), 0);
  return Math.min(
    count(be => Math.floor(be.tablets - average)),
    count(be => Math.floor(average) - be.tablets),
  );
}

type Counts = Map<number, number>;

function emptiest(counts: Counts, hosts: readonly Backend[]): Backend | undefined {
  const room = hosts.filter(be => (counts.get(be.id) ?? 0) < total);
  return room.sort((a, b) => (counts.get(a.id) ?? 0) - (counts.get(b.id) ?? 0))[0];
}

function place(counts: Counts, hosts: readonly Backend[], replicas: number): void {
  for (let i = 0; i < replicas; i++) {
    const target = emptiest(counts, hosts);
    if (target === undefined) return;
    counts.set(target.id, (counts.get(target.id) ?? 0) + 1);
  }
}

/** Deletes replicas that nobody wants any more, those of the first BEs first. */
function forget(counts: Counts, from: readonly Backend[], surplus: number): void {
  let left = Math.max(0, surplus);
  for (const { id } of from) {
    const held = counts.get(id) ?? 0;
    counts.set(id, Math.max(0, held - left));
    left = Math.max(0, left - held);
  }
}

function move(
  counts: Counts,
  from: readonly Backend[],
  to: readonly Backend[],
  limit: number,
): void {
  for (const be of from) {
    for (let i = 0; i < limit && (counts.get(be.id) ?? 0) > 0; i++) {
      if (emptiest(counts, to) === undefined) return;
      place(counts, to, 1);
      counts.set(be.id, (counts.get(be.id) ?? 0) - 1);
    }
  }
}

function balance(counts: Counts, hosts: readonly Backend[]): void {
  const average = hosts.reduce((all, be) => all + (counts.get(be.id) ?? 0), 0) / hosts.length;
  for (const be of hosts) {
    const excess = Math.floor((counts.get(be.id) ?? 0) - average);
    const others = hosts.filter(other => (counts.get(other.id) ?? 0) < Math.floor(average));
    move(counts, [be], others, Math.min(excess, movesPerRound));
  }
}
