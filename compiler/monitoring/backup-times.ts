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
