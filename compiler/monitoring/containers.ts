import { bracketIpv6, hostPort } from '../contract/address.ts';
import {
  AUXILIARY_SERVICE_DATA_FOLDERS,
  type AuxiliaryServiceName,
  type MonitoringKind,
} from '../contract/cluster-json.ts';
import {
  type ComposeService,
  composeVolumes,
  leastPrivilegeComposeSettings,
  loggingAndLabels,
} from '../emit/compose.ts';
import {
  embeddedFileMounts,
  GENERATED_NOTICE,
  type MountedFile,
  mountedFile,
} from '../emit/mounted-file.ts';
import type { Cluster, ContainerFile, Host, MonitoringSettings } from '../model/cluster.ts';
import { renderAlertRules } from './alerts.ts';
import { nodesDashboard, overviewDashboard } from './dashboards.ts';
import { prometheusConfig, prometheusTargets } from './prometheus.ts';
import { auxiliaryServiceName, monitoringKinds } from './service-kinds.ts';

/** Returns the services of Prometheus, Alertmanager and Grafana; none except on the monitoring host. */
export function monitoringServices({
  monitoring,
}: Host): (readonly [AuxiliaryServiceName, ComposeService])[] {
  if (monitoring === null) return [];

  const settingsByKind = {
    prometheus: prometheusSettings(monitoring),
    alertmanager: alertmanagerSettings(monitoring),
    grafana: grafanaSettings(monitoring),
  };
  return monitoringKinds.map(kind => [
    auxiliaryServiceName(kind),
    { ...commonSettings(kind), ...settingsByKind[kind] },
  ]);
}

const commonSettings = (kind: MonitoringKind): ComposeService => ({
  ...leastPrivilegeComposeSettings(kind),
  // If the machine runs out of memory, the kernel kills these first, and not StarRocks.
  oom_score_adj: 1000,
  restart: 'unless-stopped',
  stop_grace_period: '60s',
  ...loggingAndLabels(auxiliaryServiceName(kind), kind.toUpperCase()),
});

/** Returns `address:port` on which a service listens. */
export const monitoringEndpoint = (
  { addresses, ports }: MonitoringSettings,
  kind: MonitoringKind,
): string => hostPort(addresses[kind], ports[kind]);

const dataVolume = (kind: MonitoringKind): string =>
  `./data/${kind}:${AUXILIARY_SERVICE_DATA_FOLDERS[kind]}`;

const prometheusSettings = (monitoring: MonitoringSettings): ComposeService => ({
  command: [
    '--config.file=/etc/prometheus/prometheus.yml',
    // Let Prometheus reload changed files by itself, so that new rules and targets need no restart.
    '--config.auto-reload',
    `--storage.tsdb.path=${AUXILIARY_SERVICE_DATA_FOLDERS.prometheus}`,
    `--storage.tsdb.retention.time=${monitoring.retention}`,
    ...listenFlags(monitoringEndpoint(monitoring, 'prometheus')),
  ],
  volumes: ['./conf/prometheus:/etc/prometheus:ro', dataVolume('prometheus')],
});

const alertmanagerSettings = (monitoring: MonitoringSettings): ComposeService => ({
  command: [
    `--config.file=${ALERTMANAGER_CONFIG}`,
    `--storage.path=${AUXILIARY_SERVICE_DATA_FOLDERS.alertmanager}`,
    // Turn off clustering: there is only one Alertmanager.
    '--cluster.listen-address=',
    ...listenFlags(monitoringEndpoint(monitoring, 'alertmanager')),
  ],
  volumes: [...composeVolumes(alertmanagerFiles(monitoring)), dataVolume('alertmanager')],
});

const ALERTMANAGER_CONFIG = '/etc/alertmanager/alertmanager.yml';

/** Tells whether cluster.yaml says who gets the alerts. */
export const hasAlertmanagerConfig = ({ alertmanager_files }: MonitoringSettings): boolean =>
  alertmanager_files.some(({ target }) => target === ALERTMANAGER_CONFIG);

const alertmanagerFiles = (monitoring: MonitoringSettings): readonly ContainerFile[] =>
  hasAlertmanagerConfig(monitoring)
    ? monitoring.alertmanager_files
    : [NO_RECEIVER_CONFIG, ...monitoring.alertmanager_files];

