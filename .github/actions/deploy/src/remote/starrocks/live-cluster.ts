import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { BeService, ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { Semaphore } from '../../base/async-limits.ts';
import { DeployError } from '../../base/error.ts';
import { variablesToRead } from '../../planner/world/by-sql/reconcilers.ts';
import type { SetSettingsStatement } from '../../planner/world/by-sql/settings.ts';
import { allBackends, allFrontends, readOnlyView } from '../../planner/world/cluster-view.ts';
import { runsReleaseAtLeast } from '../../planner/world/operation.ts';
import { isProxyOrMonitoringService, nodeServicesOf, servicePlacementsOf } from '../../planner/world/placement.ts';
import type { RunningSettings } from '../../planner/world/setting-drift.ts';
import type { BlacklistStatement, SqlStatement } from '../../planner/world/sql-operations.ts';
import type { UnhealthyTablet } from '../../planner/world/unhealthy-tablets.ts';
import {
  deployMarkerOfOtherCluster,
  statementWithRegisteredAddress,
  withBackendAddressesFromConfig,
} from '../../planner/world/unmatched-members.ts';
import { isVirtualIpHeldByCluster, virtualIpOf } from '../../planner/world/virtual-ip.ts';
import {
  type ClusterStatusRows,
  findReachedMachine,
  isBackendAt,
  isNodeResponding,
  type KnownOrUnknown,
  knownValue,
  nodeKey,
  reachedMachines,
  type TableWithTooManyReplicas,
  unknownWithReason,
  type World,
} from '../../planner/world/world.ts';
import { isPortClosed } from '../ssh/tcp.ts';
import { applyStatement, handLeadershipOver } from './apply-statement.ts';
import { type BlacklistKind, changeBlacklist, observeBlacklist } from './blacklist.ts';
import type { SqlConnection } from './client.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  observeCluster,
  probeNode,
  queryFeOrFailureReason,
  queryFeOrNull,
  sqlAccessToFe,
} from './cluster-state.ts';
import { FeChoice } from './fe-choice.ts';
import {
  applyLiveSettings,
  applySettingsToOneFe,
  applySettingsWithRollback,
  type NodeHealth,
} from './live-settings.ts';
import type { FeConnectionSettings, SqlAccount } from './login.ts';
import {
  observeBeSettings,
  readMutableBeSettings,
  readMutableFeSettings,
  readUpgradeSettings,
} from './read-settings.ts';
import { connectToFirstReachable } from './retry.ts';
import {
  observeRunningJobs,
  type ProgressAndAbortOptions,
  type RunningJobs,
  RunningLoadsWaiter,
  readOpenLoads,
} from './running-jobs.ts';
import { ANSWERED_BY_LEADER } from './session-variables.ts';
import { checkStorage } from './storage-check.ts';
import type { VolumeSettings } from './storage-volume.ts';
import type { LowReplicaTables } from './survey-types.ts';
import {
  countTabletsAtRiskByBe,
  findTablesDefinedWithFewReplicas,
  findTablesWithLowReplicaPartitions,
  findTablesWithTooManyReplicas,
  readTabletCloneError,
  readUnhealthyTablets,
} from './table-replicas.ts';

/** How a run reaches the nodes of the cluster. */
interface ClusterRoutes {
  /** Returns the route through this machine; undefined if the machine was not reached. */
  ask(address: string): MachineRoute | undefined;
  /** Returns the addresses of those names that this machine can resolve; undefined if it was not reached. */
  lookUp(names: readonly string[], on: string): Promise<ReadonlyMap<string, string> | undefined>;
}

/** An address at which new clients connect. */
export type ClientEndpoint = Pick<FeConnectionSettings, 'connect'>;

/** Number of nodes that are asked at the same time. */
const PARALLEL_PROBES = 64;

const TRIAL_POLL_MS = 500;

