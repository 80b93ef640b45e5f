import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import {
  newFrontendRow,
  updateClusterRows,
  updateMachine,
} from '#deploy/planner/world/build-world.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import type {
  BackendRow,
  ClusterStatusRows,
  FrontendRow,
} from '#deploy/planner/world/nodes/status-rows.ts';
import {
  type Operation,
  serviceStoppedBy,
  worldAfterOperation,
} from '#deploy/planner/world/operation.ts';
import { nodeKey, reachedMachines, type World } from '#deploy/planner/world/world.ts';
import { DAMAGED_HEADERS, DAMAGED_JOURNAL } from '../../../unit/diagnose/failed-starts.ts';
import { emptyWorld, machineOf, silent } from '../../../unit/planner/plan/worlds.ts';
import { changeContainer, FRONTEND, type MachineChange, majorityOf } from '../../words/nodes.ts';
import { SimulatedJournal } from './journal.ts';
import { SimulatedLoads } from './loads.ts';
import type { SimulatedRepository } from './repository.ts';
import { SimulatedTablets } from './tablets.ts';

export const dataOfService = (machine: ObservedMachine, service: string) =>
  service === FRONTEND ? machine.fe : machine.be[service as ServiceName];

const WAITS = { state: 'running', health: 'unhealthy' } as const;
const CRASHES = { state: 'restarting', health: 'starting', restarts: 9 } as const;

/** Something that has happened in the cluster, and may be harm. */
export type Incident =
  | { readonly kind: 'bootstrap-beside-metadata' | 'ids-given-out-again' }
  | { readonly kind: 'reset-beside-leader'; readonly host: string; readonly leader: string }
  | { readonly kind: 'journal-given-up'; readonly host: string }
  | { readonly kind: 'load-wrongly-resumed'; readonly why: string }
  | { readonly kind: 'rows-forgotten'; readonly table: string }
  | { readonly kind: 'diverged-backend-serves'; readonly id: string };

/**
 * What is true of a cluster, beyond what a run sees. Unlike the planner's own model, it remembers the members while no FE
 * leads, a node that cannot work stays down, and a client writes all the time.
 */
export class SimulatedCluster {
  readonly repository: SimulatedRepository;
  tablets = new SimulatedTablets();
  journal = new SimulatedJournal();
  loads = new SimulatedLoads();
  /** Those that no judge has read yet. */
  readonly incidents: Incident[] = [];
  /** Has every machine, also those that are away. */
  world: World;
  /** `unreachable`: its nodes run on. `dead`: it never returns. */
  readonly away = new Map<string, 'unreachable' | 'off' | 'dead'>();
  /** For each node whose disk is only unmounted: what mounting it does. */
  readonly unmounted = new Map<string, MachineChange>();
  /** Nodes that crash until their data is gone. */
  readonly damaged = new Set<string>();
  /** Machines whose present metadata folder has no room, with that folder. */
  readonly fullFolders = new Map<string, string>();
  /** Machines on which a run has copied the metadata. */
  readonly metadataCopies = new Set<string>();
  /** Machines whose FE container Docker has restarted once, since anybody last started it. */
  readonly restartedFrontends = new Set<string>();
  /** Machines whose FE works and votes, but answers each login with an error until it restarts. */
  readonly frontendsRefusingSql = new Set<string>();
  /** The only follower is back from a snapshot. The clients wait until the metadata has caught up, as the manual asks. */
  isFromSnapshot = false;
  /** The machine whose FE replays no journal. */
  laggingFrontend: string | undefined;
  /** Two machines that do not reach each other. */
  cutOff: { readonly follower: string; readonly leader: string } | undefined;
  /** Whether a container crashes because of its release or its settings. */
  isBadDefinition: (container: Container) => boolean = () => false;
  /** The rows that the last leader showed. */
  members: ClusterStatusRows | null = null;

  constructor(repository: SimulatedRepository) {
    this.repository = repository;
    this.world = { ...emptyWorld(repository.desired), blacklists_by_fe: {} };
  }

  /** The leader's rows; null without a leader. */
  get rows(): ClusterStatusRows | null {
    return this.world.cluster.known ? this.world.cluster.value : null;
  }

  /** The followers that count for the quorum. */
  get voters(): FrontendRow[] {
    const frontends = (this.rows ?? this.members)?.frontends ?? [];
    return frontends.filter(row => row.role !== 'OBSERVER' && row.last_heartbeat !== null);
  }

