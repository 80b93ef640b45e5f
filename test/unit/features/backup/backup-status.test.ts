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

it('the drift check reports a cluster that has no backup', async () => {
  const { advice, report } = await look('drift');
  expect(advice).toEqual(['There is no complete backup of this cluster.']);
  expect(report).toMatchObject({ outcome: 'differs', findings: [{ kind: 'no-new-backup', found: 'none' }] });
});

it('status reads the age of the last backup from the bucket', async () => {
  await run();
  expect(await look('status')).toMatchObject({
    advice: [expect.stringMatching(/^The last backup is \d+ s old, and the last tested one \d+ s old\.$/)],
    findings: [],
  });
});

it('without the bucket keys, status says that the backup age is unknown, and the drift check reports a finding', async () => {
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
