import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../remote/starrocks/quoting.ts';
import { isJobRunning } from '../../../remote/starrocks/running-jobs.ts';
import { SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import type { BackupBucket } from './backup-bucket.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { readExistingTables } from './restore-database.ts';

interface ProofContext {
  readonly sql: ClusterSql;
  readonly bucket: BackupBucket;
  /** The interval at which a test restore updates its record in the bucket, to show other runs that it is alive. */
  readonly beatMs: number;
}

/** A record in the bucket that names the temporary database of a test restore, and the tables restored into it. */
interface ProofRecord {
  readonly tables: readonly string[];
  /** A counter that rises while the run is alive. */
  readonly beat: number;
}

const FOLDER = 'proofs/';
const recordName = (database: string): string => `${FOLDER}${database}.json`;

/** Whether this is the temporary database of a test restore. No user would choose such a name. */
export const isTestRestoreDatabase = (name: string): boolean => /^backup_proof_[0-9a-f]{24}$/.test(name);

/**
 * Runs `work` in a new temporary database, then drops `tables` and the database.
 * @returns the result, and in `left` the reason why the database could not be dropped, or null
 */
export async function withTestRestoreDatabase<T>(
  tables: readonly string[],
  means: ProofContext,
  work: (database: string) => Promise<T>,
): Promise<{ readonly result: T; readonly left: string | null }> {
  const { sql, bucket, beatMs } = means;
  const database = `backup_proof_${randomBytes(12).toString('hex')}`;
  const tell = (beat: number) =>
    bucket.write(recordName(database), JSON.stringify({ tables, beat } satisfies ProofRecord));
  // Record the temporary database in the bucket before creating it. If this run is killed, a later run needs that
  // record to drop the database.
  await tell(0);
  let beat = 0;
  let told: Promise<unknown> = Promise.resolve();
  const timer = setInterval(() => {
    told = tell(++beat).catch(() => undefined);
  }, beatMs);
  const remove = async () => {
    clearInterval(timer);
    await told;
    return dropProofDatabase(database, tables, means);
  };
  try {
    // Create the database without IF NOT EXISTS, because this run may drop only a database that it created. The error
    // "already exists" is still ignored, because a retry can send the statement twice.
    await sql.query(`CREATE DATABASE ${sqlName(database)}`).catch(error => {
      if (!(error instanceof SqlFailure) || error.fault !== 'already-exists') throw error;
    });
    const result = await work(database);
    return { result, left: await remove() };
  } catch (error) {
    await remove();
    throw error;
  }
}

/** After this many missed heartbeats, a run counts as dead. */
const MISSED_BEATS_LIMIT = 4;

/**
 * Drops the temporary databases of test restores that killed runs left behind.
 * @returns a sentence for each one that could not be dropped
 */
export async function dropAbandonedTestRestoreDatabases(
  means: ProofContext,
  doing: (what: string) => void,
): Promise<string[]> {
  const { bucket, beatMs } = means;
  const before = await readRecords(bucket);
  if (before.size === 0) return [];
  doing('looking whether another run proves a backup now');
  await sleep(MISSED_BEATS_LIMIT * beatMs);
  const now = await readRecords(bucket);
  const left: (string | null)[] = [];
  for (const [database, text] of before)
    if (now.get(database) === text)
      left.push(await dropProofDatabase(database, (JSON.parse(text) as ProofRecord).tables, means));
  return left.filter(why => why !== null);
}

async function readRecords(bucket: BackupBucket): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const name of await bucket.names(FOLDER)) {
    const database = name.slice(FOLDER.length, -'.json'.length);
    const text = isTestRestoreDatabase(database) ? await bucket.find(name) : null;
    if (text !== null) found.set(database, text);
  }
  return found;
}

/**
 * Drops the temporary database of a test restore.
 * @returns the reason why the database could not be dropped; null if it is gone
 */
async function dropProofDatabase(
  database: string,
  tables: readonly string[],
  { sql, bucket }: ProofContext,
): Promise<string | null> {
  const name = sqlName(database);
  const present = async () => (await readExistingTables(sql)).get(database);
  try {
    const there = await present();
    if (there !== undefined) {
      const [job] = await sql.query(`SHOW RESTORE FROM ${name}`);
      if (job !== undefined && isJobRunning(job)) await sql.query(`CANCEL RESTORE FROM ${name}`);
      for (const table of tables) await sql.query(`DROP TABLE IF EXISTS ${name}.${sqlName(table)} FORCE`);
      const others = (await present()) ?? [];
      if (others.length > 0) return `The database ${database} stays, because somebody has made ${others[0]} in it.`;
      // Drop the database without FORCE, so that a table that somebody is just creating in it can be recovered.
      await sql.query(`DROP DATABASE IF EXISTS ${name}`);
    }
    await bucket.remove(recordName(database));
    return null;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return `The database ${database} stays until the next backup. ${error.problem.message}`;
  }
}
