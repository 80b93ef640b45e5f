/** When the last backup that counts began, and the last one that has proven itself, in seconds since 1970. */
export const BACKUP_TIMES = {
  last: 'starrocks_last_backup_timestamp_seconds',
  proven: 'starrocks_last_proven_backup_timestamp_seconds',
  /** Is there only while the newest backup lacks something or is damaged. */
  flawed: 'starrocks_incomplete_backup_timestamp_seconds',
} as const;

type Times = Readonly<Partial<Record<keyof typeof BACKUP_TIMES, Date | null>>>;

/**
 * Returns backups.yml, which lies beside alerts.yml and is written by each backup: rules whose results are the times. So Prometheus learns them from a file that it reads anyway, and
 * still knows them after a restart.
 */
export function backupTimes(cluster: string, times: Times): string {
  const rules = (['last', 'proven', 'flawed'] as const).flatMap(kind => {
    const time = times[kind] ?? null;
    return time === null
      ? []
      : `      - record: ${BACKUP_TIMES[kind]}
        expr: vector(${Math.floor(time.getTime() / 1000)})
        labels: { cluster: ${JSON.stringify(cluster)} }
`;
  });
  return `# Written by each backup.
groups:
  - name: ${JSON.stringify(`starrocks-${cluster}-backups`)}
    rules:${rules.length === 0 ? ' []\n' : `\n${rules.join('')}`}`;
}
