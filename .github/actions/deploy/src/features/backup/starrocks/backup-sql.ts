import type { ClusterSql } from '../../../remote/starrocks/session/cluster-sql.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import { isTransientFailure, SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';

/** The SQL session of a backup or a restore. */
export type BackupSql = Pick<ClusterSql, 'query' | 'ofLeader' | 'once' | 'close'>;

/** The limit grows in large steps, because the sizes that StarRocks knows are minutes old. */
const SCAN_STEP = { bytes: 2 * 2 ** 30, ms: 600_000 };
const MAX_SCAN_MS = 86_400_000;

/**
 * Sends a query whose time depends on the data, with a time limit to match. It is sent again only if the FE was lost.
 * @param bytes the size of the partitions that it reads
 */
export function scan(sql: BackupSql, statement: string, bytes: number): Promise<SqlRow[]> {
  const steps = 1 + Math.floor(bytes / SCAN_STEP.bytes);
  const extraMs = Math.min(SCAN_STEP.ms * steps, MAX_SCAN_MS);

  return sql.once(statement, extraMs).catch(error => {
    const wouldFailAgain =
      error instanceof SqlFailure && (isTooSlow(error) || !isTransientFailure(error));
    if (wouldFailAgain) throw error;
    return sql.query(statement, extraMs);
  });
}

export const isTooSlow = ({ kind, message }: SqlFailure): boolean =>
  kind === 'timeout' || /time(d )?out/i.test(message);

/** Returns the result of `work`, or the SqlFailure that it has thrown. @throws any other error */
export const resultOrSqlFailure = <T>(work: Promise<T>): Promise<T | SqlFailure> =>
  work.catch(error => (error instanceof SqlFailure ? error : Promise.reject(error)));
