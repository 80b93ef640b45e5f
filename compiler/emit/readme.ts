import { shortCommand } from '../base/command-text.ts';
import { plural } from '../base/message-text.ts';
import { hostPort } from '../contract/address.ts';
import type { MonitoringKind } from '../contract/cluster-json.ts';
import { ADMISSION_KEYS, admissionsOf } from '../firewall/admissions.ts';
import { FIREWALL_FILE } from '../firewall/nftables.ts';
import type { ClientProxy, Cluster, Host, MonitoringSettings } from '../model/cluster.ts';
import { hasAlertmanagerConfig, monitoringEndpoint } from '../monitoring/containers.ts';
import {
  auxiliaryServiceName,
  auxiliaryServicesOnHost,
  isMonitoringTool,
  monitoringKinds,
} from '../monitoring/service-kinds.ts';
import {
  type Caller,
  type ListeningNode,
  listeningNodesOf,
  type NeededPort,
  NODE_KINDS,
  neededPorts,
} from '../ports/connections.ts';
import { escapeMarkdownText, escapeMermaidLabel, markdownCodeSpan } from './escape.ts';
import { mysqlCommand } from './mysql-command.ts';
import { secretsText } from './readme-secrets.ts';
import { beServiceName } from './service-folders.ts';

/** Returns generated/README.md, which explains the cluster to a person. */
export function renderReadme(cluster: Cluster): string {
  return `# The cluster ${escapeMarkdownText(cluster.name)}

Compiled from \`cluster.yaml\`: change that file and run \`${shortCommand('compile')}\`. Do not edit the files in this folder.
StarRocks ${escapeMarkdownText(cluster.version)} on ${nodeCountsText(cluster)}.${canaryText(cluster)}

${clusterDiagram(cluster)}

## Machines

${machinesTable(cluster)}

${markdownCodeSpan(cluster.master_host)} is the bootstrap FE. After the first start, any follower may be the leader: see \`SHOW FRONTENDS\`.

All FEs have the same ports:

${fePortsTable(cluster)}

## Connect

${connectText(cluster)}

## Ports to open

${portsToOpen(cluster)}

${packetFilterText(cluster)}

## Monitoring

${monitoringText(cluster)}

## Secrets

${secretsText(cluster)}

## By hand

${byHandText(cluster)}
`;
}

function canaryText({ canary }: Cluster): string {
  if (canary === undefined) return '';

  const hosts = canary.hosts.map(markdownCodeSpan).join(', ');
  return ` The canary on ${hosts} runs ${escapeMarkdownText(canary.version)}.`;
}

function monitoringText({ hosts }: Cluster): string {
  const host = hosts.find(({ monitoring }) => monitoring !== null);
  if (host?.monitoring == null)
    return `\`monitoring/\` has this cluster's scrape targets and alert rules for Prometheus, and two dashboards that Grafana imports.
Begin with \`monitoring/prometheus.yml\`.`;

  const { monitoring } = host;
  const url = (kind: MonitoringKind): string => `<http://${monitoringEndpoint(monitoring, kind)}>`;
  return `Grafana at ${url('grafana')} shows whether the cluster is well. Prometheus is at ${url('prometheus')}, and
Alertmanager at ${url('alertmanager')}.${hasAlertmanagerConfig(monitoring) ? '' : NO_RECEIVER}
${tunnelText(host, monitoring)}
\`monitoring/\` has the same targets, alerts and dashboards for a Prometheus and a Grafana of your own.`;
}

/** Says how to reach the monitoring services that listen on loopback; '' if there are none. */
function tunnelText({ address }: Host, monitoring: MonitoringSettings): string {
  const forwards = monitoringKinds
    .filter(kind => monitoring.addresses[kind] !== address)
    .map(kind => `-L ${monitoring.ports[kind]}:${monitoringEndpoint(monitoring, kind)}`);
  if (forwards.length === 0) return '';

  return `
Only the machine ${escapeMarkdownText(address)} reaches the services on 127.0.0.1. Add these options to your \`ssh\` command for it, or
list a service under \`monitoring.open\` in \`cluster.yaml\`:

    -N ${forwards.join(' ')}
`;
}

