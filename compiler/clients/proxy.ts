import type { ToolName } from '../contract/cluster-json.ts';
import { TOOL_DATA_FOLDERS } from '../contract/tool-data.ts';
import { type ComposeService, confinedToolService, loggingAndLabels } from '../emit/compose.ts';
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
const openFilesLimit = ({ nofile }: Host['ulimits']): number => Math.min(50_000, nofile);

/** Returns the HAProxy service of the host; none if the host is not in `clients.hosts`. */
export const haproxyServices = ({ proxy, ulimits }: Host): (readonly [ToolName, ComposeService])[] =>
  proxy === null
    ? []
    : [
        [
          NAME,
          {
            ...confinedToolService('haproxy'),
            restart: 'unless-stopped',
            ...loggingAndLabels(NAME, 'HAPROXY'),
            command: ['sh', `${CONFIG}/haproxy.sh`, TOOL_DATA_FOLDERS.haproxy],
            ulimits: { nofile: { soft: openFilesLimit(ulimits), hard: openFilesLimit(ulimits) } },
            // Let open connections finish their work, but not for long: pooled connections never close by themselves.
            stop_grace_period: '30s',
            volumes: [`./conf/haproxy:${CONFIG}:ro`, `./data/haproxy:${TOOL_DATA_FOLDERS.haproxy}`],
          },
        ],
      ];

/** Returns the files that HAProxy mounts. Those that name no service are reloaded on a change, without a restart. */
export function haproxyFiles(cluster: Cluster, { address: own, proxy }: Host): MountedFile[] {
  if (proxy === null) return [];

  // With a moving address, list no other proxies, so that HAProxy closes its connections when it stops. It must do so
  // before the address moves, or their clients would wait for ever for an answer.
  const others = proxy.address === null ? proxy.hosts.filter(host => host !== own) : [];
  return [
    mountedFile('conf/haproxy/follow-loads.lua', followLoads),
    mountedFile('conf/haproxy/haproxy.cfg', haproxyConfig(cluster, own, proxy)),
    mountedFile('conf/haproxy/haproxy.sh', haproxy, NAME),
    mountedFile('conf/haproxy/leaders.lua', leaders),
    mountedFile('conf/haproxy/others', others.map(other => `${other}\n`).join('')),
  ];
}
