import { npmCommand, withNpmCommands } from '../base/command-text.ts';
import { backupOverdueSeconds } from '../contract/cluster-json.ts';
import { GENERATED_NOTICE } from '../emit/mounted-file.ts';
import type { AlertRule } from '../health/health-check.ts';
import {
  HEALTH_CHECKS,
  healthSettingValue,
  LEADER_SETTING_NAMES,
} from '../health/health-checks.ts';
import { holdsFor } from '../health/storage-modes.ts';
import type { Cluster } from '../model/cluster.ts';
import { hasBackendWithLogin, seriesSelector } from './prometheus.ts';

/**
 * The metrics for the start of the last good backup, and of the last one that passed a test restore, in Unix seconds.
 */
export const BACKUP_TIME_METRICS = {
  last: 'starrocks_last_backup_timestamp_seconds',
  proven: 'starrocks_last_proven_backup_timestamp_seconds',
  /** Exists only while the newest backup is incomplete or damaged. */
  flawed: 'starrocks_incomplete_backup_timestamp_seconds',
} as const;

type Times = Readonly<Partial<Record<keyof typeof BACKUP_TIME_METRICS, Date | null>>>;

/**
 * Returns backups.yml, which each backup writes next to alerts.yml. Its recording rules return the backup times as
 * constants, so Prometheus gets them from a file that it reads anyway, and still has them after a restart.
 */
export function renderBackupTimeRules(cluster: string, times: Times): string {
  const rules = (['last', 'proven', 'flawed'] as const).flatMap(kind => {
    const time = times[kind] ?? null;
    if (time === null) return [];

    return `      - record: ${BACKUP_TIME_METRICS[kind]}
        expr: vector(${Math.floor(time.getTime() / 1000)})
        labels: { cluster: ${JSON.stringify(cluster)} }
`;
  });

  return `# Written by each backup.
groups:
  - name: ${JSON.stringify(`starrocks-${cluster}-backups`)}
    rules:${rules.length === 0 ? ' []\n' : `\n${rules.join('')}`}`;
}

/** The page with an entry for each alert, in the cluster's repository. The compiler does not know that repository's address. */
export const ON_CALL_PAGE = '.github/actions/deploy/docs/on-call.md';

const HEADER = `# ${GENERATED_NOTICE}
# severity "critical": somebody must act now. "warning": today.
`;

/**
 * The name of a recorded metric that exists only while Prometheus has loaded both the scrape targets and the alert
 * rules. The dashboard uses it to tell "no alerts" from "no monitoring".
 */
export const RULES_LOADED_METRIC = 'cluster:starrocks_targets:count';

/** Returns monitoring/alerts.yml, rules for Prometheus. */
export function renderAlertRules(cluster: Cluster): string {
  const { name } = cluster;
  const rules = [...healthAlertRules(cluster), ...backupAlertRules(cluster)];

  return `${HEADER}groups:
  - name: ${JSON.stringify(`starrocks-${name}`)}
    rules:
      # The dashboard takes silence for health only while this series exists.
      - record: ${RULES_LOADED_METRIC}
        expr: |-
          count by (cluster) (${seriesSelector('up', { cluster: name })})

${rules.map(ruleText).join('\n')}`;
}

const ruleText = ({
  name,
  severity,
  expr,
  for: duration,
  summary,
  advice,
  comment,
}: AdvisedAlertRule): string =>
  `${comment === undefined ? '' : `${comment.replace(/^/gm, '      # ')}\n`}      - alert: ${name}
        expr: |-
${expr.replace(/^/gm, '          ')}
        for: ${duration}
        labels: { severity: ${severity} }
        annotations:
          summary: ${JSON.stringify(summary)}
          description: ${JSON.stringify(advice)}
          runbook: ${ON_CALL_PAGE}#${name.toLowerCase()}
`;

/** A rule with the operator's next step. */
interface AdvisedAlertRule extends AlertRule {
  readonly advice: string;
}

