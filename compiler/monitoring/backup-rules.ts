import { backupOverdueSeconds } from '../contract/backup-period.ts';
import type { BackupSettings } from '../contract/cluster-json.ts';
import type { AlertRule } from './alert-rules.ts';
import { BACKUP_TIME_METRICS } from './backup-times.ts';
import { seriesSelector } from './promql.ts';

/**
 * Returns the alert rules about backups. One of them fires if no backup is reported at all.
 * @param areProven whether backups get test restores; false for snapshots of a whole cluster, which StarRocks cannot
 *   restore next to the running one
 */
export function backupAlertRules(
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