const NO_RECEIVER = ` Nobody gets the alerts yet: write an \`alertmanager.yml\` under
\`monitoring.alertmanager_files\` in \`cluster.yaml\`.`;

function nodeCountsText({ hosts }: Cluster): string {
  const followers = hosts.filter(({ fe }) => fe?.role === 'follower').length;
  const observers = hosts.filter(({ fe }) => fe?.role === 'observer').length;
  const nodes = hosts.flatMap(({ be }) => be);
  const computeNodes = nodes.filter(({ index }) => index === 'cn').length;
  const backends = nodes.length - computeNodes;

  const fes = `${plural(followers, 'FE follower')}${observers === 0 ? '' : `, ${plural(observers, 'FE observer')}`}`;
  const bes = backends === 0 ? [] : [plural(backends, 'BE')];
  const cns = computeNodes === 0 ? [] : [plural(computeNodes, 'compute node')];
  return `${plural(hosts.length, 'machine')}: ${fes} and ${[...bes, ...cns].join(', ')}`;
}

/** Renders a table. The cells must be markdown already. */
const table = (head: readonly string[], rows: readonly (readonly string[])[]): string =>
  [head, head.map(() => '---'), ...rows].map(row => `| ${row.join(' | ')} |`).join('\n');

/** Writes a row for each service, so that every BE instance has columns for its ports. */
function machinesTable({ hosts, master_host }: Cluster): string {
  const head = [
    'machine',
    'location',
    'service',
    'role',
    'be_port',
    'be_http_port',
    'heartbeat',
    'brpc',
    'starlet',
  ];
  const rows = hosts.flatMap(host => serviceRows(host, master_host));
  return table(head, rows);
}

function serviceRows(host: Host, masterHost: string): string[][] {
  const place = [nameOf(host), escapeMarkdownText(host.labels.location ?? '')];
  const noPorts = ['', '', '', '', ''];

  const feRows =
    host.fe === null ? [] : [[...place, 'starrocks-fe', feRoleLabel(host, masterHost), ...noPorts]];
  const beRows = host.be.map(({ index, ports }) => [
    ...place,
    beServiceName(index),
    index === 'cn' ? 'CN' : 'BE',
    `${ports.be_port}`,
    `${ports.be_http_port}`,
    `${ports.heartbeat_service_port}`,
    `${ports.brpc_port}`,
    `${ports.starlet_port}`,
  ]);
  const toolRows = auxiliaryServicesOnHost(host).map(kind => [
    ...place,
    auxiliaryServiceName(kind),
    isMonitoringTool(kind) ? 'monitoring' : 'for clients',
    ...noPorts,
  ]);
  return [...feRows, ...beRows, ...toolRows];
}

const nameOf = ({ address, maintenance }: Host): string =>
  `${escapeMarkdownText(address)}${maintenance ? ' (in maintenance)' : ''}`;

const fePortsTable = ({ fe_ports }: Cluster): string =>
  table(Object.keys(fe_ports), [Object.values(fe_ports).map(String)]);

/** Where clients connect. */
interface ClientEndpoints {
  readonly addresses: readonly string[];
  readonly port: number;
  readonly http_port: number;
  /** Markdown. */
  readonly description: string;
}

