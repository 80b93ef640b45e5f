import { GLOBAL_VALUES, isDefaultIn, SESSION_VALUES, setGlobalStatement } from '../../global-variables.ts';
import type { Change, Cluster } from './change.ts';

/** Global variables by name. */
export type Variables = Readonly<Record<string, string>>;

export async function readVariables(sql: Cluster): Promise<Variables> {
  const rows = await sql.query(GLOBAL_VALUES);
  return Object.fromEntries(rows.map(({ Variable_name: name = '', Value: value = '' }) => [name, value]));
}

/** Returns the variables that differ from their defaults. The others get the defaults of the restoring release. */
export async function changedVariables(sql: Cluster, all: Variables): Promise<Variables> {
  const changed = (await sql.query(SESSION_VALUES)).flatMap(row => {
    const { Variable_name: name = '' } = row;
    const value = all[name];
    return value === undefined || isDefaultIn(row, value) ? [] : [[name, value]];
  });
  return Object.fromEntries(changed);
}

export const variableChanges = (wanted: Variables, present: Variables): Change[] =>
  Object.entries(wanted)
    .filter(([name, value]) => present[name] !== value)
    .map(([name, value]) => ({
      what: `the global variable ${name} = ${value}`,
      statements: [setGlobalStatement(name, value)],
    }));
