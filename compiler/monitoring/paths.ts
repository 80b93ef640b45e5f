/** The files for Prometheus and Grafana, below generated/. No machine of the cluster gets them. */
export const MONITORING_PATHS = {
  config: 'monitoring/prometheus.yml',
  targets: 'monitoring/targets.yml',
  alerts: 'monitoring/alerts.yml',
  overview: 'monitoring/overview.json',
  nodes: 'monitoring/nodes.json',
} as const;