/** Returns the virtual IP if there is one, or else the proxies, or else the FEs. */
function clientEndpoints(cluster: Cluster): ClientEndpoints {
  const proxy = firstProxy(cluster);
  if (proxy === undefined)
    return {
      addresses: cluster.hosts.filter(({ fe }) => fe !== null).map(({ address }) => address),
      port: cluster.fe_ports.query_port,
      http_port: cluster.fe_ports.http_port,
      description: 'Every FE accepts queries. List several FEs, so that the client can fail over.',
    };

  const { address, hosts, port, http_port } = proxy;
  const withPort = (number: number): string =>
    hosts.map(host => markdownCodeSpan(hostPort(host, number))).join(' or ');
  return {
    addresses: address === null ? hosts : [address],
    port,
    http_port,
    description:
      address === null
        ? `Applications connect to HAProxy, which knows the FEs that serve: ${withPort(port)} (MySQL), ${withPort(http_port)} (HTTP).`
        : `Applications connect to ${markdownCodeSpan(address)}. One of the machines with HAProxy has this address, and HAProxy knows the FEs that serve.`,
  };
}

function connectText(cluster: Cluster): string {
  const { master_host, password_env } = cluster;
  const { addresses, port, http_port, description } = clientEndpoints(cluster);
  const [first = master_host] = addresses;
  const jdbcEndpoints = addresses.slice(0, 3).map(address => hostPort(address, port));

  const node = cluster.shared_data === null ? 'BE' : 'compute node';
  const load =
    firstProxy(cluster) === undefined
      ? {
          way: `the FE redirects to a ${node}, so the client must reach both`,
          curl: 'curl --location-trusted',
        }
      : { way: `HAProxy passes it on to a ${node}`, curl: 'curl' };

  return `${description}

MySQL client:

    ${mysqlCommand(cluster, { address: first, port })}

JDBC:

    jdbc:mysql:${jdbcEndpoints.length > 1 ? 'loadbalance:' : ''}//${jdbcEndpoints.join(',')}/

Stream load (${load.way}):

    ${load.curl} -u root${password_env === null ? ':' : ''} -H "Expect: 100-continue" -T FILE http://${hostPort(first, http_port)}/api/DATABASE/TABLE/_stream_load

${passwordText(cluster)}`;
}

function passwordText({ user, password_env }: Cluster): string {
  if (password_env === null)
    return 'root has no password, because `cluster.yaml` says `password: false`: anyone who reaches these ports can log in as root.';
  if (user === 'root')
    return `root's password is where the deploy takes it from: the variable ${markdownCodeSpan(password_env)}.`;
  return `Deploys log in as ${markdownCodeSpan(user)}, with the password in the variable ${markdownCodeSpan(password_env)}. On a new cluster, root has the same one until it is changed.`;
}

const firstProxy = ({ hosts }: Cluster): ClientProxy | undefined =>
  hosts.flatMap(host => host.proxy ?? [])[0];

/** Returns the proxy settings if the cluster has `clients.address`; otherwise null. */
function proxyWithVirtualIp(cluster: Cluster): (ClientProxy & { readonly address: string }) | null {
  const proxy = firstProxy(cluster);
  return proxy === undefined || proxy.address === null
    ? null
    : { ...proxy, address: proxy.address };
}

/** The machines that run one kind of node. */
interface MachineGroup {
  readonly kind: ListeningNode['kind'];
  readonly name: string;
  readonly hosts: readonly Host[];
  readonly nodes: readonly ListeningNode[];
}

function machineGroups(cluster: Cluster): MachineGroup[] {
  return NODE_KINDS.flatMap(kind => {
    const nodesOn = (host: Host) =>
      listeningNodesOf(cluster, host).filter(node => node.kind === kind);
    const hosts = cluster.hosts.filter(host => nodesOn(host).length > 0);
    const name = `${kind.toUpperCase()} machines`;
    return hosts.length === 0 ? [] : { kind, name, hosts, nodes: hosts.flatMap(nodesOn) };
  });
}

const portNumbers = (ports: readonly NeededPort[]): string =>
  ports.map(({ port }) => port).join(', ');

const PROTOCOLS: Readonly<Partial<Record<NeededPort['portName'], string>>> = {
  query_port: 'MySQL',
  http_port: 'HTTP',
};

