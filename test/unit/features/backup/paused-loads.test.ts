import { expect, it, onTestFinished, vi } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import { BackupOrRestoreRun } from '#deploy/features/backup/backup-or-restore-run.ts';
import { clusterWithBucket, run } from './cluster-with-bucket.ts';

clusterWithBucket();

it('a backup that cannot read the bucket still resumes the loads of a killed one', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const down = new DeployError({
    code: 'E_STORAGE',
    message: 'The bucket does not answer.',
    hint: '',
  });
  vi.spyOn(BackupOrRestoreRun.prototype, 'backups').mockRejectedValue(down);
  const resume = vi.spyOn(BackupConnections.prototype, 'resumePausedLoads');
  expect(await run()).toMatchObject({ problems: [{ code: 'E_STORAGE' }], steps: [] });
  expect(resume).toHaveBeenCalledOnce();
});
