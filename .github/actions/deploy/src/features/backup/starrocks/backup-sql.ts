import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { isTransientFailure, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';

/** The SQL session of a backup or a restore. */
export type BackupSql = Pick<ClusterSql, 'query' | 'ofLeader' | 'once' | 'close'>;

/** Sends a query that may be too slow for the time limit. It is sent again only if the FE was lost. */
export const queryWithinTimeLimit = (sql: BackupSql, statement: string): Promise<SqlRow[]> =>
  sql.once(statement).catch(error => {
    if (error instanceof SqlFailure && (isTooSlow(error) || !isTransientFailure(error))) throw error;
    return sql.query(statement);
  });

export const isTooSlow = ({ kind, message }: SqlFailure): boolean =>
  kind === 'timeout' || /time(d )?out/i.test(message);

/** Returns the result of `work`, or the SqlFailure that it has thrown. @throws any other error */
export const resultOrSqlFailure = <T>(work: Promise<T>): Promise<T | SqlFailure> =>
  work.catch(error => (error instanceof SqlFailure ? error : Promise.reject(error)));
