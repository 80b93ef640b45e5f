import { sessionVariables } from './conf-names.ts';
import { seriesOf } from './order.ts';
import table from './variable-defaults.json' with { type: 'json' };

/**
 * The series whose SHOW GLOBAL VARIABLES, on a new cluster, gave the defaults. Values that depend on the machine are
 * left out.
 */
const VARIABLE_DEFAULTS_SERIES = '4.1';
const variableDefaults: ReadonlyMap<string, string> = new Map(Object.entries(table));

/** Patch releases bring new variables, so a name that is missing here may still be right. */
export const knownSqlVariables: ReadonlySet<string> = new Set([
  ...variableDefaults.keys(),
  ...sessionVariables,
  'time_zone',
]);

/** Returns the value that a new cluster of this release has; undefined if that is not known. */
export const sqlVariableDefault = (name: string, release: string): string | undefined =>
  seriesOf(release) === VARIABLE_DEFAULTS_SERIES ? variableDefaults.get(name) : undefined;

/** A new cluster sets these itself, so `= DEFAULT` would give them another value than it has (GlobalStateMgr.java). */
export const VARIABLES_SET_AT_FOUNDING: ReadonlyMap<string, string> = new Map([['enable_adaptive_sink_dop', 'true']]);

/** SET GLOBAL refuses these: they are read-only, or belong to one session (GlobalVariable.java, SessionVariable.java). */
export const NON_GLOBAL_VARIABLES: ReadonlySet<string> = new Set([
  'version',
  'version_comment',
  'license',
  'language',
  'system_time_zone',
  'run_mode',
  'enable_tde',
  'lower_case_table_names',
  'enable_table_name_case_insensitive',
  'net_buffer_length',
  'innodb_read_only',
  'transaction_read_only',
  'resource_group',
  'catalog',
  'warehouse',
  'custom_query_id',
]);
