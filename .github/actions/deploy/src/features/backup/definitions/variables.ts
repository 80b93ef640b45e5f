import {
  isVariableDefault,
  SHOW_GLOBAL_VARIABLES,
  SHOW_VERBOSE_VARIABLES,
  setGlobalStatement,
} from '../../../remote/starrocks/global-variables.ts';
import type { Queryable, SqlChange } from './sql-changes.ts';

/** Global variables by name. */
export type GlobalVariables = Readonly<Record<string, string>>;

export async function readGlobalVariableValues(sql: Queryable): Promise<GlobalVariables> {
  const rows = await sql.query(SHOW_GLOBAL_VARIABLES);
  return Object.fromEntries(rows.map(({ Variable_name: name = '', Value: value = '' }) => [name, value]));
}

/**
 * Returns the global variables that differ from their defaults. A backup saves only these, so that after a restore all
 * others have the defaults of the StarRocks release that runs then.
 */
export async function readNonDefaultVariables(sql: Queryable, all: GlobalVariables): Promise<GlobalVariables> {
  const changed = (await sql.query(SHOW_VERBOSE_VARIABLES)).flatMap(row => {
    const { Variable_name: name = '' } = row;
    const value = all[name];
    return value === undefined || isVariableDefault(row, value) ? [] : [[name, value]];
  });
  return Object.fromEntries(changed);
}

export const setGlobalVariableChanges = (wanted: GlobalVariables, present: GlobalVariables): SqlChange[] =>
  Object.entries(wanted).map(([name, value]) => ({
    what: `the global variable ${name} = ${value}`,
    statements: present[name] === value ? [] : [setGlobalStatement(name, value)],
    ...(/^activate_all_roles_on_login$/i.test(name) && { gain: ALL_ROLES_AT_LOGIN }),
  }));

const ALL_ROLES_AT_LOGIN = { verb: 'give', to: 'every user', what: 'all their roles at each login' } as const;
