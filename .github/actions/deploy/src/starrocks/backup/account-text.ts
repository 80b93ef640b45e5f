import { escape as quoted } from 'mysql2';
import { propertyList } from '../quoting.ts';
import type { SqlRow } from '../rows.ts';

/** The hash of no password: who gets it cannot log in. */
const LOCKED = `*${'0'.repeat(40)}`;

/**
 * Returns the statement that makes a user again. StarRocks does not show passwords, so a user who had one gets none that
 * anybody knows.
 * @param user a row of SHOW ALL AUTHENTICATION
 */
export function accountText(user: SqlRow): string {
  const {
    UserIdentity: identity = '',
    Password: password = '',
    AuthPlugin: plugin = '',
    UserForAuthPlugin: as = '',
  } = user;
  const create = `CREATE USER IF NOT EXISTS ${identity}`;
  const isNative = plugin === '' || plugin === 'NULL' || /^mysql_native_password$/i.test(plugin);
  if (!isNative)
    return `${create} IDENTIFIED WITH ${plugin.toLowerCase()}${as === 'NULL' || as === '' ? '' : ` AS ${quoted(as)}`};`;
  if (password !== 'Yes') return `${create};`;
  return `-- Needs a new password:\n${create} IDENTIFIED WITH mysql_native_password AS '${LOCKED}';`;
}

/** Returns the user whom this statement makes without the password that the user had; null for any other statement. */
export const lockedUser = (statement: string): string | null =>
  statement.endsWith(` AS '${LOCKED}'`)
    ? (/^CREATE USER IF NOT EXISTS (.+) IDENTIFIED WITH /s.exec(statement)?.[1] ?? null)
    : null;

/** These columns of SHOW RESOURCE GROUPS are no properties of a group. */
const NO_PROPERTY: ReadonlySet<string> = new Set(['name', 'id', 'classifiers']);

/**
 * Returns the statements that make resource groups again.
 * @param rows of SHOW RESOURCE GROUPS ALL: one for each classifier of a group
 */
export function groupText(rows: readonly SqlRow[]): string[] {
  const names = new Set(rows.map(({ name = '' }) => name));
  return [...names].flatMap(name => {
    const classifiers = rows.filter(row => row['name'] === name);
    const wanted = classifiers.flatMap(({ classifiers: text = '' }) => classifier(text) ?? []);
    // StarRocks' own groups have a classifier without a rule.
    if (wanted.length === 0) return [];
    const properties = Object.entries(classifiers[0] ?? {}).filter(
      ([key, value]) => !NO_PROPERTY.has(key) && !/^(null|0|)$/i.test(value),
    );
    return [
      `CREATE RESOURCE GROUP IF NOT EXISTS \`${name}\` TO ${wanted.join(', ')} WITH (${propertyList(Object.fromEntries(properties))});`,
    ];
  });
}

/** Turns `(id=1, weight=1.0, user=ann, query_type in (SELECT))` into what CREATE RESOURCE GROUP takes; null if it has no rule. */
function classifier(text: string): string | null {
  const rules = text
    .replace(/^\(|\)$/g, '')
    .split(/, (?=\w+(?:=| in \())/)
    .filter(rule => !/^(id|weight)=/.test(rule))
    .map(rule => {
      const [, key = '', value = ''] = /^(\w+)=(.*)$/s.exec(rule) ?? [];
      if (key !== '') return `${key}=${quoted(value.replace(/^'(.*)'$/s, '$1'))}`;
      const types = /\((.*)\)/.exec(rule)?.[1]?.split(/, */) ?? [];
      return `query_type in (${types.map(type => quoted(type.toLowerCase())).join(', ')})`;
    });
  return rules.length === 0 ? null : `(${rules.join(', ')})`;
}
