import {
  type KnownOrUnknown,
  knownValue,
  mapKnown,
  NOT_READ,
} from '#compiler/base/known-or-unknown.ts';
import { hasTabletsToDrain } from '../../../planner/world/nodes/member-rows.ts';
import type { ClusterStatusRows } from '../../../planner/world/nodes/status-rows.ts';
import type { MetadataGap } from '../../../planner/world/recovery/recovery-types.ts';
import { qualifiedTableName, tablesOfGroups } from '../../../planner/world/replicas/replica-map.ts';
import type { WriteRules } from '../../../planner/world/replicas/write-rules.ts';
import type { World } from '../../../planner/world/world.ts';
import { queryFeOrFailureReason } from '../cluster-state.ts';
import { readTablesBehindBackends } from '../recovery/tables-behind.ts';
import { readWriteRules, withUnseenQuorums } from '../replicas/read-write-rules.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import {
  readTableReplication,
  readTabletCloneError,
  rereadEmptyThinTables,
  surveyTableReplication,
} from '../replicas/table-replicas.ts';
import { hasUserData } from '../replicas/user-data.ts';
import type { SqlConnection } from '../session/client.ts';
import { type LeaderConnections, listDataTables } from '../tablets/each-table.ts';
import { type BackendHoldings, readMetadataGap } from '../tablets/metadata-gap.ts';
import { readDrains } from '../tablets/read-drains.ts';
import { type ReplicaDepth, readReplicaMap } from '../tablets/read-replica-map.ts';
import {
  mayHaveTabletTroubles,
  NO_TABLET_TROUBLES,
  readTabletTroubles,
} from '../tablets/read-tablet-troubles.ts';
import { readTabletStatistic } from '../tablets/statistic.ts';
import { readSweepContext, type SweepContext } from '../tablets/table-tablets.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { mayHaveReplicasInErrorState } from './error-state.ts';

type ReplicaFacts = Pick<World, 'replicas' | 'table_replication'>;

/** A statement that visits every replica gets `timeouts.query` once more for each this many. */
const REPLICAS_PER_TIME_LIMIT = 300_000;

/** Without the count, each tablet of a materialized view takes a statement. */
const FEW_VIEW_REPLICAS = 3000;

/** A wait pauses this many times as long as its last reading took, so that the leader mostly works for its clients. */
const PAUSE_PER_READING = 9;
const PAUSE_MS = { least: 500, most: 60_000 };

const limitFactorOf = ({ backends }: ClusterStatusRows): number =>
  1 + Math.floor(backends.reduce((sum, row) => sum + row.tablet_num, 0) / REPLICAS_PER_TIME_LIMIT);

const hasViews = (tables: readonly ListedDataTable[], name: string): boolean =>
  tables.some(({ database, isMaterializedView }) => isMaterializedView && database === name);

