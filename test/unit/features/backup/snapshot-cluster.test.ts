import { expect, it } from 'vitest';
import { runBackup } from '#deploy/features/backup/back-up.ts';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import { backupListText } from '#deploy/features/backup/list-backups.ts';
import { runRestore } from '#deploy/features/backup/restore.ts';
import {
  clusterWithBucket,
  fe,
  gap,
  manifests,
  nobody,
  optionsOf,
  play,
  quick,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

/** As `optionsOf`, for a cluster whose data is on object storage. */
const options = () => {
  const given = optionsOf(new AbortController().signal, false, nobody);
  const shared_data = { location: 's3://lake/data', properties: {}, secrets: {} };
  return {
    ...given,
    desired: { ...given.desired, cluster: { ...given.desired.cluster, shared_data } },
  };
};
const means = (of: ReturnType<typeof options>) => ({
  polling: quick,
  access: new BackupConnections(of, gap),
});
/** ClusterSnapshotAnalyzer.java */
const ALREADY_ON = 'Getting analyzing error. Detail message: Automated snapshot has been turn on.';
const snapshot = (made: string) => ({
  found: `automated_cluster_snapshot_${Date.parse(made)}`,
  place: `s3://starrocks/${play.folder}/service/meta/image/one`,
});

it('backing up a shared-data cluster switches on automated snapshots, and lists the newest one', async () => {
  const first = options();
  const begun = await runBackup(first, means(first));
  expect([begun.outcome, begun.problems]).toEqual(['changed', []]);
  expect(begun.dangers).toContain(
    'StarRocks makes the first snapshot within half an hour. Run this again then.',
  );
  expect(fe.statements).toContain(
    'ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME `backup_volume`',
  );
  starrocks.refuse = sql => (sql.startsWith('ADMIN SET AUTOMATED') ? ALREADY_ON : undefined);
  for (const day of ['2026-12-23', '2026-12-24', '2026-12-24']) {
    play.snapshots = [snapshot(`${day}T01:00:00Z`)];
    const next = options();
    const report = await runBackup(next, means(next));
    expect(report.dangers).toEqual([
      expect.stringContaining('saves a lost cluster, and no single table'),
    ]);
  }
  expect(backupListText(await manifests())).toBe(
    `2026-12-24 01:00 UTC  the whole cluster, in s3://starrocks/${play.folder}/service/meta/image/one`,
  );
});

it.each([false, true])(
  'a backup is refused if cluster snapshots go to another location (dry run: %s)',
  async dryRun => {
    play.snapshots = [
      { ...snapshot('2026-12-24T01:00:00Z'), place: 's3://old/a/service/meta/image/one' },
    ];
    const of = { ...options(), dryRun };
    expect(await runBackup(of, means(of))).toMatchObject({
      outcome: 'refused',
      problems: [{ code: 'E_BACKUP' }],
    });
    expect(await manifests()).toEqual([]);
  },
);

it.each([
  ['there is no snapshot yet', []],
  ['an older snapshot is there', ['2026-12-24T01:00:00Z']],
])(
  "a backup fails with the last job's error while snapshots fail and %s, and succeeds after the next good one",
  async (_when, made) => {
    const job = (id: number, STATE: string, ERROR_MESSAGE = '') => ({
      JOB_ID: `${id}`,
      STATE,
      ERROR_MESSAGE,
    });
    const backUp = () => {
      const of = options();
      return runBackup(of, means(of));
    };
    play.snapshots = made.map(snapshot);
    const interrupted = 'Snapshot job has been failed because of FE restart or leader change';
    play.snapshotJobs = [
      job(11, 'ERROR', interrupted),
      job(10, 'ERROR', 'UnknownHostException: backups.minio'),
      job(9, 'ERROR', 'older'),
      job(12, 'UPLOADING'),
    ];
    const failed = await backUp();
    expect(failed).toMatchObject({ outcome: 'failed', problems: [{ code: 'E_BACKUP' }] });
    expect(failed.headline).toMatch(/^StarRocks may not keep a snapshot/);
    expect(failed.problems[0]?.message).toContain(
      'has failed: UnknownHostException: backups.minio.',
    );
    // Corrected keys reach StarRocks although the run fails.
    expect(fe.statements).toContainEqual(expect.stringMatching(/^(CREATE|ALTER) STORAGE VOLUME/));
    expect(await manifests()).toHaveLength(made.length);
    play.snapshotJobs.push(job(13, 'FINISHED'), job(14, 'ERROR', interrupted));
    expect((await backUp()).problems).toEqual([]);
  },
);

it('a restore from a cluster snapshot is refused, since it holds only the whole cluster', async () => {
  play.snapshots = [snapshot('2026-12-24T01:00:00Z')];
  const of = options();
  await runBackup(of, means(of));
  const report = await runRestore(
    { ...of, mode: 'restore' },
    { scopeText: 'all', backupName: '' },
    means(of),
  );
  expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_RESTORE' }] });
  expect(report.problems[0]?.message).toContain('only a snapshot of the whole cluster');
});
