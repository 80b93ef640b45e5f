import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import type { SqlConnection } from './session/client.ts';

/** The database into which this tool writes test rows, to check that none gets lost. Nothing else uses it. */
export const WRITE_CHECK_DATABASE = 'starrocks_ha_write_check';

export const TEST_WRITE_METHODS = ['inserts', 'loads'] as const;
export type TestWriteMethod = (typeof TEST_WRITE_METHODS)[number];

export const WRITE_CHECK_TABLES: Readonly<Record<TestWriteMethod, string>> = {
  inserts: 'acknowledged',
  loads: 'loaded',
};

/** Returns `database.table` for this kind of write. Reports name it, so that a person can look for a lost row. */
export const testWriteTableName = (kind: TestWriteMethod): string =>
  `${WRITE_CHECK_DATABASE}.${WRITE_CHECK_TABLES[kind]}`;

export interface TestTableReplicaAndBeCounts {
  readonly replicas: number;
  /** Number of BEs. A write needs each BE that has a tablet of its table, so the tables get enough tablets for all. */
  readonly backends: number;
}

/**
 * A statement that creates, fills or drops the test tables with which a run checks that no write gets lost. These
 * statements are not steps of a deploy's plan.
 */
type WriteCheckStatement =
  | ({ readonly kind: 'createRows' } & TestTableReplicaAndBeCounts)
  | { readonly kind: 'writeRow'; readonly rowNumber: number }
  | { readonly kind: 'dropRows' };

function sqlTextsOf(statement: WriteCheckStatement, user: string): string[] {
  switch (statement.kind) {
    case 'createRows': {
      const buckets = Math.max(1, Math.ceil(statement.backends / statement.replicas));
      return [
        ...(user === ROOT_USER ? [`CREATE DATABASE IF NOT EXISTS ${WRITE_CHECK_DATABASE}`] : []),
        ...TEST_WRITE_METHODS.map(
          kind =>
            `CREATE TABLE IF NOT EXISTS ${testWriteTableName(kind)} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS ${buckets} PROPERTIES ("replication_num" = "${statement.replicas}")`,
        ),
      ];
    }
    case 'writeRow':
      return [`INSERT INTO ${testWriteTableName('inserts')} VALUES (${statement.rowNumber})`];
    case 'dropRows':
      // Without FORCE, the tablets would stay for a day, and no BE that has one could be drained. Users other than root
      // drop only the tables, because they would lose their rights with the database.
      return user === ROOT_USER
        ? [`DROP DATABASE IF EXISTS ${WRITE_CHECK_DATABASE} FORCE`]
        : TEST_WRITE_METHODS.map(kind => `DROP TABLE IF EXISTS ${testWriteTableName(kind)} FORCE`);
  }
}

/**
 * Creates the tables for test writes, inserts a row, or drops them.
 * @param user the StarRocks user who is logged in
 * @throws SqlFailure
 */
export async function sendWriteCheckStatement(
  sql: SqlConnection,
  statement: WriteCheckStatement,
  user: string,
): Promise<void> {
  for (const text of sqlTextsOf(statement, user)) await sql.query(text);
}

/**
 * Whether the database for test writes exists, as it does if an earlier run did not clean up.
 * @throws SqlFailure
 */
export const hasWriteCheckDatabase = async (sql: SqlConnection): Promise<boolean> =>
  (await sql.query(`SHOW DATABASES LIKE '${WRITE_CHECK_DATABASE}'`)).length > 0;

/** Counts how many of the numbers from 1 to `last` the table has. @throws SqlFailure */
export async function countWrittenRows(
  sql: SqlConnection,
  kind: TestWriteMethod,
  last: number,
): Promise<number> {
  const [row] = await sql.query(
    `SELECT COUNT(DISTINCT id) AS found FROM ${testWriteTableName(kind)} WHERE id <= ${last}`,
  );
  return Number(row?.['found']);
}
