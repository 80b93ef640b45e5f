/** The true state of a cluster and its machines at one moment. It is plain data, so a killed run is just an earlier value. */
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { changeContainer, FRONTEND, type MachineChange, majorityOf } from './nodes.ts';

export interface Node {
  /** `address/service` */
  readonly key: string;
  readonly host: string;
  readonly service: ServiceName;
  readonly kind: 'follower' | 'observer' | 'be';
  /** The BackendId of a BE. */
  readonly id: string;
  /** The BE's number on its machine, which is added to each of its ports. */
  readonly index: number;
}

export interface Table {
  /** Without its database, which is `shop`. */
  readonly name: string;
  readonly replicas: number;
  /** For each tablet, the BackendIds of its replicas. */
  readonly tablets: readonly (readonly string[])[];
  readonly trait?: 'write_quorum ALL' | 'colocated' | 'daily partitions' | 'materialized view';
}

/** An FE loses all this when it stops. */
export interface FrontendMemory {
  readonly settings: Readonly<Record<string, string>>;
  readonly blacklist: readonly string[];
}

/** The last heartbeat of a node that the leader has counted. */
export interface Heartbeat {
  readonly isAlive: boolean;
  readonly atMs: number;
  readonly startedMs: number;
  readonly release: string;
}

/** Facts that a command cannot read, although the cluster's clients notice nothing. */
export interface Hidden {
  /** Machines that refuse SSH. */
  readonly ssh: readonly string[];
  /** Machines whose Docker answers too late. */
  readonly docker: readonly string[];
  /** Keys of nodes that answer the program too late. */
  readonly answers: readonly string[];
  readonly tablets: boolean;
  readonly blacklists: boolean;
}

/** A run that has begun, and has not succeeded. A `failed` one may have taken all its steps. */
export interface OpenRun {
  readonly state: 'alive' | 'killed' | 'cancelled' | 'failed';
  readonly actor: string;
  /** So far, it has only uploaded files and pulled images, which leaves nothing half done. */
  readonly hasOnlyPrepared: boolean;
  /** The release to which it upgrades; null if it changes a setting. */
  readonly release: string | null;
  /** Keys of the nodes that it has stopped, and not started again. */
  readonly stopped: readonly string[];
}

export interface Site {
  /** The cluster.yaml from which commands run. */
  readonly desired: ClusterJson;
  readonly nodes: readonly Node[];
  readonly tables: readonly Table[];
  readonly nowMs: number;
  /** The disks and containers of each machine, also of one that is dead. */
  readonly machines: Readonly<Record<string, ObservedMachine>>;
  readonly deadHosts: readonly string[];
  /** The FE that takes itself for the leader. It may have lost its followers. */
  readonly leader: string | null;
  /** Only an FE that has met a leader since its start opens its ports, and so has an entry here. */
  readonly frontends: Readonly<Record<string, FrontendMemory>>;
  /** When a leader last wrote to the journal. */
  readonly lastLedMs: number;
  readonly heartbeats: Readonly<Record<string, Heartbeat>>;
  /** BackendIds of the BEs whose replicas have missed a write. */
  readonly lagging: readonly string[];
  /** The machine of the only follower has come back from a snapshot, and the BEs have newer rows. */
  readonly isFromSnapshot?: true;
  readonly hidden: Hidden;
  /** The records of runs on each machine. */
  readonly records: Readonly<Record<string, readonly string[]>>;
  /** The changes of settings in the FEs' logs. */
  readonly logged: readonly {
    readonly host: string;
    readonly atMs: number;
    readonly name: string;
    readonly value: string;
  }[];
  readonly run: OpenRun | null;
}

export const nodesOf = ({ hosts }: ClusterJson): Node[] =>
  hosts.flatMap(({ address: host, fe, be }, at) => [
    ...(fe === null
      ? []
      : [{ key: `${host}/${fe.name}`, host, service: fe.name, kind: fe.role, id: '', index: 0 }]),
    ...be.map(({ name: service }, index) => {
      return {
        key: `${host}/${service}`,
        host,
        service,
        kind: 'be' as const,
        id: `100${at}${index}`,
        index,
      };
    }),
  ]);

/** Returns the day, as `2026-12-01`, so many days from now. A table with daily partitions has only that of today. */
export const dayOf = ({ nowMs }: Site, daysAhead: number): string =>
  new Date(nowMs + daysAhead * 86_400_000).toISOString().slice(0, 10);

