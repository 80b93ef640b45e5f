import { sqlName } from '../quoting.ts';
import type { ClusterSql } from './cluster-sql.ts';

export interface PartitionRef {
  readonly database: string;
  readonly table: string;
  /** null for the whole table. */
  readonly partition: string | null;
}

/** Types whose values always print the same. Aggregated floats do not, because their sum depends on the order. */
const EXACT_TYPES = /^(boolean|tinyint|smallint|int|bigint|largeint|decimal|date|datetime|char|varchar)\b/i;

/** Compares the values of two partitions by a checksum. @returns null if that cannot be done within the limit of a query */
export async function haveSameValues(sql: ClusterSql, one: PartitionRef, other: PartitionRef): Promise<boolean | null> {
  const columns = await columnsOf(sql, one);
  const others = await columnsOf(sql, other);
  // Somebody may have changed the table since the backup.
  const both = [...columns].filter(([name, type]) => EXACT_TYPES.test(type) && others.get(name) === type);
  if (both.length === 0) return null;
  const names = both.map(([name]) => name);
  const first = await checksum(sql, one, names);
  const second = first === null ? null : await checksum(sql, other, names);
  return second === null ? null : first === second;
}

const nameOf = ({ database, table }: PartitionRef): string => sqlName(database, table);

async function columnsOf(sql: ClusterSql, place: PartitionRef): Promise<ReadonlyMap<string, string>> {
  const rows = (await sql.ask(`DESC ${nameOf(place)}`)) ?? [];
  return new Map(rows.map(({ Field: name = '', Type: type = '' }) => [name, type]));
}

/** The checksum ignores the order of rows. NULLs are replaced, because one would make its row's hash NULL. */
async function checksum(sql: ClusterSql, place: PartitionRef, columns: readonly string[]): Promise<string | null> {
  const values = columns.map(name => `IFNULL(CAST(${sqlName(name)} AS STRING), '~')`);
  const partition = place.partition === null ? '' : ` PARTITION (${sqlName(place.partition)})`;
  const rows = await sql.ask(
    `SELECT COUNT(*) AS found, SUM(CAST(xx_hash3_64(${values.join(', ')}) AS LARGEINT)) AS hash FROM ${nameOf(place)}${partition}`,
  );
  const [row] = rows ?? [];
  return row === undefined ? null : `${row['found']} ${row['hash']}`;
}
