import { hostPort } from '../contract/address.ts';
import { GENERATED_NOTICE } from '../emit/notice.ts';
import { beServiceName } from '../emit/service-folders.ts';
import type { Cluster, Host } from '../model/cluster.ts';

const HEADER = `# ${GENERATED_NOTICE}
# Every FE and BE, for file_sd_configs. Prometheus reads the file again whenever it changes.
`;

/** Returns monitoring/targets.yml. A target has two lines, so that a new machine is a small difference in git. */
export const prometheusTargets = (cluster: Cluster): string =>
  `${HEADER}${cluster.hosts.flatMap(targetsOf(cluster)).join('')}`;

const targetsOf =
  ({ name, fe_ports }: Cluster) =>
  (host: Host): string[] => {
    const common = { cluster: name, host: host.address };
    // The alerts leave out nodes with the label `maintenance`.
    const more = {
      ...(host.labels.location !== null && { location: host.labels.location }),
      ...(host.maintenance ? { maintenance: 'true' } : {}),
    };
    const fe =
      host.fe === null
        ? []
        : [target(host, fe_ports.http_port, { ...common, service: 'starrocks-fe', role: host.fe.role, ...more })];
    const bes = host.be.map(({ index, ports }) =>
      target(host, ports.be_http_port, {
        ...common,
        service: beServiceName(index),
        role: 'be',
        // The leader's metrics name a BE like this.
        backend: hostPort(host.address, ports.heartbeat_service_port),
        ...more,
      }),
    );
    return [...fe, ...bes];
  };

function target({ address }: Host, port: number, labels: Readonly<Record<string, string>>): string {
  const listed = Object.entries(labels).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return `- targets: [${JSON.stringify(hostPort(address, port))}]\n  labels: { ${listed.join(', ')} }\n`;
}