  /** The BEs that are alive, and can read their storage. */
  get workingBackends(): BackendRow[] {
    return this.rows?.backends.filter(row => this.#hasWorkingStorage(row)) ?? [];
  }

  get takesWrites(): boolean {
    const leader = this.rows?.leader;
    return leader != null && (machineOf(this.world, leader).fe.recovery ?? 'done') === 'done';
  }

  change(host: string, change: MachineChange): void {
    this.world = updateMachine(this.world, host, change);
  }

  /** A task runs at the worst moment: while the node of this operation is down. */
  #disturbLoads(operation: Operation): void {
    if (operation.kind === 'sql') {
      for (const why of this.loads.apply(operation.statement))
        this.incidents.push({ kind: 'load-wrongly-resumed', why });
      return;
    }
    const stopped = serviceStoppedBy(operation);
    if (stopped?.service === FRONTEND && stopped.host === this.rows?.leader)
      this.loads.follow(null);
    else if (stopped !== null) this.#runLoadTasks(nodeKey(stopped.host, stopped.service));
  }

  #runLoadTasks(stoppedKey = ''): void {
    // While a recovery holds the writes back, a task waits.
    if (!this.takesWrites) return;
    const working = this.workingBackends
      .filter(row => keyOfRow(row) !== stoppedKey)
      .map(({ id }) => id);
    const tablets = this.tablets.holders().filter(({ table }) => table === this.loads.table);
    const hasQuorum = tablets.every(
      ({ ids }) => ids.filter(id => working.includes(id)).length >= majorityOf(ids.length),
    );
    this.loads.runTasks(working.length > 0 && hasQuorum ? 'written' : 'failed');
  }

  apply(operation: Operation): void {
    this.#disturbLoads(operation);
    if (
      operation.kind === 'sql' &&
      ['addFollower', 'addObserver'].includes(operation.statement.kind) &&
      'port' in operation.statement
    )
      this.#outdateNameInLoadRecord(operation.statement.host);
    if (operation.kind === 'copyMetadata') this.metadataCopies.add(operation.host);
    if (operation.kind === 'asideMetadata') this.discardData(operation.host, FRONTEND);
    if (operation.kind === 'asideStorage' || operation.kind === 'forgetDisks')
      this.discardData(operation.host, operation.service);
    if (
      (operation.kind === 'activate' || operation.kind === 'restart') &&
      operation.service === FRONTEND
    ) {
      this.restartedFrontends.delete(operation.host);
      this.frontendsRefusingSql.delete(operation.host);
    }
    if (operation.kind === 'sql' && operation.statement.kind === 'raiseVersions')
      this.tablets.raise(operation.statement.partitions);
    if (operation.kind === 'sql' && operation.statement.kind === 'raiseCounters')
      this.tablets.isCounterBehind = false;
    this.world = worldAfterOperation(operation, this.repository.desired, this.world);
  }

  /** A real FE gets a new name each time that it is added. Here it keeps its name, so the old one changes instead. */
  #outdateNameInLoadRecord(host: string): void {
    this.change(host, machine => {
      const { fe } = machine;
      const load_record = fe.state.load_record?.replace('"fe_name":"', '$&former ');
      return load_record === undefined
        ? machine
        : { ...machine, fe: { ...fe, state: { ...fe.state, load_record } } };
    });
  }

  /** The node will never use its present data again. */
  discardData(host: string, service: string): void {
    const key = nodeKey(host, service);
    this.damaged.delete(key);
    this.unmounted.delete(key);
    if (service === FRONTEND) this.journal.destroy(host);
    else this.tablets.destroy(id => keyOfBackendId(id) === key);
  }

  /** A run begins a new cluster, because no machine has a trace of an old one. */
  bootstrap(): void {
    if (this.hasMetadata) this.incidents.push({ kind: 'bootstrap-beside-metadata' });
    // It has no earlier release to which anybody could roll back.
    if (this.members !== null) this.isBadDefinition = () => false;
    this.members = null;
    this.loads = new SimulatedLoads();
    this.tablets = new SimulatedTablets();
    this.journal = new SimulatedJournal();
  }

  /** Lets the nodes react to what has happened. */
  settle(): void {
    const { desired, removed } = this.repository;
    const added = desired.hosts.filter(({ address }) => !(address in this.world.hosts));
    const hosts = { ...this.world.hosts, ...emptyWorld({ ...desired, hosts: added }).hosts };
    this.world = { ...this.world, hosts, leaving_hosts: removed };
    // An FE without metadata needs a leader, and cannot help to elect one.
    const isWaiting = this.#beat(this.members === null);
    if (isWaiting && this.world.cluster.known) this.#beat(true);
    this.loads.follow(this.rows?.leader ?? null);
    if (!this.world.cluster.known) return;
    const { backends } = this.world.cluster.value;
    const working = new Set(this.workingBackends.map(({ id }) => id));
    this.tablets.hear(backends, working);
    this.#goOnFromJournalOfVoters();
    this.isFromSnapshot &&= this.tablets.tablesBehind.length > 0;
    if (this.takesWrites && !this.isFromSnapshot) this.#write(working);
    this.#runLoadTasks();
    this.world = updateClusterRows(this.world, () => ({
      backends: backends.map(row => ({ ...row, tablet_num: this.tablets.countOn(row.id) })),
    }));
    this.members = this.rows;
  }

  /** The last entry in the folder that the FE has now. A folder below an unmounted disk has an old copy at most. */
  mountedJournalEnd(host: string): number {
    return this.unmounted.has(nodeKey(host, FRONTEND)) ? 0 : this.journal.endOn(host);
  }

  /** An election picks the newest journal among those who vote. Only a majority of intact ones is sure to lack nothing. */
  #goOnFromJournalOfVoters(): void {
    const voting = this.voters.filter(({ alive }) => alive).map(({ host }) => host);
    const newest = Math.max(...voting.map(host => this.mountedJournalEnd(host)));
    if (newest >= this.journal.end) return;
    for (const host of this.journal.hostsBeyond(newest))
      this.incidents.push({ kind: 'journal-given-up', host });
    for (const host of voting) this.unmounted.delete(nodeKey(host, FRONTEND));
    this.journal.cutAt(newest);
    this.tablets.forgetAfter(newest);
  }

  /** The client loads a row into each table. */
  #write(working: ReadonlySet<string>): void {
    const { tablets, incidents, voters, rows } = this;
    for (const table of tablets.resume()) incidents.push({ kind: 'rows-forgotten', table });
    for (const id of tablets.divergedIds)
      if (working.has(id)) incidents.push({ kind: 'diverged-backend-serves', id });
    if (tablets.isCounterBehind) incidents.push({ kind: 'ids-given-out-again' });
    tablets.isCounterBehind = false;
    const others = voters.filter(({ host, alive }) => alive && host !== this.laggingFrontend);
    const mayLag =
      others.length >= majorityOf(voters.length) && rows?.leader !== this.laggingFrontend;
    const replaying = rows?.frontends.filter(
      ({ host, alive }) => alive && !(mayLag && host === this.laggingFrontend),
    );
    const hosts = replaying?.map(({ host }) => host) ?? [];
    // An FE that has joined again without its disk keeps its journal in the folder that it has now.
    for (const host of hosts) this.unmounted.delete(nodeKey(host, FRONTEND));
    tablets.write(this.journal.append(hosts), working);
  }

  #hasWorkingStorage(row: BackendRow): boolean {
    const data = dataOfService(machineOf(this.world, row.host), keyOfRow(row).split('/')[1] ?? '');
    return row.alive && data !== undefined && !('lost_folders' in data);
  }

  /** Returns whether a node does not work although Docker runs it. */
  #beat(mayJoin: boolean): boolean {
    if (this.world.cluster.known) this.members = this.world.cluster.value;
    const held: (() => void)[] = [];
    for (const [host, machine] of reachedMachines(this.world.hosts)) {
      for (const container of machine.containers.filter(({ state }) => state !== 'exited')) {
        const { service } = container;
        const looks = this.#trouble(host, machine, container, mayJoin);
        if (looks !== null) {
          this.change(host, changeContainer(service, { state: 'exited' }));
          held.push(() => this.change(host, changeContainer(service, looks)));
        } else if (container.restarts > 0)
          this.change(host, changeContainer(service, { state: 'running', restarts: 0 }));
        if (looks === null && service === FRONTEND && machine.fe.recovery === 'reset')
          this.#resetMembers(host, machine);
      }
    }
    const cluster = this.members === null ? this.world.cluster : knownValue(this.members);
    this.world = worldAfterHeartbeats(this.repository.desired, { ...this.world, cluster });
    for (const show of held) show();
    if (!this.world.cluster.known) this.#silenceFrontends();
    return held.length > 0;
  }

  #resetMembers(host: string, { fe }: ObservedMachine): void {
    const leader = this.rows?.leader ?? host;
    if (leader !== host) this.incidents.push({ kind: 'reset-beside-leader', host, leader });
    this.cutOff = undefined;
    const port = this.members?.frontends[0]?.edit_log_port ?? 0;
    const row = {
      ...newFrontendRow(host, port, 'LEADER', fe.cluster_id ?? ''),
      name: fe.node_name ?? '',
    };
    this.members = this.members && {
      ...this.members,
      leader: host,
      answering_fe: host,
      frontends: [row],
    };
  }

  #silenceFrontends(): void {
    for (const host of Object.keys(this.world.hosts)) {
      this.change(host, changeContainer(FRONTEND, { health: 'unhealthy' }));
      this.world = {
        ...silent(this.world, nodeKey(host, FRONTEND)),
        upgrade_overrides_by_fe: {},
        blacklists_by_fe: {},
      };
    }
  }

  /** Whether the FE has the metadata of a name that the cluster has dropped. */
  isDropped(host: string): boolean {
    const { metadata, recovery, cluster_id } = machineOf(this.world, host).fe;
    const isOurs =
      metadata === 'whole' && recovery === undefined && cluster_id !== OTHER_CLUSTER_ID;
    return isOurs && this.members?.frontends.every(row => row.host !== host) === true;
  }

  /** Returns the last line in the log of a node that crashes because of its data; '' for any other. */
  logOf(host: string, service: string): string {
    if (this.damaged.has(nodeKey(host, service)))
      return service === FRONTEND ? DAMAGED_JOURNAL : DAMAGED_HEADERS;
    return service === FRONTEND && this.isDropped(host)
      ? 'Node: it is no longer a member of the group'
      : '';
  }

  /** Returns how a container looks whose node cannot work; null if it can. */
  #trouble(
    host: string,
    machine: ObservedMachine,
    container: Container,
    mayJoin: boolean,
  ): Partial<Container> | null {
    const { service, health } = container;
    const data = dataOfService(machine, service);
    if ((this.away.get(host) ?? 'unreachable') !== 'unreachable') return WAITS;
    if (this.isBadDefinition(container) || this.damaged.has(nodeKey(host, service))) return CRASHES;
    if (data === undefined) return null;
    if (service === FRONTEND && this.cutOff?.follower === host && machine.fe.recovery !== 'reset')
      return WAITS;
    // A dropped FE runs on, and never becomes ready after a restart (seen on a real FE).
    if (service === FRONTEND && this.isDropped(host)) return health === 'healthy' ? null : WAITS;
    if (data.cluster_id === OTHER_CLUSTER_ID || data.possibly_older_folders !== undefined)
      return WAITS;
    if ('storage' in data)
      return data.storage === 'empty' && data.joined_cluster_id !== null && health !== 'healthy'
        ? WAITS
        : null;
    const isFull = Object.values(container.mount_sources_by_target).includes(
      this.fullFolders.get(host) ?? '',
    );
    if (isFull && health !== 'healthy') return CRASHES;
    return data.metadata === 'partial' || (data.metadata === 'empty' && !mayJoin) ? WAITS : null;
  }

  /** Returns what StarRocks would do to the tablets. Only within `hours` does it give up a BE that is down. */
  repairsWithin(time: 'minutes' | 'hours'): (() => void)[] {
    if (!this.world.cluster.known) return [];
    const { leader, backends } = this.world.cluster.value;
    if (
      this.world.upgrade_overrides_by_fe[leader ?? '']?.tablet_sched_max_scheduling_tablets === '0'
    )
      return [];
    return this.tablets.repairs(
      backends,
      row => row.system_decommissioned || (time === 'hours' && !row.alive),
      row => this.#hasWorkingStorage(row),
    );
  }

  pass(time: 'minutes' | 'hours'): void {
    for (const repair of this.repairsWithin(time)) repair();
    this.settle();
  }

  /** Whether this machine's FE is a member, and a disk there has the current metadata. */
  hasMetadataOn(host: string): boolean {
    const key = nodeKey(host, FRONTEND);
    if (this.away.get(host) === 'dead' || this.damaged.has(key)) return false;
    if (!this.members?.frontends.some(row => row.host === host && row.last_heartbeat !== null))
      return false;
    const { fe } = (this.unmounted.get(key) ?? (same => same))(machineOf(this.world, host));
    return (
      fe.metadata === 'whole' &&
      fe.cluster_id !== OTHER_CLUSTER_ID &&
      fe.possibly_older_folders === undefined
    );
  }

  get hasMetadata(): boolean {
    return Object.keys(this.world.hosts).some(host => this.hasMetadataOn(host));
  }
}

export const OTHER_CLUSTER_ID = '42';

export const keyOfRow = ({ id, host, is_compute_node }: BackendRow): string =>
  is_compute_node === true ? nodeKey(host, 'starrocks-cn') : keyOfBackendId(id);

/** A simulated BackendId is `address:port`, and the port's last digit is the BE's number on its machine. */
function keyOfBackendId(id: string): string {
  const index = id.at(-1);
  return nodeKey(id.slice(0, id.indexOf(':')), `starrocks-be${index === '0' ? '' : `-${index}`}`);
}