/** Returns the rows for clients. Only those that load need the HTTP port of the BEs. */
function clientRows(cluster: Cluster, { name, nodes }: MachineGroup): string[][] {
  const ports = neededPorts(cluster, ['clients'], nodes);
  const loadPorts = ports.filter(({ portName }) => portName === 'be_http_port');
  const labelledPorts = ports
    .filter(port => !loadPorts.includes(port))
    .map(
      ({ port, portName }) => `${port} (${PROTOCOLS[portName] ?? escapeMarkdownText(portName)})`,
    );
  const loaders = `clients that load${firstProxy(cluster) === undefined ? '' : ' without HAProxy'}`;

  const rows: string[][] = [];
  if (labelledPorts.length > 0) rows.push(['clients', name, labelledPorts.join(', ')]);
  if (loadPorts.length > 0)
    rows.push([loaders, name, `${portNumbers(loadPorts)} (stream load is redirected there)`]);
  return rows;
}

/** Returns the README's table of ports to open in firewalls. */
function portsToOpen(cluster: Cluster): string {
  const groups = machineGroups(cluster);
  const rowsFrom = (from: string, caller: Caller): string[][] =>
    groups.map(({ name, nodes }) => [
      from,
      name,
      portNumbers(neededPorts(cluster, [caller], nodes)),
    ]);
  const sshPorts = [...new Set(cluster.hosts.map(({ ssh: { port } }) => port))].sort(
    (a, b) => a - b,
  );
  const virtualIp = proxyWithVirtualIp(cluster);

  const rows = [
    ...groups.flatMap(group => clientRows(cluster, group)),
    ...groups.flatMap(({ name, kind }) => rowsFrom(name, kind)),
    ...cluster.hosts.flatMap(monitoringRows),
    ...cluster.hosts.flatMap(({ address, proxy }) =>
      proxy === null
        ? []
        : [proxyRow(address, proxy), ...rowsFrom(escapeMarkdownText(address), 'haproxy')],
    ),
    ...(virtualIp === null ? [] : [proxyRow(virtualIp.address, virtualIp)]),
    ...rowsFrom('Prometheus', 'prometheus'),
    [
      'the machine that deploys',
      'every machine',
      `${sshPorts.join(', ')} (SSH, which carries the SQL too)`,
    ],
  ];

  const members = groups
    .map(({ name, hosts }) => `${name}: ${abbreviatedHostList(hosts)}.`)
    .join(' ');
  const vrrp =
    virtualIp === null
      ? ''
      : `\n\nAlso let IP protocol 112 (VRRP), which has no ports, pass between ${virtualIp.hosts.map(escapeMarkdownText).join(' and ')}. Otherwise each of them takes ${escapeMarkdownText(virtualIp.address)}.`;
  return `${members}\n\n${table(['from', 'to', 'TCP ports'], rows)}${vrrp}`;
}

function packetFilterText({ firewall }: Cluster): string {
  if (firewall === null)
    return 'The machines have no packet filter, so only your own firewalls close the ports without a login.';

  const admissions = admissionsOf(firewall);
  const admitted = ADMISSION_KEYS.filter(key => admissions[key].length > 0).map(
    key => ` \`firewall.${key}\` admits ${admissions[key].map(markdownCodeSpan).join(', ')}.`,
  );
  return `Each machine also has the packet filter of \`${FIREWALL_FILE}\`, which closes the ports without a login to other computers. Loaders without HAProxy and your own Prometheus need an entry in \`firewall.loaders\`.${admitted.join('')}`;
}

const proxyRow = (address: string, { port, http_port }: ClientProxy): string[] => [
  'clients',
  escapeMarkdownText(address),
  `${port} (MySQL), ${http_port} (HTTP)`,
];

function monitoringRows({ address, monitoring }: Host): string[][] {
  if (monitoring === null) return [];

  const names = [
    ['grafana', 'Grafana'],
    ['prometheus', 'Prometheus'],
    ['alertmanager', 'Alertmanager'],
  ] as const;
  const ports = names
    .filter(([kind]) => monitoring.addresses[kind] === address)
    .map(([kind, name]) => `${monitoring.ports[kind]} (${name})`);
  return ports.length === 0 ? [] : [['people', escapeMarkdownText(address), ports.join(', ')]];
}

