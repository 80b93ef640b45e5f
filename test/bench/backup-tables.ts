import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/**
 * The statements and the memory of backups of 2,000 tables, in a process of their own. Needs Linux.
 * @throws Error if a backup counts an unchanged table, or takes too much memory
 */
export async function backUpManyTables(): Promise<string[]> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    'compiler/run.mjs',
    'test/bench/backup-tables-task.ts',
  ]);
  return stdout.trimEnd().split('\n');
}
