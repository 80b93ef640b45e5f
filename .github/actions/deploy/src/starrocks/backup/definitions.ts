import { sqlName } from '../quoting.ts';
import { DATABASES, tablesStatement } from '../replicas.ts';
import type { SqlRow } from '../rows.ts';
import { SqlFailure } from '../sql-failure.ts';
import { clause } from '../sql-reader.ts';
import { accountText, groupText } from './account-text.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { type Grant, readAccounts } from './grants.ts';
import { isProofDatabase } from './proof-database.ts';

type Cluster = Pick<ClusterSql, 'query'>;

export interface Definitions {
  /** Statements that make everything again that StarRocks leaves out of a backup. */
  readonly sql: string;
  /** One sentence for each kind that StarRocks did not tell. */
  readonly untold: readonly string[];
}

/** Reads users, grants, resource groups, views, materialized views, external tables and routine loads. */
export async function readDefinitions(sql: Cluster): Promise<Definitions> {
  const untold: string[] = [];
  const chapter = async (title: string, read: () => Promise<readonly string[]>): Promise<string> => {
    try {
      return [`-- ${title}`, ...(await read())].join('\n\n');
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      untold.push(`The backup has no ${title}: ${clause(error.message)}.`);
      return `-- ${title}: StarRocks did not tell them`;
    }
  };
  const chapters = [
    await chapter('roles and users', () => accounts(sql)),
    await chapter('resource groups', async () => groupText(await sql.query('SHOW RESOURCE GROUPS ALL'))),
  ];
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(DATABASES)) {
    if (isProofDatabase(name)) continue;
    const tables = (await sql.query(tablesStatement(id))).filter(({ Type: type }) => type !== 'SCHEMA');
    if (tables.length === 0) continue;
    const views = tables.filter(({ Type: type }) => type !== 'OLAP').toSorted(byId);
    chapters.push(
      await chapter(`views of ${inComment(name)}`, async () => [
        `CREATE DATABASE IF NOT EXISTS ${sqlName(name)};`,
        `USE ${sqlName(name)};`,
        ...(await texts(
          sql,
          views.map(({ TableName: view = '' }) => `SHOW CREATE TABLE ${sqlName(name, view)}`),
        )),
      ]),
      await chapter(`routine loads of ${inComment(name)}`, () => routineLoads(sql, name)),
    );
  }
  return { sql: `${chapters.join('\n\n')}\n`, untold };
}

/** A name with a line break would end the comment. */
const inComment = (name: string): string => name.replaceAll(/\s/g, ' ');

/** A view may read those that were made before it. */
const byId = (a: SqlRow, b: SqlRow): number => Number(a['TableId']) - Number(b['TableId']);

/** Returns what these statements show in their second column. */
async function texts(sql: Cluster, statements: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const statement of statements) {
    const [, text = ''] = Object.values((await sql.query(statement))[0] ?? {});
    if (text !== '') found.push(ended(text));
  }
  return found;
}

const ended = (statement: string): string => `${statement.trim().replace(/;$/, '')};`;

async function routineLoads(sql: Cluster, database: string): Promise<string[]> {
  const jobs = await sql.query(`SHOW ROUTINE LOAD FROM ${sqlName(database)}`);
  const names = jobs.map(({ Name: name = '' }) => name);
  return texts(
    sql,
    names.map(name => `SHOW CREATE ROUTINE LOAD ${sqlName(database, name)}`),
  );
}

async function accounts(sql: Cluster): Promise<string[]> {
  const { roles, users } = await readAccounts(sql);
  const made = roles.filter(({ isBuiltin }) => !isBuiltin);
  return [
    ...made.map(({ name }) => `CREATE ROLE IF NOT EXISTS ${sqlName(name)};`),
    // A role may be granted to another one.
    ...roles.flatMap(({ grants }) => grants.map(grantText)),
    ...users.map(({ row, grants }) => {
      // StarRocks does not show which of a user's roles are in force at a login.
      const hasRoles = grants.some(({ statement }) => !/ ON .* TO /s.test(statement));
      const active = hasRoles ? [`SET DEFAULT ROLE ALL TO ${row['UserIdentity']};`] : [];
      return [accountText(row), ...grants.map(grantText), ...active].join('\n');
    }),
  ];
}

/** A backup has no external catalogs. As a statement, a right on one would be granted on StarRocks' own tables. */
const grantText = ({ statement, catalog }: Grant): string =>
  catalog === null ? ended(statement) : `-- ${inComment(`In the catalog ${catalog}: ${ended(statement)}`)}`;
