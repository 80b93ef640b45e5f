import { escape as quoted } from 'mysql2';
import { sqlName } from '../../quoting.ts';
import type { Change, Cluster } from './change.ts';

/** Global variables by name. */
export type Variables = Readonly<Record<string, string>>;

export async function readVariables(sql: Cluster): Promise<Variables> {
  const rows = await sql.query('SHOW GLOBAL VARIABLES');
  return Object.fromEntries(rows.map(({ Variable_name: name = '', Value: value = '' }) => [name, value]));
}

/** Returns those that somebody has set. The others are to have the defaults of the release that restores. */
export async function changedVariables(sql: Cluster, all: Variables): Promise<Variables> {
  // This shows the values of the session, which sets some for itself.
  const rows = await sql.query('SHOW VERBOSE VARIABLES');
  const changed = rows.flatMap(({ Variable_name: name = '', Value: value, Default_value: byDefault, Is_changed }) => {
    // The default of sql_mode is a number, and its value a list of words.
    const isDefault = all[name] === byDefault || (all[name] === value && Is_changed === '0');
    return isDefault || all[name] === undefined ? [] : [[name, all[name]]];
  });
  return Object.fromEntries(changed);
}

export const variableChanges = (wanted: Variables, present: Variables): Change[] =>
  Object.entries(wanted)
    .filter(([name, value]) => present[name] !== value)
    .map(([name, value]) => ({
      what: `the global variable ${name} = ${value}`,
      statements: [`SET GLOBAL ${sqlName(name)} = ${quoted(value)}`],
    }));
