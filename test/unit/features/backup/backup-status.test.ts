import { expect, it } from 'vitest';
import type { Verb } from '#deploy/base/verbs.ts';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import { ClusterMachines } from '#deploy/run/cluster-machines.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import { clusterWithBucket, nobody, optionsOf, run } from './cluster-with-bucket.ts';

clusterWithBucket();

const look = async (mode: Verb, more: object = {}) => {
  const options = { ...optionsOf(new AbortController().signal, false, nobody), mode, ...more };
  const found = await checkBackupStatus(options, new ClusterMachines(options));
  return { ...found, report: buildRunReport(options, { unreached: new Map() }, { ...newRunState(), ...found }) };
};

it('a cluster without a backup differs from its cluster.yaml', async () => {
  const { advice, report } = await look('drift');
  expect(advice).toEqual(['There is no whole backup of this cluster.']);
  expect(report).toMatchObject({ outcome: 'differs', findings: [{ kind: 'no-new-backup', found: 'none' }] });
});

it('the bucket knows the last backup, whoever made it', async () => {
  await run();
  expect(await look('status')).toMatchObject({
    advice: [expect.stringMatching(/^The last backup is \d+ s old, and the last proven one \d+ s old\.$/)],
    findings: [],
  });
});

it('without the keys, a person is told, and the drift issue does not take silence for health', async () => {
  const without = { service_secrets: { BACKUP_ID: 'open' } };
  const why = 'This run does not have the keys of the bucket in BACKUP_ID and BACKUP_KEY.';
  expect(await look('status', without)).toMatchObject({
    advice: [`The age of the last backup is not known. ${why}`],
    findings: [],
    report: { outcome: 'converged' },
  });
  expect(await look('drift', without)).toMatchObject({
    advice: [],
    findings: [{ kind: 'no-new-backup', found: expect.stringContaining('This run does not have the keys') }],
  });
});
