import type { Cluster } from '../model/cluster.ts';
import { renderAlertRules } from './alerts.ts';
import { nodesDashboard } from './nodes.ts';
import { overviewDashboard } from './overview.ts';
import { MONITORING_PATHS } from './paths.ts';
import { prometheusConfig } from './prometheus-config.ts';
import { prometheusTargets } from './targets.ts';

/** Returns the files for a Prometheus and a Grafana that users run already, by path below generated/. */
export const standaloneMonitoringFiles = (cluster: Cluster): ReadonlyMap<string, string> =>
  new Map([
    [MONITORING_PATHS.config, prometheusConfig(cluster, null)],
    [MONITORING_PATHS.targets, prometheusTargets(cluster)],
    [MONITORING_PATHS.alerts, renderAlertRules(cluster)],
    [MONITORING_PATHS.overview, overviewDashboard(cluster)],
    [MONITORING_PATHS.nodes, nodesDashboard(cluster)],
  ]);
