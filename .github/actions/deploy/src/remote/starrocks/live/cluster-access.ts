import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { allBackends, readOnlyView } from '../../../planner/world/cluster-view.ts';
import { deployMarkerOfOtherCluster } from '../../../planner/world/nodes/unmatched-members.ts';
import {
  isAtConnectionLimit,
  isNodeResponding,
  nodeKey,
  type World,
} from '../../../planner/world/world.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  queryFeOrFailureReason,
  sqlAccessToFe,
} from '../cluster-state.ts';
import type { SqlConnection } from '../session/client.ts';
import { FeChoice } from '../session/fe-choice.ts';
import { KeptSessions } from '../session/kept-sessions.ts';
import { ANSWERED_BY_LEADER } from '../session/session-variables.ts';
import { errorMessageWithoutPeriod, SqlFailure } from '../session/sql-failure.ts';
import { type LeaderConnections, withLeaderConnections } from '../tablets/each-table.ts';
import { FrontendRoster } from './frontend-roster.ts';

/** How a run reaches the nodes of the cluster. */
export interface ClusterRoutes {
  /** Returns the route through this machine; undefined if the machine was not reached. */
  findRoute(address: string): MachineRoute | undefined;
  /** Returns the addresses of those names that this machine can resolve; undefined if it was not reached. */
  lookUp(names: readonly string[], on: string): Promise<ReadonlyMap<string, string> | undefined>;
}

type AccessOptions = FeQueryOptions & { readonly http_port: number };

/** The routes to a cluster's nodes, and the rules about which node may be asked. All parts of `LiveCluster` share it. */
export class ClusterAccess {
  readonly desired: ClusterJson;
  readonly routes: ClusterRoutes;
  options: AccessOptions;
  readonly roster: FrontendRoster;
  readonly sessions = new KeptSessions();

  constructor(desired: ClusterJson, routes: ClusterRoutes, options: AccessOptions) {
    this.desired = desired;
    this.routes = routes;
    this.options = { ...options, sessions: this.sessions };
    this.roster = new FrontendRoster(desired);
  }

  /** Logs in without a password from now on. */
  forgetPassword(): void {
    this.options = { ...this.options, password: null };
  }

  /** Returns the FEs of the roster whose machines were reached, in its order. */
  frontends(): MachineRoute[] {
    return this.roster.addresses.flatMap(address => this.routes.findRoute(address) ?? []);
  }

  /**
   * Whether it is safe to query this service. False if the machine has no such container, because another program on
   * that port may never answer. Also false on a machine of another cluster, whose nodes would describe that cluster and
   * receive our password.
   */
  mayAnswer(machines: World['hosts'], address: string, service: ServiceName): boolean {
    const machine = machines[address];
    if (machine?.known !== true) return true;
    if (deployMarkerOfOtherCluster(machine.value, this.desired) !== null) return false;

    return [...machine.value.containers, ...machine.value.hand_made_containers].some(
      container => container.service === service,
    );
  }

  /** Runs `work` on the leader. If the leader's machine was not reached, another FE forwards the statements. */
  async askLeader<T>(
    leader: string | null,
    work: (sql: SqlConnection) => Promise<T>,
  ): Promise<KnownOrUnknown<T>> {
    const route = this.#routeToLeader(leader);
    if (route === undefined) return unknownWithReason('no FE was reached');
    return queryFeOrFailureReason(route, { ...this.options, session: ANSWERED_BY_LEADER }, work);
  }

  /**
   * Like `askLeader`, for work that grows with the catalog: each statement has the time limit, and the whole has none.
   * @param limitFactor multiplies that limit
   */
  async sweepLeader<T>(
    leader: string | null,
    work: (connections: LeaderConnections) => Promise<T>,
    limitFactor = 1,
  ): Promise<KnownOrUnknown<T>> {
    const route = this.#routeToLeader(leader);
    if (route === undefined) return unknownWithReason('no FE was reached');

    const timeoutMs = this.options.timeoutMs * limitFactor;
    const access = sqlAccessToFe(route, {
      ...this.options,
      timeoutMs,
      session: ANSWERED_BY_LEADER,
    });
    const open = async () => (await this.sessions.lend(route.address, access)).sql;

    try {
      return knownValue(await withLeaderConnections(open, work));
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;

      const hasTimedOut = error instanceof SqlFailure && error.kind === 'timeout';
      return unknownWithReason(
        hasTimedOut
          ? `the leader did not answer a statement within ${timeoutMs / 1000} s; \`timeouts.query\` raises that limit`
          : errorMessageWithoutPeriod(error),
      );
    }
  }

  #routeToLeader(leader: string | null): MachineRoute | undefined {
    const [route] = new FeChoice(() => this.frontends(), leader).inOrder();
    return route;
  }

  /**
   * Returns a route to an FE for a query that runs on the BEs; unknown while a BE does not respond. Such a query would
   * hang, and an FE whose client gives up on it was seen to accept no other client for 40 s.
   */
  routeForBackendQuery(world: World): KnownOrUnknown<MachineRoute> {
    const silent = allBackends(readOnlyView(this.desired, world)).find(
      ({ host, row, answersRequests }) =>
        !host.maintenance && row?.alive === true && answersRequests === null,
    );
    if (silent !== undefined) return unknownWithReason(`${silent.key} does not answer`);

    const route = this.frontends().find(({ address }) => {
      const key = nodeKey(address, 'starrocks-fe');
      return isNodeResponding(world.node_answers, key) && !isAtConnectionLimit(world, key);
    });
    return route === undefined ? unknownWithReason('no FE answers') : knownValue(route);
  }
}
