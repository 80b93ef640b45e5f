/**
 * `check-backup-task.ts PORT TASK`: one task of the benchmark `backup-check`, in a process of its own so that the peak of
 * its memory is that of the task. Prints a `TaskResult` as JSON.
 */
import { connect } from 'node:net';
import { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import { BucketClient } from '#deploy/features/backup/bucket/bucket-client.ts';
import {
  checkSnapshotFiles,
  recordSnapshotFiles,
} from '#deploy/features/backup/bucket/snapshot-files.ts';
import { peakMib } from './peak-memory.ts';

export type Task = keyof typeof tasks;

export interface TaskResult {
  readonly seconds: number;
  /** The peak of the process's resident memory. */
  readonly mib: number;
}

const [port, task] = process.argv.slice(2);
const machine = {
  address: 'here',
  clock_skew_ms: 0,
  forward: async () => connect(Number(port), '127.0.0.1'),
};
const settings = {
  location: 's3://backups',
  properties: { 'aws.s3.endpoint': `http://127.0.0.1:${port}` },
  secrets: { 'aws.s3.access_key': 'open', 'aws.s3.secret_key': 'sesame' },
};
const bucket = new BackupBucket(
  new BucketClient(settings, { machineRoutes: () => [machine], timeoutMs: 60_000 }),
  'bench',
);
const listed = { bucket, backupName: '20261224T010000Z', snapshotName: 'sales' };
const FILES = 'files.json';

async function check(tables: readonly string[] | null): Promise<void> {
  const { losses, unreadListParts } = await checkSnapshotFiles(
    listed,
    JSON.parse(String(await bucket.readBytes(FILES))),
    tables,
  );
  if (losses.length + unreadListParts.length > 0)
    throw new Error(`The check finds ${JSON.stringify({ losses, unreadListParts })}.`);
}

const tasks = {
  record: async () => bucket.write(FILES, JSON.stringify(await recordSnapshotFiles(listed, {}))),
  list: async () => {
    for await (const _page of bucket.snapshotObjects(listed.snapshotName));
  },
  check: () => check(null),
  table: () => check(['t50']),
};

const start = performance.now();
await tasks[task as Task]();
const seconds = (performance.now() - start) / 1000;
process.stdout.write(JSON.stringify({ seconds, mib: peakMib() } satisfies TaskResult));
