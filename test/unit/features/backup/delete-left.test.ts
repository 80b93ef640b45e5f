import { expect, it } from 'vitest';
import { BackupProgressRecord } from '#deploy/features/backup/bucket/unfinished-backup.ts';
import { backupName, repositoryName } from '#deploy/features/backup/decide/manifest.ts';
import { snapshotName } from '#deploy/features/backup/starrocks/snapshot-job.ts';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  manifests,
  play,
  run,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

const ago = (hours: number) => new Date(Date.now() - hours * 3_600_000);
const bucket = () => bucketFor(desired.cluster);

/** Writes what a run leaves that fails while it copies a database. */
async function failedRun(
  database: string,
  hours: number,
): Promise<{ name: string; snapshot: string }> {
  const [name, snapshot] = [backupName(ago(hours)), snapshotName(database, ago(hours), false)];
  await bucket().write(`${name}/definitions.json`, '{}');
  await write(snapshot);
  return { name, snapshot };
}

const write = (snapshot: string) =>
  bucketFor(`__starrocks_repository_${repositoryName(desired.cluster)}`).write(
    `__ss_${snapshot}/__meta.1`,
    'data',
  );

/** Returns the databases that have snapshots, beside those of the cluster. */
const left = async () =>
  (await bucket().snapshots())
    .map(name => name.replace(/_\d+T\d+Z$/, ''))
    .filter(name => !/^(sales|hr)$/.test(name));

it('a backup deletes the leftovers of failed runs, and keeps running, resumable and manual snapshots', async () => {
  await failedRun('failed', 2);
  await write('monday');
  starrocks.beginJob('backup', 'running', (await failedRun('running', 3)).snapshot);
  starrocks.faults.hold = database => (database === 'running' ? '' : undefined);
  const note = async (database: string, hours: number) => {
    const { name, snapshot } = await failedRun(database, hours);
    const snapshots = {
      [database]: { snapshot, id: '1', tables: [], missing: [], resumed: false },
    };
    await BackupProgressRecord.take(bucket(), { name, cluster_id: 'another', snapshots });
    return name;
  };
  const resumed = await note('noted', 30);
  await note('abandoned', 24 * 30);
  const report = await run();
  expect([report.problems, report.advice]).toEqual([
    [],
    ['2 snapshots of failed runs were deleted.'],
  ]);
  expect(await left()).toEqual(['monday', 'noted', 'running']);
  expect([
    (await bucket().contents()).unfinishedFolders,
    await bucket().names('unfinished/'),
  ]).toEqual([[resumed], [`unfinished/${resumed}.json`]]);
  await run();
  expect((await manifests()).map(({ damaged }) => damaged)).toEqual([undefined, undefined]);
});

it('leftover snapshots are kept while an unreadable manifest may refer to them', async () => {
  const { name } = await failedRun('later', 50);
  await bucket().write(`${name}/manifest.json`, '{"format": 3}');
  expect(await run()).toMatchObject({
    problems: [],
    advice: [expect.stringContaining(`${name} may need that`)],
  });
  expect(await left()).toEqual(['later']);
});

it('leftover snapshots are kept for a day if another cluster shares the bucket folder', async () => {
  await run();
  play.id = '2';
  await Promise.all([failedRun('young', 20), failedRun('old', 30)]);
  await run();
  expect(await left()).toEqual(['young']);
});