/** Returns the alerts of the health checks, without those whose warning cluster.yaml accepts. */
export function healthAlertRules({
  name: cluster,
  hosts,
  accept_warnings,
  shared_data,
}: AlertedCluster): AdvisedAlertRule[] {
  const confs = {
    fe: hosts.flatMap(({ fe }) => (fe === null ? [] : [fe.conf])),
    be: hosts.flatMap(({ be }) => be.map(({ conf }) => conf)),
  };

  const backendsNeedLeader = hasBackendWithLogin({ hosts });

  return HEALTH_CHECKS.flatMap(check => {
    const isAccepted = accept_warnings.includes(check.name);
    if (check.alert === undefined || isAccepted || !holdsFor(check.modes, { shared_data }))
      return [];

    const subjectConfs =
      check.subject === 'fe' || check.subject === 'be' ? confs[check.subject] : [];
    const rule = check.alert({
      metricSelector: (metric, labels = {}, matchers = []) =>
        seriesSelector(metric, { cluster, ...labels }, matchers),
      acceptedWarnings: accept_warnings,
      backendsNeedLeader,
      lowestSettingValue: name =>
        lowestValueIn(LEADER_SETTING_NAMES.has(name) ? confs.fe : subjectConfs, name),
    });
    return [{ ...rule, advice: withNpmCommands(check.advice.hint) }];
  });
}

/** Returns the lowest value of a setting among the nodes with these confs; without nodes, its default. */
function lowestValueIn(confs: readonly Readonly<Record<string, string>>[], name: string): number {
  if (confs.length === 0) return healthSettingValue(name, undefined);
  return Math.min(...new Set(confs.map(conf => healthSettingValue(name, conf[name]))));
}

type AlertedCluster = Pick<Cluster, 'name' | 'hosts' | 'accept_warnings' | 'shared_data'>;

/** Returns the alert rules about backups, including a rule that fires if no backup is reported at all. */
function backupAlertRules({
  name: cluster,
  backup,
  shared_data,
}: Cluster): readonly AdvisedAlertRule[] {
  if (backup === null) return [];

  const { every, prove } = backup;
  // With `shared_data`, a backup is a snapshot of the whole cluster, which StarRocks cannot restore next to the running
  // one.
  const hasTestRestores = shared_data === null;
  const last = seriesSelector(BACKUP_TIME_METRICS.last, { cluster });
  const proven = seriesSelector(BACKUP_TIME_METRICS.proven, { cluster });
  const flawed = seriesSelector(BACKUP_TIME_METRICS.flawed, { cluster });

  const unproven: AdvisedAlertRule = {
    name: 'StarRocksBackupUnproven',
    severity: 'warning',
    expr: `time() - ${proven} > ${backupOverdueSeconds(prove)}\nor\n${last} unless on (cluster) ${proven}`,
    for: '1h',
    summary: `No backup of {{ $labels.cluster }} has proven within ${prove} that it can be restored.`,
    advice: `Run \`${npmCommand('backup --prove')}\`: it brings a part of the last backup back, and compares it.`,
  };

  return [
    {
      name: 'StarRocksBackupLate',
      severity: 'warning',
      expr: `time() - ${last} > ${backupOverdueSeconds(every)}`,
      for: '5m',
      summary: `The last backup of {{ $labels.cluster }} is {{ $value | humanizeDuration }} old, and cluster.yaml wants one every ${every}.`,
      advice: `Look at the last run of the workflow \`backup\`, or run \`${npmCommand('backup')}\`: it says why there is none.`,
    },
    {
      name: 'StarRocksBackupIncomplete',
      severity: 'warning',
      expr: flawed,
      for: '5m',
      summary:
        'The newest backup of {{ $labels.cluster }} lacks tables, is damaged, or has another gap.',
      advice: `Run \`${npmCommand('backup --list')}\`: it says what is wrong. Fix that, and run \`${npmCommand('backup')}\`.`,
    },
    ...(hasTestRestores ? [unproven] : []),
    {
      name: 'StarRocksBackupUnreported',
      severity: 'warning',
      expr: `absent(${last}) unless on (cluster) ${flawed}`,
      for: '1h',
      summary: 'Nobody has told Prometheus of a backup of {{ $labels.cluster }}.',
      advice: `Run \`${npmCommand('backup')}\`: it reports itself to the Prometheus that \`monitoring\` in cluster.yaml starts. For another one, save the output of \`${npmCommand('backup --list --rules')}\` as backups.yml beside alerts.yml after each backup.`,
    },
  ];
}
