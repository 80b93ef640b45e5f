import { hostPort } from '../contract/address.ts';
import { httpLoginOf, METRICS_PASSWORD_FILE, METRICS_USER } from '../contract/http-login.ts';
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
export const prometheusConfig = (cluster: Cluster, alertmanager: string | null): string =>
  `# ${GENERATED_NOTICE}
${alertmanager === null ? BY_HAND : ''}global:
  evaluation_interval: 15s

scrape_configs:
${scrapeJobs(cluster, alertmanager === null ? 'own' : 'deployed')}
rule_files: [alerts.yml${cluster.backup === null ? '' : ", 'backups*.yml'"}]
${alertmanager === null ? '' : alerting(alertmanager)}`;

export const hasBackendWithLogin = ({ hosts }: Pick<Cluster, 'hosts'>): boolean =>
  hosts.some(({ be }) => be.some(node => httpLoginOf(node) !== undefined));

const scrapeJob = (name: string): string => `  - job_name: ${JSON.stringify(name)}
    scrape_interval: 15s
    file_sd_configs:
      - files: [targets.yml]
`;

/** The login is a comment, because Prometheus would read no node while the file with the password is missing. */
const LOGIN_OF_OWN_PROMETHEUS = `
    # A BE with enable_http_auth needs a StarRocks user, which needs no privileges:
    # basic_auth: { username: prometheus, password_file: /etc/prometheus/starrocks-password }
`;

/** The BEs have a job of their own, so that the FEs are read whatever happens to the login. Its series keep the one name. */
const jobsWithLogin = (name: string): string => `${scrapeJob(name)}    relabel_configs:
      - { source_labels: [role], regex: be, action: drop }
${scrapeJob(`${name}-be`)}    basic_auth: { username: ${METRICS_USER}, password_file: ${METRICS_PASSWORD_FILE} }
    relabel_configs:
      - { source_labels: [role], regex: be, action: keep }
      - { target_label: job, replacement: ${JSON.stringify(name)} }
`;

function scrapeJobs(cluster: Cluster, prometheus: 'own' | 'deployed'): string {
  const name = `starrocks-${cluster.name}`;
  if (!hasBackendWithLogin(cluster)) return scrapeJob(name);
  return prometheus === 'own'
    ? scrapeJob(name).trimEnd() + LOGIN_OF_OWN_PROMETHEUS
    : jobsWithLogin(name);
}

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
