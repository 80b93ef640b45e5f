import { hostPort, isName } from '../contract/address.ts';
import { NOTICE } from '../emit/notice.ts';
import type { ClientProxy, Cluster } from '../model/cluster.ts';

/** Only the machine itself reaches it, and no other program listens there. */
const HEALTH_ADDRESS = '127.0.0.112';

/** Where HAProxy tells keepalived whether it can serve clients. */
export const healthUrl = ({ http_port }: ClientProxy): string => `http://${HEALTH_ADDRESS}:${http_port}/health`;

const healthFrontend = ({ http_port }: ClientProxy): string => `
# keepalived asks here. A proxy that reaches no FE leaves the address to another one.
frontend health
  bind ${HEALTH_ADDRESS}:${http_port}
  mode http
  no log
  monitor-uri /health
  monitor fail if { nbsrv(mysql) eq 0 }
`;

/**
 * Returns haproxy.cfg. HAProxy passes bytes on and reads nothing of them, so TLS reaches the FE, and so do redirects to BEs.
 * @param own address of the machine
 */
export function haproxyConfig({ hosts, fe_ports }: Cluster, own: string, proxy: ClientProxy): string {
  const { address, port, http_port } = proxy;
  const { query_port, http_port: health } = fe_ports;
  const servers = (to: number, more = ''): string =>
    hosts
      .flatMap(host => (host.fe === null ? [] : [host.address]))
      .map(fe => `  server ${fe} ${hostPort(fe, to)}${more.replace('NAME', fe)}\n`)
      .join('');
  // A machine may find a loopback address for its own name.
  const listen = isName(own) ? '' : own;
  // With `transparent`, HAProxy listens on an address that the machine does not have yet (IP_FREEBIND, without a capability).
  const binds = (at: number): string =>
    `bind ${hostPort(listen, at)}${address === null || listen === '' ? '' : `\n  bind ${hostPort(address, at)} transparent`}`;
  return `# ${NOTICE} HAProxy reads this file again when it changes.
global
  log stdout format raw local0 notice
  # HAProxy takes memory for as many connections as the machine allows it files.
  fd-hard-limit 50000
  stats socket unix@admin.sock mode 600 level admin expose-fd listeners
  lua-load "\${CONFIG}/leaders.lua"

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

frontend mysql
  ${binds(port)}
  default_backend mysql

frontend http
  ${binds(http_port)}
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
# All requests of a client go to the same FE, which a transaction of Stream Load needs.
backend http
  balance source
  hash-type consistent
${servers(health, ' track mysql/NAME')}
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
