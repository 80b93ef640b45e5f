import { clause, SqlFailure } from '../../sql-failure.ts';
import { passes } from '../../texts.ts';
import type { ClusterSql } from '../cluster-sql.ts';

export type Cluster = Pick<ClusterSql, 'query'>;

/** The statements that restore one definition. They are safe to send twice. */
export interface Change {
  /** The name in messages, such as `the view sales.by_day`. */
  readonly what: string;
  readonly statements: readonly string[];
}

export interface Refused extends Change {
  /** StarRocks' reason, as a clause. */
  readonly why: string;
}

/** Sends the changes in order, and returns those that StarRocks refused. A refusal does not stop the others. */
export async function send(sql: Cluster, changes: readonly Change[]): Promise<Refused[]> {
  const refused: Refused[] = [];
  for (const change of changes) {
    try {
      for (const statement of change.statements) await sql.query(statement);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      if (error.fault !== 'already-exists') refused.push({ ...change, why: reasonOf(error) });
    }
  }
  return refused;
}

/** Retries refused changes as long as some succeed: a view may read another view that is created after it. */
export async function sendAll(sql: Cluster, changes: readonly Change[]): Promise<Refused[]> {
  const refused = await send(sql, changes);
  return refused.length === 0 || refused.length === changes.length ? refused : sendAll(sql, refused);
}

/** Whether StarRocks rejected the statement itself. After any other error, the next statement would fail too. */
export const isRefusal = (error: unknown): error is SqlFailure => error instanceof SqlFailure && !passes(error.fault);

export const reasonOf = ({ message }: SqlFailure): string =>
  clause(message).replace(/^Getting analyzing error.*?Detail message: /s, '');

export const refusalText = ({ what, why }: Refused): string => `StarRocks refused ${what}: ${why}.`;
