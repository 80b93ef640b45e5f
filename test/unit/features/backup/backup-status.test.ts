import { expect, it } from 'vitest';
import type { Verb } from '#deploy/base/verbs.ts';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import { reportJson } from '#deploy/report/run-report.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import { clusterWithBucket, nobody, optionsOf, run } from './cluster-with-bucket.ts';

clusterWithBucket();

const look = async (mode: Verb, more: object = {}) => {
  const options = { ...optionsOf(new AbortController().signal, false, nobody), mode, ...more };
  const found = await checkBackupStatus(options, new ClusterMachines(options));
  return {
    ...found,
    report: buildRunReport(options, { unreached: new Map() }, { ...newRunState(), ...found }),
  };
};

it('the drift check reports a cluster that has no backup', async () => {
  const { advice, report } = await look('drift');
  expect(advice).toEqual(['There is no complete backup of this cluster.']);
  expect(report).toMatchObject({
    outcome: 'differs',
    findings: [{ kind: 'no-new-backup', found: 'none' }],
  });
});

it('status reads the age of the last backup from the bucket', async () => {
  await run();
  expect(await look('status')).toMatchObject({
    advice: [
      expect.stringMatching(/^The last backup is \d+ s old, and the last tested one \d+ s old\.$/),
    ],
    findings: [],
  });
});

it('the report has the last backup as values, and tells no backup from no answer', async () => {
  expect((await look('status')).report.backups).toEqual({
    known: true,
    last: null,
    last_tested: null,
  });
  await run();
  const { backups } = JSON.parse(reportJson((await look('status')).report));
  const name = backups.last.started.replaceAll(/[-:]|\.000/g, '');
  const last = { name, started: expect.stringMatching(/^20.*Z$/), age_seconds: expect.any(Number) };
  expect(backups).toEqual({ known: true, last, last_tested: last });
  const { report } = await look('status', { service_secrets: {} });
  expect(report.backups).toEqual({
    known: false,
    reason: expect.stringContaining('keys of the bucket'),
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
    findings: [
      { kind: 'no-new-backup', found: expect.stringContaining('This run does not have the keys') },
    ],
  });
});

it.each(['status', 'verify', 'drift'] as const)(
  '%s reports a bucket that no machine reaches',
  async mode => {
    const options = { ...optionsOf(new AbortController().signal, false, nobody), mode };
    const forward = () =>
      Promise.reject(Object.assign(new Error('Connection refused'), { reason: 2 }));
    const connections = {
      addresses: ['10.0.0.1'],
      findRoute: () => ({ address: '10.0.0.1', clock_skew_ms: 0, forward }),
    };

    const machines = Object.assign(new ClusterMachines(options), { connections });
    expect((await checkBackupStatus(options, machines)).findings).toMatchObject([
      { kind: 'no-new-backup', found: expect.stringContaining('no answer from the bucket') },
    ]);
  },
);

it('the drift check does not blame the cluster if only this computer cannot ask the bucket', async () => {
  const options = {
    ...optionsOf(new AbortController().signal, false, nobody),
    mode: 'drift' as const,
  };
  const machines = new ClusterMachines(options);
  const forward = () =>
    Promise.reject(Object.assign(new Error('self-signed'), { code: 'SELF_SIGNED_CERT_IN_CHAIN' }));
  const connections = {
    addresses: ['10.0.0.1'],
    findRoute: () => ({ address: '10.0.0.1', clock_skew_ms: 0, forward }),
  };

  expect(await checkBackupStatus(options, Object.assign(machines, { connections }))).toMatchObject({
    advice: [expect.stringContaining('This computer cannot ask the object storage')],
    findings: [],
  });
});
