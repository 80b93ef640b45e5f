import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type {
  AuxiliaryService,
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { removedServicesByHost } from '#deploy/planner/review/review.ts';
import { emptyObservedMachine, worldOfEmptyMachines } from '#deploy/planner/world/build-world.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import type {
  BackendRow,
  ClusterStatusRows,
  FrontendRow,
} from '#deploy/planner/world/nodes/status-rows.ts';
import type {
  TableReplication,
  TabletGroup,
  TabletTotals,
} from '#deploy/planner/world/replicas/replica-map.ts';
import type { SqlStatement } from '#deploy/planner/world/sql-operations.ts';
import { failuresAmongPostponedChanges, type Step, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';

export const everything = FULL_DEPLOY;

const ports = { http_port: 8030, rpc_port: 9020, query_port: 9030, edit_log_port: 9010 };

export interface HostSketch {
  fe?: 'follower' | 'observer' | null;
  be?: number;
  location?: string;
  maintenance?: boolean;
  /** Part of the digest of every service: another text, another definition. */
  fe_conf?: string;
  be_conf?: string;
  app?: string;
  /** Part of the files of every service, but of no digest: it waits for the next restart. */
  program?: string;
  /** Storage folders of each BE; 1 where nothing is said. */
  disks?: number;
  /** The disk with the data of its BEs, or the metadata of its FE, where that is not in deploy_dir. */
  data?: string;
  meta?: string;
  /** It has a compute node, which has this text in its definition. */
  cn?: string;
  /** It watches the cluster with Prometheus, Alertmanager and Grafana, which have this text in their definitions. */
  tools?: string;
  /** Clients connect to HAProxy there, which has this text in its definition. */
  proxy?: string;
  /** keepalived there, which has this text in its definition, may give it the address `MOVING`. */
  keepalived?: string;
}

const folder = (use: 'meta' | 'storage', container: string, host: string) => ({
  use,
  container,
  host,
});

/** Part of every digest, as it is of the compiled ones. */
const released = (version: string): string => (version === FIRST ? '' : `-${version}`);
const FIRST = '3.3.18';

function fe(sketch: HostSketch, version: string): FeService | null {
  if (sketch.fe === null) return null;
  return {
    kind: 'fe',
    name: 'starrocks-fe',
    role: sketch.fe ?? 'follower',
    image: `starrocks/fe-ubuntu:${version}`,
    digest: `fe-${sketch.fe_conf ?? ''}${sketch.meta ?? ''}${released(version)}`,
    folders: [
      folder(
        'meta',
        '/opt/starrocks/fe/meta',
        `${sketch.meta ?? '/opt/starrocks-ha/data/fe'}/meta`,
      ),
    ],
    ports,
    heap_mib: 1024,
  };
}

const more = (disks = 1): string => (disks === 1 ? '' : `-${disks} disks`);

const be = (sketch: HostSketch, index: number, version: string): BeService => ({
  kind: 'be',
  name: index === 0 ? 'starrocks-be' : `starrocks-be-${index}`,
  index,
  image: `starrocks/be-ubuntu:${version}`,
  digest: `be-${index}-${sketch.be_conf ?? ''}${more(sketch.disks)}${sketch.data ?? ''}${released(version)}`,
  folders: Array.from({ length: sketch.disks ?? 1 }, (_, disk) => {
    const which = disk === 0 ? '' : `-${disk}`;
    const root = sketch.data ?? '/opt/starrocks-ha/data';
    return folder(
      'storage',
      `/opt/starrocks/be/storage${which}`,
      `${root}/be-${index}/storage${which}`,
    );
  }),
  ports: {
    be_port: 9060 + index,
    be_http_port: 8040 + index,
    heartbeat_service_port: 9050 + index,
    brpc_port: 8060 + index,
    starlet_port: 9070 + index,
  },
  mem_limit: '2G',
});

/** It has the ports of a third BE. */
const cn = (sketch: HostSketch, version: string): BeService => ({
  ...be({ ...sketch, disks: 1 }, 2, version),
  name: 'starrocks-cn',
  index: 'cn',
  digest: `cn-${sketch.cn}${released(version)}`,
});

const tool = (kind: AuxiliaryService['kind'], port: number, text: string): AuxiliaryService => ({
  kind,
  name: `starrocks-${kind}`,
  port,
  image: `${kind}:13.3.3`,
  digest: `${kind}-${text}`,
  data: `/opt/starrocks-ha/data/${kind}`,
});

export const MOVING = '10.0.0.100';

const tools = ({ tools: text, proxy, keepalived }: HostSketch): AuxiliaryService[] => [
  ...(text === undefined
    ? []
    : [
        tool('prometheus', 9090, text),
        tool('alertmanager', 9093, text),
        tool('grafana', 3000, text),
      ]),
  ...(proxy === undefined ? [] : [{ ...tool('haproxy', 3306, proxy), http_port: 8080 }]),
  ...(keepalived === undefined
    ? []
    : [{ ...tool('keepalived', 3306, keepalived), moving_address: MOVING }]),
];

/** Hosts 10.0.0.1, 10.0.0.2, … in the order of the sketches. */
export function cluster(
  sketches: readonly HostSketch[],
  policy: Partial<ClusterJson> = {},
): ClusterJson {
  const version = policy.version ?? FIRST;
  const hosts = sketches.map((sketch, index): CompiledHost => {
    const frontend = fe(sketch, version);
    const isCanary = policy.canary?.hosts.includes(`10.0.0.${index + 1}`);
    const beVersion = (isCanary && policy.canary?.version) || version;
    const storing = Array.from({ length: sketch.be ?? 1 }, (_, instance) =>
      be(sketch, instance, beVersion),
    );
    const backends = [...storing, ...(sketch.cn === undefined ? [] : [cn(sketch, beVersion)])];
    const watching = tools(sketch);
    const services = [...(frontend === null ? [] : [frontend]), ...backends, ...watching];
    return {
      address: `10.0.0.${index + 1}`,
      ssh: {
        host: `10.0.0.${index + 1}`,
        port: 22,
        user: 'root',
        sudo: false,
        host_key: null,
        bastion: null,
      },
      maintenance: sketch.maintenance ?? false,
      deploy_dir: '/opt/starrocks-ha',
      location: sketch.location ?? null,
      memory: null,
      digest: `${JSON.stringify(sketch)}${released(version)}${isCanary ? released(beVersion) : ''}`,
      files: [
        { path: 'app.env', sha256: `app-${sketch.app ?? ''}`, mode: '0644', service: null },
        ...services.map(service => ({
          path: `${service.name}.env`,
          sha256: `${service.digest}${sketch.program ?? ''}`,
          mode: '0644' as const,
          service: service.name,
        })),
      ],
      fe: frontend,
      be: backends,
      ...(watching.length > 0 && { tools: watching }),
    };
  });
  return {
    format: 1,
    cluster: 'analytics',
    version,
    master_host: '10.0.0.1',
    fe_ports: ports,
    default_replication_num: 3,
    password_env: null,
    allow_outage: false,
    timeouts: {
      ssh: 20,
      query: 20,
      pull: 1800,
      fe_ready: 300,
      be_ready: 300,
      image: 1800,
      jobs: 300,
      drain: 300,
      lock: 600,
    },
    hosts,
    ...policy,
  };
}

export const emptyMachine = (): ObservedMachine => emptyObservedMachine(64 * 2 ** 30);

/** Fresh machines that all answer. */
export const emptyWorld = (desired: ClusterJson): World =>
  worldOfEmptyMachines(desired, 64 * 2 ** 30);

/** Where a deploy of `desired` onto fresh machines ends. */
export function deployed(desired: ClusterJson): World {
  const { problems, worldAfter } = simulateRun(desired, emptyWorld(desired), everything);
  if (problems.length > 0) throw new Error(JSON.stringify(problems));
  return worldAfter;
}

/** The same world as a run sees it that reads the blacklists of the FEs. */
export const withBlacklists = (desired: ClusterJson, world: World): World =>
  worldAfterHeartbeats(desired, { ...world, blacklists_by_fe: {} });

/** The same for a cluster that was declared as `was`: what `desired` no longer names leaves. */
export const becomes = (desired: ClusterJson, was: ClusterJson, before = deployed(was)): World => {
  const world = meets(desired, before);
  return {
    ...world,
    hosts: { ...before.hosts, ...world.hosts },
    leaving_hosts: removedServicesByHost(was, desired),
  };
};

/** The world of `desired` met by the machines of a cluster that ran before, with new machines fresh. */
export function meets(desired: ClusterJson, before: World): World {
  const hosts = desired.hosts.map(host => [
    host.address,
    before.hosts[host.address] ?? knownValue(emptyMachine()),
  ]);
  return { ...before, hosts: Object.fromEntries(hosts) };
}

export function rowsOf({ cluster }: World): ClusterStatusRows {
  if (!cluster.known) throw new Error(cluster.reason);
  return cluster.value;
}

export const withRows = (
  world: World,
  change: (rows: ClusterStatusRows) => ClusterStatusRows,
): World => ({
  ...world,
  cluster: knownValue(change(rowsOf(world))),
});

/** The BEs of one machine, their rows changed. */
export const withBackends = (world: World, host: string, change: Partial<BackendRow>): World =>
  withRows(world, rows => ({
    ...rows,
    backends: rows.backends.map(row => (row.host === host ? { ...row, ...change } : row)),
  }));

/** The FEs of the chosen machines, their rows changed. */
export const withFrontends = (
  world: World,
  isChosen: (host: string) => boolean,
  change: Partial<FrontendRow>,
): World =>
  withRows(world, rows => ({
    ...rows,
    frontends: rows.frontends.map(row => (isChosen(row.host) ? { ...row, ...change } : row)),
  }));

/** Somebody dropped the FE of this machine by hand. */
export const withoutFrontend = (world: World, host: string): World =>
  withRows(world, rows => ({
    ...rows,
    frontends: rows.frontends.filter(row => row.host !== host),
  }));

export const withoutBackends = (world: World, host: string): World =>
  withRows(world, rows => ({ ...rows, backends: rows.backends.filter(row => row.host !== host) }));

/** One tablet of shop.orders that should have three replicas, and has complete ones on the machines with these numbers. */
export const tabletOn = (
  hosts: readonly number[],
  more: Partial<TabletGroup> = {},
): TabletGroup => ({
  tables: ['shop.orders'],
  tablet_count: 1,
  is_internal: false,
  wanted_replicas: 3,
  complete_backend_ids: hosts.map(host => `10.0.0.${host}:9050`),
  flawed_backend_ids: [],
  ...more,
});

const isWhole = (group: TabletGroup) => group.complete_backend_ids.length >= group.wanted_replicas;

/** The cluster has these tablets, and no others. */
export const withTablets = (world: World, ...groups: readonly TabletGroup[]): World => ({
  ...world,
  replicas: knownValue({
    unhealthy: groups.filter(group => !isWhole(group)),
    healthy: knownValue(groups.filter(isWhole)),
    versions_behind_by_table: {},
  }),
});

/** So many tablets are unhealthy, and none of them needs a certain BE. */
export const withUnhealthy = (world: World, tablet_count: number): World =>
  tablet_count === 0 ? withTablets(world) : withTablets(world, tabletOn([], { tablet_count }));

export const withLateReplicas = (world: World): World => ({
  ...world,
  replicas: unknownWithReason('no answer in time'),
});

/** A table, by `database.table`, whose partitions all have this many replicas. */
export function tableWith(
  name: string,
  replicas: number,
  more: Partial<TableReplication> = {},
): TableReplication {
  const [database = '', table = ''] = name.split('.');
  return {
    database,
    table,
    fewest_replicas: replicas,
    most_replicas: replicas,
    kind: 'whole',
    colocation_group: null,
    ...more,
  };
}

export const withTables = (world: World, ...tables: readonly TableReplication[]): World => ({
  ...world,
  table_replication: knownValue(tables),
});

export function machineOf(world: World, address: string): ObservedMachine {
  const answer = world.hosts[address];
  if (answer?.known !== true) throw new Error(`${address} is not known`);
  return answer.value;
}

export const withMachine = (
  world: World,
  address: string,
  change: (machine: ObservedMachine) => ObservedMachine,
): World => ({
  ...world,
  hosts: { ...world.hosts, [address]: knownValue(change(machineOf(world, address))) },
});

export const withContainer = (
  world: World,
  address: string,
  service: string,
  change: Partial<Container>,
): World =>
  withMachine(world, address, machine => ({
    ...machine,
    containers: machine.containers.map(one =>
      one.service === service ? { ...one, ...change } : one,
    ),
  }));

/** The node with this `address/service` does not answer. */
export const silent = (world: World, key: string): World => ({
  ...world,
  node_answers: { ...world.node_answers, [key]: knownValue(false) },
});

/** A container that is there and does not run, and its node's silence. */
export function stopped(world: World, address: string, service: string): World {
  const still = silent(
    withContainer(world, address, service, { state: 'exited' }),
    `${address}/${service}`,
  );
  if (!still.cluster.known) return still;
  const rows = still.cluster.value;
  const fe = service === 'starrocks-fe';
  return {
    ...still,
    cluster: knownValue({
      ...rows,
      leader: fe && rows.leader === address ? null : rows.leader,
      frontends: rows.frontends.map(row =>
        fe && row.host === address ? { ...row, alive: false } : row,
      ),
      backends: rows.backends.map(row =>
        !fe && row.host === address ? { ...row, alive: false } : row,
      ),
    }),
  };
}

/** The leader heard of every node at that time of its clock, but of some, by `address/service`, at another. */
export function heardAt(
  world: World,
  time: string,
  late: Readonly<Record<string, string>> = {},
): World {
  if (!world.cluster.known) return world;
  const rows = world.cluster.value;
  const heard = <Row extends { host: string; last_heartbeat: string | null }>(
    row: Row,
    service: string,
  ): Row => ({
    ...row,
    last_heartbeat: late[`${row.host}/${service}`] ?? time,
  });
  const frontends = rows.frontends.map(row => heard(row, 'starrocks-fe'));
  const backends = rows.backends.map(row => heard(row, 'starrocks-be'));
  return { ...world, cluster: knownValue({ ...rows, frontends, backends }) };
}

/** Somebody dropped an FE and added it again: its row has a new name, and its metadata has the old one. */
export const addedAgain = (world: World, host: string): World =>
  withRows(silent(world, `${host}/starrocks-fe`), rows => ({
    ...rows,
    frontends: rows.frontends.map(row =>
      row.host === host
        ? { ...row, name: `${row.name}_2`, alive: false, join: false, last_heartbeat: null }
        : row,
    ),
  }));

/** Every machine has the new files, and none has moved them into place. */
export const uploaded = (desired: ClusterJson, world: World): World =>
  desired.hosts.reduce(
    (at, { address, digest }) =>
      withMachine(at, address, machine => ({ ...machine, staged_digests: [digest] })),
    world,
  );

/** A plan as a person reads it: waves in order, each a list of titles, and then what is refused or left for later. */
export function story(desired: ClusterJson, world: World, request = everything): string[][] {
  const { waves, problems, postponed } = simulateRun(desired, world, request);
  return [
    ...waves.map(wave => wave.steps.map(step => stepTitle(step))),
    ...(problems.length > 0 ? [problems.map(problem => problem.code)] : []),
    ...(postponed.length > 0 ? [postponed.map(({ code, host }) => `later: ${code} ${host}`)] : []),
  ];
}

/** The first wave of a story, on the machines with these numbers. */
export const prepared = (...hosts: number[]) => hosts.map(host => `prepare 10.0.0.${host}`);

export const plannedSteps = (desired: ClusterJson, world: World, request = everything): Step[] =>
  makePlan(desired, world, request).waves.flatMap(wave => wave.steps);

export const plannedStatements = (
  desired: ClusterJson,
  world: World,
  request = everything,
): SqlStatement[] =>
  plannedSteps(desired, world, request).flatMap(({ operations }) =>
    operations.flatMap(one => (one.kind === 'sql' ? [one.statement] : [])),
  );

/** The same world, in which this machine has the address of clients. */
export const holding = (world: World, address: string): World =>
  withMachine(world, address, machine => ({
    ...machine,
    keepalived: { virtual_ip: MOVING, ready: true, holds_virtual_ip: true },
  }));

/** The same cluster after somebody wrote `disks_lost: true` at these machines. */
export const withDisksLost = (
  desired: ClusterJson,
  ...addresses: readonly string[]
): ClusterJson => ({
  ...desired,
  hosts: desired.hosts.map(host =>
    addresses.includes(host.address) ? { ...host, disks_lost: true } : host,
  ),
});

/** The folder that the FE of this machine uses has 4 GB free, so that the FE runs on but could not start again. */
export const withoutRoom = ({ hosts }: ClusterJson, world: World, address: string): World =>
  withMachine(world, address, machine => {
    const path = machine.containers.find(one => one.service === 'starrocks-fe')
      ?.mount_sources_by_target['/opt/starrocks/fe/meta'];
    const disks =
      path === undefined
        ? []
        : [{ path, free_bytes: 4e9, total_bytes: 8e9, access: 'writable' } as const];
    const isDeclared = hosts.some(
      host => host.address === address && host.fe?.folders[0]?.host === path,
    );
    return isDeclared ? { ...machine, disks } : { ...machine, disks_of_old_folders: disks };
  });

/** The FE of this machine lives, and lacks a million entries of the journal, unless it leads. */
export function farBehind(world: World, address: string): World {
  if (!world.cluster.known) return world;
  const { frontends, leader } = world.cluster.value;
  const hasJournal = frontends.some(row => row.host === leader && row.replayed_journal_id > 0);
  const rest = hasJournal
    ? world
    : withFrontends(
        world,
        host => frontends.some(row => row.host === host && row.replayed_journal_id === 0),
        {
          replayed_journal_id: 1e6,
        },
      );
  return withFrontends(rest, host => host === address && host !== leader, {
    replayed_journal_id: 1,
  });
}

export const withWrongClock = (world: World, address: string): World =>
  withMachine(world, address, machine => ({ ...machine, clock_skew_ms: 40_000 }));

/** The health checks have read these totals, and found no table in trouble. */
export const withTabletTotals = (world: World, totals: Partial<TabletTotals> = {}): World => ({
  ...world,
  tablet_health: {
    totals: knownValue({
      total: 30,
      unhealthy: 0,
      unhealthy_internal: 0,
      inconsistent: 0,
      ...totals,
    }),
    troubles: knownValue({
      unreadable: {},
      lacking_replica: {},
      missing_replicas: {},
      in_error_state: {},
    }),
  },
});

/** What a deploy leaves out and fails for, while it goes on with the rest. */
export const skippedBy = (desired: ClusterJson, world: World) =>
  failuresAmongPostponedChanges(makePlan(desired, world, everything).postponed);
