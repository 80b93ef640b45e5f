import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import type { BeNode } from '../../../planner/world/cluster-view.ts';
import {
  type ClusterStatusRows,
  isBackendAt,
  type TableWithTooManyReplicas,
} from '../../../planner/world/status-rows.ts';
import type { UnhealthyTablet } from '../../../planner/world/unhealthy-tablets.ts';
import { findReachedMachine, type World } from '../../../planner/world/world.ts';
import type { LowReplicaTables } from '../survey-types.ts';
import {
  countTabletsAtRiskByBe,
  findOtherReplicas,
  findTablesDefinedWithFewReplicas,
  findTablesWithLowReplicaPartitions,
  findTablesWithTooManyReplicas,
  readTabletCloneError,
  readUnhealthyTablets,
} from '../table-replicas.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** Reads how many replicas tables have, and the health of their tablets. */
export class LiveReplicas {
  readonly #access: ClusterAccess;
  /**
   * The cached list of tables that have more replicas than there will be BEs after this deploy; null until it is read.
   */
  #tablesNeedingMoreBes: readonly TableWithTooManyReplicas[] | null = null;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /**
   * Adds facts about table replicas to the cluster's state. They need one statement for every table, so they are read
   * only while a BE has lost some of its data, and once if a BE is to be removed.
   */
  async withTableFacts(cluster: World['cluster'], machines: World['hosts']): Promise<World['cluster']> {
    if (!cluster.known) return cluster;
    const { backends, leader, answering_fe } = cluster.value;
    const asks = this.#access.frontends();
    const ask = asks.find(({ address }) => address === leader) ?? asks.find(({ address }) => address === answering_fe);
    if (ask === undefined) return cluster;
    const declared = this.#access.desired.hosts.flatMap(({ address: host, be }) =>
      be.map(({ name, index, ports }) => ({ host, name, index, port: ports.heartbeat_service_port })),
    );
    const lacking = declared.flatMap(be => {
      const isLost = findReachedMachine(machines, be.host)?.be[be.name]?.lost_folders !== undefined;
      return isLost ? backends.filter(row => isBackendAt(row, be)).map(({ id }) => id) : [];
    });
    const scarce = lacking.length > 0 && {
      at_risk_tablets_by_backend_id: await countTabletsAtRiskByBe(ask, lacking, this.#access.options),
    };
    const stay = declared.filter(({ index }) => index !== 'cn');
    const leaves = backends.some(
      row => row.is_compute_node !== true && !row.system_decommissioned && !stay.some(be => isBackendAt(row, be)),
    );
    if (leaves)
      this.#tablesNeedingMoreBes ??= await findTablesWithTooManyReplicas(ask, stay.length, this.#access.options);
    const wide = leaves &&
      this.#tablesNeedingMoreBes !== null && { tables_needing_more_bes: this.#tablesNeedingMoreBes };
    const drains = backends.some(row => row.system_decommissioned && row.tablet_num > 0);
    const clone_error = drains ? await this.cloneError(ask.address) : null;
    return knownValue({ ...cluster.value, ...scarce, ...wide, ...(clone_error !== null && { clone_error }) });
  }

  /** Adds to the cluster's state which other BEs have the tablets of this one. That needs a statement for every table. */
  async withOtherReplicas(cluster: World['cluster'], { row }: BeNode): Promise<World['cluster']> {
    const ask = cluster.known ? this.#access.routes.ask(cluster.value.answering_fe) : undefined;
    if (!cluster.known || ask === undefined || row === null) return cluster;
    const found = await findOtherReplicas(ask, row.id, this.#access.options);
    return found === null
      ? cluster
      : knownValue({ ...cluster.value, other_replicas_by_backend_id: { [row.id]: found } });
  }

  /** Finds the tables with one or two replicas. Works even if the user has no rights on those tables. */
  async lowReplicasByPartition({ answering_fe }: ClusterStatusRows): Promise<KnownOrUnknown<readonly string[]>> {
    const ask = this.#access.routes.ask(answering_fe);
    return ask === undefined
      ? unknownWithReason('no FE answers')
      : findTablesWithLowReplicaPartitions(ask, this.#access.options);
  }

  /** Finds tables that have one or two replicas. */
  async lowReplicasByDefinition(world: World): Promise<KnownOrUnknown<LowReplicaTables>> {
    const way = this.#access.wayToBackends(world);
    return way.known ? findTablesDefinedWithFewReplicas(way.value, this.#access.options) : way;
  }

  unhealthyTablets(leader: string): Promise<KnownOrUnknown<readonly UnhealthyTablet[]>> {
    return this.#access.askLeader(leader, readUnhealthyTablets);
  }

  /** Returns why StarRocks does not copy tablets, in its own words; null if it does not say. */
  async cloneError(leader: string): Promise<string | null> {
    const found = await this.#access.askLeader(leader, readTabletCloneError);
    return found.known ? found.value : null;
  }
}
