import { hostPort, isHostNameRatherThanIp, isIpv6 } from '../contract/address.ts';
import {
  AUXILIARY_SERVICE_DATA_FOLDERS,
  type AuxiliaryServiceName,
} from '../contract/cluster-json.ts';
import {
  type ComposeService,
  leastPrivilegeComposeSettings,
  loggingAndLabels,
} from '../emit/compose.ts';
import { GENERATED_NOTICE, type MountedFile, mountedFile } from '../emit/mounted-file.ts';
import { sha256 } from '../emit/sha256.ts';
import type { ClientProxy, Cluster, Host } from '../model/cluster.ts';
import delayWrites from '../scripts/delay-writes.lua';
import followLoads from '../scripts/follow-loads.lua';
import haproxy from '../scripts/haproxy.sh';
import keepalived from '../scripts/keepalived.sh';
import leaders from '../scripts/leaders.lua';
import { requestFilterLines } from './allowed-requests.ts';

const HAPROXY_SERVICE = 'starrocks-haproxy';

/** The folder in the container from which the HAProxy image reads its configuration. */
const HAPROXY_CONFIG_FOLDER = '/usr/local/etc/haproxy';

/**
 * Returns HAProxy's limit of open files, which never exceeds the host's `ulimits.nofile`: on some machines, Docker
 * refuses to start a container with a higher limit.
 */
const openFilesLimit = ({ nofile }: Host['ulimits']): number => Math.min(50_000, nofile);

/** Returns the HAProxy service of the host; none if the host is not in `clients.hosts`. */
export function haproxyServices({
  proxy,
  ulimits,
}: Host): (readonly [AuxiliaryServiceName, ComposeService])[] {
  if (proxy === null) return [];

  const service = {
    ...leastPrivilegeComposeSettings('haproxy'),
    restart: 'unless-stopped',
    ...loggingAndLabels(HAPROXY_SERVICE, 'HAPROXY'),
    command: ['sh', `${HAPROXY_CONFIG_FOLDER}/haproxy.sh`, AUXILIARY_SERVICE_DATA_FOLDERS.haproxy],
    ulimits: { nofile: { soft: openFilesLimit(ulimits), hard: openFilesLimit(ulimits) } },
    // Let open connections finish their work, but not for long: pooled connections never close by themselves.
    stop_grace_period: '30s',
    volumes: [
      `./conf/haproxy:${HAPROXY_CONFIG_FOLDER}:ro`,
      `./data/haproxy:${AUXILIARY_SERVICE_DATA_FOLDERS.haproxy}`,
    ],
  };
  return [[HAPROXY_SERVICE, service]];
}

/**
 * Returns the files that the HAProxy container mounts. A change of haproxy.sh restarts the container. The other files
 * are reloaded without a restart when they change.
 */
export function haproxyFiles(
  cluster: Cluster,
  { address: ownAddress, proxy }: Host,
): MountedFile[] {
  if (proxy === null) return [];

  // With a virtual IP (`clients.address`), list no other proxies, so that HAProxy closes its connections when it stops.
  // They must close before the IP moves to another machine, or their clients would wait for ever for an answer.
  const otherProxies =
    proxy.address === null ? proxy.hosts.filter(host => host !== ownAddress) : [];
  // A deploy installs them in this order, so haproxy.cfg finds the files that it is the first to name.
  return [
    mountedFile('conf/haproxy/delay-writes.lua', delayWrites),
    mountedFile('conf/haproxy/follow-loads.lua', followLoads),
    mountedFile('conf/haproxy/haproxy.cfg', haproxyConfig(cluster, ownAddress, proxy)),
    mountedFile('conf/haproxy/haproxy.sh', haproxy, HAPROXY_SERVICE),
    mountedFile('conf/haproxy/leaders.lua', leaders),
    mountedFile('conf/haproxy/others', otherProxies.map(address => `${address}\n`).join('')),
  ];
}

/** The loopback address of HAProxy's health check. No other program listens on it. */
const HEALTH_ADDRESS = '127.0.0.112';

/** Returns the URL that keepalived polls to learn whether the local HAProxy can serve clients. */
const haproxyHealthUrl = ({ http_port }: ClientProxy): string =>
  `http://${HEALTH_ADDRESS}:${http_port}/health`;

const healthFrontend = ({ http_port }: ClientProxy): string => `
# keepalived asks here. A proxy that reaches no FE leaves the address to another one.
frontend health
  bind ${HEALTH_ADDRESS}:${http_port}
  mode http
  no log
  monitor-uri /health
  monitor fail if { nbsrv(mysql) eq 0 }
`;