/** A fallback alertmanager.yml that discards all alerts, because Alertmanager does not start without a receiver. */
const NO_RECEIVER_CONFIG: ContainerFile = {
  target: ALERTMANAGER_CONFIG,
  source: './files/alertmanager/conf/alertmanager.yml',
  text: `# Nobody gets the alerts: cluster.yaml has no alertmanager.yml under \`monitoring.alertmanager_files\`.
route: { receiver: nobody }
receivers: [{ name: nobody }]
`,
};

/** Returns the flags of Prometheus or Alertmanager for `address:port`. The links in notifications use the external URL. */
const listenFlags = (endpoint: string): string[] => [
  `--web.listen-address=${endpoint}`,
  `--web.external-url=http://${endpoint}/`,
];

const grafanaSettings = ({ addresses, ports }: MonitoringSettings): ComposeService => ({
  environment: Object.entries({
    GF_SERVER_HTTP_ADDR: addresses.grafana,
    GF_SERVER_DOMAIN: bracketIpv6(addresses.grafana),
    GF_SERVER_HTTP_PORT: `${ports.grafana}`,
    GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: `${PROVISIONING}/dashboards/overview.json`,
    // Docker passes the machine's HTTP proxy to every container, and that proxy may not reach Prometheus.
    NO_PROXY: addresses.prometheus,
    // Anonymous users may view. Logins are off, so there is no password to manage.
    GF_AUTH_ANONYMOUS_ENABLED: 'true',
    GF_AUTH_DISABLE_LOGIN_FORM: 'true',
    GF_AUTH_BASIC_ENABLED: 'false',
    GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: 'true',
    // Turn off everything that calls the internet, which the machine may not be able to reach.
    GF_PLUGINS_PREINSTALL_DISABLED: 'true',
    GF_ANALYTICS_REPORTING_ENABLED: 'false',
    GF_ANALYTICS_CHECK_FOR_UPDATES: 'false',
    GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: 'false',
    GF_NEWS_NEWS_FEED_ENABLED: 'false',
  }).map(([name, value]) => `${name}=${value}`),
  volumes: [
    `./conf/grafana/datasources:${PROVISIONING}/datasources:ro`,
    `./conf/grafana/dashboards:${PROVISIONING}/dashboards:ro`,
    dataVolume('grafana'),
  ],
});

const PROVISIONING = '/etc/grafana/provisioning';

/**
 * Returns the files that Prometheus, Alertmanager and Grafana mount. A change of a file restarts the service that is
 * named with it. The other files are reloaded without a restart.
 */
export function monitoringMounts(cluster: Cluster, { monitoring }: Host): MountedFile[] {
  if (monitoring === null) return [];

  return [
    mountedFile(
      'conf/prometheus/prometheus.yml',
      prometheusConfig(cluster, monitoringEndpoint(monitoring, 'alertmanager')),
    ),
    mountedFile('conf/prometheus/targets.yml', prometheusTargets(cluster)),
    mountedFile('conf/prometheus/alerts.yml', renderAlertRules(cluster)),
    ...embeddedFileMounts(alertmanagerFiles(monitoring), 'starrocks-alertmanager'),
    mountedFile(
      'conf/grafana/datasources/prometheus.yml',
      dataSource(`http://${monitoringEndpoint(monitoring, 'prometheus')}`),
      'starrocks-grafana',
    ),
    mountedFile('conf/grafana/dashboards/starrocks.yml', PROVIDER, 'starrocks-grafana'),
    mountedFile('conf/grafana/dashboards/overview.json', overviewDashboard(cluster)),
    mountedFile('conf/grafana/dashboards/nodes.json', nodesDashboard(cluster)),
  ];
}

const dataSource = (url: string): string => `# ${GENERATED_NOTICE}
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    access: proxy
    url: ${url}
    isDefault: true
    jsonData: { timeInterval: 15s }
`;

const PROVIDER = `# ${GENERATED_NOTICE}
apiVersion: 1
providers:
  - name: StarRocks
    type: file
    options: { path: ${PROVISIONING}/dashboards }
`;