/** Reads how many replicas tables have, and the health of their tablets. */
export class LiveReplicas {
  readonly #access: ClusterAccess;
  /** Tablets that the count has ever pointed at. They stay suspect, because a second reader can hide them from it. */
  readonly #suspects = {
    errorStateTabletIds: new Set<string>(),
    unhealthyTabletIds: new Set<string>(),
  };
  #tables: readonly ListedDataTable[] = [];
  #hasCounted = false;
  #nextPollAtMs = 0;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /** Compares the metadata of a recovered leader with what the BEs hold. */
  metadataGap(
    leader: string | null,
    holdings: BackendHoldings,
  ): Promise<KnownOrUnknown<MetadataGap>> {
    return this.#access.sweepLeader(leader, connections => readMetadataGap(connections, holdings));
  }

  /** Compares the versions of any leader with those that the BEs have reported to it, with one statement. */
  async tablesBehindBackends(
    cluster: World['cluster'],
  ): Promise<Pick<World, 'tables_behind_backends'>> {
    if (!cluster.known || this.#access.desired.shared_data !== undefined) return {};

    const rows = cluster.value;
    if (rows.leader === null || rows.backends.every(row => row.tablet_num === 0)) return {};
    return {
      tables_behind_backends: await readTablesBehindBackends(work =>
        this.#sweep(rows, ({ sql }) => work(sql)),
      ),
    };
  }

  /** Reads the replicas of every table, as a gate needs them. */
  async read(
    { cluster, table_replication: before, write_rules }: World,
    depth: ReplicaDepth,
  ): Promise<ReplicaFacts> {
    if (!cluster.known) return { replicas: NOT_READ, table_replication: before };

    const rows = cluster.value;
    const beganAtMs = performance.now();
    let table_replication = before;
    const replicas = await this.#sweep(rows, async leader => {
      const tables = await listDataTables(leader.sql);
      this.#tables = tables;
      table_replication = knownValue(
        before.known
          ? await rereadEmptyThinTables(leader, tables, before.value, write_rules)
          : await readTableReplication(leader, tables),
      );

      if (await this.#needsCount(rows)) await this.#findSuspects(leader.sql);
      return readReplicaMap(leader, tables, await this.#sweepContext(leader.sql, rows), depth);
    });
    if (replicas.known) return { replicas, table_replication };

    // The leader may still work on a statement that has timed out.
    this.#pauseAfter(beganAtMs);
    return { replicas, table_replication: table_replication.known ? table_replication : replicas };
  }

  /**
   * Follows the repair of the tables that were unhealthy, and repeats a reading that has failed. That can end a wait,
   * but must start no step: it says nothing new about the other tables.
   */
  async poll(world: World, depth: ReplicaDepth): Promise<ReplicaFacts> {
    const { cluster, replicas: before, table_replication } = world;
    const beganAtMs = performance.now();
    const isIdle = before === NOT_READ || (before.known && before.value.unhealthy.length === 0);
    if (isIdle || !cluster.known || beganAtMs < this.#nextPollAtMs)
      return { replicas: before, table_replication };
    if (!before.known) return this.read(world, depth);

    const names = new Set(tablesOfGroups(before.value.unhealthy));
    const tables = this.#tables.filter(table => names.has(qualifiedTableName(table)));
    const replicas = await this.#sweep(cluster.value, async leader => {
      const context = await this.#sweepContext(leader.sql, cluster.value);
      return {
        ...(await readReplicaMap(leader, tables, context, 'unhealthy')),
        healthy: before.value.healthy,
      };
    });

    this.#pauseAfter(beganAtMs);
    return { replicas, table_replication };
  }

  /** Whether the catalog is so large that the count holds up writers, and the views are small enough to do without it. */
  #readsViewsByTablet(rows: ClusterStatusRows): boolean {
    const views = this.#tables.filter(table => table.isMaterializedView);
    return (
      limitFactorOf(rows) > 1 &&
      views.reduce((sum, view) => sum + view.replicaCount, 0) <= FEW_VIEW_REPLICAS
    );
  }

  /** The first reading always counts: the leader keeps an error state for a while after its BE has restarted. */
  async #needsCount(rows: ClusterStatusRows): Promise<boolean> {
    if (!this.#hasCounted || !this.#readsViewsByTablet(rows)) return true;
    return mayHaveReplicasInErrorState(this.#access, rows);
  }

  async #findSuspects(sql: SqlConnection): Promise<void> {
    const statistic = await readTabletStatistic(sql, async name => hasViews(this.#tables, name));
    for (const id of statistic.errorStateTabletIds) this.#suspects.errorStateTabletIds.add(id);
    for (const id of statistic.unhealthyTabletIds) this.#suspects.unhealthyTabletIds.add(id);
    this.#hasCounted = true;
  }

  async #sweepContext(sql: SqlConnection, rows: ClusterStatusRows): Promise<SweepContext> {
    const context = await readSweepContext(sql, rows.backends, this.#suspects);
    return this.#readsViewsByTablet(rows) ? { ...context, mayHaveBadReplica: () => true } : context;
  }

  #pauseAfter(beganAtMs: number): void {
    const now = performance.now();
    const pauseMs = PAUSE_PER_READING * (now - beganAtMs);
    this.#nextPollAtMs = now + Math.min(PAUSE_MS.most, Math.max(PAUSE_MS.least, pauseMs));
  }

  #sweep<T>(
    rows: ClusterStatusRows,
    work: (leader: LeaderConnections) => Promise<T>,
  ): Promise<KnownOrUnknown<T>> {
    return this.#access.sweepLeader(rows.leader, work, limitFactorOf(rows));
  }

  /** Reads the facts for the health checks of tables and tablets, except those that the world has. */
  async health(
    world: World,
    rows: ClusterStatusRows,
  ): Promise<Required<Pick<World, 'tablet_health' | 'table_replication'>>> {
    const [tablet_health, table_replication] = await Promise.all([
      this.tabletHealth(rows),
      world.table_replication.known
        ? world.table_replication
        : this.#sweep(rows, surveyTableReplication),
    ]);
    return { tablet_health, table_replication };
  }

  /** Whether a table of a user has data. */
  hasUserData(rows: ClusterStatusRows): Promise<KnownOrUnknown<boolean>> {
    return this.#sweep(rows, ({ sql }) => hasUserData(sql));
  }

  /** Reads the rules for writes into the tables that the world lists. */
  writeRules(world: World, { leader }: ClusterStatusRows): Promise<WriteRules> {
    const access = this.#access;
    const route = access.routeForBackendQuery(world);
    return readWriteRules(world.table_replication.known ? world.table_replication.value : [], {
      leader: work => access.askLeader(leader, work),
      backends: async work =>
        route.known ? queryFeOrFailureReason(route.value, access.options, work) : route,
    });
  }

  /** For a decision to stop a BE, or to raise replicas. A mere look at the cluster does without this script. */
  async completeWriteRules(world: World, rows: ClusterStatusRows): Promise<WriteRules> {
    const tables = world.table_replication.known ? world.table_replication.value : [];
    return withUnseenQuorums(await this.writeRules(world, rows), tables, work =>
      this.#access.askLeader(rows.leader, work),
    );
  }

  /** A healthy cluster gets one statement, whatever its size. */
  async tabletHealth(rows: ClusterStatusRows): Promise<NonNullable<World['tablet_health']>> {
    const health = await this.#sweep(rows, async leader => {
      let listed: Promise<ListedDataTable[]> | undefined;
      const tables = () => (listed ??= listDataTables(leader.sql));

      const statistic = await readTabletStatistic(leader.sql, async name =>
        hasViews(await tables(), name),
      );
      const troubles = mayHaveTabletTroubles(statistic, rows.backends)
        ? await readTabletTroubles(leader, await tables(), rows.backends, statistic)
        : NO_TABLET_TROUBLES;
      return { totals: statistic.totals, troubles };
    });

    return {
      totals: mapKnown(health, ({ totals }) => totals),
      troubles: mapKnown(health, ({ troubles }) => troubles),
    };
  }

  /** Adds to the cluster's state whether drains move, and what holds them. Sends nothing if no BE drains. */
  async withDrains(cluster: World['cluster']): Promise<World['cluster']> {
    if (!cluster.known || !cluster.value.backends.some(hasTabletsToDrain)) return cluster;

    const rows = cluster.value;
    return knownValue({
      ...rows,
      drains: await this.#sweep(rows, leader => readDrains(leader, rows.backends)),
    });
  }

  /** Returns why StarRocks does not copy tablets, in its own words; null if it does not say. */
  async cloneError(leader: string): Promise<string | null> {
    const answer = await this.#access.askLeader(leader, readTabletCloneError);
    return answer.known ? answer.value : null;
  }
}
