import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { variablesToRead } from '../../../planner/world/by-sql/reconcilers.ts';
import { isRootPasswordUndecided } from '../../../planner/world/by-sql/root-password.ts';
import { allFrontends, readOnlyView } from '../../../planner/world/cluster-view.ts';
import { withBackendAddressesFromConfig } from '../../../planner/world/nodes/renamed-members.ts';
import type { ClusterStatusRows } from '../../../planner/world/nodes/status-rows.ts';
import { runsReleaseAtLeast } from '../../../planner/world/operation.ts';
import type { World } from '../../../planner/world/world.ts';
import { type MachineRoute, observeCluster, queryFeOrNull } from '../cluster-state.ts';
import { type CountedLoads, observeRunningJobs, type RunningJobs } from '../loads/running-jobs.ts';
import { type BlacklistKind, observeBlacklist } from '../nodes/blacklist.ts';
import { readClientsOfRoot } from '../nodes/user-connections.ts';
import { FeChoice } from '../session/fe-choice.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { LiveLeaderChange } from './leader-change.ts';

/** Reads the FEs' view of the cluster: its members, the blacklists, and the jobs that run. */
export class LiveMembers {
  readonly #access: ClusterAccess;
  readonly leaderChange: LiveLeaderChange;
  /** Every FE that has led during this run. */
  readonly #leadersDuringRun = new Set<string>();
  /** The address of each host name under which a node is registered; null for a name that could not be resolved. */
  readonly #addressByHostName = new Map<string, string | null>();
  /** An audit log may record each refused login, so a run tries root only until the first one. */
  #mayRootLackPassword = true;
  #rootClients: readonly string[] | undefined;

  constructor(access: ClusterAccess) {
    this.#access = access;
    this.leaderChange = new LiveLeaderChange(access);
  }

  /** Reads the cluster's members as the leader lists them. Begins with the FE that answered last time. */
  async readRows(
    before: Pick<World, 'hosts' | 'cluster' | 'old_values_by_variable'>,
  ): Promise<World['cluster']> {
    this.#access.roster.noteMachines(before.hosts);
    const lastFe = before.cluster.known ? before.cluster.value.answering_fe : null;
    const mayAnswer = ({ address }: MachineRoute) =>
      this.#access.mayAnswer(before.hosts, address, 'starrocks-fe');
    const routes = new FeChoice(() => this.#access.frontends().filter(mayAnswer), lastFe).inOrder();

    const { desired, options } = this.#access;
    const observed = await observeCluster(routes, {
      ...options,
      variableNames: variablesToRead(desired, before),
      triesRoot: this.#mayRootLackPassword,
    });
    if (!observed.known) return observed;

    // Under the default, a run may have no password. If it gets in, root has none either.
    const needsNoPassword = desired.password_by_default === true && options.password === null;
    const rows = { ...observed.value, ...(needsNoPassword && { root_lacks_password: true }) };
    // An FE would refuse the run's password over HTTP, and log each refused login.
    const isUndecided = isRootPasswordUndecided(desired, rows);
    if (isUndecided) this.#access.forgetPassword();

    this.#mayRootLackPassword = rows.root_lacks_password;
    this.#access.roster.noteMembers(rows);
    if (rows.leader === null) return knownValue(rows);

    this.#leadersDuringRun.add(rows.leader);
    const completed = {
      ...rows,
      leaders_during_run: [...this.#leadersDuringRun],
      ...(await this.#resolveHostNames(rows)),
      ...(isUndecided && { root_clients: await this.#readRootClients(routes, rows) }),
    };
    return knownValue(withBackendAddressesFromConfig(completed, this.#access.desired.hosts));
  }

  /**
   * Asks once in a run, and not while an FE is dead, because SHOW PROCESSLIST would wait for it. Logins from the cluster's
   * machines are left out: they include this run's own.
   */
  async #readRootClients(
    routes: readonly MachineRoute[],
    { frontends }: ClusterStatusRows,
  ): Promise<readonly string[]> {
    if (this.#rootClients !== undefined || !frontends.every(({ alive }) => alive))
      return this.#rootClients ?? [];

    const { desired, options } = this.#access;
    const answers = await Promise.all(
      routes.map(route => queryFeOrNull(route, options, readClientsOfRoot)),
    );
    const isOutside = (client: string): boolean =>
      client !== '127.0.0.1' && desired.hosts.every(({ address }) => address !== client);
    this.#rootClients = [...new Set(answers.flatMap(clients => clients ?? []))]
      .filter(isOutside)
      .sort();
    return this.#rootClients;
  }

  /**
   * Resolves host names if a node is registered under an address that cluster.yaml does not have, to tell whether both
   * mean the same machine. The look-up runs on the machine of the FE that answered.
   */
  async #resolveHostNames({
    answering_fe,
    frontends,
    backends,
  }: ClusterStatusRows): Promise<Pick<ClusterStatusRows, 'ip_by_host_name'>> {
    const declared = new Set(this.#access.desired.hosts.map(({ address }) => address));
    const undeclared = [...frontends, ...backends]
      .map(row => row.host)
      .filter(host => !declared.has(host));
    const names = new Set(
      undeclared.length === 0 ? [] : [...undeclared, ...declared].filter(isHostNameRatherThanIp),
    );
    if (names.size === 0) return {};

    const newNames = [...names].filter(name => !this.#addressByHostName.has(name));
    const addresses =
      newNames.length === 0 ? undefined : await this.#access.routes.lookUp(newNames, answering_fe);
    if (addresses !== undefined) {
      for (const name of newNames) this.#addressByHostName.set(name, addresses.get(name) ?? null);
    }

    const resolved = [...names].flatMap(name => {
      const address = this.#addressByHostName.get(name) ?? null;
      return address === null ? [] : [[name, address] as const];
    });
    return { ip_by_host_name: Object.fromEntries(resolved) };
  }

  /** Reads the blacklist of every FE that answers. */
  async blacklists(
    world: World,
  ): Promise<Pick<World, 'blacklists_by_fe' | 'lacks_blacklist_privilege'>> {
    const { desired, routes, options } = this.#access;
    const view = readOnlyView(desired, world);
    const hasComputeNodes = view.rows?.backends.some(row => row.is_compute_node === true) === true;
    const answering = allFrontends(view).filter(node => node.answersRequests === true);

    const lists = await Promise.all(
      answering.map(async node => {
        const { address } = node.host;
        const route = routes.findRoute(address);
        if (route === undefined) return [address, unknownWithReason('not reached')] as const;

        const hasCnList =
          hasComputeNodes &&
          runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist);
        const kinds: BlacklistKind[] = hasCnList ? ['be', 'cn'] : ['be'];
        return [address, await observeBlacklist(route, kinds, options)] as const;
      }),
    );

    const permitted = lists.flatMap(([address, list]) =>
      list === 'denied' ? [] : [[address, list] as const],
    );
    return {
      blacklists_by_fe: Object.fromEntries(permitted),
      ...(permitted.length < lists.length && { lacks_blacklist_privilege: true }),
    };
  }

  /** Counts the jobs of StarRocks that run now. */
  async runningJobs(leader: string, counted: CountedLoads): Promise<KnownOrUnknown<RunningJobs>> {
    const route = this.#access.routes.findRoute(leader);
    return route === undefined
      ? unknownWithReason(`${leader} was not reached`)
      : observeRunningJobs(route, this.#access.options, counted);
  }
}
