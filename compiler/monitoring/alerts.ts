import { type BackupSettings, backupOverdueSeconds } from '../contract/cluster-json.ts';
import { GENERATED_NOTICE } from '../emit/mounted-file.ts';
import type { Cluster } from '../model/cluster.ts';
import { seriesSelector } from './prometheus.ts';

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
    return time === null
      ? []
      : `      - record: ${BACKUP_TIME_METRICS[kind]}
        expr: vector(${Math.floor(time.getTime() / 1000)})
        labels: { cluster: ${JSON.stringify(cluster)} }
`;
  });
  return `# Written by each backup.
groups:
  - name: ${JSON.stringify(`starrocks-${cluster}-backups`)}
    rules:${rules.length === 0 ? ' []\n' : `\n${rules.join('')}`}`;
}

const HEADER = `# ${GENERATED_NOTICE}
# severity "critical": somebody must act now. "warning": today.
`;

/**
 * The name of a recorded metric that exists only while Prometheus has loaded both the scrape targets and the alert
 * rules. The dashboard uses it to tell "no alerts" from "no monitoring".
 */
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

interface AlertRule {
  readonly name: string;
  /** `critical` means that somebody must act now, and `warning` that somebody should act today. */
  readonly severity: 'critical' | 'warning';
  /** The alert's condition in PromQL. It may have several lines. */
  readonly expr: string;
  /** How long `expr` must be true before the alert fires, as a Prometheus duration such as `5m`. */
  readonly for: string;
  /** A sentence that says what happened. Prometheus fills in `{{ … }}`. */
  readonly summary: string;
  /** The operator's next step. */
  readonly next: string;
  /** A comment above the rule in alerts.yml, possibly of several lines: reasons, and releases that lack the metric. */
  readonly note?: string;
}

/**
 * Returns the alert rules of a cluster. Metrics are those of StarRocks 3.4 to 4.2, read in its source (FE:
 * MetricRepo.java and PrometheusMetricVisitor.java; BE: starrocks_metrics.cpp). Values of the leader's metrics are 0 on
 * all other FEs.
 */