/** Returns the arguments of HAProxy's `bind` lines, with which it serves each network of its machine. */
function listeners(ownAddress: string, virtualIp: string | null, port: number): string[] {
  // A machine may resolve its own name to a loopback address.
  if (isHostNameRatherThanIp(ownAddress)) return [`:${port}`];
  // Hosts on loopback addresses share one machine.
  if (ownAddress.startsWith('127.')) return [hostPort(ownAddress, port)];

  return [
    // A socket for IPv6 would keep HAProxy from starting on a machine that has IPv6 turned off.
    isIpv6(ownAddress) ? `${hostPort('::', port)} v4v6` : `:${port}`,
    // Earlier versions had only the next two. A reload that closed them would reset the connections in their queues.
    hostPort(ownAddress, port),
    // With `transparent`, HAProxy listens on an address that the machine does not have yet (IP_FREEBIND, without a
    // capability).
    ...(virtualIp === null ? [] : [`${hostPort(virtualIp, port)} transparent`]),
  ];
}

const NO_REJECTED_ROWS =
  'This proxy forwards an ErrorURL only to a running BE that asks for a login. Keep its address as the header Host, as curl does with --connect-to, or query information_schema.load_tracking_logs.';

/**
 * Returns the text of haproxy.cfg. HAProxy forwards MySQL connections as plain TCP, so a client's TLS ends at the FE.
 * @param ownAddress the machine that gets this file
 */
function haproxyConfig(
  { hosts, fe_ports }: Cluster,
  ownAddress: string,
  proxy: ClientProxy,
): string {
  const { address, port, http_port } = proxy;
  const { query_port, http_port: health } = fe_ports;

  const servers = (serverPort: number, options = ''): string =>
    hosts
      .flatMap(host => (host.fe === null ? [] : [host.address]))
      .map(fe => `  server ${fe} ${hostPort(fe, serverPort)}${options.replace('NAME', fe)}\n`)
      .join('');
  const names = hosts
    .filter(
      host => isHostNameRatherThanIp(host.address) && (host.fe !== null || host.be.length > 0),
    )
    .map(({ address: name }) => `  server ${name} ${hostPort(name, health)}\n`);
  const bePorts = hosts.flatMap(({ address: machine, be }) =>
    be.map(
      ({ ports: { be_http_port } }) =>
        `  server ${machine}:port_${be_http_port} ${hostPort(machine, be_http_port)}\n`,
    ),
  );

  const binds = (listenPort: number): string =>
    listeners(ownAddress, address, listenPort)
      .map(listener => `bind ${listener}`)
      .join('\n  ');

  return `# ${GENERATED_NOTICE} HAProxy reads this file again when it changes.
global
  log stdout format raw local0 notice
  # HAProxy takes memory for as many connections as the machine allows it files.
  fd-hard-limit 50000
  stats socket unix@admin.sock mode 600 level admin expose-fd listeners
  lua-load "\${CONFIG}/leaders.lua"
  # haproxy.sh does not watch the next files, so this line changes with them: ${sha256(followLoads + delayWrites).slice(0, 12)}
  lua-load "\${CONFIG}/follow-loads.lua"
  lua-load "\${CONFIG}/delay-writes.lua"
  lua-load-per-thread "\${CONFIG}/delay-writes.lua"
  # delay-writes.lua reads a file, which newer versions would hide from themselves. Older ones may not change their root.
  .if version_atleast(3.5)
    chroot /
  .endif
  # An FE accepts 32 KB of headers, in which a load lists its columns.
  tune.bufsize 49152

defaults
  log global
  mode tcp
  timeout connect 3s
  timeout check 3s
  # StarRocks itself ends idle sessions (wait_timeout) and long statements, which may take three days.
  timeout client 73h
  timeout server 73h
  option clitcpka
  option srvtcpka
  # A connection that one FE refuses goes to another.
  retries 3
  option redispatch 1
  default-server init-addr libc,none

frontend mysql_clients
  ${binds(port)}
  filter lua.delay_statements
  default_backend mysql

frontend http_clients
  ${binds(http_port)}
  mode http
  # FEs trust the address of this machine if it has an FE, so only the requests of clients may pass.
  ${requestFilterLines().join('\n  ')}
  acl has_body req.hdr_val(content-length) gt 0
  acl has_body req.hdr(transfer-encoding) -m found
  http-request lua.delay_load if load || transaction || load_state
  http-request lua.follow_load if { method PUT } load || { method PUT POST } transaction !has_body || { method GET } load_state !has_body
  http-request lua.follow_error_url if rejected_rows
  http-request deny content-type text/plain string "${NO_REJECTED_ROWS}\\n" if rejected_rows !{ var(txn.load_address) -m found }
  use_backend loads if { var(txn.load_address) -m found }
  default_backend http
${address === null ? '' : healthFrontend(proxy)}
# The port is closed while an FE starts, and the answer is 500 from the moment on when it prepares to stop.
backend mysql
  balance leastconn
  option httpchk
  # Without \`linger\`, the FE logs a broken connection each time.
  http-check connect port ${health} linger
  http-check send meth GET uri /api/health
  http-check expect ! rstatus ^5
  # After a first failure, the next checks follow at once: a slow answer is none yet.
  default-server check inter 1s fastinter 200ms fall 3 rise 1
${servers(query_port)}
# All requests of a client go to the same FE.
backend http
  mode http
  # An FE keeps the session of its SQL API with the connection, so no other client may get that.
  http-reuse never
  balance source
  hash-type consistent
${servers(health, ' track mysql/NAME')}
# The BE that an FE has chosen: see follow-loads.lua.
backend loads
  mode http
  option http-server-close
  http-request set-dst var(txn.load_address)
  http-request set-dst-port var(txn.load_port)
  server 0.0.0.0 0.0.0.0:0

# No client comes here: follow-loads.lua reads the addresses of these names.
backend names
${names.join('')}
# No client comes here: follow-loads.lua forwards an ErrorURL only to these ports.
backend be_ports
${bePorts.join('')}
# No client comes here: see leaders.lua.
backend leaders
  # While a follower is silent, healthy FEs need up to a minute for this answer.
  timeout check 2m
  option httpchk
  http-check connect linger
  http-check send meth GET uri /api/show_meta_info?action=SHOW_HA
  http-check expect ! rstring '"(master|role)":"(unknown|UNKNOWN)"'
  default-server check inter 5s fall 2 rise 1
${servers(health)}`;
}

