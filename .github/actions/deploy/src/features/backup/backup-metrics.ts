import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { renderBackupTimeRules } from '#compiler/monitoring/alerts.ts';
import { DeployError } from '../../base/error.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { type Backup, backupHealth, backupStartTime } from './decide/manifest.ts';

/**
 * Returns the Prometheus rule file that holds the times of the last backups.
 * @param all the newest first
 */
export function renderBackupPrometheusRules({ cluster, backup }: ClusterJson, all: readonly Backup[]): string {
  const { good, flawed } = backupHealth(all, backup?.databases);
  const begun = (one: Backup | undefined) => (one === undefined ? null : backupStartTime(one));
  return renderBackupTimeRules(cluster, {
    last: begun(good[0]),
    proven: begun(good.find(one => one.proven)),
    flawed: begun(flawed?.backup),
  });
}

/** Writes the times of the last backups to the cluster's Prometheus, if cluster.yaml declares one. */
export async function publishBackupMetrics(run: BackupOrRestoreRun): Promise<void> {
  const { connected, options } = run;
  const { cluster } = options.desired;
  const watching = cluster.hosts.filter(({ tools = [] }) => tools.some(({ kind }) => kind === 'prometheus'));
  if (watching.length === 0 || run.isReadOnly) return;
  run.doing('telling Prometheus');
  try {
    const text = renderBackupPrometheusRules(cluster, await run.backups());
    const write = async () => {
      for (const host of watching) await (await connected.machines.open(host)).writeBackups(text);
    };
    await run.underLock(
      write,
      watching.map(({ address }) => address),
    );
  } catch (error) {
    if (!(error instanceof DeployError) || options.signal.aborted) throw error;
    run.notes.push(`Prometheus does not know of this backup yet. ${error.problem.message}`);
  }
}
