import { backupFlaw } from '../starrocks/backup/manifest.ts';
import { surplusBackups } from '../starrocks/backup/surplus.ts';
import type { BucketRun } from './bucket-run.ts';
import { checkBackupFiles } from './check-backups.ts';
import { deleteFailedRunFiles } from './delete-left.ts';
import { deleteOldBackups } from './delete-old.ts';
import { publishBackupMetrics } from './tell-prometheus.ts';

/**
 * Ends a backup run: checks the files of the backups to keep, deletes the other backups and the files of failed runs,
 * and updates Prometheus.
 * @throws DeployError E_STORAGE if a backup cannot be checked; nothing is deleted then
 */
export async function checkAndPruneBackups(run: BucketRun): Promise<void> {
  const keep = run.options.desired.cluster.backup?.keep ?? Number.POSITIVE_INFINITY;
  const all = (await run.backups()).filter(one => one.foreign !== true);
  const flawed: string[] = [];
  // Check the newest first: if one is damaged, an older one is kept instead.
  for (const [at, one] of all.entries()) {
    if (run.checked.has(one.name) || surplusBackups(all, keep).includes(one)) continue;
    const now = await checkBackupFiles(run, one);
    all[at] = now;
    const isTold = now.damaged !== undefined && now.damaged.why !== one.damaged?.why;
    if (backupFlaw(now) !== null && !isTold)
      flawed.push(`The backup ${now.name} does not count. It ${backupFlaw(now)}.`);
  }
  run.advice.push(...flawed);
  // Delete no backup after finding damage: writing the damage mark may have failed.
  const isBad = run.problems.some(({ code }) => code === 'E_ROWS_LOST');
  if (!isBad) await deleteOldBackups(run, keep);
  await deleteFailedRunFiles(run);
  await publishBackupMetrics(run);
}
