import type { ToolName } from '../contract/cluster-json.ts';
import { TOOL_DATA } from '../contract/tool-data.ts';
import { type ComposeService, confined, logAndLabels } from '../emit/compose.ts';
import { type MountedFile, mountedFile } from '../emit/mounted-file.ts';
import type { Cluster, Host } from '../model/cluster.ts';
import followLoads from '../scripts/follow-loads.lua';
import haproxy from '../scripts/haproxy.sh';
import leaders from '../scripts/leaders.lua';
import { haproxyConfig } from './haproxy-config.ts';

const NAME = 'starrocks-haproxy';

/** Where the image looks for its configuration. */
const CONFIG = '/usr/local/etc/haproxy';

/** On some machines, Docker starts no container with more open files than `ulimits` says. */
const files = ({ nofile }: Host['ulimits']): number => Math.min(50_000, nofile);

/** Returns the container to which clients connect; none on other hosts. */
export const proxyServices = ({ proxy, ulimits }: Host): (readonly [ToolName, ComposeService])[] =>
  proxy === null
    ? []
    : [
        [
          NAME,
          {
            ...confined('haproxy'),
            restart: 'unless-stopped',
            ...logAndLabels(NAME, 'HAPROXY'),
            command: ['sh', `${CONFIG}/haproxy.sh`, TOOL_DATA.haproxy],
            ulimits: { nofile: { soft: files(ulimits), hard: files(ulimits) } },
            // Open connections may finish their work. Those of a pool never end by themselves.
            stop_grace_period: '30s',
            volumes: [`./conf/haproxy:${CONFIG}:ro`, `./data/haproxy:${TOOL_DATA.haproxy}`],
          },
        ],
      ];

/** Returns the files that it mounts. HAProxy reads those without a service again whenever they change. */
export function proxyFiles(cluster: Cluster, { address: own, proxy }: Host): MountedFile[] {
  if (proxy === null) return [];

  // Without others, HAProxy closes its connections when it stops. It must do so before the address moves: afterwards, their
  // clients would wait for ever for an answer.
  const others = proxy.address === null ? proxy.hosts.filter(host => host !== own) : [];
  return [
    mountedFile('conf/haproxy/follow-loads.lua', followLoads),
    mountedFile('conf/haproxy/haproxy.cfg', haproxyConfig(cluster, own, proxy)),
    mountedFile('conf/haproxy/haproxy.sh', haproxy, NAME),
    mountedFile('conf/haproxy/leaders.lua', leaders),
    mountedFile('conf/haproxy/others', others.map(other => `${other}\n`).join('')),
  ];
}
