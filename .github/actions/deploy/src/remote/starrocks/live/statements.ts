import { type KnownOrUnknown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '../../../base/error.ts';
import type { SetSettingsStatement } from '../../../planner/world/by-sql/settings.ts';
import type { RaiseReplicasStatement } from '../../../planner/world/by-sql/table-replicas.ts';
import { readOnlyView } from '../../../planner/world/cluster-view.ts';
import { statementWithRegisteredAddress } from '../../../planner/world/nodes/renamed-members.ts';
import { isBackendAt } from '../../../planner/world/nodes/status-rows.ts';
import type { OpenTransaction } from '../../../planner/world/replicas/drain-facts.ts';
import { replicaCountStatements } from '../../../planner/world/replicas/replica-counts.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import type {
  BlacklistStatement,
  LoadStatement,
  SqlStatement,
} from '../../../planner/world/sql-operations.ts';
import type { World } from '../../../planner/world/world.ts';
import { applyStatement, handLeadershipOver } from '../apply-statement.ts';
import { sqlAccessToFe } from '../cluster-state.ts';
import { readOpenTransactions } from '../loads/open-transactions.ts';
import {
  type LoadsReader,
  type ProgressAndAbortOptions,
  RunningLoadsWaiter,
} from '../loads/running-jobs.ts';
import { changeBlacklist } from '../nodes/blacklist.ts';
import { showNewDisksToLeader } from '../nodes/new-disks.ts';
import { replaceLeader } from '../nodes/replace-leader.ts';
import { readEmptyTables } from '../replicas/table-replicas.ts';
import { FeChoice } from '../session/fe-choice.ts';
import {
  applyLiveSettings,
  applySettingsToOneFe,
  applySettingsWithRollback,
  type NodeHealth,
} from '../settings/live-settings.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { LiveMembers } from './members.ts';
import type { LiveProbes } from './probes.ts';

const TRIAL_POLL_MS = 500;

/** Carries out the SQL steps of a plan. */
export class LiveStatements {
  readonly #access: ClusterAccess;
  readonly #members: LiveMembers;
  readonly #probes: LiveProbes;
  readonly runningLoadsWaiter = new RunningLoadsWaiter();

  constructor(access: ClusterAccess, members: LiveMembers, probes: LiveProbes) {
    this.#access = access;
    this.#members = members;
    this.#probes = probes;
  }

