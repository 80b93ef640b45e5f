import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type {
  AuxiliaryService,
  AuxiliaryServiceName,
  BeService,
  CompiledHost,
  FeService,
  ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { auxiliaryServiceKinds, auxiliaryServiceName } from '#compiler/monitoring/service-kinds.ts';
import type { Container } from '../machines/observed-machine.ts';
import { memoize } from '../memoize.ts';
import { nodeKey } from '../world.ts';
import type { BackendRow } from './status-rows.ts';

/** A declared service and its host, whether or not the service exists yet. */
export interface ServicePlacement<
  S extends FeService | BeService | AuxiliaryService = FeService | BeService,
> {
  readonly host: CompiledHost;
  readonly service: S;
  readonly key: string;
}

export interface ServicePlacements {
  readonly frontends: readonly ServicePlacement<FeService>[];
  readonly backends: readonly ServicePlacement<BeService>[];
  /** FEs and BEs. */
  readonly nodes: readonly ServicePlacement[];
  readonly tools: readonly ServicePlacement<AuxiliaryService>[];
  readonly frontendsByHost: ByHost<ServicePlacement<FeService>>;
  readonly backendsByHost: ByHost<ServicePlacement<BeService>>;
}

export type ByHost<T> = ReadonlyMap<string, readonly T[]>;

/** The services of a host, the FE first. */
export const nodeServicesOf = ({ fe, be }: CompiledHost): readonly (FeService | BeService)[] =>
  fe === null ? be : [fe, ...be];

/** Whether the host has no FE and no BE. It may still run a proxy or monitoring. */
export const hasNoNodes = (host: CompiledHost): boolean => nodeServicesOf(host).length === 0;

/** Returns the host's FE and BEs, followed by its proxy and monitoring services. */
export const allServicesOf = (
  host: CompiledHost,
): readonly (FeService | BeService | AuxiliaryService)[] => [
  ...nodeServicesOf(host),
  ...(host.tools ?? []),
];

const TOOLS: ReadonlySet<string> = new Set(auxiliaryServiceKinds.map(auxiliaryServiceName));

export const isProxyOrMonitoringService = (service: string): service is AuxiliaryServiceName =>
  TOOLS.has(service);

/** Whether the service is HAProxy or keepalived, through which clients reach the cluster. */
export const isProxy = (service: string): boolean =>
  service === 'starrocks-haproxy' || service === KEEPALIVED;

export const KEEPALIVED = auxiliaryServiceName('keepalived');

/** Returns every port that a service opens, by StarRocks' name for it. */
export const openedPorts = (
  service: FeService | BeService | AuxiliaryService,
): Readonly<Record<string, number>> =>
  'ports' in service
    ? { ...service.ports, ...service.conf_ports }
    : {
        ...(service.moving_address === undefined && { port: service.port }),
        ...(service.http_port !== undefined && { http_port: service.http_port }),
      };

/** Returns the ports of all services of a host, the lowest first. */
export const portsOfHost = (host: CompiledHost): number[] =>
  [...new Set(allServicesOf(host).flatMap(service => Object.values(openedPorts(service))))].sort(
    (a, b) => a - b,
  );

/** The address and port by which the cluster knows the node. */
export const nodeHostAndPort = ({ host, service }: Pick<ServicePlacement, 'host' | 'service'>) => ({
  host: host.address,
  port: service.kind === 'fe' ? service.ports.edit_log_port : service.ports.heartbeat_service_port,
});

/** Returns `address:port` of a declared node, in the form that `memberEndpoint` has for a row. */
export function declaredEndpoint(node: Pick<ServicePlacement, 'host' | 'service'>): string {
  const { host, port } = nodeHostAndPort(node);
  return hostPort(host, port);
}

/** Returns [name, declared port, port in SHOW BACKENDS] for a BE's be_port, be_http_port and brpc_port. */
export const declaredAndReportedPorts = ({ ports }: BeService, row: BackendRow) =>
  [
    ['be_port', ports.be_port, row.be_port],
    ['be_http_port', ports.be_http_port, row.http_port],
    ['brpc_port', ports.brpc_port, row.brpc_port],
  ] as const;

/** Whether the path is a BE's data folder in its container: be/storage, be/storage-1 … */
export const isStoragePath = (path: string): boolean => /\/be\/storage(-\d+)?$/.test(path);

/** Whether the service is a compute node: it holds no tablets, so nothing is lost with its folders. */
export const isComputeService = (service: FeService | BeService): boolean =>
  service.kind === 'be' && service.index === 'cn';

/** Returns the metadata and storage folders of a service; [] for a compute node, which has only a cache. */
export const dataFoldersOf = (service: FeService | BeService) =>
  isComputeService(service)
    ? []
    : service.folders.filter(({ use }) => use === 'meta' || use === 'storage');

export const dataPathsOf = ({ service }: Pick<ServicePlacement, 'service'>): string[] =>
  dataFoldersOf(service).map(({ host }) => host);

/** Returns where the machine has the metadata and the state copy of an FE, or would have them if it had an FE. */
export function frontendFoldersOf({ fe, fe_meta, deploy_dir }: CompiledHost): {
  meta: string;
  stateCopy: string;
} {
  const declaredFolder = (use: string) => fe?.folders.find(folder => folder.use === use)?.host;
  return {
    meta: declaredFolder('meta') ?? fe_meta ?? `${deploy_dir}/data/fe/meta`,
    stateCopy:
      declaredFolder('state-copy') ??
      (fe_meta === undefined ? `${deploy_dir}/data/fe/state` : `${fe_meta}.state`),
  };
}

/** Folders on the machine that the container still uses as storage, but that the service no longer declares. */
export const undeclaredStorageFolders = (
  service: FeService | BeService,
  { mount_sources_by_target }: Container,
): string[] =>
  isComputeService(service)
    ? []
    : Object.entries(mount_sources_by_target)
        .filter(
          ([path]) =>
            isStoragePath(path) && !service.folders.some(folder => folder.container === path),
        )
        .map(([, folder]) => folder);

export const servicePlacementsOf = memoize((hosts: readonly CompiledHost[]): ServicePlacements => {
  const placementOf = <S extends FeService | BeService | AuxiliaryService>(
    host: CompiledHost,
    service: S,
  ): ServicePlacement<S> => ({
    host,
    service,
    key: nodeKey(host.address, service.name),
  });

  const frontends = hosts.flatMap(host => (host.fe === null ? [] : [placementOf(host, host.fe)]));
  const backends = hosts.flatMap(host => host.be.map(be => placementOf(host, be)));

  return {
    frontends,
    backends,
    nodes: [...frontends, ...backends],
    tools: hosts.flatMap(host => (host.tools ?? []).map(tool => placementOf(host, tool))),
    frontendsByHost: Map.groupBy(frontends, place => place.host.address),
    backendsByHost: Map.groupBy(backends, place => place.host.address),
  };
});

/** Returns the declared BE that the row belongs to; undefined if there is none. */
export const backendPlacementOf = (
  { backendsByHost }: ServicePlacements,
  row: BackendRow,
): ServicePlacement<BeService> | undefined =>
  backendsByHost
    .get(row.host)
    ?.find(place => place.service.ports.heartbeat_service_port === row.heartbeat_port);

export const ROOT_USER = 'root';

/** Only a person sends this statement: no run removes a password. */
export const REMOVE_ROOT_PASSWORD = `ALTER USER ${ROOT_USER} IDENTIFIED BY ''`;

/**
 * Returns the folder on a machine that holds this tool's state files for a service, such as `state/fe` or `state/be-1`.
 */
export const serviceStateFolder = (host: CompiledHost, name: ServiceName): string =>
  `${host.deploy_dir}/state/${name.replace('starrocks-', '')}`;

/**
 * Returns a host with only the services that leave it. For a machine that stays, cluster.yaml says how to reach it and
 * where its files are. The maintenance of a machine ends with its entry, or no deploy could remove it.
 */
export const asLeavingHost = (
  earlier: CompiledHost,
  declared: CompiledHost | undefined,
  services: Pick<CompiledHost, 'fe' | 'be'>,
): CompiledHost => ({ ...(declared ?? { ...earlier, maintenance: false }), ...services });

/** Names the kind of a node in a message. */
export function nodeNounOf(service: string | null): 'FE' | 'BE' | 'compute node' {
  if (service === 'starrocks-fe') return 'FE';
  return service === 'starrocks-cn' ? 'compute node' : 'BE';
}

/** Returns `BEs`, `compute nodes`, or both, for steps or nodes. */
export function backendsNounOf(
  nodes: readonly { readonly service: string | { readonly name: string } | null }[],
): string {
  const serviceNames = nodes.map(({ service }) =>
    typeof service === 'string' ? service : (service?.name ?? null),
  );
  const nouns = new Set(serviceNames.map(name => `${nodeNounOf(name)}s`));
  return [...nouns].sort().join(' and ');
}

/** Counts nodes by their service names, as in `3 FEs and 1 compute node`. */
export const countNodesByNoun = (services: readonly (string | null)[]): string =>
  joinWithAnd(
    ['FE', 'BE', 'compute node'].flatMap(noun => {
      const count = services.filter(service => nodeNounOf(service) === noun).length;
      return count === 0 ? [] : plural(count, noun);
    }),
  );
