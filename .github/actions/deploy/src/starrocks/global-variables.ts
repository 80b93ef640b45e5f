import { escape as quoted } from 'mysql2';
import { nearest } from '#compiler/diagnostics/nearest.ts';
import { SET_AT_FOUNDING } from '#compiler/releases/variables.ts';
import { DeployError } from '../error.ts';
import { type SetVariables, variableIs } from '../world/by-sql/variables.ts';
import type { GlobalVariable } from '../world/world.ts';
import type { Sql } from './client.ts';
import { sqlName } from './quoting.ts';
import type { SqlRow } from './rows.ts';
import { clause, SqlFailure } from './sql-failure.ts';
import { passes } from './texts.ts';

/** Without it, SHOW leaves out variables that SET takes, such as exec_mem_limit. */
export const SHOW_HIDDEN = 'SET enable_show_all_variables = true';
export const GLOBAL_VALUES = 'SHOW GLOBAL VARIABLES';
/** Only this shows the defaults. Its values are those of the session, which sets some for itself. */
export const SESSION_VALUES = 'SHOW VERBOSE VARIABLES';

/**
 * Returns true if a global value is the default, by its row of SHOW VERBOSE VARIABLES. Comparing texts is not enough:
 * the default of sql_mode is shown as a number, and its value as a list of words.
 */
export const isDefaultIn = ({ Value, Default_value, Is_changed }: SqlRow, value: string): boolean =>
  value === Default_value || (value === Value && Is_changed === '0');

/** Parses the answers to SHOW GLOBAL and SHOW VERBOSE VARIABLES. @returns variables by their names in lower case */
export function globalsIn(global: readonly SqlRow[], session: readonly SqlRow[]): ReadonlyMap<string, GlobalVariable> {
  const defaults = new Map(session.map(row => [row['Variable_name'], row]));
  return new Map(
    global.map(({ Variable_name: name = '', Value: value = '' }) => {
      const founded = SET_AT_FOUNDING.get(name);
      const isDefault = founded === undefined ? isDefaultIn(defaults.get(name) ?? {}, value) : value === founded;
      return [name.toLowerCase(), { value, isDefault }];
    }),
  );
}

export async function readGlobals(sql: Sql): Promise<ReadonlyMap<string, GlobalVariable>> {
  await sql.query(SHOW_HIDDEN);
  return globalsIn(await sql.query(GLOBAL_VALUES), await sql.query(SESSION_VALUES));
}

/** @param value null for the default */
export function setGlobalStatement(name: string, value: string | null): string {
  const wanted = value ?? SET_AT_FOUNDING.get(name);
  return `SET GLOBAL ${sqlName(name)} = ${wanted === undefined ? 'DEFAULT' : quoted(wanted)}`;
}

/**
 * Sets global variables and reads them back: all, or none. One statement for all of them may end halfway (seen).
 * @throws DeployError E_VARIABLE
 */
export async function setGlobals(sql: Sql, { values }: SetVariables): Promise<void> {
  const before = await readGlobals(sql);
  const unknown = Object.keys(values).find(name => !before.has(name));
  if (unknown !== undefined) throw noSuchVariable(unknown, [...before.keys()]);
  const changed: string[] = [];
  try {
    for (const [name, value] of Object.entries(values)) {
      await setGlobal(sql, name, value);
      changed.push(name);
    }
    const after = await readGlobals(sql);
    const [name, value] =
      Object.entries(values).find(([one, wanted]) => !variableIs(one, after.get(one), wanted)) ?? [];
    if (name !== undefined) throw shownOtherwise(name, value ?? 'DEFAULT', after.get(name)?.value ?? '');
  } catch (error) {
    // A failed connection says nothing about the values, and the caller tries again.
    if (error instanceof SqlFailure) throw error;
    for (const name of changed) await sql.query(setGlobalStatement(name, before.get(name)?.value ?? null));
    throw error;
  }
}

async function setGlobal(sql: Sql, name: string, value: string | null): Promise<void> {
  try {
    await sql.query(setGlobalStatement(name, value));
  } catch (error) {
    if (!(error instanceof SqlFailure) || passes(error.fault) || error.fault === 'no-privilege') throw error;
    const why = clause(error.message).replace('Getting analyzing error. Detail message: ', '');
    throw refused(
      `StarRocks refuses ${name} = ${value ?? 'DEFAULT'}: ${why}.`,
      'Write another value into cluster.yaml.',
    );
  }
}

function noSuchVariable(name: string, names: readonly string[]): DeployError {
  const near = nearest(name, names);
  const hint = near === undefined ? 'Take the line out of cluster.yaml.' : `Did you mean \`${near}\`?`;
  return refused(`This release of StarRocks shows no variable ${name}.`, hint);
}

const shownOtherwise = (name: string, value: string, shown: string): DeployError =>
  refused(
    `StarRocks shows ${name} = ${value} as ${shown}, so every deploy would find a difference.`,
    `Write \`${name}: ${/^\w+$/.test(shown) ? shown : JSON.stringify(shown)}\` into cluster.yaml.`,
  );

const refused = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_VARIABLE', message: `${message} All variables have their old values.`, hint });
