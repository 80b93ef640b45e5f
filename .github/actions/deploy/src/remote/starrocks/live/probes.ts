import { type KnownOrUnknown, knownValue } from '#compiler/base/known-or-unknown.ts';
import type {
  AuxiliaryService,
  BeService,
  CompiledHost,
  ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { Semaphore } from '../../../base/async-limits.ts';
import {
  isVirtualIpHeldByCluster,
  virtualIpOf,
} from '../../../planner/world/machines/virtual-ip.ts';
import { servicePlacementsOf } from '../../../planner/world/nodes/placement.ts';
import { isBackendAt } from '../../../planner/world/nodes/status-rows.ts';
import {
  type NodeAnswer,
  nodeKey,
  reachedMachines,
  type World,
} from '../../../planner/world/world.ts';
import { isPortClosed } from '../../ssh/tcp.ts';
import { type MachineRoute, probeNode, queryFeOrFailureReason } from '../cluster-state.ts';
import { isUserDatabase, readExistingTables } from '../databases.ts';
import { readOwnRole } from '../nodes/fe-role.ts';
import { readBucketHealth } from '../object-storage/bucket-health.ts';
import {
  checkDataIsAtEndpoint,
  checkEndpointHasScheme,
} from '../object-storage/endpoint-change.ts';
import { checkStorage } from '../object-storage/storage-check.ts';
import type { TestedStyle, VolumeSettings } from '../object-storage/storage-volume.ts';
import type { FeConnectionSettings } from '../session/login.ts';
import { connectToFirstReachable } from '../session/retry.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** An address at which new clients connect. */
export type ClientEndpoint = Pick<FeConnectionSettings, 'connect'>;

interface ProbedService extends Pick<AuxiliaryService, 'port' | 'local_address'> {
  readonly name: ServiceName;
  readonly kind: Parameters<typeof probeNode>[0];
}

/** Number of nodes that are asked at the same time. */
const PARALLEL_PROBES = 64;

/** Checks whether nodes, proxies and the object storage answer. */
export class LiveProbes {
  readonly #access: ClusterAccess;
  #testedStyle: TestedStyle = { isByPath: false };

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /**
   * Returns where clients connect: the virtual address once a machine holds it, or else each proxy that was reached.
   */
  proxies(machines: World['hosts']): ClientEndpoint[] {
    const { desired, routes } = this.#access;
    const proxies = servicePlacementsOf(desired.hosts).tools.flatMap(
      ({ host, service: { kind, port } }) => {
        const route = kind === 'haproxy' ? routes.findRoute(host.address) : undefined;
        return route === undefined ? [] : { route, port };
      },
    );

    const virtualIp = virtualIpOf(desired.hosts);
    const isHeld =
      virtualIp !== null &&
      [...reachedMachines(machines).values()].some(machine =>
        isVirtualIpHeldByCluster(virtualIp.address, machine),
      );
    if (!isHeld)
      return proxies.map(({ route, port }) => ({
        connect: () => route.forward(route.address, port),
      }));

    // Stop at a closed port, as a real client would. Tunnel through another machine only if the SSH route itself fails,
    // which a reboot can cause.
    const connect = () =>
      connectToFirstReachable(
        proxies,
        ({ route }) => route.forward(virtualIp.address, virtualIp.port),
        isPortClosed,
      );
    return proxies.length === 0 ? [] : [{ connect }];
  }

  /** Asks each node on these machines whether it answers. */
  async probeNodes(
    hosts: readonly CompiledHost[],
    machines: World['hosts'],
    cluster: World['cluster'],
  ): Promise<World['node_answers']> {
    const gate = new Semaphore(PARALLEL_PROBES);
    const probes = hosts.flatMap(host => {
      const route = this.#access.routes.findRoute(host.address);
      if (route === undefined) return [];

      const nodes: readonly ProbedService[] = [
        ...(host.fe === null
          ? []
          : [{ name: host.fe.name, kind: 'fe' as const, port: host.fe.ports.query_port }]),
        ...host.be.map(be => ({
          name: be.name,
          kind: 'be' as const,
          port: httpPort(host, be, cluster),
        })),
        ...(host.tools ?? []).filter(({ kind }) => kind !== 'keepalived'),
      ];
      return nodes.map(async ({ name, kind, port, local_address: address = route.address }) => {
        const mayAnswer = this.#access.mayAnswer(machines, host.address, name);
        const answer = mayAnswer
          ? await gate.run(() => probeNode(kind, { ...route, address }, port, this.#access.options))
          : knownValue(false);
        return [
          nodeKey(host.address, name),
          kind === 'fe' ? await this.#withRole(route, answer) : answer,
        ] as const;
      });
    });

    return Object.fromEntries(await Promise.all(probes));
  }

  /** Adds the role of an FE at its connection limit. If all FEs are, nothing else tells whether one leads. */
  async #withRole(fe: MachineRoute, answer: NodeAnswer): Promise<NodeAnswer> {
    const { error } = answer;
    if (error?.kind !== 'connection-limit') return answer;

    const role = await readOwnRole(fe, this.#access.options);
    return role === null ? answer : { ...answer, error: { ...error, role } };
  }

  /**
   * Checks for each keepalived on these machines that it can take the virtual IP address, and that its machine reaches
   * the cluster at that address. The second check fails in networks that do not let an address move between machines.
   * @param machines the current state of the machines
   */
  async probeKeepalived(
    hosts: readonly CompiledHost[],
    machines: World['hosts'],
  ): Promise<World['node_answers']> {
    const { routes, options } = this.#access;
    const probes = servicePlacementsOf(hosts).tools.flatMap(
      ({ host, service: { moving_address: address, port }, key }) => {
        const route = routes.findRoute(host.address);
        const machine = machines[host.address];
        if (address === undefined || route === undefined || machine?.known !== true) return [];

        const probe = async (): Promise<KnownOrUnknown<boolean>> =>
          isVirtualIpHeldByCluster(address, machine.value)
            ? probeNode('haproxy', { ...route, address }, port, options)
            : knownValue(false);
        return probe().then(answer => [key, answer] as const);
      },
    );

    return Object.fromEntries(await Promise.all(probes));
  }

  /**
   * Checks from this machine whether StarRocks can keep its data on the object storage, and finds it there.
   * @returns warnings about what could not be checked
   * @throws DeployError E_STORAGE
   */
  async checkVolume(route: MachineRoute, rows: World['cluster']): Promise<string[]> {
    const { volume, timeoutMs } = this.#access.options;
    if (volume === undefined) return [];

    const warnings = checkEndpointHasScheme(
      volume,
      rows.known ? rows.value.volume?.endpoint : undefined,
    );
    this.#testedStyle = await checkStorage(route, volume, { key: 'shared_data', timeoutMs });
    if (!rows.known || !rows.value.volume) return warnings;

    const mayHaveTables = async (): Promise<boolean> => {
      const frontend = this.#access.routes.findRoute(rows.value.answering_fe) ?? route;
      const tables = await queryFeOrFailureReason(frontend, this.#access.options, sql =>
        readExistingTables(sql),
      );
      return (
        !tables.known ||
        [...tables.value].some(([database, { size }]) => isUserDatabase(database) && size > 0)
      );
    };
    const running = { volume: rows.value.volume, mayHaveTables };
    return [...warnings, ...(await checkDataIsAtEndpoint(route, volume, running, timeoutMs))];
  }

  /** Asks the bucket from one machine, if possible from that of a compute node. */
  async bucketHealth(
    { cluster, hosts }: World,
    access: 'read' | 'write',
  ): Promise<Pick<World, 'bucket'>> {
    const { desired, routes, options } = this.#access;
    if (options.volume === undefined) return {};

    const [route] = desired.hosts
      .toSorted((a, b) => b.be.length - a.be.length)
      .flatMap(({ address }) =>
        hosts[address]?.known === true ? (routes.findRoute(address) ?? []) : [],
      );
    if (route === undefined)
      return {
        bucket: { failure: null, untested: 'The bucket was not tested: no machine answers.' },
      };

    const volume = cluster.known ? cluster.value.volume : undefined;
    return {
      bucket: await readBucketHealth(route, options.volume, volume, {
        access,
        timeoutMs: options.timeoutMs,
      }),
    };
  }

  /** The settings of the storage volume, with what `checkVolume` has found. */
  get testedVolume(): VolumeSettings | undefined {
    const { volume } = this.#access.options;
    return volume && { ...volume, ...this.#testedStyle };
  }
}

/** Returns whether a BE of this machine listens at another port than was known before. */
export const hasBePortChanged = (
  host: CompiledHost,
  before: World['cluster'],
  now: World['cluster'],
): boolean => host.be.some(be => httpPort(host, be, before) !== httpPort(host, be, now));

/** Returns the HTTP port that the leader knows, because cluster.yaml may already declare another one. */
function httpPort({ address }: CompiledHost, be: BeService, cluster: World['cluster']): number {
  const port = be.ports.heartbeat_service_port;
  const backends = cluster.known ? cluster.value.backends : [];
  const row = backends.find(backend => isBackendAt(backend, { host: address, port }));
  return row !== undefined && row.http_port > 0 ? row.http_port : be.ports.be_http_port;
}