const KEEPALIVED_SERVICE = 'starrocks-keepalived';
const KEEPALIVED_CONFIG_FOLDER = '/etc/starrocks-keepalived';

/**
 * Returns the keepalived service, which moves the clients' virtual IP between machines. Returns none on a host without
 * HAProxy, or if there is no such IP.
 */
export function keepalivedServices({
  proxy,
}: Host): (readonly [AuxiliaryServiceName, ComposeService])[] {
  if (proxy === null || proxy.address === null) return [];

  const service = {
    // keepalived needs NET_ADMIN to assign the virtual IP, and NET_RAW to send VRRP and ARP packets. The common
    // settings also let it use its mounted folders, which may belong to the SSH user.
    ...leastPrivilegeComposeSettings('keepalived', 'NET_ADMIN', 'NET_RAW'),
    restart: 'unless-stopped',
    ...loggingAndLabels(KEEPALIVED_SERVICE, 'KEEPALIVED'),
    // keepalived has no official image, and the unofficial ones have different entrypoints.
    entrypoint: ['sh', `${KEEPALIVED_CONFIG_FOLDER}/keepalived.sh`],
    command: [AUXILIARY_SERVICE_DATA_FOLDERS.keepalived, proxy.address],
    tmpfs: ['/run'],
    volumes: [
      `./conf/keepalived:${KEEPALIVED_CONFIG_FOLDER}:ro`,
      `./data/keepalived:${AUXILIARY_SERVICE_DATA_FOLDERS.keepalived}`,
    ],
  };
  return [[KEEPALIVED_SERVICE, service]];
}

/** Returns the files that keepalived mounts. Its container rereads `settings` whenever that file changes. */
export function keepalivedFiles({ address: ownAddress, proxy }: Host): MountedFile[] {
  if (proxy === null || proxy.address === null) return [];

  const settings = {
    own: ownAddress,
    others: proxy.hosts.filter(host => host !== ownAddress).join(' '),
    // Give each machine another VRRP priority, or several would claim the virtual IP at the same moment. Stay below
    // 255, which VRRP reserves for the owner of an address.
    priority: Math.max(1, 250 - 20 * proxy.hosts.indexOf(ownAddress)),
    health: haproxyHealthUrl(proxy),
  };

  const lines = Object.entries(settings).map(([name, value]) => `${name} ${value}\n`);
  return [
    mountedFile('conf/keepalived/keepalived.sh', keepalived, KEEPALIVED_SERVICE),
    mountedFile('conf/keepalived/settings', lines.join('')),
  ];
}
