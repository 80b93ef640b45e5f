/**
 * Who needs which port of an FE, a BE or a compute node. The probes, `doctor --fix`, generated/README.md and the manual
 * all read this table.
 */
import type { BeIndex } from '../contract/cluster-json.ts';
import type { BePorts, FePorts } from '../schema/cluster-yaml.ts';
import type { BePortName, FePortName } from './names.ts';

export const NODE_KINDS = ['fe', 'be', 'cn'] as const;
export type NodeKind = (typeof NODE_KINDS)[number];

/** The side that opens a connection. */
export type Caller = NodeKind | 'clients' | 'haproxy' | 'prometheus';

export type PortName =
  FePortName | BePortName | 'cloud_native_meta_port' | 'arrow_flight_port' | 'https_port';

interface Connection {
  readonly from: readonly Caller[];
  readonly to: readonly NodeKind[];
  /** A port that a node does not open, such as an unset `arrow_flight_port`, is skipped. */
  readonly ports: readonly PortName[];
  readonly onlyWithSharedData?: true;
  /** Without these ports, nodes do not join or every query fails, so a cluster that works has them open. */
  readonly isVital?: true;
}

const WORKERS = ['be', 'cn'] as const;

/** The names in the comments are those of StarRocks' sources. */
const CONNECTIONS: readonly Connection[] = [
  // The journal, images of the metadata, and statements for the leader. A start script registers its node by SQL.
  {
    from: ['fe'],
    to: ['fe'],
    ports: ['edit_log_port', 'http_port', 'rpc_port', 'query_port'],
    isVital: true,
  },
  { from: WORKERS, to: ['fe'], ports: ['rpc_port', 'query_port'], isVital: true },
  // Certificates of routine loads (small_file_mgr.cpp), and `information_schema.fe_metrics`.
  { from: WORKERS, to: ['fe'], ports: ['http_port'] },
  {
    from: ['fe'],
    to: WORKERS,
    ports: ['heartbeat_service_port', 'be_port', 'brpc_port'],
    isVital: true,
  },
  // An FE loads its own tables (StreamLoader.java), and takes a node off its blacklist only if this port answers too.
  { from: ['fe'], to: WORKERS, ports: ['be_http_port'] },
  // By default, an FE fetches the results for its Arrow Flight clients (ArrowFlightSqlTicketManager.java).
  { from: ['fe'], to: NODE_KINDS, ports: ['arrow_flight_port'] },
  { from: WORKERS, to: WORKERS, ports: ['brpc_port'], isVital: true },
  // A clone asks its source for a snapshot, and then downloads the files (engine_clone_task.cpp).
  { from: ['be'], to: ['be'], ports: ['be_port', 'be_http_port'] },
  // The manager of shards in the FE (StarMgrServer.java), and its agent in each compute node.
  { from: NODE_KINDS, to: ['fe'], ports: ['cloud_native_meta_port'], onlyWithSharedData: true },
  { from: ['fe'], to: WORKERS, ports: ['starlet_port'], onlyWithSharedData: true },
  { from: ['clients', 'haproxy'], to: ['fe'], ports: ['query_port', 'http_port'] },
  // An FE redirects a Stream Load to one of these nodes.
  { from: ['clients', 'haproxy'], to: WORKERS, ports: ['be_http_port'] },
  { from: ['clients'], to: NODE_KINDS, ports: ['https_port', 'arrow_flight_port'] },
  { from: ['prometheus'], to: NODE_KINDS, ports: ['http_port', 'be_http_port'] },
];

/** An FE, a BE or a compute node, with the ports that it opens. */
export interface ListeningNode {
  readonly kind: NodeKind;
  readonly ports: Readonly<Partial<Record<PortName, number>>>;
}

interface WithConfPorts {
  readonly conf_ports?: Readonly<Record<string, number>>;
}

/** A host of the compiler's model, or one of cluster.json. */
interface HostWithNodes {
  readonly fe: WithConfPorts | null;
  readonly be: readonly (WithConfPorts & { readonly index: BeIndex; readonly ports: BePorts })[];
}

/** The compiler's model of a cluster, or cluster.json. */
interface ClusterShape {
  readonly fe_ports: FePorts;
  readonly shared_data?: object | null;
}

export const listeningNodesOf = (
  { fe_ports }: ClusterShape,
  { fe, be }: HostWithNodes,
): ListeningNode[] => [
  ...(fe === null ? [] : [{ kind: 'fe' as const, ports: { ...fe_ports, ...fe.conf_ports } }]),
  ...be.map(
    ({ index, ports, conf_ports }): ListeningNode => ({
      kind: index === 'cn' ? 'cn' : 'be',
      ports: { ...ports, ...conf_ports },
    }),
  ),
];

export interface NeededPort {
  readonly port: number;
  /** StarRocks' name of the port. */
  readonly portName: PortName;
  /** Nodes do not join without it, or every query fails. */
  readonly isVital: boolean;
}

/** Returns each port of these nodes that one of the callers needs, once, and in the order of the table. */
export function neededPorts(
  { shared_data = null }: ClusterShape,
  callers: readonly Caller[],
  nodes: readonly ListeningNode[],
): NeededPort[] {
  const connections = CONNECTIONS.filter(
    ({ from, onlyWithSharedData }) =>
      from.some(caller => callers.includes(caller)) &&
      (shared_data !== null || !onlyWithSharedData),
  );
  const needs = connections.flatMap(({ to, ports, isVital = false }) =>
    ports.flatMap(portName =>
      nodes
        .flatMap(node => (to.includes(node.kind) ? (node.ports[portName] ?? []) : []))
        .sort((a, b) => a - b)
        .map(port => ({ port, portName, isVital })),
    ),
  );

  // A port that several connections need is vital if any of them is.
  const byPort = new Map<number, NeededPort>();
  for (const need of needs) if (!byPort.get(need.port)?.isVital) byPort.set(need.port, need);
  return [...byPort.values()];
}
