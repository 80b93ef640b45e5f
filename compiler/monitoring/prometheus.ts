import { hostPort } from '../contract/address.ts';
import { GENERATED_NOTICE } from '../emit/mounted-file.ts';
import { beServiceName } from '../emit/service-folders.ts';
import type { Cluster, Host } from '../model/cluster.ts';

/** Quotes a text for PromQL. Grafana would fill in a bare `$name` within it. */
const quoted = (text: string): string => JSON.stringify(text).replaceAll('$', '\\x24');

/**
 * Renders a metric with its labels, for example `up{cluster="analytics", host="10.0.0.1"}`.
 * @param matchers further conditions in PromQL, for example `host=~"10.*"`
 */
export function seriesSelector(
  metric: string,
  labels: Readonly<Record<string, string>>,
  matchers: readonly string[] = [],
): string {
  const labelMatchers = Object.entries(labels).map(([name, value]) => `${name}=${quoted(value)}`);
  return `${metric}{${[...labelMatchers, ...matchers].join(', ')}}`;
}

const BY_HAND = `# To try it: prometheus --config.file=prometheus.yml
# For a Prometheus that runs already, copy the job and the rule file into its configuration, with absolute paths.
`;

/**
 * Returns prometheus.yml, a whole configuration. Its paths are relative to the file.
 * @param alertmanager host and port of the Alertmanager that the deploy runs; null for the copy in monitoring/
 */
export const prometheusConfig = ({ name, backup }: Cluster, alertmanager: string | null): string =>
  `# ${GENERATED_NOTICE}
${alertmanager === null ? BY_HAND : ''}global:
  evaluation_interval: 15s

scrape_configs:
  - job_name: ${JSON.stringify(`starrocks-${name}`)}
    scrape_interval: 15s
    file_sd_configs:
      - files: [targets.yml]

rule_files: [alerts.yml${backup === null ? '' : ", 'backups*.yml'"}]
${alertmanager === null ? '' : alerting(alertmanager)}`;

const alerting = (alertmanager: string): string => `
alerting:
  alertmanagers:
    - static_configs:
        - targets: [${JSON.stringify(alertmanager)}]
`;

const HEADER = `# ${GENERATED_NOTICE}
# Every FE and BE, for file_sd_configs. Prometheus reads the file again whenever it changes.
`;

/** Returns monitoring/targets.yml. A target has two lines, so that a new machine is a small difference in git. */
export const prometheusTargets = (cluster: Cluster): string =>
  `${HEADER}${cluster.hosts.flatMap(host => targetsOf(cluster, host)).join('')}`;

function targetsOf({ name, fe_ports }: Cluster, host: Host): string[] {
  const commonLabels = { cluster: name, host: host.address };
  // The alerts leave out nodes with the label `maintenance`.
  const optionalLabels = {
    ...(host.labels.location !== null && { location: host.labels.location }),
    ...(host.maintenance && { maintenance: 'true' }),
  };

  const beTargets = host.be.map(({ index, ports }) =>
    renderTarget(host, ports.be_http_port, {
      ...commonLabels,
      service: beServiceName(index),
      role: 'be',
      // The label by which the leader's metrics identify this BE.
      backend: hostPort(host.address, ports.heartbeat_service_port),
      ...optionalLabels,
    }),
  );
  if (host.fe === null) return beTargets;

  const feLabels = {
    ...commonLabels,
    service: 'starrocks-fe',
    role: host.fe.role,
    ...optionalLabels,
  };
  return [renderTarget(host, fe_ports.http_port, feLabels), ...beTargets];
}

function renderTarget(
  { address }: Host,
  port: number,
  labels: Readonly<Record<string, string>>,
): string {
  const listed = Object.entries(labels).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return `- targets: [${JSON.stringify(hostPort(address, port))}]\n  labels: { ${listed.join(', ')} }\n`;
}
