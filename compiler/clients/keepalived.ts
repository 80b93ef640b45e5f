import { AUXILIARY_SERVICE_DATA_FOLDERS, type AuxiliaryServiceName } from '../contract/cluster-json.ts';
import { type ComposeService, leastPrivilegeComposeSettings, loggingAndLabels } from '../emit/compose.ts';
import { type MountedFile, mountedFile } from '../emit/mounted-file.ts';
import type { Host } from '../model/cluster.ts';
import keepalived from '../scripts/keepalived.sh';
import { haproxyHealthUrl } from './haproxy.ts';

const KEEPALIVED_SERVICE = 'starrocks-keepalived';
const KEEPALIVED_CONFIG_FOLDER = '/etc/starrocks-keepalived';

/**
 * Returns the keepalived service, which moves the clients' virtual IP between machines. Returns none on a host without
 * HAProxy, or if there is no such IP.
 */
export const keepalivedServices = ({ proxy }: Host): (readonly [AuxiliaryServiceName, ComposeService])[] =>
  proxy === null || proxy.address === null
    ? []
    : [
        [
          KEEPALIVED_SERVICE,
          {
            // keepalived needs NET_ADMIN to assign the virtual IP, and NET_RAW to send VRRP and ARP packets. The helper
            // also lets it use its mounted folders, which may belong to the SSH user.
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
          },
        ],
      ];

/** Returns the files that keepalived mounts. Its container rereads `settings` whenever that file changes. */
export function keepalivedFiles({ address: own, proxy }: Host): MountedFile[] {
  if (proxy === null || proxy.address === null) return [];
  const settings = {
    own,
    others: proxy.hosts.filter(host => host !== own).join(' '),
    // Give each machine another VRRP priority, or several would claim the virtual IP at the same moment. Stay below
    // 255, which VRRP reserves for the owner of an address.
    priority: Math.max(1, 250 - 20 * proxy.hosts.indexOf(own)),
    health: haproxyHealthUrl(proxy),
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name} ${value}\n`);
  return [
    mountedFile('conf/keepalived/keepalived.sh', keepalived, KEEPALIVED_SERVICE),
    mountedFile('conf/keepalived/settings', lines.join('')),
  ];
}
