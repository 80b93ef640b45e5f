import { GENERATED_NOTICE } from '../emit/notice.ts';
import type { Cluster } from '../model/cluster.ts';
import { type AlertRule, alertRules } from './alert-rules.ts';
import { backupAlertRules } from './backup-rules.ts';
import { seriesSelector } from './promql.ts';

const HEADER = `# ${GENERATED_NOTICE}
# severity "critical": somebody must act now. "warning": today.
`;

/** The series that exists only while Prometheus has both the targets and these rules. */
export const RULES_LOADED_METRIC = 'cluster:starrocks_targets:count';

/** Returns monitoring/alerts.yml, rules for Prometheus. */
export const renderAlertRules = ({ name, backup, shared_data }: Cluster): string =>
  `${HEADER}groups:
  - name: ${JSON.stringify(`starrocks-${name}`)}
    rules:
      # The dashboard takes silence for health only while this series exists.
      - record: ${RULES_LOADED_METRIC}
        expr: |-
          count by (cluster) (${seriesSelector('up', { cluster: name })})

${[...alertRules(name), ...(backup === null ? [] : backupAlertRules(name, backup, shared_data === null))].map(ruleText).join('\n')}`;

const ruleText = ({ name, severity, expr, for: held, summary, next, note }: AlertRule): string =>
  `${note === undefined ? '' : `${note.replace(/^/gm, '      # ')}\n`}      - alert: ${name}
        expr: |-
${expr.replace(/^/gm, '          ')}
        for: ${held}
        labels: { severity: ${severity} }
        annotations:
          summary: ${JSON.stringify(summary)}
          description: ${JSON.stringify(next)}
`;
