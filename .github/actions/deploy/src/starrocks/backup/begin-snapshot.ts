import { DeployError } from '../../error.ts';
import { sqlName } from '../quoting.ts';
import { dataTables, tablesStatement } from '../replicas.ts';
import type { SqlRow } from '../rows.ts';
import { SqlFailure } from '../sql-failure.ts';
import { clause } from '../sql-reader.ts';
import type { ClusterSql } from './cluster-sql.ts';
import type { Missing } from './manifest.ts';
import { backupStatement, type Database, namedIn, snapshotName } from './snapshot-job.ts';

interface Repository {
  readonly sql: ClusterSql;
  readonly repository: string;
}

/** A snapshot that StarRocks works on, or has finished. */
export interface Begun {
  readonly snapshot: string;
  /** The tables that the database had then. */
  readonly tables: readonly string[];
  readonly missing: readonly Missing[];
  /** An interrupted run has begun it. */
  readonly resumed: boolean;
}

/** Returns the last backup job of a database; undefined if StarRocks remembers none. */
export const lastRow = async (sql: ClusterSql, { name }: Database): Promise<SqlRow | undefined> =>
  (await sql.query(`SHOW BACKUP FROM ${sqlName(name)}`))[0];

/** Returns the tables with data that a database has now. A materialized view makes its own data anew. */
export const tablesOf = async (sql: ClusterSql, { name, id }: Database): Promise<string[]> =>
  dataTables(name, id, await sql.query(tablesStatement(id)))
    .filter(({ materialized }) => !materialized)
    .map(({ table }) => table);

/** Makes StarRocks begin a snapshot of the database. Leaves out tables that StarRocks cannot back up. */
export async function beginSnapshot(database: Database, to: Repository): Promise<Begun> {
  const tables = await tablesOf(to.sql, database);
  const whole = await submit(database, null, to);
  if (!(whole instanceof SqlFailure)) return { snapshot: whole, tables, missing: [], resumed: false };
  return beginPart(database, tables, whole, to);
}

/** @returns the snapshot's name, or why StarRocks refuses it */
async function submit(
  database: Database,
  tables: readonly string[] | null,
  { sql, repository }: Repository,
): Promise<string | SqlFailure> {
  const snapshot = snapshotName(database.name, new Date(), tables !== null);
  try {
    await sql.query(backupStatement({ database: database.name, snapshot, repository }, tables));
    return snapshot;
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    // The statement may have arrived twice, because the first answer got lost.
    if ((await lastRow(sql, database))?.['SnapshotName'] === snapshot) return snapshot;
    if (error.fault === 'no-privilege') throw error;
    return error;
  }
}

/** One table that StarRocks cannot back up makes it refuse the whole database. */
async function beginPart(
  database: Database,
  all: readonly string[],
  refusal: SqlFailure,
  to: Repository,
): Promise<Begun> {
  const missing: Missing[] = [];
  let tables = all;
  for (let why = refusal; ; ) {
    const bad = await refused(database.name, tables, why.message, to.sql);
    // Views and external tables hold no data, and may be the reason.
    if (bad.length === 0 && why !== refusal) throw notCopied(database, clause(why.message));
    missing.push(...bad.map(table => ({ what: `${database.name}.${table}`, why: clause(why.message) })));
    tables = tables.filter(table => !bad.includes(table));
    if (tables.length === 0) throw notCopied(database, clause(why.message));
    const answer = await submit(database, tables, to);
    if (!(answer instanceof SqlFailure)) return { snapshot: answer, tables, missing, resumed: false };
    why = answer;
  }
}

async function refused(name: string, tables: readonly string[], why: string, sql: ClusterSql): Promise<string[]> {
  // This refusal names no table.
  if (!/temp(orary)? partition/i.test(why)) return namedIn(why, tables);
  const found: string[] = [];
  for (const table of tables) {
    if ((await sql.query(`SHOW TEMPORARY PARTITIONS FROM ${sqlName(name, table)}`)).length > 0) found.push(table);
  }
  return found;
}

/** This database alone cannot be copied. */
export const notCopied = ({ name }: Pick<Database, 'name'>, why: string): DeployError =>
  new DeployError({
    code: 'E_BACKUP',
    step: `back up ${name}`,
    message: `The database ${name} is not in the backup: ${why}.`,
    hint: 'Fix that, and run the backup again.',
  });
