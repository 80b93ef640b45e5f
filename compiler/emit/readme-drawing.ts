import type { Cluster, Host } from '../model/cluster.ts';
import { escapeMermaidLabel } from './escape.ts';
import { beServiceName } from './service-folders.ts';

/** The drawing shows this many machines, and the others as one box, because nobody can read a hundred boxes. */
const MAX_DRAWN_HOSTS = 12;

/** Returns a mermaid drawing of the machines and their services. */
export function clusterDiagram({ hosts, fe_ports, master_host }: Cluster): string {
  const drawn = hosts.slice(0, MAX_DRAWN_HOSTS);
  const rest = hosts.length - drawn.length;
  const lines = [
    'flowchart LR',
    `  clients(["clients"])`,
    ...drawn.flatMap((host, index) => box(host, index, master_host)),
    ...(rest > 0 ? [`  more["and ${rest} more"]`] : []),
    ...drawn.flatMap(({ fe }, index) =>
      fe === null ? [] : [`  clients -- "MySQL ${fe_ports.query_port}" --> f${index}`],
    ),
  ];
  return ['```mermaid', ...lines, '```'].join('\n');
}

/** Returns `observer`, `follower` or `follower, founds`. */
export const feRoleLabel = ({ fe, address }: Host, masterHost: string): string =>
  `${fe?.role}${address === masterHost ? ', founds' : ''}`;

function box(host: Host, index: number, masterHost: string): string[] {
  return [
    `  subgraph h${index}["${escapeMermaidLabel(host.address)}"]`,
    ...(host.fe === null ? [] : [`    f${index}["FE ${feRoleLabel(host, masterHost)}"]`]),
    ...host.be.map(
      ({ index: be }) =>
        `    b${index}x${be}[("${beServiceName(be).replace('starrocks-be', 'BE').replace('starrocks-cn', 'CN')}")]`,
    ),
    ...(host.monitoring === null ? [] : [`    m${index}["Prometheus, Alertmanager, Grafana"]`]),
    ...(host.proxy === null ? [] : [`    p${index}["HAProxy${host.proxy.address === null ? '' : ', keepalived'}"]`]),
    '  end',
  ];
}