/** The StarRocks cluster that runs on the machines: answers questions and carries out statements. */
export class LiveCluster {
  readonly #desired: ClusterJson;
  readonly #ways: ClusterRoutes;
  readonly #options: FeQueryOptions & { readonly http_port: number };
  /** Every FE that has led during this run. */
  readonly #led = new Set<string>();
  /**
   * The cached list of tables that have more replicas than there will be BEs after this deploy; null until it is read.
   */
  #wide: readonly TableWithTooManyReplicas[] | null = null;
  /** The address of each host name under which a node is registered; null for a name that could not be resolved. */
  readonly #names = new Map<string, string | null>();
  readonly loadWaits = new RunningLoadsWaiter();

  constructor(desired: ClusterJson, ways: ClusterRoutes, account: SqlAccount, volume: VolumeSettings | undefined) {
    this.#desired = desired;
    this.#ways = ways;
    const { http_port, query_port } = desired.fe_ports;
    this.#options = { ...account, http_port, query_port, timeoutMs: desired.timeouts.query * 1000, volume };
  }

  /** The FEs whose machines were reached. */
  frontends(): MachineRoute[] {
    return this.#desired.hosts.flatMap(({ address, fe }) => (fe === null ? [] : (this.#ways.ask(address) ?? [])));
  }

  /**
   * Returns where clients connect: the virtual address once a machine holds it, or else each proxy that was reached.
   */
  proxies(machines: World['hosts']): ClientEndpoint[] {
    const proxies = servicePlacementsOf(this.#desired.hosts).tools.flatMap(({ host, service: { kind, port } }) => {
      const ask = kind === 'haproxy' ? this.#ways.ask(host.address) : undefined;
      return ask === undefined ? [] : { ask, port };
    });
    const moving = virtualIpOf(this.#desired.hosts);
    if (
      moving === null ||
      ![...reachedMachines(machines).values()].some(one => isVirtualIpHeldByCluster(moving.address, one))
    )
      return proxies.map(({ ask, port }) => ({ connect: () => ask.forward(ask.address, port) }));
    // Stop at a closed port, as a real client would. Tunnel through another machine only if the SSH route itself fails,
    // which a reboot can cause.
    const connect = () =>
      connectToFirstReachable(proxies, ({ ask }) => ask.forward(moving.address, moving.port), isPortClosed);
    return proxies.length === 0 ? [] : [{ connect }];
  }

