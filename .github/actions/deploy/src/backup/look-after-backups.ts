import { flawOf } from '../starrocks/backup/manifest.ts';
import { surplus } from '../starrocks/backup/surplus.ts';
import type { BucketRun } from './bucket-run.ts';
import { checkBackup } from './check-backups.ts';
import { deleteLeft } from './delete-left.ts';
import { deleteOld } from './delete-old.ts';
import { tellPrometheus } from './tell-prometheus.ts';

/**
 * Ends a backup run: checks the files of the backups to keep, deletes the other backups and the files of failed runs,
 * and updates Prometheus.
 * @throws DeployError E_STORAGE if a backup cannot be checked; nothing is deleted then
 */
export async function lookAfterBackups(run: BucketRun): Promise<void> {
  const keep = run.options.desired.cluster.backup?.keep ?? Number.POSITIVE_INFINITY;
  const all = (await run.backups()).filter(one => one.foreign !== true);
  const flawed: string[] = [];
  // Check the newest first: if one is damaged, an older one is kept instead.
  for (const [at, one] of all.entries()) {
    if (run.checked.has(one.name) || surplus(all, keep).includes(one)) continue;
    const now = await checkBackup(run, one);
    all[at] = now;
    const isTold = now.damaged !== undefined && now.damaged.why !== one.damaged?.why;
    if (flawOf(now) !== null && !isTold) flawed.push(`The backup ${now.name} does not count. It ${flawOf(now)}.`);
  }
  run.advice.push(...flawed);
  // Delete no backup after finding damage: writing the damage mark may have failed.
  const isBad = run.problems.some(({ code }) => code === 'E_ROWS_LOST');
  if (!isBad) await deleteOld(run, keep);
  await deleteLeft(run);
  await tellPrometheus(run);
}
