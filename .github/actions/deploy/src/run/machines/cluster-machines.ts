import { knownValue, NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { capitalize } from '#compiler/base/message-text.ts';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import {
  needsReplicaPlaces,
  needsWriteRules,
  planNeedsReplicas,
} from '../../planner/plan/replica-needs.ts';
import {
  describeReusedIds,
  RAISE_BY_HAND,
  refusedCountersProblem,
  unskippedIdsWarning,
} from '../../planner/rules/recovery/recovery-losses.ts';
import {
  type SetSettingsStatement,
  worldAfterSettingsChange,
} from '../../planner/world/by-sql/settings.ts';
import {
  buildView,
  type ClusterView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
  type RunRequest,
} from '../../planner/world/cluster-view.ts';
import type { LoadKind } from '../../planner/world/loads/load-jobs.ts';
import { hasUnreadOrAutomaticBlacklists } from '../../planner/world/nodes/blacklists.ts';
import { servicePlacementsOf } from '../../planner/world/nodes/placement.ts';
import type { ClusterStatusRows } from '../../planner/world/nodes/status-rows.ts';
import { type Operation, serviceStoppedBy, writesRecord } from '../../planner/world/operation.ts';
import type { IdCounter } from '../../planner/world/recovery/recovery-types.ts';
import { qualifiedTableName } from '../../planner/world/replicas/replica-map.ts';
import {
  forgetDriftOfStoppedNodes,
  hasProcessEndedBetween,
} from '../../planner/world/settings/setting-drift.ts';
import type { SqlStatement } from '../../planner/world/sql-operations.ts';
import {
  isNodeResponding,
  nodeKey,
  reachedMachines,
  type World,
} from '../../planner/world/world.ts';
import { MachineConnections } from '../../remote/machine/session/connections.ts';
import type { MachineSession } from '../../remote/machine/session/session.ts';
import { type ClusterLock, MachineSessions } from '../../remote/machine/session/sessions.ts';
import { NodeSecrets } from '../../remote/machine/settings/node-secrets.ts';
import type { DesiredState } from '../../remote/repository/desired-state.ts';
import type { RunProvenance } from '../../remote/repository/provenance.ts';
import type { SshLoginOptions } from '../../remote/ssh/login.ts';
import { hasBePortChanged } from '../../remote/starrocks/live/probes.ts';
import { NO_UPGRADE_OVERRIDES } from '../../remote/starrocks/live/settings.ts';
import { LiveCluster } from '../../remote/starrocks/live-cluster.ts';
import { volumeSettings } from '../../remote/starrocks/object-storage/storage-volume.ts';
import { sqlAccountOf } from '../../remote/starrocks/session/login.ts';
import {
  bareStarRocksErrorText,
  isErrorOfStarRocks,
  isTransientFailure,
} from '../../remote/starrocks/session/sql-failure.ts';
import { firstImageText } from '../../remote/starrocks/settings/first-image.ts';
import { type FleetOperations, FRESH_MS, type ObservationScope } from '../converge-types.ts';
import { RecoveryObserver } from './recovery-observer.ts';

export interface ClusterMachinesOptions {
  readonly desired: DesiredState;
  readonly provenance: RunProvenance;
  readonly sshOptions: Omit<SshLoginOptions, 'limitSeconds'>;
  readonly password: string | null;
  /** Number of machines to connect to, and to upload to, at the same time. */
  readonly parallelism: number;
  /** The task of the run, if it needs facts that others do not. */
  readonly request?: RunRequest;
  /** Values that no output may show. */
  readonly secrets: readonly string[];
  /** Secret values, by the name of their environment variable. */
  readonly service_secrets?: Readonly<Record<string, string>>;
}

/** The machines of one run, and the cluster that runs on them. */
export class ClusterMachines implements FleetOperations {
  readonly #declaredHosts: readonly CompiledHost[];
  readonly #viewOf: (world: World) => ClusterView;
  /** The machines by address. Each has its services from cluster.yaml, and those that are being removed from it. */
  readonly #hosts: Map<string, CompiledHost>;
  readonly connections: MachineConnections;
  readonly #sessions: MachineSessions;
  readonly nodeSecrets: NodeSecrets;
  readonly liveCluster: LiveCluster;
  readonly #recovery: RecoveryObserver | null;
  readonly #signal: AbortSignal | undefined;
  readonly #request: RunRequest;
  #lastObserved: Pick<World, 'hosts' | 'cluster'> | null = null;
  /** When the rows of `#lastObserved` were read; null once an operation may have changed them. */
  #rowsReadAtMs: number | null = null;
  /** Warnings about operations that have done only a part of their work. */
  readonly notes: string[] = [];
  /** The statements that have changed settings of running nodes since the last observation. */
  readonly #settingsSentSinceObservation: SetSettingsStatement[] = [];

  constructor({
    desired,
    provenance,
    sshOptions,
    password,
    parallelism,
    secrets,
    ...rest
  }: ClusterMachinesOptions) {
    const { cluster, filesByHost } = desired;
    const { service_secrets = {}, request = FULL_DEPLOY } = rest;
    const { run, actor, commit, repository } = provenance;

    this.#declaredHosts = cluster.hosts;
    this.#viewOf = world =>
      buildView({ desired: cluster, world, request, progress: EMPTY_RUN_PROGRESS });
    this.#signal = sshOptions.signal;
    this.#request = request;
    this.#hosts = new Map(cluster.hosts.map(host => [host.address, host]));

    const beforeChange = () => this.#sessions.confirmLocks();
    const reconnect = () => this.#sessions.reconnect([...this.#hosts.values()]);
    this.connections = new MachineConnections({
      cluster,
      sshLogin: sshOptions,
      parallelism,
      beforeChange,
      reconnect,
    });

    const { revertsSecrets = false } = request;
    this.nodeSecrets = new NodeSecrets(
      cluster.hosts,
      service_secrets,
      revertsSecrets ? 'revert' : 'keep newer',
    );
    this.#sessions = new MachineSessions(this.connections, {
      cluster,
      filesByHost,
      lockOwner: { run, actor, commit },
      repository,
      secrets,
      service_secrets,
      nodeSecrets: this.nodeSecrets,
      firstImage: password === null ? undefined : firstImageText(password),
      counters: sshOptions.counters,
      signal: sshOptions.signal,
    });

    const volume = cluster.shared_data && {
      ...volumeSettings(cluster.shared_data, service_secrets),
      revertsSecrets,
    };
    this.liveCluster = new LiveCluster(
      cluster,
      this.connections,
      { ...sqlAccountOf(cluster, password), secrets },
      volume,
    );
    this.#recovery =
      request.intent === 'recover'
        ? new RecoveryObserver(this.connections, this.liveCluster)
        : null;
  }

  get lockedHosts(): ReadonlySet<string> {
    return this.#sessions.addresses;
  }

  /** Why machines could not be reached or asked, by address. */
  get unreached(): ReadonlyMap<string, DeployError> {
    return this.connections.errorsByAddress;
  }

  /**
   * Connects to all machines.
   * @param history facts from git about earlier deploys, which decide what else is read
   * @returns the first observation of the machines and the cluster
   */
  async connect(history: Pick<World, 'old_values_by_variable'> = {}): Promise<World> {
    const hosts = this.connections.withUnseenNodesAsUnknown(await this.observeMachines());

    // `observe` opens no tunnel to machines without containers, so test their port forwarding here.
    const hostsWithoutContainers = [...this.#hosts.values()].filter(({ address }) => {
      const answer = hosts[address];
      return answer?.known === true && answer.value.containers.length === 0;
    });

    const [world] = await Promise.all([
      this.observe(
        { ...initialObservedState(hosts, null), ...history },
        { machines: [], probedHosts: 'all' },
      ),
      ...hostsWithoutContainers.map(host => this.connections.forwards(host)),
    ]);
    return { ...world, hosts: this.connections.withNonForwardingAsUnknown(world.hosts) };
  }

  /** Observes only the machines, which needs no running StarRocks. */
  observeMachines(): Promise<World['hosts']> {
    return this.#observeHosts(this.#declaredHosts);
  }

  async #observeHosts(hosts: readonly CompiledHost[]): Promise<World['hosts']> {
    const entries = hosts.map(
      async host => [host.address, await this.connections.observe(host)] as const,
    );
    return Object.fromEntries(await Promise.all(entries));
  }

  /**
   * Adds the machines whose nodes are being removed to `world`, and observes them with their last compiled settings.
   */
  async follow(world: World, leaving: readonly CompiledHost[]): Promise<World> {
    if (leaving.length === 0) return world;

    for (const host of leaving)
      this.#hosts.set(host.address, withLeavingServices(this.#hosts.get(host.address), host));
    const mergedHosts = leaving.map(host => this.#hosts.get(host.address) ?? host);

    const hosts = {
      ...world.hosts,
      ...this.connections.withUnseenNodesAsUnknown(await this.#observeHosts(mergedHosts)),
    };
    const answers = await this.liveCluster.probes.probeNodes(mergedHosts, hosts, world.cluster);
    return {
      ...world,
      hosts,
      leaving_hosts: leaving,
      node_answers: { ...world.node_answers, ...answers },
    };
  }

  /** Whether the plan of this run may depend on the replicas. */
  planNeedsReplicas(world: World): boolean {
    return planNeedsReplicas(this.#viewOf(world));
  }

  /** Returns the world with its replicas, which are read as `ObservationScope` describes. */
  async withReplicas(world: World, readMode: ObservationScope['replicas']): Promise<World> {
    if (readMode === 'keep') return world;
    if (readMode === undefined) return { ...world, replicas: NOT_READ };
    const depth = needsReplicaPlaces(this.#viewOf(world)) ? 'all' : 'unhealthy';
    const read = { ...world, ...(await this.liveCluster.replicas[readMode](world, depth)) };

    const needsRules = readMode === 'read' && needsWriteRules(this.#viewOf(read));
    if (!needsRules || !read.cluster.known) return read;
    return {
      ...read,
      write_rules: await this.liveCluster.replicas.completeWriteRules(read, read.cluster.value),
    };
  }

  withLoads(world: World, kinds: readonly LoadKind[]): Promise<World> {
    return this.liveCluster.loads.withListed(world, kinds);
  }

  async observe(
    lastWorld: World,
    {
      machines: selection,
      probedHosts: probedAddresses,
      replicas,
      poll,
      hasRaisedReplicas,
    }: ObservationScope,
  ): Promise<World> {
    await this.#sessions.reconnect([...this.#hosts.values()]);
    // The replicas come first: a node may die while a large catalog is read.
    const before = await this.withReplicas(
      hasRaisedReplicas
        ? { ...lastWorld, replica_raise: 'sent', table_replication: NOT_READ }
        : lastWorld,
      replicas,
    );

    const chosenAddresses = selection === 'all' ? this.connections.addresses : selection;
    const peers = this.#keepalivedPeersOf(chosenAddresses);
    const machines = [...new Set([...chosenAddresses, ...peers.map(({ address }) => address)])];
    const asksFor = (answer: 'rows' | 'settings') => poll?.includes(answer) ?? true;
    // Right after a step, the earlier answers of its machines are outdated.
    const isAfterStep = replicas !== 'poll';
    const probedHosts = [...this.#hosts.values()]
      .filter(({ address }) => probedAddresses === 'all' || probedAddresses.includes(address))
      .map(host =>
        poll === undefined || (isAfterStep && machines.includes(host.address))
          ? host
          : withoutAnsweringSqlPorts(host, before),
      );

    // Leave out the old state of the machines that are being observed again. Their nodes are queried at the same time,
    // and outdated facts must not decide which nodes are skipped.
    const settledHosts = Object.fromEntries(
      Object.entries(before.hosts).filter(([address]) => !machines.includes(address)),
    );
    const observeAgain = async (address: string) => {
      const peer = peers.find(host => host.address === address);
      const machine =
        (await this.#sessions.observe(address)) ?? (peer && (await this.connections.observe(peer)));
      return machine ?? before.hosts[address] ?? unknownWithReason('it was never asked');
    };
    const [observedMachines, cluster, answers] = await Promise.all([
      Promise.all(machines.map(async address => [address, await observeAgain(address)] as const)),
      asksFor('rows')
        ? this.liveCluster.readRows({ ...before, hosts: settledHosts })
        : before.cluster,
      this.liveCluster.probes.probeNodes(probedHosts, settledHosts, before.cluster),
    ]);
    const hosts = {
      ...before.hosts,
      ...this.connections.withUnseenNodesAsUnknown(Object.fromEntries(observedMachines)),
    };

    const rowsReadAtMs = performance.now();

    // Find the BEs whose port has changed, and probe them again: the first probe used the old port.
    const hostsWithNewPort = probedHosts.filter(host =>
      hasBePortChanged(host, before.cluster, cluster),
    );
    const [answersAtNewPort, keepalivedAnswers] = await Promise.all([
      this.liveCluster.probes.probeNodes(hostsWithNewPort, settledHosts, cluster),
      this.liveCluster.probes.probeKeepalived(probedHosts, hosts),
    ]);

    // Update the known settings with those just applied, instead of reading them again: a query that BEs run may hang
    // while one of them restarts.
    const withSentSettings = this.#settingsSentSinceObservation
      .splice(0)
      .reduce(worldAfterSettingsChange, before);
    const carriedOver = forgetDriftOfStoppedNodes(withSentSettings, key =>
      hasProcessEndedBetween(before.hosts, hosts, key),
    );
    const world = {
      ...carriedOver,
      hosts,
      cluster,
      node_answers: {
        ...before.node_answers,
        ...answers,
        ...answersAtNewPort,
        ...keepalivedAnswers,
      },
    };

    const awaitsBlacklists = asksFor('rows') && hasUnreadOrAutomaticBlacklists(before);
    const needsBlacklists = cluster.known && (probedAddresses === 'all' || awaitsBlacklists);
    const readSwitches = () =>
      asksFor('settings') ? this.liveCluster.settings.switches(hosts) : {};
    const [switches, blacklists] = await Promise.all([
      cluster.known ? readSwitches() : NO_UPGRADE_OVERRIDES,
      needsBlacklists ? this.liveCluster.members.blacklists(world) : {},
    ]);

    const recovery = await this.#recovery?.observe(this.#viewOf(world));
    this.#lastObserved = world;
    if (asksFor('rows')) this.#rowsReadAtMs = rowsReadAtMs;
    return { ...world, ...switches, ...blacklists, ...(recovery !== undefined && { recovery }) };
  }

  /**
   * Returns all keepalived machines if `addresses` includes one of them; otherwise []. They are always observed
   * together, because the virtual IP moves between them.
   */
  #keepalivedPeersOf(addresses: readonly string[]): readonly CompiledHost[] {
    const peers = servicePlacementsOf(this.#declaredHosts).tools.flatMap(({ host, service }) =>
      service.kind === 'keepalived' && this.connections.addresses.includes(host.address)
        ? host
        : [],
    );
    return peers.some(({ address }) => addresses.includes(address)) ? peers : [];
  }

  async run(
    operation: Operation,
    then: 'more' | 'observe',
    onProgress?: (progress: string) => void,
  ): Promise<void> {
    const freshRows = this.#takeFreshRows(operation);
    if (operation.kind === 'sql') {
      await this.#confirmCluster();
      return this.#applyStatement(operation.statement, freshRows, onProgress);
    }

    if (operation.kind === 'tryVolume') {
      const rows = this.#lastObserved?.cluster ?? NOT_READ;
      const notes = await this.liveCluster.probes.checkVolume(
        this.connections.routeThrough(operation.host),
        rows,
      );
      this.notes.push(...notes);
      return;
    }

    const stopped = serviceStoppedBy(operation);
    if (stopped?.service === 'starrocks-fe') this.liveCluster.closeSessionsAt(stopped.host);

    if (operation.kind !== 'writeLoads') return this.#sessions.run(operation, then, onProgress);

    // Any copy of the record is enough, so a machine with a full disk must not keep the others from theirs.
    const isSaved = (await nullOnDeployError(this.#sessions.run(operation, 'observe'))) !== null;
    if (isSaved) return;

    const note = `${operation.host} could not save its copy of the record of loads.`;
    if (this.lockedHosts.has(operation.host) && !this.notes.includes(note)) this.notes.push(note);
  }

  /** Returns the rows of the last observation if they are fresh, and no operation since may have changed them. */
  #takeFreshRows(operation: Operation): World['cluster'] {
    const isFresh =
      this.#rowsReadAtMs !== null && performance.now() - this.#rowsReadAtMs <= FRESH_MS;
    if (!keepsRows(operation)) this.#rowsReadAtMs = null;
    return (isFresh && this.#lastObserved?.cluster) || NOT_READ;
  }

  /**
   * A statement may look for the leader anew, at any FE that was reached. If one of those machines has the metadata of another
   * cluster, this makes sure that the search ends in the cluster for which the plan was made.
   * @throws DeployError E_FOREIGN_CLUSTER_ID
   */
  async #confirmCluster(): Promise<void> {
    const { hosts = {}, cluster = NOT_READ } = this.#lastObserved ?? {};
    const plannedClusterId = cluster.known ? cluster.value.frontends[0]?.cluster_id : undefined;
    const idsOnMachines = [...reachedMachines(hosts).values()].flatMap(
      ({ fe }) => fe.cluster_id ?? [],
    );
    if (plannedClusterId === undefined || idsOnMachines.every(id => id === plannedClusterId))
      return;

    const rows = await this.liveCluster.readRows({ hosts: {}, cluster: NOT_READ });
    const isOtherCluster = rows.known && rows.value.frontends[0]?.cluster_id !== plannedClusterId;
    if (isOtherCluster) throw otherClusterAnswers(rows.value.answering_fe);
  }

  /**
   * Raises each counter that StarRocks lets this run raise. The others are a loss that a person must accept.
   * @throws DeployError E_RECOVERY_LOSS if nobody has
   */
  async #raiseCounters(counters: readonly IdCounter[]): Promise<void> {
    const losses: string[] = [];
    for (const counter of counters) {
      try {
        await this.liveCluster.statements.apply({ kind: 'raiseCounters', counters: [counter] });
      } catch (error) {
        if (!isErrorOfStarRocks(error) || isTransientFailure(error)) throw error;
        losses.push(
          ...describeReusedIds(
            [qualifiedTableName(counter)],
            bareStarRocksErrorText(error.message),
          ),
        );
      }
    }

    const { recovery } = this.#request;
    if (losses.length > 0 && recovery?.acceptsLoss !== true)
      throw new DeployError(refusedCountersProblem([...(recovery?.lost ?? [])], losses));
    this.notes.push(...losses.map(loss => `${capitalize(loss)}. ${RAISE_BY_HAND}`));
  }

  async #applyStatement(
    statement: SqlStatement,
    freshRows: World['cluster'],
    onProgress?: (progress: string) => void,
  ): Promise<void> {
    if ('jobs' in statement) {
      const rows = this.#lastObserved?.cluster;
      return this.liveCluster.loads.apply(
        statement,
        rows?.known === true ? rows.value.leader : null,
      );
    }

    if ('account_changes' in statement)
      return this.liveCluster.accounts.apply(statement, this.#signal);
    if (statement.kind === 'raiseCounters') return this.#raiseCounters(statement.counters);

    try {
      await this.liveCluster.statements.apply(
        statement,
        { onProgress, signal: this.#signal },
        freshRows,
      );
      if (statement.kind === 'setSettings') this.#settingsSentSinceObservation.push(statement);
    } catch (error) {
      // A recovery must end, also where `fe_conf` has switched scripts off.
      const isRefused = isErrorOfStarRocks(error) && !isTransientFailure(error);
      if (statement.kind === 'skipCatalogIds' && isRefused) {
        this.notes.push(unskippedIdsWarning(bareStarRocksErrorText(error.message)));
        return;
      }

      // If StarRocks refuses to change a setting at runtime, record that on the machine, so that later runs do not
      // retry.
      const isSettingRefused = error instanceof DeployError && error.problem.code === 'E_SETTING';
      if (statement.kind === 'setSettings' && isSettingRefused) {
        const { service, node, expected_digest, digest } = statement;
        await nullOnDeployError(
          this.#sessions.run(
            { kind: 'decline', host: node.host, service, expected_digest, digest },
            'more',
          ),
        );
      }
      throw error;
    }
  }

  open(host: CompiledHost): Promise<MachineSession> {
    return this.#sessions.open(this.#hosts.get(host.address) ?? host);
  }

  release(address: string): Promise<void> {
    return this.#sessions.release(address);
  }

  holdCluster(lock: ClusterLock): void {
    this.#sessions.holdCluster(lock);
  }

  lostLocksError(): Promise<DeployError | null> {
    return this.#sessions.lostLocksError();
  }

  async releaseAll(): Promise<void> {
    this.#sessions.holdCluster(null);
    await Promise.all([...this.lockedHosts].map(address => this.release(address)));
  }

  logs(address: string, service: ServiceName, lineCount: number): Promise<string> {
    return this.#sessions.logs(address, service, lineCount);
  }

  record(addresses: ReadonlySet<string>, text: string): Promise<string[]> {
    return this.#sessions.record(addresses, text);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async close(): Promise<void> {
    await this.#sessions.close();
    this.disconnect();
  }

  /** Closes the connections without waiting for anything. */
  disconnect(): void {
    this.connections.close();
  }
}

/** These operations come right before others, and change no row of SHOW FRONTENDS or SHOW BACKENDS. */
const keepsRows = (operation: Operation): boolean =>
  operation.kind === 'sql'
    ? ['addToBlacklist', 'removeFromBlacklist', 'setSwitches'].includes(operation.statement.kind)
    : writesRecord(operation, 'blacklisted');

/**
 * Leaves out the probes that cost statements. Under a leader, the rows tell a wait all that it needs to know about an FE that
 * has answered, and no wait is for a proxy that has.
 */
function withoutAnsweringSqlPorts(
  host: CompiledHost,
  { cluster, node_answers }: World,
): CompiledHost {
  const isSettled = (service: ServiceName): boolean =>
    cluster.known && isNodeResponding(node_answers, nodeKey(host.address, service));

  return {
    ...host,
    ...(isSettled('starrocks-fe') && { fe: null }),
    ...(isSettled('starrocks-haproxy') && {
      tools: (host.tools ?? []).filter(({ kind }) => kind !== 'haproxy'),
    }),
  };
}

const otherClusterAnswers = (host: string): DeployError =>
  new DeployError({
    code: 'E_FOREIGN_CLUSTER_ID',
    host,
    message: `The FE on ${host} belongs to another cluster, and would have got this statement. It was not sent.`,
    hint: 'Correct that address in cluster.yaml, or stop that FE. Then run this again.',
  });

/** Returns a `ClusterMachines` that connects only to these hosts. */
export function clusterMachinesForHosts(
  hosts: readonly CompiledHost[],
  options: ClusterMachinesOptions,
): ClusterMachines {
  const { desired } = options;
  return new ClusterMachines({
    ...options,
    desired: { ...desired, cluster: { ...desired.cluster, hosts } },
  });
}

/**
 * Returns the initial observed state (`World`) of a cluster, in which no node has been probed yet.
 * @param rows the cluster's members as an FE listed them; null if no FE was asked
 */
export function initialObservedState(hosts: World['hosts'], rows: ClusterStatusRows | null): World {
  const cluster = rows === null ? unknownWithReason('not asked yet') : knownValue(rows);
  return {
    hosts,
    cluster,
    leaving_hosts: [],
    replicas: NOT_READ,
    table_replication: NOT_READ,
    node_answers: {},
    upgrade_overrides_by_fe: {},
  };
}

/** Merges the services that leave a machine with those that stay on it. */
function withLeavingServices(
  staying: CompiledHost | undefined,
  leaving: CompiledHost,
): CompiledHost {
  if (staying === undefined) return leaving;
  return { ...staying, fe: staying.fe ?? leaving.fe, be: [...staying.be, ...leaving.be] };
}