  /**
   * Carries out one planned SQL step on the cluster.
   * @param freshRows the cluster's members, if they were read just now
   * @throws DeployError E_NO_FE, or the error of the statement
   */
  async apply(
    statement: Exclude<SqlStatement, LoadStatement | { readonly account_changes: unknown }>,
    watcher?: ProgressAndAbortOptions,
    freshRows: World['cluster'] = NOT_READ,
  ): Promise<void> {
    const rows = freshRows.known
      ? freshRows
      : await this.#members.readRows({ hosts: {}, cluster: NOT_READ });
    const leader = rows.known ? (rows.value.leader ?? rows.value.answering_fe) : null;

    if ('frontends' in statement) return this.#changeBlacklists(statement, rows);
    if (statement.kind === 'awaitLoads') return this.#awaitLoads(statement, leader, watcher);
    if (statement.kind === 'raiseReplicas') return this.#raiseReplicas(statement, leader, watcher);
    if (statement.kind === 'replaceLeader') return this.#replaceLeader(statement, rows, watcher);

    // Send FE settings to that FE itself and not to the leader, because each FE shows only its own settings.
    const isFeSetting = statement.kind === 'setSettings' && statement.service === 'starrocks-fe';
    const target = isFeSetting ? statement.node.host : leader;
    const [route, ...otherRoutes] = new FeChoice(() => this.#access.frontends(), target).inOrder();
    if (route === undefined || (isFeSetting && route.address !== target)) throw noFeError();

    const { desired, options } = this.#access;
    const access = sqlAccessToFe(route, { ...options, volume: this.#probes.testedVolume });
    const asRegistered = <S extends SqlStatement>(planned: S): S =>
      rows.known ? statementWithRegisteredAddress(planned, rows.value) : planned;

    if (statement.kind === 'transferLeader')
      return handLeadershipOver(access, asRegistered(statement));
    if (statement.kind !== 'setSettings') {
      await applyStatement(access, asRegistered(statement));
      return;
    }
    if (statement.is_first_trial !== true)
      return applyLiveSettings(access, asRegistered(statement));

    const { fe_ready, be_ready } = desired.timeouts;
    await applySettingsWithRollback(asRegistered(statement), {
      access: isFeSetting
        ? { ...access, setOnThisFeOnly: values => applySettingsToOneFe(route, values, options) }
        : access,
      otherFes: isFeSetting ? otherRoutes.map(fe => sqlAccessToFe(fe, options)) : [],
      readHealth: () => this.#healthOf(statement, rows),
      watchPolicy: { limitMs: (isFeSetting ? fe_ready : be_ready) * 1000, pauseMs: TRIAL_POLL_MS },
      onProgress: watcher?.onProgress,
    });
  }

  /** Lets the leader check loads against the disks of the BEs that have just joined. */
  showNewDisks(leader: string | null): Promise<KnownOrUnknown<void>> {
    return this.#access.askLeader(leader, showNewDisksToLeader);
  }

  /**
   * Skips a table that StarRocks refuses, such as one that is being altered, or that the deploy user may not alter. The
   * end of the run reads all tables again, and names those that are left.
   */
  async #raiseReplicas(
    { tables, replicas, only_if_empty }: RaiseReplicasStatement,
    leader: string | null,
    watcher?: ProgressAndAbortOptions,
  ): Promise<void> {
    const skipped = new Set(only_if_empty);
    if (skipped.size > 0) {
      const empty = await this.#access.sweepLeader(leader, connections =>
        readEmptyTables(connections, only_if_empty),
      );
      for (const name of empty.known ? empty.value : []) skipped.delete(name);
    }

    for (const table of tables) {
      if (watcher?.signal?.aborted === true) return;
      if (skipped.has(qualifiedTableName(table))) continue;

      // The default for new partitions comes first, because only the existing partitions show that a table is left.
      const statements = replicaCountStatements(
        table,
        Math.max(replicas, table.most_replicas),
      ).toReversed();
      await this.#access.askLeader(leader, async sql => {
        for (const statement of statements) await sql.query(statement.replace(/;$/, ''));
      });
    }
  }

  /** See `RunningLoadsWaiter.loadsWithoutBackend`. */
  loadsWithoutBackend(leader: string): Promise<readonly OpenTransaction[] | null> {
    return this.runningLoadsWaiter.loadsWithoutBackend(this.#loadsReader(leader));
  }

  #loadsReader(leader: string | null): LoadsReader {
    return async databases => {
      const answer = await this.#access.askLeader(leader, sql =>
        readOpenTransactions(sql, databases),
      );
      return answer.known ? answer.value : null;
    };
  }

  #awaitLoads(
    { is_node_back }: Extract<SqlStatement, { kind: 'awaitLoads' }>,
    leader: string | null,
    watcher?: ProgressAndAbortOptions,
  ): Promise<void> {
    const readLoads = this.#loadsReader(leader);
    if (is_node_back === true) return this.runningLoadsWaiter.waitAfterReturn(readLoads, watcher);

    const { interrupt_jobs, timeouts } = this.#access.desired;
    const protectedMs = interrupt_jobs === true ? undefined : timeouts.jobs * 1000;
    return this.runningLoadsWaiter.wait(readLoads, watcher, protectedMs);
  }

  async #replaceLeader(
    successor: Extract<SqlStatement, { kind: 'replaceLeader' }>,
    rows: World['cluster'],
    watcher?: ProgressAndAbortOptions,
  ): Promise<void> {
    if (!rows.known) throw noFeError();

    const { desired, routes, options } = this.#access;
    const frontendAt = (address: string | null) => {
      const row = rows.value.frontends.find(({ host }) => host === address);
      const route = routes.findRoute(address ?? '');
      return row === undefined || route === undefined ? undefined : { row, route };
    };
    const from = frontendAt(rows.value.leader);
    const to = frontendAt(successor.host);
    if (from === undefined || to === undefined) throw noFeError();

    await replaceLeader(from, to, {
      ...options,
      limitMs: desired.timeouts.fe_ready * 1000,
      signal: watcher?.signal,
    });
  }

  /** Returns the health of the node whose settings are being changed: whether it responds, and its row in SHOW. */
  async #healthOf(
    { node, service }: SetSettingsStatement,
    before: World['cluster'],
  ): Promise<NodeHealth> {
    const hosts = this.#access.desired.hosts.filter(({ address }) => address === node.host);
    const [cluster, answers] = await Promise.all([
      this.#members.readRows({ hosts: {}, cluster: before }),
      this.#probes.probeNodes(hosts, {}, before),
    ]);

    const view = readOnlyView(
      { ...this.#access.desired, hosts },
      {
        hosts: {},
        cluster,
        node_answers: answers,
        leaving_hosts: [],
        replicas: NOT_READ,
        table_replication: NOT_READ,
        upgrade_overrides_by_fe: {},
      },
    );
    const changedNode = [...view.frontends, ...view.backends].find(
      candidate => candidate.service.name === service,
    );
    return changedNode ?? { row: null, answersRequests: null };
  }

  async #changeBlacklists(
    { kind, frontends, ...node }: BlacklistStatement,
    rows: World['cluster'],
  ): Promise<void> {
    if (!rows.known) throw noFeError();

    const row = rows.value.backends.find(backend => isBackendAt(backend, node));
    // A BE that is no longer registered needs no change: FEs drop it from their blacklists themselves.
    if (row === undefined) return;

    const changes = frontends.map(address => {
      const route = this.#access.routes.findRoute(address);
      if (route === undefined) return Promise.reject(noFeError());
      return changeBlacklist(
        route,
        row,
        kind === 'addToBlacklist' ? 'add' : 'remove',
        this.#access.options,
      );
    });

    // Wait for all FEs before throwing the first failure, so that no FE adds a blacklist entry after this step has
    // ended.
    await Promise.allSettled(changes);
    await Promise.all(changes);
  }
}

const noFeError = (): DeployError =>
  new DeployError({
    code: 'E_NO_FE',
    message: 'No FE can be reached to run a SQL statement.',
    hint: 'Start an FE first.',
  });