export function alertRules(cluster: string): readonly AlertRule[] {
  const of = (metric: string, labels: Readonly<Record<string, string>> = {}): string =>
    seriesSelector(metric, { cluster, ...labels });
  const leader = of('node_info', { type: 'is_master' });
  const draining = `${of('node_info', { type: 'be_node_num', state: 'decommissioned' })} > 0`;
  // Count BEs and compute nodes together; StarRocks reports them separately.
  const nodes = (state: string): string =>
    `sum by (cluster, host) (${seriesSelector('node_info', { cluster, state }, ['type=~"be_node_num|cn_node_num"'])})`;
  const frontendsUp = of('up', { service: 'starrocks-fe' });
  const backendsUp = of('up', { role: 'be' });
  return [
    {
      name: 'StarRocksNoLeader',
      severity: 'critical',
      expr: `count by (cluster) (${frontendsUp})\n  unless on (cluster) ${leader}`,
      for: '1m',
      summary: 'No FE has led the cluster {{ $labels.cluster }} for a minute: nobody can load data or change a table.',
      next: 'Run `npm run repair -- diagnose`: it says which followers are missing, and why. The cluster elects a leader as soon as a majority of them runs.',
    },
    {
      name: 'StarRocksFeDown',
      severity: 'critical',
      expr: `${of('up', { service: 'starrocks-fe', maintenance: '' })} == 0`,
      for: '2m',
      summary: 'The FE on {{ $labels.host }} has not answered for 2 minutes.',
      next: 'Run `npm run repair -- diagnose --hosts {{ $labels.host }}` for the cause. `npm run deploy` starts an FE that is stopped.',
    },
    {
      name: 'StarRocksFollowerBehind',
      severity: 'warning',
      expr: `${of('starrocks_fe_max_journal_id')}
  < on (cluster) group_left max by (cluster) (${of('starrocks_fe_max_journal_id')} offset 5m)
or
(rate(${of('starrocks_fe_edit_log_read')}[10m]) == 0
  and on (cluster) max by (cluster) (delta(${of('starrocks_fe_max_journal_id')}[10m])) > 0
  unless on (host) ${leader})`,
      for: '5m',
      summary: 'The metadata of the FE on {{ $labels.host }} is more than 5 minutes behind the leader.',
      next: 'Run `npm run repair -- diagnose --hosts {{ $labels.host }}`. Look for a slow disk under its metadata and a slow network to the leader. Do not restart another FE until this one has caught up.',
      note: 'The first part finds an FE that does not receive the journal, the second one that does not apply it.',
    },
    {
      name: 'StarRocksBeDown',
      severity: 'critical',
      expr: `${of('up', { role: 'be', maintenance: '' })} == 0`,
      for: '5m',
      summary: '{{ $labels.service }} on {{ $labels.host }} has not answered for 5 minutes.',
      next: 'Run `npm run repair -- diagnose --hosts {{ $labels.host }}` for the cause. `npm run deploy` starts a BE that is stopped.',
      note: 'A BE with many tablets needs minutes to start.',
    },
    {
      name: 'StarRocksBeWithoutHeartbeat',
      severity: 'critical',
      expr: `${nodes('total')}
  - ${nodes('alive')} > 0
  and on (host) ${leader}
  unless on (cluster) ${backendsUp} == 0`,
      for: '5m',
      summary:
        'All BEs and compute nodes of {{ $labels.cluster }} answer, but the leader on {{ $labels.host }} gets no heartbeat from {{ $value }} of them and does not use them.',
      next: 'Run `npm run status`: it shows which node is not alive. Look for a firewall between the leader and heartbeat_service_port of that node.',
    },
    {
      name: 'StarRocksDiskFilling',
      severity: 'warning',
      expr: `1 - ${of('starrocks_be_disks_avail_capacity')} / ${of('starrocks_be_disks_total_capacity')} > 0.9`,
      for: '15m',
      summary:
        'The disk of {{ $labels.service }} on {{ $labels.host }} is {{ $value | humanizePercentage }} full ({{ $labels.path }} in the container).',
      next: 'Drop tables or partitions that nobody needs, or add a machine to `cluster.yaml` and run `npm run deploy`: StarRocks moves tablets to it.',
      note: 'Up to 90 % the data cache may fill the disk: above that it gives way (disk_high_level of the BE).',
    },
    {
      name: 'StarRocksDiskFull',
      severity: 'critical',
      expr: `${of('starrocks_be_disks_avail_capacity')} < 100 * 2^30
  and ${of('starrocks_be_disks_avail_capacity')} / ${of('starrocks_be_disks_total_capacity')} < 0.05`,
      for: '1m',
      summary:
        'The disk of {{ $labels.service }} on {{ $labels.host }} has {{ $value | humanize1024 }}B left, and StarRocks loads nothing more into it ({{ $labels.path }} in the container).',
      next: 'Drop tables or partitions that nobody needs with `DROP … FORCE`, which skips the recycle bin. Then add a machine to `cluster.yaml` and run `npm run deploy`.',
      note: 'These are the limits of StarRocks itself (storage_flood_stage_usage_percent and …_left_capacity_bytes).',
    },
    {
      name: 'StarRocksDiskBroken',
      severity: 'critical',
      expr: `${of('starrocks_be_disks_state')} == 0`,
      for: '5m',
      summary:
        '{{ $labels.service }} on {{ $labels.host }} no longer uses a disk, because it cannot read or write it ({{ $labels.path }} in the container).',
      next: 'Run `npm run repair -- logs --hosts {{ $labels.host }}` and look at the disk. StarRocks restores the replicas on other disks.',
      note: 'A BE reports the state of its disks for the first time a minute after its start.',
    },
    {
      name: 'StarRocksUnhealthyTablets',
      severity: 'warning',
      expr: `sum by (cluster) (
  ${of('starrocks_fe_scheduled_pending_tablet_num', { type: 'REPAIR' })}
  + ${of('starrocks_fe_scheduled_running_tablet_num', { type: 'REPAIR' })}
) > 0
  unless on (cluster) ${draining}`,
      for: '30m',
      summary:
        'StarRocks has been repairing tablets of {{ $labels.cluster }} for 30 minutes, and {{ $value }} repairs are still queued or running.',
      next: "Run `npm run status` to see whether a BE is missing. `SHOW PROC '/statistic'` names the databases with unhealthy tablets.",
      note: 'Releases before 3.5.6 do not have these metrics, and the rule never fires there.\nA drain moves tablets by the same means, so the rule is silent during one.\nStarRocks queues no repair that no BE can take, as with one of three BEs down: StarRocksBeDown fires then.',
    },
    {
      name: 'StarRocksLoadsFail',
      severity: 'warning',
      expr: `sum by (cluster) (increase(${of('starrocks_fe_txn_failed')}[15m])) > 5
  and
sum by (cluster) (increase(${of('starrocks_fe_txn_failed')}[15m]))
  > 0.1 * sum by (cluster) (increase(${of('starrocks_fe_txn_begin')}[15m]))`,
      for: '5m',
      summary:
        '{{ $value | printf "%.0f" }} transactions of {{ $labels.cluster }} failed in 15 minutes, more than a tenth of all: loads, or the writes of StarRocks into its own statistics.',
      next: "Run `SHOW PROC '/transactions'` for the databases, then `SHOW PROC '/transactions/DbId/finished'`: Reason says why each was aborted. Those in `_statistics_` are StarRocks' own, and may fail while a BE is down.",
      note: 'The metric does not tell databases apart, and information_schema.loads has no failed row for such a write.',
    },
    {
      name: 'StarRocksRoutineLoadPaused',
      severity: 'warning',
      expr: `max by (cluster) (${of('starrocks_fe_routine_load_jobs', { state: 'PAUSED' })}) > 0`,
      for: '15m',
      summary:
        '{{ $value }} routine loads of {{ $labels.cluster }} are paused, and load nothing until somebody resumes them.',
      next: 'Run `SHOW ROUTINE LOAD` in each database: ReasonOfStateChanged has the reason. Then run `RESUME ROUTINE LOAD`, or `STOP ROUTINE LOAD` for a job that nobody needs.',
    },
    {
      name: 'StarRocksDrainStuck',
      severity: 'warning',
      expr: `max by (cluster, backend) (${of('starrocks_fe_tablet_num')}) > 0
  and max by (cluster, backend) (${of('starrocks_fe_tablet_num')})
    >= max by (cluster, backend) (${of('starrocks_fe_tablet_num')} offset 30m)
  and on (cluster) ${draining}
  unless on (cluster, backend) ${backendsUp}`,
      for: '5m',
      summary:
        'The BE {{ $labels.backend }} is draining, but none of its {{ $value }} tablets has left it for 30 minutes.',
      next: 'Look for tables with more replicas than there are other BEs, and for full disks. `npm run drift` shows how many tablets are left. To keep the BE, put it back into `cluster.yaml` and run `npm run deploy`.',
      note: 'A BE that leaves is no longer in targets.yml, so it has no `up`.',
    },
  ];
}

