import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Task, TaskResult } from './check-backup-task.ts';
import { startListingServer } from './listing-server.ts';
import { BACKUP_LIMIT_MIB } from './peak-memory.ts';

const OBJECTS = 1_000_000;
/** For each request: none, which shows our own work most, and that of a quick service. */
const DELAYS_MS = [0, 30];

/**
 * The check of a backup with a million objects, beside the bare listing of them. Needs Linux.
 * @throws Error if a task takes `BACKUP_LIMIT_MIB` of memory or more
 */
export async function* checkBackup(): AsyncGenerator<string> {
  const server = await startListingServer(OBJECTS);
  const measure = async (task: Task): Promise<TaskResult> => {
    const words = ['compiler/run.mjs', 'test/bench/check-backup-task.ts', `${server.port}`, task];
    const result: TaskResult = JSON.parse(
      (await promisify(execFile)(process.execPath, words)).stdout,
    );
    if (result.mib >= BACKUP_LIMIT_MIB)
      throw new Error(
        `The task ${task} took ${result.mib} MiB. The limit is ${BACKUP_LIMIT_MIB} MiB.`,
      );
    return result;
  };
  try {
    yield `${OBJECTS} objects; writing their list: ${shown(await measure('record'))}`;
    for (const delayMs of DELAYS_MS) {
      server.delayMs = delayMs;
      const [listing, check] = [await measure('list'), await measure('check')];
      yield `with ${delayMs} ms for each request`;
      yield `  listing: ${shown(listing)}`;
      yield `  check: ${shown(check)}; ${(check.seconds / listing.seconds).toFixed(2)} times the listing`;
      yield `  check of one table of 100: ${shown(await measure('table'))}`;
    }
  } finally {
    server.close();
  }
}

const shown = ({ seconds, mib }: TaskResult): string =>
  `${seconds.toFixed(1)} s, at most ${mib} MiB`;
