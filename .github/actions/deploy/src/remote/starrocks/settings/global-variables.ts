import { nearestMatch } from '#compiler/diagnostics/nearest.ts';
import {
  TEXTS_FOR_EMPTY_DEFAULTS,
  VARIABLES_SET_BY_NEW_CLUSTER,
} from '#compiler/releases/known-settings.ts';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import {
  type SetVariablesStatement,
  variableHasValue,
} from '../../../planner/world/by-sql/reconcilers.ts';
import type { GlobalVariable } from '../../../planner/world/nodes/status-rows.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';
import type { SqlRow } from '../session/rows.ts';
import { bareStarRocksErrorText, isTransientFault, SqlFailure } from '../session/sql-failure.ts';

export const SHOW_GLOBAL_VARIABLES = 'SHOW GLOBAL VARIABLES';
/** The only statement that shows the variables' defaults. Its current values are the session's, not the global ones. */
export const SHOW_VERBOSE_VARIABLES = 'SHOW VERBOSE VARIABLES';

/**
 * Returns true if a global value is the default, by its row of SHOW VERBOSE VARIABLES. Comparing texts is not enough:
 * the default of sql_mode is shown as a number, and its value as a list of words.
 */
const isVariableDefault = (
  { Variable_name = '', Value, Default_value, Is_changed }: SqlRow,
  value: string,
): boolean =>
  value === Default_value ||
  (value === Value && Is_changed === '0') ||
  value.toUpperCase() === TEXTS_FOR_EMPTY_DEFAULTS.get(Variable_name);

/** Parses the answers to SHOW GLOBAL and SHOW VERBOSE VARIABLES. @returns variables by their names in lower case */
export function parseGlobalVariables(
  global: readonly SqlRow[],
  session: readonly SqlRow[],
): ReadonlyMap<string, GlobalVariable> {
  const defaults = new Map(session.map(row => [row['Variable_name'], row]));
  return new Map(
    global.map(({ Variable_name: name = '', Value: value = '' }) => {
      const initialValue = VARIABLES_SET_BY_NEW_CLUSTER.get(name);
      const isDefault =
        initialValue === undefined
          ? isVariableDefault(defaults.get(name) ?? {}, value)
          : value === initialValue;
      return [name.toLowerCase(), { value, isDefault }];
    }),
  );
}

/** Returns all global variables. The sessions of this program also show hidden ones, such as exec_mem_limit. */
export async function readGlobalVariables(
  sql: Pick<SqlConnection, 'query'>,
): Promise<ReadonlyMap<string, GlobalVariable>> {
  return parseGlobalVariables(
    await sql.query(SHOW_GLOBAL_VARIABLES),
    await sql.query(SHOW_VERBOSE_VARIABLES),
  );
}

/** Returns the SET GLOBAL statement for a variable. @param value null to restore the default */
export function setGlobalStatement(name: string, value: string | null): string {
  const forEmpty = value ? undefined : TEXTS_FOR_EMPTY_DEFAULTS.get(name);
  const text = forEmpty ?? value ?? VARIABLES_SET_BY_NEW_CLUSTER.get(name);
  return `SET GLOBAL ${sqlName(name)} = ${text === undefined ? 'DEFAULT' : sqlLiteral(text)}`;
}

/**
 * Sets global variables and reads them back. If StarRocks refuses one, restores those already set. Each gets its own
 * statement, because StarRocks may apply only part of a statement that sets several.
 * @throws DeployError E_VARIABLE
 */
export async function setGlobalVariables(
  sql: SqlConnection,
  { valuesByName }: SetVariablesStatement,
): Promise<void> {
  const before = await readGlobalVariables(sql);
  const unknownName = Object.keys(valuesByName).find(name => !before.has(name));
  if (unknownName !== undefined) throw unknownVariableError(unknownName, [...before.keys()]);

  const changed: string[] = [];
  try {
    for (const [name, value] of Object.entries(valuesByName)) {
      await setGlobal(sql, name, value);
      changed.push(name);
    }

    const after = await readGlobalVariables(sql);
    for (const [name, value] of Object.entries(valuesByName)) {
      const shown = after.get(name);
      if (!variableHasValue(name, shown, value))
        throw shownDifferentlyError(name, value ?? 'DEFAULT', shown?.value ?? '');
    }
  } catch (error) {
    // Do not roll back after a connection or privilege error: the values may be fine, and the caller decides whether to
    // retry.
    if (error instanceof SqlFailure) throw error;
    for (const name of changed)
      await sql.query(setGlobalStatement(name, before.get(name)?.value ?? null));
    throw error;
  }
}

async function setGlobal(sql: SqlConnection, name: string, value: string | null): Promise<void> {
  try {
    await sql.query(setGlobalStatement(name, value));
  } catch (error) {
    if (
      !(error instanceof SqlFailure) ||
      isTransientFault(error.kind) ||
      error.kind === 'no-privilege'
    )
      throw error;

    const why = bareStarRocksErrorText(error.message).replace(
      'Getting analyzing error. Detail message: ',
      '',
    );
    throw variableError(
      `StarRocks refuses ${name} = ${value ?? 'DEFAULT'}: ${why}.`,
      'Write another value into cluster.yaml.',
    );
  }
}

function unknownVariableError(name: string, names: readonly string[]): DeployError {
  const near = nearestMatch(name, names);
  const hint =
    near === undefined ? 'Take the line out of cluster.yaml.' : `Did you mean \`${near}\`?`;
  return variableError(`This release of StarRocks shows no variable ${name}.`, hint);
}

const shownDifferentlyError = (name: string, value: string, shown: string): DeployError =>
  variableError(
    `StarRocks shows ${name} = ${value} as ${shown}, so every deploy would find a difference.`,
    `Write \`${name}: ${/^\w+$/.test(shown) ? shown : JSON.stringify(shown)}\` into cluster.yaml.`,
  );

const variableError = (message: string, hint: string): DeployError =>
  new DeployError({
    code: 'E_VARIABLE',
    message: `${message} All variables have their old values.`,
    hint,
  });