  /** Reads the cluster's members as the leader lists them. Begins with the FE that answered last time. */
  async readRows(before: Pick<World, 'hosts' | 'cluster' | 'old_variables'>): Promise<World['cluster']> {
    const last = before.cluster.known ? before.cluster.value.asked : null;
    const mayAnswer = ({ address }: MachineRoute) => this.#mayAnswer(before.hosts, address, 'starrocks-fe');
    const asks = new FeChoice(() => this.frontends().filter(mayAnswer), last).inOrder();
    const rows = await observeCluster(asks, { ...this.#options, variables: variablesToRead(this.#desired, before) });
    if (!rows.known || rows.value.leader === null) return rows;
    this.#led.add(rows.value.leader);
    const all = { ...rows.value, led: [...this.#led], ...(await this.#namesIn(rows.value)) };
    return knownValue(withBackendAddressesFromConfig(all, this.#desired.hosts));
  }

  /**
   * Resolves host names if a node is registered under an address that cluster.yaml does not have, to tell whether both
   * mean the same machine. The look-up runs on the machine of the FE that answered.
   */
  async #namesIn({ asked, frontends, backends }: ClusterStatusRows): Promise<Pick<ClusterStatusRows, 'names'>> {
    const declared = new Set(this.#desired.hosts.map(({ address }) => address));
    const others = [...frontends, ...backends].map(row => row.host).filter(host => !declared.has(host));
    const names = new Set(others.length === 0 ? [] : [...others, ...declared].filter(isHostNameRatherThanIp));
    const fresh = [...names].filter(name => !this.#names.has(name));
    const found = fresh.length === 0 ? undefined : await this.#ways.lookUp(fresh, asked);
    if (found !== undefined) for (const name of fresh) this.#names.set(name, found.get(name) ?? null);
    const resolved = [...names].flatMap(name => {
      const address = this.#names.get(name) ?? null;
      return address === null ? [] : [[name, address] as const];
    });
    return names.size === 0 ? {} : { names: Object.fromEntries(resolved) };
  }

  /**
   * Adds facts about table replicas to the cluster's state. They need one statement for every table, so they are read
   * only while a BE has lost some of its data, and once if a BE is to be removed.
   */
  async withTableFacts(cluster: World['cluster'], machines: World['hosts']): Promise<World['cluster']> {
    if (!cluster.known) return cluster;
    const { backends, leader, asked } = cluster.value;
    const asks = this.frontends();
    const ask = asks.find(({ address }) => address === leader) ?? asks.find(({ address }) => address === asked);
    if (ask === undefined) return cluster;
    const declared = this.#desired.hosts.flatMap(({ address: host, be }) =>
      be.map(({ name, index, ports }) => ({ host, name, index, port: ports.heartbeat_service_port })),
    );
    const lacking = declared.flatMap(be => {
      const isLost = findReachedMachine(machines, be.host)?.be[be.name]?.lost !== undefined;
      return isLost ? backends.filter(row => isBackendAt(row, be)).map(({ id }) => id) : [];
    });
    const scarce = lacking.length > 0 && { scarce_without: await countTabletsAtRiskByBe(ask, lacking, this.#options) };
    const stay = declared.filter(({ index }) => index !== 'cn');
    const leaves = backends.some(
      row => row.computes !== true && !row.system_decommissioned && !stay.some(be => isBackendAt(row, be)),
    );
    if (leaves) this.#wide ??= await findTablesWithTooManyReplicas(ask, stay.length, this.#options);
    const wide = leaves && this.#wide !== null && { wide_tables: this.#wide };
    const drains = backends.some(row => row.system_decommissioned && row.tablet_num > 0);
    const clone_error = drains ? await this.cloneError(ask.address) : null;
    return knownValue({ ...cluster.value, ...scarce, ...wide, ...(clone_error !== null && { clone_error }) });
  }

  /** Asks each node on these machines whether it answers. */
  async probeNodes(
    hosts: readonly CompiledHost[],
    machines: World['hosts'],
    cluster: World['cluster'],
  ): Promise<World['answers']> {
    const gate = new Semaphore(PARALLEL_PROBES);
    const found = hosts.flatMap(host => {
      const ask = this.#ways.ask(host.address);
      if (ask === undefined) return [];
      const nodes = [
        ...(host.fe === null ? [] : [{ name: host.fe.name, kind: 'fe' as const, port: host.fe.ports.query_port }]),
        ...host.be.map(be => ({ name: be.name, kind: 'be' as const, port: httpPort(host, be, cluster) })),
        ...(host.tools ?? []).filter(({ kind }) => kind !== 'keepalived'),
      ];
      return nodes.map(async ({ name, kind, port }) => {
        const isThere = this.#mayAnswer(machines, host.address, name);
        const answer = isThere ? await gate.run(() => probeNode(kind, ask, port, this.#options)) : knownValue(false);
        return [nodeKey(host.address, name), answer] as const;
      });
    });
    return Object.fromEntries(await Promise.all(found));
  }

  /**
   * Checks for each keepalived on these machines that it can take the virtual IP address, and that its machine reaches
   * the cluster at that address. The second check fails in networks that do not let an address move between machines.
   * @param machines the current state of the machines
   */
  async probeKeepalived(hosts: readonly CompiledHost[], machines: World['hosts']): Promise<World['answers']> {
    const found = servicePlacementsOf(hosts).tools.flatMap(
      ({ host, service: { moving_address: address, port }, key }) => {
        const [ask, machine] = [this.#ways.ask(host.address), machines[host.address]];
        if (address === undefined || ask === undefined || machine?.known !== true) return [];
        const answer = async (): Promise<KnownOrUnknown<boolean>> =>
          isVirtualIpHeldByCluster(address, machine.value)
            ? probeNode('haproxy', { ...ask, address }, port, this.#options)
            : knownValue(false);
        return answer().then(value => [key, value] as const);
      },
    );
    return Object.fromEntries(await Promise.all(found));
  }

  /**
   * Whether it is safe to query this service. False if the machine has no such container, because another program on
   * that port may never answer. Also false on a machine of another cluster, whose nodes would describe that cluster and
   * receive our password.
   */
  #mayAnswer(machines: World['hosts'], address: string, service: ServiceName): boolean {
    const machine = machines[address];
    if (machine?.known !== true) return true;
    if (deployMarkerOfOtherCluster(machine.value, this.#desired) !== null) return false;
    return [...machine.value.containers, ...machine.value.by_hand].some(container => container.service === service);
  }

  /**
   * Reads from each FE that answers the settings that an upgrade changes temporarily, such as tablet balancing. Reads
   * nothing unless a node runs another image than the declared one, or a version change is unfinished.
   */
  async switches(machines: World['hosts']): Promise<World['switches']> {
    const changing = this.#desired.hosts.some(host => {
      const answer = machines[host.address];
      if (answer?.known !== true) return false;
      const { containers, fe } = answer.value;
      const images = new Map<string, string>(nodeServicesOf(host).map(service => [service.name, service.image]));
      const isOther = containers.some(
        ({ service, image }) => !isProxyOrMonitoringService(service) && images.get(service) !== image,
      );
      return fe.state.switches != null || fe.state.reads_newer === true || isOther;
    });
    if (!changing) return {};
    const asks = this.frontends().filter(({ address }) => this.#mayAnswer(machines, address, 'starrocks-fe'));
    const found = await Promise.all(
      asks.map(async ask => [ask.address, await queryFeOrNull(ask, this.#options, readUpgradeSettings)] as const),
    );
    return Object.fromEntries(found.flatMap(([address, value]) => (value === null ? [] : [[address, value]])));
  }

  /** Counts the jobs of StarRocks that run now; none if the leader does not answer. */
  async runningJobs(leader: string): Promise<RunningJobs> {
    const ask = this.#ways.ask(leader);
    return ask === undefined ? new Map() : observeRunningJobs(ask, this.#options);
  }

  /** Reads the blacklist of every FE that answers. */
  async blacklists(world: World): Promise<Pick<World, 'blacklists' | 'blacklist_denied'>> {
    const v = readOnlyView(this.#desired, world);
    const computes = v.rows?.backends.some(row => row.computes === true) === true;
    const answering = allFrontends(v).filter(node => node.answers === true);
    const lists = await Promise.all(
      answering.map(async node => {
        const { address } = node.host;
        const ask = this.#ways.ask(address);
        const kinds: BlacklistKind[] =
          computes && runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist) ? ['be', 'cn'] : ['be'];
        return [
          address,
          ask === undefined ? unknownWithReason('not reached') : await observeBlacklist(ask, kinds, this.#options),
        ] as const;
      }),
    );
    const read = lists.flatMap(([address, list]) => (list === 'denied' ? [] : [[address, list] as const]));
    return { blacklists: Object.fromEntries(read), ...(read.length < lists.length && { blacklist_denied: true }) };
  }

  /** Finds the tables with one or two replicas. Works even if the user has no rights on those tables. */
  async lowReplicasByPartition({ asked }: ClusterStatusRows): Promise<KnownOrUnknown<readonly string[]>> {
    const ask = this.#ways.ask(asked);
    return ask === undefined
      ? unknownWithReason('no FE answers')
      : findTablesWithLowReplicaPartitions(ask, this.#options);
  }

  unhealthyTablets(leader: string): Promise<KnownOrUnknown<readonly UnhealthyTablet[]>> {
    return this.#askLeader(leader, readUnhealthyTablets);
  }

  /** Returns why StarRocks does not copy tablets, in its own words; null if it does not say. */
  async cloneError(leader: string): Promise<string | null> {
    const found = await this.#askLeader(leader, readTabletCloneError);
    return found.known ? found.value : null;
  }

  /** Runs `work` on the leader. If the leader's machine was not reached, another FE forwards the statements. */
  async #askLeader<T>(leader: string | null, work: (sql: SqlConnection) => Promise<T>): Promise<KnownOrUnknown<T>> {
    // An FE that is no longer declared may still lead.
    const leading = this.#ways.ask(leader ?? '') ?? [];
    const [ask] = new FeChoice(() => this.frontends().concat(leading), leader).inOrder();
    if (ask === undefined) return unknownWithReason('no FE was reached');
    return queryFeOrFailureReason(ask, { ...this.#options, session: ANSWERED_BY_LEADER }, work);
  }

  /**
   * Returns a route to an FE for a query that runs on the BEs; unknown while a BE does not respond. Such a query would
   * hang, and an FE whose client gives up on it was seen to accept no other client for 40 s.
   */
  #wayToBackends(world: World): KnownOrUnknown<MachineRoute> {
    const silent = allBackends(readOnlyView(this.#desired, world)).find(
      ({ host, row, answers }) => !host.maintenance && row?.alive === true && answers === null,
    );
    if (silent !== undefined) return unknownWithReason(`${silent.key} does not answer`);
    const ask = this.frontends().find(({ address }) =>
      isNodeResponding(world.answers, nodeKey(address, 'starrocks-fe')),
    );
    return ask === undefined ? unknownWithReason('no FE answers') : knownValue(ask);
  }

  /** Finds tables that have one or two replicas. */
  async lowReplicasByDefinition(world: World): Promise<KnownOrUnknown<LowReplicaTables>> {
    const way = this.#wayToBackends(world);
    return way.known ? findTablesDefinedWithFewReplicas(way.value, this.#options) : way;
  }

  /**
   * Reads the settings of the nodes that answer, with one query for each FE and one for all BEs.
   * @param ofBes names of settings that count even if they have their defaults
   */
  async runningSettings(world: World, ofBes: readonly string[]): Promise<RunningSettings> {
    const v = readOnlyView(this.#desired, world);
    const frontends = v.frontends.flatMap(({ key, host, answers }) => {
      const ask = answers === true ? this.#ways.ask(host.address) : undefined;
      return ask === undefined
        ? []
        : queryFeOrFailureReason(ask, this.#options, readMutableFeSettings).then(all => [key, all] as const);
    });
    const backends = async () => {
      const nodes = v.backends.filter(({ row, answers }) => row?.alive === true && answers === true);
      if (nodes.length === 0) return [];
      const way = this.#wayToBackends(world);
      const byId = way.known
        ? await queryFeOrFailureReason(way.value, this.#options, sql => readMutableBeSettings(sql, ofBes))
        : way;
      return nodes.map(({ key, row }) => {
        if (!byId.known) return [key, byId] as const;
        const own = byId.value.get(row?.id ?? '');
        return [
          key,
          own === undefined ? unknownWithReason('be_configs has no rows for them') : knownValue(own),
        ] as const;
      });
    };
    return Object.fromEntries((await Promise.all([Promise.all(frontends), backends()])).flat());
  }

  /** Reads these settings of the BEs that run, through the first FE that was reached. */
  async beSettings(names: readonly string[]): ReturnType<typeof observeBeSettings> {
    const [ask] = this.frontends();
    return ask === undefined ? [] : observeBeSettings(ask, names, this.#options);
  }

  /** Carries out one planned SQL step on the cluster. @throws DeployError E_NO_FE, or the error of the statement */
  async apply(statement: SqlStatement, watcher?: ProgressAndAbortOptions): Promise<void> {
    const rows = await this.readRows({ hosts: {}, cluster: unknownWithReason('') });
    const leader = rows.known ? (rows.value.leader ?? rows.value.asked) : null;
    if ('frontends' in statement) return this.#changeBlacklists(statement, rows);
    if (statement.kind === 'awaitLoads') {
      const read = async (databases: readonly string[] | null) => {
        const found = await this.#askLeader(leader, sql => readOpenLoads(sql, databases));
        return found.known ? found.value : null;
      };
      return this.loadWaits.wait(read, watcher);
    }
    // Send FE settings to that FE itself and not to the leader, because each FE shows only its own settings.
    const isOfFe = statement.kind === 'setSettings' && statement.service === 'starrocks-fe';
    const asked = isOfFe ? statement.node.host : leader;
    const [ask, ...others] = new FeChoice(() => this.frontends(), asked).inOrder();
    if (ask === undefined || (isOfFe && ask.address !== asked)) throw noFeError();
    const sql = sqlAccessToFe(ask, this.#options);
    const told = <S extends SqlStatement>(one: S): S =>
      rows.known ? statementWithRegisteredAddress(one, rows.value) : one;
    if (statement.kind === 'transferLeader') await handLeadershipOver(sql, told(statement));
    else if (statement.kind !== 'setSettings') await applyStatement(sql, told(statement));
    else if (statement.trial !== true) await applyLiveSettings(sql, told(statement));
    else {
      const { fe_ready, be_ready } = this.#desired.timeouts;
      await applySettingsWithRollback(told(statement), {
        access: isOfFe ? { ...sql, setAlone: values => applySettingsToOneFe(ask, values, this.#options) } : sql,
        otherFes: isOfFe ? others.map(one => sqlAccessToFe(one, this.#options)) : [],
        look: () => this.#healthOf(statement, rows),
        patience: { limitMs: (isOfFe ? fe_ready : be_ready) * 1000, pauseMs: TRIAL_POLL_MS },
        progress: watcher?.told,
      });
    }
  }

  /** Returns the health of the node whose settings are being changed: whether it responds, and its row in SHOW. */
  async #healthOf({ node, service }: SetSettingsStatement, before: World['cluster']): Promise<NodeHealth> {
    const hosts = this.#desired.hosts.filter(({ address }) => address === node.host);
    const [cluster, answers] = await Promise.all([
      this.readRows({ hosts: {}, cluster: before }),
      this.probeNodes(hosts, {}, before),
    ]);
    const v = readOnlyView({ ...this.#desired, hosts }, { hosts: {}, cluster, answers, leaving: [], switches: {} });
    return [...v.frontends, ...v.backends].find(one => one.service.name === service) ?? { row: null, answers: null };
  }

  async #changeBlacklists({ kind, frontends, ...node }: BlacklistStatement, rows: World['cluster']): Promise<void> {
    if (!rows.known) throw noFeError();
    const row = rows.value.backends.find(one => isBackendAt(one, node));
    // A BE that is no longer registered needs no change: FEs drop it from their blacklists themselves.
    if (row === undefined) return;
    const changes = frontends.map(address => {
      const ask = this.#ways.ask(address);
      if (ask === undefined) return Promise.reject(noFeError());
      return changeBlacklist(ask, row, kind === 'addToBlacklist' ? 'add' : 'remove', this.#options);
    });
    // Wait for all FEs before throwing the first failure, so that no FE adds a blacklist entry after this step has
    // ended.
    await Promise.allSettled(changes);
    await Promise.all(changes);
  }

  /**
   * Checks from this machine whether StarRocks can keep its data on the object storage. @throws DeployError E_STORAGE
   */
  async checkVolume(ask: MachineRoute): Promise<void> {
    const { volume, timeoutMs } = this.#options;
    if (volume !== undefined) await checkStorage(ask, volume, { key: 'shared_data', timeoutMs });
  }
}

const noFeError = (): DeployError =>
  new DeployError({
    code: 'E_NO_FE',
    message: 'No FE can be reached to run a SQL statement.',
    hint: 'Start an FE first.',
  });

/** Returns whether a BE of this machine listens at another port than was known before. */
export const hasBePortChanged = (host: CompiledHost, before: World['cluster'], now: World['cluster']): boolean =>
  host.be.some(be => httpPort(host, be, before) !== httpPort(host, be, now));

/** Returns the HTTP port that the leader knows, because cluster.yaml may already declare another one. */
function httpPort({ address }: CompiledHost, be: BeService, cluster: World['cluster']): number {
  const port = be.ports.heartbeat_service_port;
  const row = cluster.known ? cluster.value.backends.find(one => isBackendAt(one, { host: address, port })) : undefined;
  return row !== undefined && row.http_port > 0 ? row.http_port : be.ports.be_http_port;
}