export const containerOf = ({ machines }: Site, { host, service }: Node): Container | undefined =>
  machines[host]?.containers.find(container => container.service === service);

export const isRunning = (site: Site, node: Node): boolean =>
  !site.deadHosts.includes(node.host) && containerOf(site, node)?.state === 'running';

export const listens = (site: Site, node: Node): boolean =>
  isRunning(site, node) && (node.kind === 'be' || node.host in site.frontends);

export const nodesOfKind = ({ nodes }: Site, ...kinds: readonly Node['kind'][]): Node[] =>
  nodes.filter(({ kind }) => kinds.includes(kind));

export function hasQuorum(site: Site): boolean {
  const followers = nodesOfKind(site, 'follower');
  return followers.filter(node => isRunning(site, node)).length >= majorityOf(followers.length);
}

/** `meta_delay_toleration_second`: for so long, an FE without a leader answers queries from its own metadata. */
const STALE_READS_MS = 300_000;

export const servesQueries = (site: Site): boolean =>
  site.leader !== null || site.nowMs - site.lastLedMs < STALE_READS_MS;

export function withMachine(site: Site, host: string, change: MachineChange): Site {
  const machine = site.machines[host];
  return machine === undefined
    ? site
    : { ...site, machines: { ...site.machines, [host]: change(machine) } };
}

export const withContainer = (
  site: Site,
  { host, service }: Node,
  change: Partial<Container>,
): Site => withMachine(site, host, changeContainer(service, change));

/** The process of an FE has ended, and with it its memory and its lead. */
export function withoutFrontendProcess(site: Site, host: string): Site {
  const { [host]: _, ...frontends } = site.frontends;
  return { ...site, frontends, leader: site.leader === host ? null : site.leader };
}

export const withDeadMachine = (site: Site, host: string): Site => ({
  ...withoutFrontendProcess(site, host),
  deadHosts: [...site.deadHosts, host],
});

/** Lets time pass, in which the FEs elect a leader if they can, and the leader hears of every node. */
export function afterHeartbeats(before: Site, ms: number): Site {
  const site = { ...before, nowMs: before.nowMs + ms };
  if (!hasQuorum(site)) return site.leader === null ? site : withLeaderRestarted(site, site.leader);

  const running = site.nodes.filter(node => isRunning(site, node));
  const heartbeats = { ...site.heartbeats };
  for (const node of site.nodes) {
    const container = containerOf(site, node);
    const last = heartbeats[node.key];
    if (container !== undefined && running.includes(node)) {
      const release = container.image.replace(/.*:/, '');
      heartbeats[node.key] = {
        isAlive: true,
        atMs: site.nowMs,
        startedMs: Date.parse(container.started_at),
        release,
      };
    } else if (last !== undefined) heartbeats[node.key] = { ...last, isAlive: false };
  }

  const frontends = running
    .filter(({ kind }) => kind !== 'be')
    .map(({ host }) => [host, site.frontends[host] ?? memoryAtStart(site, host)]);
  const led: Site = {
    ...site,
    heartbeats,
    frontends: Object.fromEntries(frontends),
    leader: site.leader ?? running.find(({ kind }) => kind === 'follower')?.host ?? null,
    lastLedMs: site.nowMs,
  };
  return running
    .filter(node => containerOf(site, node)?.health !== 'healthy')
    .reduce((healed, node) => withContainer(healed, node, { health: 'healthy' }), led);
}

/** A leader that has lost its quorum exits, and Docker starts it again. */
function withLeaderRestarted(site: Site, host: string): Site {
  const restarted = {
    health: 'starting',
    restarts: 1,
    started_at: new Date(site.nowMs).toISOString(),
  } as const;
  return site.nodes
    .filter(node => node.host === host && node.service === FRONTEND)
    .reduce(
      (after, node) => withContainer(after, node, restarted),
      withoutFrontendProcess(site, host),
    );
}

/** The start script reads these two settings from the machine's state. */
function memoryAtStart({ machines }: Site, host: string): FrontendMemory {
  const state = machines[host]?.fe.state;
  const settings = {
    ...(state?.image_guard !== undefined && { checkpoint_only_on_leader: 'true' }),
    ...(state?.reads_newer_journal === true && { metadata_ignore_unknown_operation_type: 'true' }),
  };
  return { settings, blacklist: [] };
}
