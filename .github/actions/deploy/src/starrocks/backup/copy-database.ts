import { setTimeout as sleep } from 'node:timers/promises';
import { escape as quoted } from 'mysql2';
import { DeployError, type Problem } from '../../error.ts';
import { sqlName } from '../quoting.ts';
import { SqlFailure } from '../sql-failure.ts';
import { clause } from '../sql-reader.ts';
import { type Begun, beginSnapshot, lastRow, notCopied, tablesOf } from './begin-snapshot.ts';
import type { ClusterSql } from './cluster-sql.ts';
import type { CopiedDatabase, Missing } from './manifest.ts';
import { countRows, type RowCounts } from './row-counts.ts';
import { begunAt, type Database, lastJob, progressOf, signOfLife, tablesIn } from './snapshot-job.ts';

export interface Copying {
  readonly sql: ClusterSql;
  readonly repository: string;
  /** Snapshots of complete backups. */
  readonly listed: ReadonlySet<string>;
  /** Runs while no deploy does. */
  readonly underLock: <T>(work: () => Promise<T>) => Promise<T>;
  readonly doing: (what: string) => void;
  readonly signal: AbortSignal;
  readonly pace: Pace;
}

export interface Pace {
  readonly pollMs: number;
  /** A job that shows an error and no progress for so long will not succeed. */
  readonly stillMs: number;
}

export interface Copy extends CopiedDatabase {
  readonly rows: RowCounts;
  readonly missing: readonly Missing[];
  /** An interrupted run has begun it. */
  readonly resumed: boolean;
}

const TRIES = 2;

/**
 * Copies one database into the bucket. Goes on with the snapshot of an interrupted run, and tries once more if StarRocks
 * gives one up, for example because another FE leads now.
 * @throws DeployError E_BACKUP if this database alone cannot be copied; with any other code, no other one can
 */
export async function copyDatabase(database: Database, copying: Copying): Promise<Copy> {
  try {
    return await copied(database, copying);
  } catch (error) {
    // Somebody may have dropped it meanwhile.
    const isOfDatabase = error instanceof SqlFailure && /^(refused|does-not-exist)$/.test(error.fault);
    throw isOfDatabase ? notCopied(database, clause(error.message)) : error;
  }
}

async function copied(database: Database, copying: Copying): Promise<Copy> {
  let begun = await fromBefore(database, copying);
  for (let tries = 0; ; ) {
    if (begun === null) {
      copying.doing(`beginning with ${database.name}`);
      begun = await copying.underLock(() => beginSnapshot(database, copying));
      tries++;
    }
    const { snapshot, resumed, missing } = begun;
    const end = await ended(database, begun, copying);
    if (end.why === null) {
      const { timestamp, tables, rows } = end;
      const as_of = (begunAt(snapshot) ?? new Date()).toISOString();
      return { snapshot, timestamp, as_of, tables, rows, missing, resumed };
    }
    if (tries === TRIES) throw notCopied(database, end.why);
    begun = null;
  }
}

/** Returns the snapshot of an interrupted run. Waits for a backup that somebody else makes. */
async function fromBefore(database: Database, copying: Copying): Promise<Begun | null> {
  const { sql, listed, doing, pace, signal } = copying;
  for (;;) {
    const row = await lastRow(sql, database);
    const means = lastJob(row, { listed, now: new Date() });
    const snapshot = row?.['SnapshotName'] ?? '';
    if (means === 'mine') return { snapshot, tables: await tablesOf(sql, database), missing: [], resumed: true };
    if (means === 'none') return null;
    doing(`waiting until the backup ${snapshot} of ${database.name} has ended`);
    await pause(pace, signal, INTERRUPTED);
  }
}

type End =
  | (Pick<Copy, 'timestamp' | 'tables' | 'rows'> & { readonly why: null })
  /** Why this snapshot is no copy. */
  | { readonly why: string };

/** Waits until StarRocks has finished the snapshot, or never will. */
async function ended(database: Database, { snapshot, tables, resumed }: Begun, copying: Copying): Promise<End> {
  const { sql, repository, doing, signal, pace } = copying;
  let rows: RowCounts | null = null;
  let sign = '';
  let since = performance.now();
  for (;;) {
    const row = await lastRow(sql, database);
    if (row?.['SnapshotName'] !== snapshot) return { why: 'another backup or a restore has taken its place' };
    const named = tablesIn(row, tables);
    const there = named.length === 0 && !resumed ? tables : named;
    // Tables that are newer than the snapshot would be missing, and nobody would know.
    if (resumed && there.length < tables.length && row['State'] === 'FINISHED') return { why: 'it lacks newer tables' };
    if (signOfLife(row) !== sign) [sign, since] = [signOfLife(row), performance.now()];
    const now = progressOf(row, performance.now() - since >= pace.stillMs);
    if (now.kind === 'hangs') {
      await sql.query(`CANCEL BACKUP FROM ${sqlName(database.name)}`);
      if (row['State'] === 'UPLOADING') throw refusedUpload(now.why);
    }
    if (now.kind === 'hangs' || now.kind === 'cancelled') return { why: now.why };
    // From here on, the snapshot is complete, and only the bucket lacks it.
    if (!/^(PENDING|SNAPSHOTING)$/.test(row['State'] ?? '')) rows ??= await countRows(sql, database.name, there);
    if (now.kind === 'running') doing(`backing up ${database.name}: ${now.doing}`);
    else {
      const timestamp = await timestampOf(sql, repository, snapshot);
      return timestamp === null
        ? { why: 'the bucket does not have it' }
        : { why: null, timestamp, tables: there, rows: rows ?? {} };
    }
    await pause(pace, signal, INTERRUPTED);
  }
}

/** Returns what RESTORE needs beside the name; null if the snapshot is not whole in the bucket. */
async function timestampOf(sql: ClusterSql, repository: string, snapshot: string): Promise<string | null> {
  const [row = {}] = await sql.query(`SHOW SNAPSHOT ON ${sqlName(repository)} WHERE SNAPSHOT = ${quoted(snapshot)}`);
  const { Timestamp: timestamp = '', Status: status } = row;
  return status === 'OK' && /\d/.test(timestamp) ? (timestamp.split('\n').at(-1) ?? null) : null;
}

/** @throws DeployError as soon as the run is cancelled; StarRocks goes on */
export async function pause({ pollMs }: Pace, signal: AbortSignal, interrupted: Omit<Problem, 'host'>): Promise<void> {
  await sleep(pollMs, undefined, { signal }).catch(() => undefined);
  if (signal.aborted) throw new DeployError(interrupted);
}

export const INTERRUPTED = {
  code: 'E_CANCELLED',
  step: 'backup',
  message: 'The backup was interrupted, so the bucket holds no new one.',
  hint: 'Run it again: it goes on with what StarRocks has copied. To stop StarRocks too, run `CANCEL BACKUP FROM` with the name of the database.',
} as const;

const refusedUpload = (why: string): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    step: 'backup',
    message: `StarRocks cannot write to the bucket: ${why}.`,
    hint: 'Check that every machine with a BE reaches the bucket, and that the keys under `backup.secrets` may write there.',
  });
