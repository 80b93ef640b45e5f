import { sqlName } from '../quoting.ts';
import type { SqlRow } from '../rows.ts';
import type { ClusterSql } from './cluster-sql.ts';

/** A row of SHOW GRANTS. */
export interface Grant {
  readonly statement: string;
  /** The external catalog that it is about; null for StarRocks' own. The statement does not name it. */
  readonly catalog: string | null;
}

export interface Accounts {
  /** Those that people have made, and `public`. */
  readonly roles: readonly { readonly name: string; readonly isBuiltin: boolean; readonly grants: readonly Grant[] }[];
  /** `row` is of SHOW ALL AUTHENTICATION. */
  readonly users: readonly { readonly row: SqlRow; readonly grants: readonly Grant[] }[];
}

/** Of the built-in roles, only this one takes grants. */
const EVERYBODY = 'public';

/** Reads all roles and users with their rights. @throws SqlFailure */
export async function readAccounts(sql: Pick<ClusterSql, 'query'>): Promise<Accounts> {
  const grantsOf = async (whom: string): Promise<Grant[]> =>
    (await sql.query(`SHOW GRANTS FOR ${whom}`)).map(({ Grants: statement = '', Catalog: catalog = '' }) => ({
      statement,
      catalog: /^(NULL|default(_catalog)?)?$/.test(catalog) ? null : catalog,
    }));
  const roles: Accounts['roles'][number][] = [];
  for (const { Name: name = '', Builtin: builtin = 'false' } of await sql.query('SHOW ROLES')) {
    const isBuiltin = builtin.toLowerCase() === 'true';
    if (!isBuiltin || name === EVERYBODY)
      roles.push({ name, isBuiltin, grants: await grantsOf(`ROLE ${sqlName(name)}`) });
  }
  const users: Accounts['users'][number][] = [];
  for (const row of await sql.query('SHOW ALL AUTHENTICATION'))
    users.push({ row, grants: await grantsOf(row['UserIdentity'] ?? '') });
  return { roles, users };
}

/** Returns the statements that give another table of the database the rights that were granted on this one by its name. */
export function sameGrants({ roles, users }: Accounts, database: string, table: string, other: string): string[] {
  const names = [`${database}.${table}`, sqlName(database, table)];
  const otherName = sqlName(database, other);
  return [...roles, ...users]
    .flatMap(({ grants }) => grants)
    .flatMap(({ statement, catalog }) => {
      const [, rights, rest = ''] = /^(GRANT [A-Z, ]+? ON TABLE )(.*)$/s.exec(statement) ?? [];
      const name = names.find(one => rest.startsWith(`${one} TO `));
      return catalog !== null || name === undefined ? [] : `${rights}${otherName}${rest.slice(name.length)}`;
    });
}
