/** How the official images start and stop, according to their Dockerfiles. The lab gives its own images the same settings. */
import type { AuxiliaryServiceKind } from '#compiler/contract/cluster-json.ts';
import type { ImageConfig } from './real-images.ts';

export const OFFICIAL_TOOL_CONFIGS = {
  prometheus: {
    Entrypoint: ['/bin/prometheus'],
    Cmd: ['--config.file=/etc/prometheus/prometheus.yml', '--storage.tsdb.path=/prometheus'],
    User: 'nobody',
    WorkingDir: '/prometheus',
  },
  alertmanager: {
    Entrypoint: ['/bin/alertmanager'],
    Cmd: ['--config.file=/etc/alertmanager/alertmanager.yml', '--storage.path=/alertmanager'],
    User: 'nobody',
    WorkingDir: '/alertmanager',
  },
  grafana: { Entrypoint: ['/run.sh'], User: '472', WorkingDir: '/usr/share/grafana' },
  haproxy: {
    Entrypoint: ['docker-entrypoint.sh'],
    Cmd: ['haproxy', '-f', '/usr/local/etc/haproxy/haproxy.cfg'],
    User: 'haproxy',
    WorkingDir: '/var/lib/haproxy',
    StopSignal: 'SIGUSR1',
  },
  keepalived: { Entrypoint: ['/usr/sbin/container'] },
} as const satisfies Record<AuxiliaryServiceKind, ImageConfig>;

/** From 4.0 on, tini is process 1 of a node. It hands signals only to its own child. */
export const officialNodeConfig = (release: string): ImageConfig => ({
  ...(Number.parseInt(release, 10) >= 4 && { Entrypoint: ['/usr/bin/tini-static', '--'] }),
  User: 'root',
  WorkingDir: '/opt/starrocks',
});

/** Shell text for the /proc folder of StarRocks' own process, inside the container of a node. */
export const NODE_PROCESS = '/proc/$(cat /opt/starrocks/*/bin/*.pid | head -n 1)';
