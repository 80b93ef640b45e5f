import type { ClusterSql } from '../../../remote/starrocks/session/cluster-sql.ts';
import { isSqlRefusal, sqlRefusalReason } from '../../../remote/starrocks/session/sql-refusal.ts';
import type { GainedRight } from './gained-rights.ts';

export type Queryable = Pick<ClusterSql, 'query'>;
export type Session = Pick<ClusterSql, 'query' | 'close'>;

/** The SQL statements that restore one user, grant, view or setting. They are safe to send twice. */
export interface SqlChange {
  /** The name in messages, such as `the view sales.by_day`. */
  readonly what: string;
  /** Empty if the cluster has the definition already. */
  readonly statements: readonly string[];
  readonly gainedRight?: GainedRight;
  /** A sentence that says why the definition cannot be created. There are no statements then. */
  readonly whyLeftOut?: string;
}

export interface RejectedSqlChange extends SqlChange {
  /** StarRocks' error message, as a clause to embed in a sentence. */
  readonly why: string;
}

/** Sends the changes in order, and returns those that StarRocks refused. A refusal does not stop the others. */
export async function executeSqlChanges(
  sql: Queryable,
  changes: readonly SqlChange[],
): Promise<RejectedSqlChange[]> {
  const rejections: RejectedSqlChange[] = [];
  for (const change of changes) {
    try {
      for (const statement of change.statements) await sql.query(statement);
    } catch (error) {
      if (!isSqlRefusal(error)) throw error;
      if (error.kind !== 'already-exists')
        rejections.push({ ...change, why: sqlRefusalReason(error) });
    }
  }
  return rejections;
}

/** Retries refused changes as long as some succeed: a view may read another view that is created after it. */
export async function executeSqlChangesWithRetry(
  sql: Queryable,
  changes: readonly SqlChange[],
): Promise<RejectedSqlChange[]> {
  const rejections = await executeSqlChanges(sql, changes);
  const hasPartlySucceeded = rejections.length > 0 && rejections.length < changes.length;
  return hasPartlySucceeded ? executeSqlChangesWithRetry(sql, rejections) : rejections;
}

export const rejectedSqlChangeMessage = ({ what, why }: RejectedSqlChange): string =>
  `StarRocks refused ${what}: ${why}.`;

export interface NamedDefinition {
  /** The name in messages, such as `the pipe sales.from_s3`. */
  readonly what: string;
  /** Absent if it belongs to the whole cluster. */
  readonly database?: string;
}

/** Something that StarRocks refused to show. Backups store and compare `what` as its key: never reword one. */
export interface UnreadableDefinition extends NamedDefinition {
  readonly why: string;
}

/** Runs `read`, and returns `fallback` if StarRocks refuses it. */
export type Attempt = <T>(
  definition: NamedDefinition,
  fallback: T,
  read: () => Promise<T>,
) => Promise<T>;

/** @param unreadable the list to which the refusals are appended */
export function createSqlErrorCollector(unreadable: UnreadableDefinition[]): Attempt {
  return (definition, fallback, read) =>
    read().catch(error => {
      if (!isSqlRefusal(error)) throw error;

      // An object that no longer exists was dropped during the backup, so do not report it as unreadable.
      const isGone = definition.database !== undefined && error.kind === 'does-not-exist';
      if (!isGone) unreadable.push({ ...definition, why: sqlRefusalReason(error) });
      return fallback;
    });
}
