import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { abbreviateList } from '#compiler/diagnostics/wording.ts';
import { sqlVariableDefault } from '#compiler/releases/known-settings.ts';
import { updateClusterRows } from '../build-world.ts';
import { confValueEqualsReportedValue } from '../conf-values.ts';
import type { GlobalVariable, World } from '../world.ts';
import type { SqlConfigReconciler } from './entry.ts';

export interface SetVariablesStatement {
  readonly kind: 'setVariables';
  /** The new value of each global variable, by name; null resets it to StarRocks' default. */
  readonly values: Readonly<Record<string, string | null>>;
}

/** Returns the names of the variables that a run has to read. */
export const variablesToRead = (
  { variables }: ClusterJson,
  { old_variables }: Pick<World, 'old_variables'>,
): string[] => Object.keys({ ...variables, ...old_variables });

/** Normalizes a value of sql_mode for comparison, because StarRocks sorts its words and writes them in capitals. */
const modes = (text: string): string => [...new Set(text.toUpperCase().match(/\w+/g))].sort().join();

/** Whether a global variable has the wanted value. If `wanted` is null, it must have StarRocks' default. */
export function variableHasValue(name: string, found: GlobalVariable | undefined, wanted: string | null): boolean {
  if (found === undefined) return false;
  if (wanted === null) return found.isDefault;
  return name === 'sql_mode' ? modes(found.value) === modes(wanted) : confValueEqualsReportedValue(found.value, wanted);
}

const SHOWN = 5;

/**
 * Sets global variables to their declared values. Resets a variable that was removed from cluster.yaml, if it still has
 * a value that the file once gave it. Leaves all others alone: an upgrade keeps the old release's defaults, so an
 * unusual value does not prove that a person has set it.
 */
export const globalVariablesReconciler: SqlConfigReconciler<SetVariablesStatement> = {
  kind: 'setVariables',
  title: 'set global variables',
  text: 'setting global variables',
  headline: ({ reasons }) => `sets ${reasons}`,
  differences({ desired, world, rows }) {
    const found = rows?.variables;
    if (found === undefined) return [];
    const left = Object.entries(world.old_variables ?? {}).flatMap(([name, old]) =>
      old.some(value => variableHasValue(name, found[name], value)) ? [[name, null] as const] : [],
    );
    const changes = [...Object.entries(desired.variables ?? {}), ...left].filter(
      ([name, wanted]) => !variableHasValue(name, found[name], wanted),
    );
    if (changes.length === 0) return [];
    const shown = (value: string | null) => (value === '' ? 'empty' : (value ?? 'default'));
    const texts = changes.map(([name, wanted]) => {
      const was = found[name]?.value;
      return was === undefined ? `${name} = ${shown(wanted)}` : `${name} ${shown(was)} → ${shown(wanted)}`;
    });
    const statement = { kind: 'setVariables', values: Object.fromEntries(changes) } as const;
    return [{ wave: globalVariablesReconciler.title, at: null, reason: abbreviateList(texts, SHOWN), statement }];
  },
  after: (world, { values }) =>
    updateClusterRows(world, rows => ({ variables: { ...rows.variables, ...asShown(values) } })),
  founded: desired => (desired.variables === undefined ? {} : { variables: {} }),
  reviewed(world, base, head) {
    const left = Object.entries(base.variables ?? {}).filter(([name]) => head.variables?.[name] === undefined);
    const old_variables = Object.fromEntries(left.map(([name, value]) => [name, [value]]));
    const found = variablesToRead(head, { old_variables }).flatMap(name => {
      const byDefault = sqlVariableDefault(name, base.version);
      const value = base.variables?.[name] ?? byDefault;
      return value === undefined ? [] : [[name, { value, isDefault: value === byDefault }] as const];
    });
    if (left.length === 0 && head.variables === undefined) return world;
    return updateClusterRows({ ...world, old_variables }, () => ({ variables: Object.fromEntries(found) }));
  },
  proofKey: (_, rows) => JSON.stringify(rows.variables) ?? '',
};

const asShown = (values: SetVariablesStatement['values']): Record<string, GlobalVariable> =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, { value: value ?? '', isDefault: value === null }]),
  );
