import { clause, SqlFailure } from '../../sql-failure.ts';
import { passes } from '../../texts.ts';
import type { ClusterSql } from '../cluster-sql.ts';

export type Cluster = Pick<ClusterSql, 'query'>;

/** Brings one thing back. May be sent twice. */
export interface Change {
  /** How a person knows it: `the view sales.by_day`. */
  readonly what: string;
  readonly statements: readonly string[];
}

export interface Refused extends Change {
  /** StarRocks' reason, as a clause. */
  readonly why: string;
}

/** Sends the changes in their order. One that StarRocks refuses keeps no other from its turn. */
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

/** Also sends the refused ones again while that helps: a view may read one that was made after it. */
export async function sendAll(sql: Cluster, changes: readonly Change[]): Promise<Refused[]> {
  const refused = await send(sql, changes);
  return refused.length === 0 || refused.length === changes.length ? refused : sendAll(sql, refused);
}

/** Whether StarRocks has answered with a no. After any other error, the next statement would fail too. */
export const isRefusal = (error: unknown): error is SqlFailure => error instanceof SqlFailure && !passes(error.fault);

export const reasonOf = ({ message }: SqlFailure): string =>
  clause(message).replace(/^Getting analyzing error.*?Detail message: /s, '');

export const refusalText = ({ what, why }: Refused): string => `StarRocks refused ${what}: ${why}.`;