/**
 * The most machines that a sentence of the README names. It only counts the rest, which the table of machines lists.
 */
const MAX_NAMED_HOSTS = 5;

function abbreviatedHostList(hosts: readonly Host[]): string {
  const names = hosts.slice(0, MAX_NAMED_HOSTS).map(({ address }) => escapeMarkdownText(address));
  if (hosts.length > MAX_NAMED_HOSTS) names.push(`and ${hosts.length - MAX_NAMED_HOSTS} more`);
  return names.join(', ');
}

function byHandText({ hosts, master_host, password_env }: Cluster): string {
  const folders = [...new Set(hosts.map(({ deploy_dir }) => deploy_dir))]
    .map(markdownCodeSpan)
    .join(' or ');
  return `Each folder under \`hosts/\` is self-contained. Copy it, with its dot file, to ${folders} on its machine and run
\`docker compose up -d\` there, on the machines in any order.${
    password_env === null
      ? ''
      : ` The scripts have no password. So a cluster that you start by hand
has none for root until you set it, and from then on a new node waits until a deploy registers it.`
  }

Never do by hand:

- Never start a reinstalled ${markdownCodeSpan(master_host)}, or start it after its data and \`state/\` are gone: its FE would bootstrap a second,
  empty cluster, which looks healthy and takes machines from the first. Run a deploy instead, which makes the FE rejoin.
- Never delete or empty \`data/\` or \`state/\` to fix a node that does not start: \`docker logs\` says what to do, and a
  deploy renames data that keeps the node from starting.
- Never copy \`data/\` or \`state/\` from one machine to another: they carry the identity of a node.
- Never give \`--helper\` to an FE that has metadata, and never run StarRocks' own start scripts beside these containers.
- Never change a registered node's address or port by hand: StarRocks identifies the node by both.
- Never edit these files on a machine: the next deploy overwrites your edits.`;
}

/** The drawing shows this many machines, and the others as one box, because nobody can read a hundred boxes. */
const MAX_DRAWN_HOSTS = 12;

/** Returns a mermaid drawing of the machines and their services. */
function clusterDiagram({ hosts, fe_ports, master_host }: Cluster): string {
  const drawn = hosts.slice(0, MAX_DRAWN_HOSTS);
  const rest = hosts.length - drawn.length;

  const lines = [
    'flowchart LR',
    `  clients(["clients"])`,
    ...drawn.flatMap((host, index) => machineBox(host, index, master_host)),
    ...(rest > 0 ? [`  more["and ${rest} more"]`] : []),
    ...drawn.flatMap(({ fe }, index) =>
      fe === null ? [] : [`  clients -- "MySQL ${fe_ports.query_port}" --> f${index}`],
    ),
  ];
  return ['```mermaid', ...lines, '```'].join('\n');
}

/** Returns `observer`, `follower` or `follower, bootstrap`. */
const feRoleLabel = ({ fe, address }: Host, masterHost: string): string =>
  `${fe?.role}${address === masterHost ? ', bootstrap' : ''}`;

function machineBox(host: Host, index: number, masterHost: string): string[] {
  return [
    `  subgraph h${index}["${escapeMermaidLabel(host.address)}"]`,
    ...(host.fe === null ? [] : [`    f${index}["FE ${feRoleLabel(host, masterHost)}"]`]),
    ...host.be.map(
      ({ index: be }) =>
        `    b${index}x${be}[("${beServiceName(be).replace('starrocks-be', 'BE').replace('starrocks-cn', 'CN')}")]`,
    ),
    ...(host.monitoring === null ? [] : [`    m${index}["Prometheus, Alertmanager, Grafana"]`]),
    ...(host.proxy === null
      ? []
      : [`    p${index}["HAProxy${host.proxy.address === null ? '' : ', keepalived'}"]`]),
    '  end',
  ];
}
