import { GENERATED_NOTICE } from '../emit/notice.ts';
import type { Cluster } from '../model/cluster.ts';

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
