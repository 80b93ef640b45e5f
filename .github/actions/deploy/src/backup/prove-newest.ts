import type { RunReport } from '../report/run-report.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { prepareRun } from '../run/start.ts';
import { BucketRun, type BucketRunOverrides, prepareWholeClusterRun } from './bucket-run.ts';
import { checkBackupFiles } from './check-backups.ts';
import { chooseBackup } from './chosen-backup.ts';
import { dropLeftoverProofs, proveBackup } from './prove.ts';
import { publishBackupMetrics } from './tell-prometheus.ts';

/**
 * Proves that the newest backup can be restored, without making a new one.
 * @throws DeployError for a problem that a person must fix first
 */
export const proveNewestBackup = async (...asked: Parameters<typeof prepareRun>): Promise<RunReport> =>
  runBackupProof(await prepareWholeClusterRun('A backup', ...asked));

/** Runs a proof with prepared options, and returns its report. */
export function runBackupProof(options: RunOptions, means?: BucketRunOverrides): Promise<RunReport> {
  const run = new BucketRun(options, means);
  return run.report(chooseAndProve(run), PROOF_INTERRUPTED);
}

async function chooseAndProve(run: BucketRun): Promise<void> {
  await run.observe();
  const backup = await chooseBackup(run, '');
  run.plan([{ title: 'prove the backup', reason: 'a part of it comes back for a moment' }]);
  run.headline = `a proof would bring back a part of the backup ${backup.name}, compare it, and delete it again`;
  if (run.options.dryRun) return;
  const repository = await run.openRepository();
  await dropLeftoverProofs(run);
  await run.runSteps([backup], 'E_BACKUP', async one => {
    const result = await proveBackup(run, await checkBackupFiles(run, one), repository);
    run.headline = `${run.problems.length === 0 ? 'proved' : 'tried'} the backup ${one.name}: ${result}`;
    return result;
  });
  await publishBackupMetrics(run);
  run.doing(null);
}

const PROOF_INTERRUPTED = {
  code: 'E_CANCELLED',
  step: 'prove',
  message: 'The run was interrupted before the backup had proven itself.',
  hint: 'Run it again. The next backup deletes what this one has brought back.',
} as const;
