import { bytesPerUnit } from '#compiler/base/byte-size.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { SHOW_PROC_DBS } from '../../../remote/starrocks/replicas/replicas.ts';
import { sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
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
  const rows = await sql.query(SHOW_PROC_DBS);

  return rows.flatMap(({ DbName: database = '', Quota: size = '', ReplicaQuota: replicas }) => {
    const [amount, unit = ''] = size.replace(',', '.').split(' ');
    const bytes = Math.round(Number(amount) * bytesPerUnit(unit));

    const quotas: Quota[] = [];
    if (unit !== '' && bytes < UNLIMITED)
      quotas.push({ database, kind: 'DATA', limit: `${BigInt(bytes)}B` });
    if (Number(replicas) < UNLIMITED)
      quotas.push({ database, kind: 'REPLICA', limit: `${replicas}` });
    return quotas;
  });
}

const quotaStatement = ({ database, kind, limit }: Quota): string =>
  `ALTER DATABASE ${sqlName(database)} SET ${kind} QUOTA ${limit}`;

export async function quotaChanges(wanted: readonly Quota[], sql: Queryable): Promise<SqlChange[]> {
  if (wanted.length === 0) return [];

  const presentStatements = (await readQuotas(sql)).map(quotaStatement);
  return wanted.map(quota => {
    const statement = quotaStatement(quota);
    return {
      what: `the ${quota.kind.toLowerCase()} quota of ${quota.database}`,
      statements: presentStatements.includes(statement) ? [] : [statement],
    };
  });
}

/** Returns the regular expressions of the SQL blacklist. */
export async function readSqlBlacklist(sql: Queryable): Promise<string[]> {
  const rows = await sql.query('SHOW SQLBLACKLIST');
  return rows.map(row => row['Forbidden SQL'] ?? '');
}

export async function sqlBlacklistChanges(
  wanted: readonly string[],
  sql: Queryable,
): Promise<SqlChange[]> {
  if (wanted.length === 0) return [];

  const presentPatterns = await readSqlBlacklist(sql);
  return wanted.map(pattern => ({
    what: `the pattern ${pattern} of the SQL blacklist`,
    statements: presentPatterns.includes(pattern)
      ? []
      : [`ADD SQLBLACKLIST ${sqlLiteral(pattern)}`],
  }));
}