/**
 * Returns the alert rules about backups. One of them fires if no backup is reported at all.
 * @param areProven whether backups get test restores; false for snapshots of a whole cluster, which StarRocks cannot
 *   restore next to the running one
 */
function backupAlertRules(
  cluster: string,
  { every, prove }: Pick<BackupSettings, 'every' | 'prove'>,
  areProven: boolean,
): readonly AlertRule[] {
  const last = seriesSelector(BACKUP_TIME_METRICS.last, { cluster });
  const proven = seriesSelector(BACKUP_TIME_METRICS.proven, { cluster });
  const flawed = seriesSelector(BACKUP_TIME_METRICS.flawed, { cluster });
  const unproven: AlertRule = {
    name: 'StarRocksBackupUnproven',
    severity: 'warning',
    expr: `time() - ${proven} > ${backupOverdueSeconds(prove)}\nor\n${last} unless on (cluster) ${proven}`,
    for: '1h',
    summary: `No backup of {{ $labels.cluster }} has proven within ${prove} that it can be restored.`,
    next: 'Run `npm run backup -- --prove`: it brings a part of the last backup back, and compares it.',
  };
  return [
    {
      name: 'StarRocksBackupLate',
      severity: 'warning',
      expr: `time() - ${last} > ${backupOverdueSeconds(every)}`,
      for: '5m',
      summary: `The last backup of {{ $labels.cluster }} is {{ $value | humanizeDuration }} old, and cluster.yaml wants one every ${every}.`,
      next: 'Look at the last run of the workflow `backup`, or run `npm run backup`: it says why there is none.',
    },
    {
      name: 'StarRocksBackupIncomplete',
      severity: 'warning',
      expr: flawed,
      for: '5m',
      summary: 'The newest backup of {{ $labels.cluster }} lacks tables or is damaged, so it does not count.',
      next: 'Run `npm run backup -- --list`: it says what is wrong. Fix that, and run `npm run backup`.',
    },
    ...(areProven ? [unproven] : []),
    {
      name: 'StarRocksBackupUnreported',
      severity: 'warning',
      expr: `absent(${last}) unless on (cluster) ${flawed}`,
      for: '1h',
      summary: 'Nobody has told Prometheus of a backup of {{ $labels.cluster }}.',
      next: 'Run `npm run backup`: it reports itself to the Prometheus that `monitoring` in cluster.yaml starts. For another one, save the output of `npm run backup -- --list --rules` as backups.yml beside alerts.yml after each backup.',
    },
  ];
}
