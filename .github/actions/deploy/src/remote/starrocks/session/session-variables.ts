import type { SqlConnection } from './client.ts';
import { SqlFailure } from './sql-failure.ts';

/** Session variables by name, each with its value as SQL text. */
export type SessionVariables = Readonly<Record<string, string>>;

export interface SessionSettings {
  /** Time limit of the login and of each statement, in milliseconds. */
  readonly timeoutMs: number;
  /** Variables that this connection gets in addition to the usual ones, or instead of them. */
  readonly session?: SessionVariables | undefined;
}

/** For a connection whose SHOW statements the leader answers. A follower's own rows may be old. */
export const ANSWERED_BY_LEADER: SessionVariables = { forward_to_leader: 'true' };

/** For a connection that writes rows and counts them. Not every release has these variables. */
export const writingVariables = (timeoutMs: number): SessionVariables => ({
  insert_timeout: secondsOf(timeoutMs),
  count_distinct_implementation: 'DEFAULT',
});

/** StarRocks refuses a time limit of more than three days. */
const secondsOf = (ms: number): string => String(Math.min(Math.ceil(ms / 1000), 259_200));

/**
 * The variables of SessionVariable.java that change how our statements parse, where and how long they run, or what they
 * return. Limits of memory stay as people have set them: a query that exceeds one fails, and misleads nobody.
 *
 * Add only a variable that 3.3.0 has. A follower sends all of them along with each statement that it forwards, and during
 * an upgrade the leader has the older release.
 */
const usualVariables = (timeoutMs: number): SessionVariables => ({
  // Trino's dialect has no backquotes, and a backslash escapes nothing there.
  sql_dialect: 'DEFAULT',
  sql_mode: 'DEFAULT',
  sql_select_limit: 'DEFAULT',
  // SHOW prints times in this zone; only StarRocks 4.1.0 and 4.1.1 print most of them in UTC+8.
  time_zone: "'+00:00'",
  // StarRocks would otherwise keep running a query after this client has given up.
  query_timeout: secondsOf(timeoutMs),
  query_delivery_timeout: secondsOf(timeoutMs),
  new_planner_optimize_timeout: String(Math.ceil(timeoutMs)),
  wait_timeout: 'DEFAULT',
  // A question about one FE must be answered by that FE. StarRocks refuses the second one's own default, which is ''.
  forward_to_leader: 'false',
  follower_query_forward_mode: "'default'",
  // Queries must read the table itself. The row counts that an FE has stored are wrong for minutes after a restore.
  enable_rewrite_simple_agg_to_meta_scan: 'false',
  materialized_view_rewrite_mode: "'disable'",
  enable_query_cache: 'false',
  // SHOW VARIABLES would otherwise leave out the hidden variables that SET accepts, such as exec_mem_limit.
  enable_show_all_variables: 'true',
});

/** Returns the one statement that gives a connection its variables. */
export function sessionStatement(
  { timeoutMs, session }: SessionSettings,
  without: readonly string[] = [],
): string {
  const assignments = Object.entries({ ...usualVariables(timeoutMs), ...session })
    .filter(([name]) => !without.includes(name))
    .map(([name, value]) => `${name} = ${value}`);
  return `SET ${assignments.join(', ')}`;
}

/**
 * Makes a new connection independent of what people have set with SET GLOBAL, in one exchange, and one more for each
 * variable that the FE's release lacks.
 * @returns a connection that keeps these values even if it sends SET GLOBAL itself, which changes its own session too
 * @throws SqlFailure, and closes the connection
 */
export async function withOwnVariables(
  sql: SqlConnection,
  settings: SessionSettings,
): Promise<SqlConnection> {
  const unknownNames: string[] = [];
  const setAll = async (): Promise<void> => {
    try {
      await sql.query(sessionStatement(settings, unknownNames));
    } catch (error) {
      const name =
        error instanceof SqlFailure
          ? /unknown system variable '(\w+)'/i.exec(error.message)?.[1]
          : undefined;
      if (name === undefined || unknownNames.includes(name)) {
        sql.close();
        throw error;
      }

      unknownNames.push(name);
      await setAll();
    }
  };

  await setAll();
  return {
    close: () => sql.close(),
    ...(sql.queryTogether && { queryTogether: sql.queryTogether }),
    ...(sql.ping && { ping: sql.ping }),
    async query(statement) {
      const rows = await sql.query(statement);
      if (/^set global /i.test(statement)) await setAll();
      return rows;
    },
  };
}
