import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { renderBackupTimeRules } from '#compiler/monitoring/alerts.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { type Backup, backupHealth, backupStartTime } from './decide/manifest.ts';

/**
 * Returns the Prometheus rule file that holds the times of the last backups.
 * @param all the newest first
 */
export function renderBackupPrometheusRules({ cluster, backup }: ClusterJson, all: readonly Backup[]): string {
  const { goodBackups, flawedNewest } = backupHealth(all, backup?.databases);
  const begun = (one: Backup | undefined) => (one === undefined ? null : backupStartTime(one));
  return renderBackupTimeRules(cluster, {
    last: begun(goodBackups[0]),
    proven: begun(goodBackups.find(one => one.proven)),
    flawed: begun(flawedNewest?.backup),
  });
}

/** Writes the times of the last backups to the cluster's Prometheus, if cluster.yaml declares one. */
export async function publishBackupMetrics(run: BackupOrRestoreRun): Promise<void> {
  const { cluster } = run.options.desired;
  const watching = cluster.hosts.filter(({ tools = [] }) => tools.some(({ kind }) => kind === 'prometheus'));
  if (watching.length === 0 || !run.writesToBucket) return;
  run.doing('telling Prometheus');
  await run.attempt('Prometheus does not know of this backup yet.', async () =>
    run.access.writePrometheusRules(watching, renderBackupPrometheusRules(cluster, await run.backups())),
  );
}
