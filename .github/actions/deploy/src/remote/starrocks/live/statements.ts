import { NOT_READ } from '#compiler/contract/known-or-unknown.ts';
import { DeployError } from '../../../base/error.ts';
import type { SetSettingsStatement } from '../../../planner/world/by-sql/settings.ts';
import { readOnlyView } from '../../../planner/world/cluster-view.ts';
import { isBackendAt } from '../../../planner/world/nodes/status-rows.ts';
import { statementWithRegisteredAddress } from '../../../planner/world/nodes/unmatched-members.ts';
import type { BlacklistStatement, LoadStatement, SqlStatement } from '../../../planner/world/sql-operations.ts';
import type { World } from '../../../planner/world/world.ts';
import { applyStatement, handLeadershipOver } from '../apply-statement.ts';
import { sqlAccessToFe } from '../cluster-state.ts';
import type { Database } from '../databases.ts';
import { readOpenTransactions } from '../loads/open-transactions.ts';
import { type ProgressAndAbortOptions, RunningLoadsWaiter } from '../loads/running-jobs.ts';
import { changeBlacklist } from '../nodes/blacklist.ts';
import { replaceLeader } from '../nodes/replace-leader.ts';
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
    statement: Exclude<SqlStatement, LoadStatement>,
    watcher?: ProgressAndAbortOptions,
    freshRows: World['cluster'] = NOT_READ,
  ): Promise<void> {
    const rows = freshRows.known ? freshRows : await this.#members.readRows({ hosts: {}, cluster: NOT_READ });
    const leader = rows.known ? (rows.value.leader ?? rows.value.answering_fe) : null;
    if ('frontends' in statement) return this.#changeBlacklists(statement, rows);
    if (statement.kind === 'awaitLoads') {
      const read = async (databases: readonly Database[] | null) => {
        const found = await this.#access.askLeader(leader, sql => readOpenTransactions(sql, databases));
        return found.known ? found.value : null;
      };
      return this.runningLoadsWaiter.wait(read, watcher);
    }
    if (statement.kind === 'replaceLeader') return this.#replaceLeader(statement, rows, watcher);
    // Send FE settings to that FE itself and not to the leader, because each FE shows only its own settings.
    const isOfFe = statement.kind === 'setSettings' && statement.service === 'starrocks-fe';
    const asked = isOfFe ? statement.node.host : leader;
    const [ask, ...others] = new FeChoice(() => this.#access.frontends(), asked).inOrder();
    if (ask === undefined || (isOfFe && ask.address !== asked)) throw noFeError();
    const sql = sqlAccessToFe(ask, { ...this.#access.options, volume: this.#probes.testedVolume });
    const told = <S extends SqlStatement>(one: S): S =>
      rows.known ? statementWithRegisteredAddress(one, rows.value) : one;
    if (statement.kind === 'transferLeader') await handLeadershipOver(sql, told(statement));
    else if (statement.kind !== 'setSettings') await applyStatement(sql, told(statement));
    else if (statement.is_first_trial !== true) await applyLiveSettings(sql, told(statement));
    else {
      const { fe_ready, be_ready } = this.#access.desired.timeouts;
      await applySettingsWithRollback(told(statement), {
        access: isOfFe
          ? { ...sql, setOnThisFeOnly: values => applySettingsToOneFe(ask, values, this.#access.options) }
          : sql,
        otherFes: isOfFe ? others.map(one => sqlAccessToFe(one, this.#access.options)) : [],
        readHealth: () => this.#healthOf(statement, rows),
        watchPolicy: { limitMs: (isOfFe ? fe_ready : be_ready) * 1000, pauseMs: TRIAL_POLL_MS },
        onProgress: watcher?.onProgress,
      });
    }
  }

  async #replaceLeader(
    successor: Extract<SqlStatement, { kind: 'replaceLeader' }>,
    rows: World['cluster'],
    watcher?: ProgressAndAbortOptions,
  ): Promise<void> {
    if (!rows.known) throw noFeError();
    const { desired, routes, options } = this.#access;
    const [from, to] = [rows.value.leader, successor.host].map(address => {
      const [row, route] = [rows.value.frontends.find(({ host }) => host === address), routes.ask(address ?? '')];
      return row === undefined || route === undefined ? undefined : { row, route };
    });
    if (from === undefined || to === undefined) throw noFeError();
    await replaceLeader(from, to, { ...options, limitMs: desired.timeouts.fe_ready * 1000, signal: watcher?.signal });
  }

  /** Returns the health of the node whose settings are being changed: whether it responds, and its row in SHOW. */
  async #healthOf({ node, service }: SetSettingsStatement, before: World['cluster']): Promise<NodeHealth> {
    const hosts = this.#access.desired.hosts.filter(({ address }) => address === node.host);
    const [cluster, answers] = await Promise.all([
      this.#members.readRows({ hosts: {}, cluster: before }),
      this.#probes.probeNodes(hosts, {}, before),
    ]);
    const v = readOnlyView(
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
    return (
      [...v.frontends, ...v.backends].find(one => one.service.name === service) ?? { row: null, answersRequests: null }
    );
  }

  async #changeBlacklists({ kind, frontends, ...node }: BlacklistStatement, rows: World['cluster']): Promise<void> {
    if (!rows.known) throw noFeError();
    const row = rows.value.backends.find(one => isBackendAt(one, node));
    // A BE that is no longer registered needs no change: FEs drop it from their blacklists themselves.
    if (row === undefined) return;
    const changes = frontends.map(address => {
      const ask = this.#access.routes.ask(address);
      if (ask === undefined) return Promise.reject(noFeError());
      return changeBlacklist(ask, row, kind === 'addToBlacklist' ? 'add' : 'remove', this.#access.options);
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
