import type { RunReport } from '../report/run-report.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { prepare } from '../run/start.ts';
import { BucketRun, type Means, prepareForAll } from './bucket-run.ts';
import { checkBackup } from './check-backups.ts';
import { chooseBackup } from './chosen-backup.ts';
import { prove, removeLeft } from './prove.ts';
import { tellPrometheus } from './tell-prometheus.ts';

/**
 * Proves that the newest backup can be restored, without making a new one.
 * @throws DeployError for a problem that a person must fix first
 */
export const proveNewest = async (...asked: Parameters<typeof prepare>): Promise<RunReport> =>
  runProof(await prepareForAll('A backup', ...asked));

/** Runs a proof with prepared options, and returns its report. */
export function runProof(options: RunOptions, means?: Means): Promise<RunReport> {
  const run = new BucketRun(options, means);
  return run.report(carryOut(run), INTERRUPTED);
}

async function carryOut(run: BucketRun): Promise<void> {
  await run.observe();
  const backup = await chooseBackup(run, '');
  run.plan([{ title: 'prove the backup', reason: 'a part of it comes back for a moment' }]);
  run.headline = `a proof would bring back a part of the backup ${backup.name}, compare it, and delete it again`;
  if (run.options.dryRun) return;
  const repository = await run.openRepository();
  await removeLeft(run);
  await run.each([backup], 'E_BACKUP', async one => {
    const result = await prove(run, await checkBackup(run, one), repository);
    run.headline = `${run.problems.length === 0 ? 'proved' : 'tried'} the backup ${one.name}: ${result}`;
    return result;
  });
  await tellPrometheus(run);
  run.doing(null);
}

const INTERRUPTED = {
  code: 'E_CANCELLED',
  step: 'prove',
  message: 'The run was interrupted before the backup had proven itself.',
  hint: 'Run it again. The next backup deletes what this one has brought back.',
} as const;
