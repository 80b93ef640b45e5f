import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { renderBackupTimeRules } from '#compiler/monitoring/alerts.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { type Backup, backupHealth, backupStartTime } from './decide/manifest.ts';

/**
 * Returns the Prometheus rule file that holds the times of the last backups.
 * @param backups the newest first
 */
export function renderBackupPrometheusRules(
  cluster: ClusterJson,
  backups: readonly Backup[],
): string {
  const { goodBackups, flawedNewest } = backupHealth(backups, cluster.backup?.databases);
  const startTimeOf = (backup: Backup | undefined) =>
    backup === undefined ? null : backupStartTime(backup);

  return renderBackupTimeRules(cluster.cluster, {
    last: startTimeOf(goodBackups[0]),
    proven: startTimeOf(goodBackups.find(backup => backup.proven)),
    flawed: startTimeOf(flawedNewest?.backup),
  });
}

/** Writes the times of the last backups to the cluster's Prometheus, if cluster.yaml declares one. */
export async function publishBackupMetrics(run: BackupOrRestoreRun): Promise<void> {
  const { cluster } = run.options.desired;
  const prometheusHosts = cluster.hosts.filter(({ tools = [] }) =>
    tools.some(({ kind }) => kind === 'prometheus'),
  );
  if (prometheusHosts.length === 0 || !run.writesToBucket) return;

  run.doing('telling Prometheus');
  await run.attempt('Prometheus does not know of this backup yet.', async () => {
    const rules = renderBackupPrometheusRules(cluster, await run.backups());
    return run.access.writePrometheusRules(prometheusHosts, rules);
  });
}
