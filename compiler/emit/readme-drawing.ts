import type { Cluster, Host } from '../model/cluster.ts';
import { mermaid } from './escape.ts';
import { beName } from './service-folders.ts';

/** The drawing shows this many machines, and the others as one box, because nobody can read a hundred boxes. */
const DRAWN = 12;

/** Returns a mermaid drawing of the machines and their services. */
export function drawing({ hosts, fe_ports, master_host }: Cluster): string {
  const drawn = hosts.slice(0, DRAWN);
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
export const feRole = ({ fe, address }: Host, masterHost: string): string =>
  `${fe?.role}${address === masterHost ? ', founds' : ''}`;

function box(host: Host, index: number, masterHost: string): string[] {
  return [
    `  subgraph h${index}["${mermaid(host.address)}"]`,
    ...(host.fe === null ? [] : [`    f${index}["FE ${feRole(host, masterHost)}"]`]),
    ...host.be.map(
      ({ index: be }) =>
        `    b${index}x${be}[("${beName(be).replace('starrocks-be', 'BE').replace('starrocks-cn', 'CN')}")]`,
    ),
    ...(host.monitoring === null ? [] : [`    m${index}["Prometheus, Alertmanager, Grafana"]`]),
    ...(host.proxy === null ? [] : [`    p${index}["HAProxy${host.proxy.address === null ? '' : ', keepalived'}"]`]),
    '  end',
  ];
}
