import type { Cluster } from '../model/cluster.ts';
import { renderAlertRules } from './alerts.ts';
import { nodesDashboard, overviewDashboard } from './dashboards.ts';
import { prometheusConfig, prometheusTargets } from './prometheus.ts';

/** The files for Prometheus and Grafana, below generated/. No machine of the cluster gets them. */
export const MONITORING_PATHS = {
  config: 'monitoring/prometheus.yml',
  targets: 'monitoring/targets.yml',
  alerts: 'monitoring/alerts.yml',
  overview: 'monitoring/overview.json',
  nodes: 'monitoring/nodes.json',
} as const;

/** Returns the files for a Prometheus and a Grafana that users run already, by path below generated/. */
export const standaloneMonitoringFiles = (cluster: Cluster): ReadonlyMap<string, string> =>
  new Map([
    [MONITORING_PATHS.config, prometheusConfig(cluster, null)],
    [MONITORING_PATHS.targets, prometheusTargets(cluster)],
    [MONITORING_PATHS.alerts, renderAlertRules(cluster)],
    [MONITORING_PATHS.overview, overviewDashboard(cluster)],
    [MONITORING_PATHS.nodes, nodesDashboard(cluster)],
  ]);
