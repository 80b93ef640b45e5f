import { connect } from 'node:net';
import { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import { checkSnapshotFiles, recordSnapshotFiles } from '#deploy/features/backup/bucket/snapshot-files.ts';
import { startListingServer } from './listing-server.ts';

const OBJECTS = 1_000_000;
/** For each request: none, which shows our own work most, and that of a quick service. */
const DELAYS_MS = [0, 30];

/**
 * The check of a backup with a million objects, beside the bare listing of them. The server runs in the same process, so its
 * time and memory are in all figures.
 */
export async function checkBackup(): Promise<string[]> {
  const server = await startListingServer(OBJECTS);
  const machine = { address: 'here', clock_skew_ms: 0, forward: async () => connect(server.port, '127.0.0.1') };
  const bucket = new BackupBucket(
    {
      location: 's3://backups',
      properties: { 'aws.s3.endpoint': `http://127.0.0.1:${server.port}` },
      secrets: { 'aws.s3.access_key': 'open', 'aws.s3.secret_key': 'sesame' },
    },
    { machines: () => [machine], cluster: 'bench', timeoutMs: 60_000 },
  );
  const listed = { bucket, backup: '20261224T010000Z', snapshot: 'sales' };
  try {
    const [files, written] = await measured(() => recordSnapshotFiles(listed, {}));
    const told = [`${files.objects} objects; writing their list: ${shown(written)}`];
    for (const delayMs of DELAYS_MS) {
      server.delayMs = delayMs;
      const [, listing] = await measured(async () => {
        for await (const _page of bucket.snapshotObjects(listed.snapshot));
      });
      const [{ losses }, check] = await measured(() => checkSnapshotFiles(listed, files, null));
      const [, table] = await measured(() => checkSnapshotFiles(listed, files, ['t50']));
      told.push(
        `with ${delayMs} ms for each request`,
        `  listing: ${shown(listing)}`,
        `  check: ${shown(check)}; ${(check.seconds / listing.seconds).toFixed(2)} times the listing, ${losses.length} losses`,
        `  check of one table of 100: ${shown(table)}`,
      );
    }
    return told;
  } finally {
    server.close();
  }
}

interface Cost {
  readonly seconds: number;
  /** The most that the whole process had, in bytes. */
  readonly memory: number;
}

const shown = ({ seconds, memory }: Cost): string => `${seconds.toFixed(1)} s, ${Math.round(memory / 2 ** 20)} MiB`;

async function measured<T>(work: () => Promise<T>): Promise<[T, Cost]> {
  let memory = process.memoryUsage.rss();
  const timer = setInterval(() => {
    memory = Math.max(memory, process.memoryUsage.rss());
  }, 20);
  const start = performance.now();
  const result = await work().finally(() => clearInterval(timer));
  return [result, { seconds: (performance.now() - start) / 1000, memory }];
}
