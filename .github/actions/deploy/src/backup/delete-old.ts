import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { surplusBackups } from '../starrocks/backup/surplus.ts';
import { countRunningBackups } from '../starrocks/backup-jobs.ts';
import type { BucketRun } from './bucket-run.ts';

/** Deletes the backups beyond `keep`. A failure does not affect the new backup, and the next run tries again. */
export async function deleteOldBackups(run: BucketRun, keep: number): Promise<void> {
  const { bucket, sql } = run.connected;
  run.doing('deleting old backups');
  try {
    if (surplusBackups(await run.backups(), keep).length > 0) {
      await run.underLock(async () => {
        // Another run may be restoring one of them, or resuming one of their snapshots.
        if ((await countRunningBackups(sql)).size > 0) throw new DeployError(BUSY);
        const old = surplusBackups(await run.backups(), keep);
        for (const one of old) await bucket.retire(one);
        run.advice.push(`${plural(old.length, 'old backup was', 'old backups were')} deleted.`);
      });
    }
    await bucket.deleteRetired();
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(`Old backups stay until the next run. ${error.problem.message}`);
  }
}

const BUSY = {
  code: 'E_BACKUP',
  message: 'Another backup or a restore is running.',
  hint: 'The next backup deletes them.',
} as const;
