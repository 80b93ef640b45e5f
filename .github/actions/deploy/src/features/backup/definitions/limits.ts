import { sqlName } from '../../../base/sql-name.ts';
import { sqlLiteral } from '../../../remote/starrocks/quoting.ts';
import { SHOW_PROC_DBS } from '../../../remote/starrocks/replicas.ts';
import type { Queryable, SqlChange } from './sql-changes.ts';

export interface Quota {
  readonly database: string;
  readonly kind: 'DATA' | 'REPLICA';
  /** As ALTER DATABASE takes it: bytes with a `B`, or a number of replicas. */
  readonly limit: string;
}

/** StarRocks shows the largest 64-bit number for a quota that nobody has set. */
const UNLIMITED = 2 ** 63;

/** Returns the quotas that are set. StarRocks shows a size with three decimals, such as `50.000 GB`. */
export async function readQuotas(sql: Queryable): Promise<Quota[]> {
  return (await sql.query(SHOW_PROC_DBS)).flatMap(
    ({ DbName: database = '', Quota: size = '', ReplicaQuota: count }) => {
      const [number, unit = ''] = size.replace(',', '.').split(' ');
      const bytes = Math.round(Number(number) * 1024 ** ['B', 'KB', 'MB', 'GB', 'TB'].indexOf(unit));
      const quotas: Quota[] = [];
      if (unit !== '' && bytes < UNLIMITED) quotas.push({ database, kind: 'DATA', limit: `${BigInt(bytes)}B` });
      if (Number(count) < UNLIMITED) quotas.push({ database, kind: 'REPLICA', limit: `${count}` });
      return quotas;
    },
  );
}

const quotaStatement = ({ database, kind, limit }: Quota): string =>
  `ALTER DATABASE ${sqlName(database)} SET ${kind} QUOTA ${limit}`;

export async function quotaChanges(wanted: readonly Quota[], sql: Queryable): Promise<SqlChange[]> {
  const present = wanted.length === 0 ? [] : (await readQuotas(sql)).map(quotaStatement);
  return wanted.map(quota => ({
    what: `the ${quota.kind.toLowerCase()} quota of ${quota.database}`,
    statements: [quotaStatement(quota)].filter(statement => !present.includes(statement)),
  }));
}

/** Returns the regular expressions of the SQL blacklist. */
export const readSqlBlacklist = async (sql: Queryable): Promise<string[]> =>
  (await sql.query('SHOW SQLBLACKLIST')).map(row => row['Forbidden SQL'] ?? '');

export async function sqlBlacklistChanges(wanted: readonly string[], sql: Queryable): Promise<SqlChange[]> {
  const present = wanted.length === 0 ? [] : await readSqlBlacklist(sql);
  return wanted.map(pattern => ({
    what: `the pattern ${pattern} of the SQL blacklist`,
    statements: present.includes(pattern) ? [] : [`ADD SQLBLACKLIST ${sqlLiteral(pattern)}`],
  }));
}
