/** The kind of value that each SQL variable takes (SessionVariable.java and GlobalVariable.java, since 3.3). */

import { KINDS_BY_TYPE } from './known-settings.ts';
import { declarationIn, supportedDeclarations } from './setting-table.ts';

/** `time` has its unit, as in `30s`. `words` are one or several, with commas between them. `text` may be anything. */
export type VariableKind = 'truth' | 'whole' | 'number' | 'time' | 'zone' | 'words' | 'text';

/** Variables whose kind is not that of their field in the source. */
const SPECIAL_KINDS: ReadonlyMap<string, VariableKind> = new Map([
  ['time_zone', 'zone'],
  ['sql_mode', 'words'],
]);

const TEXT_KINDS_BY_DEFAULT: readonly (readonly [VariableKind, RegExp])[] = [
  ['time', /^\d+s$/],
  ['words', /^\w+$/],
];

/** Without a release, or if it lacks the variable, the oldest supported declaration counts. */
const declarationOf = (name: string, release?: string) =>
  (release === undefined ? undefined : declarationIn('variable', name, release)) ??
  supportedDeclarations('variable', name)[0];

/** Returns the kind of a variable's values. An unknown variable takes any text, because a newer release may have it. */
export function variableKind(name: string, release?: string): VariableKind {
  const { type = 'text', byDefault } = declarationOf(name, release) ?? {};
  const kindOfText = TEXT_KINDS_BY_DEFAULT.find(([, form]) => form.test(byDefault ?? ''))?.[0];
  return SPECIAL_KINDS.get(name) ?? KINDS_BY_TYPE[type] ?? kindOfText ?? 'text';
}

/** Whether `default` is one of the words that a variable takes, as it is for `exec_mode`. */
export const takesWordDefault = (name: string): boolean =>
  supportedDeclarations('variable', name).some(
    ({ byDefault }) => byDefault?.toLowerCase() === 'default',
  );

export const isInt32Variable = (name: string, release?: string): boolean =>
  declarationOf(name, release)?.type === 'int32';

/**
 * The words of variables for which SET GLOBAL takes any text. With another `spill_mode`, each query that may spill
 * fails (SessionVariable.toThrift). Another `sql_dialect` has no effect (SqlParser.java).
 */
export const UNCHECKED_VARIABLE_WORDS: ReadonlyMap<string, readonly string[]> = new Map([
  ['spill_mode', ['auto', 'force', 'none', 'random']],
  ['sql_dialect', ['starrocks', 'trino']],
]);

/** The words of `sql_mode` (SqlModeHelper.java). Releases add some. */
export const SQL_MODES: readonly string[] = [
  'ALLOW_THROW_EXCEPTION ANSI ANSI_QUOTES ERROR_FOR_DIVISION_BY_ZERO ERROR_IF_OVERFLOW FORBID_INVALID_DATE',
  'FORBID_INVALID_IMPLICIT_CAST GROUP_CONCAT_LEGACY HIGH_NOT_PRECEDENCE IGNORE_SPACE INVALID_DATES MODE_DOUBLE_LITERAL',
  'NOT_USED NO_AUTO_VALUE_ON_ZERO NO_BACKSLASH_ESCAPES NO_DIR_IN_CREATE NO_ENGINE_SUBSTITUTION NO_UNSIGNED_SUBTRACTION',
  'NO_ZERO_DATE NO_ZERO_IN_DATE ONLY_FULL_GROUP_BY PAD_CHAR_TO_FULL_LENGTH PIPES_AS_CONCAT REAL_AS_FLOAT SORT_NULLS_LAST',
  'STRICT_ALL_TABLES STRICT_TRANS_TABLES STRUCT_CAST_BY_NAME TIME_TRUNCATE_FRACTIONAL TRADITIONAL',
].flatMap(line => line.split(' '));

/** The modes that StarRocks switches on together with another one (SqlModeHelper.java). */
const IMPLIED_SQL_MODES: ReadonlyMap<string, string> = new Map([
  ['ANSI', 'ANSI_QUOTES IGNORE_SPACE ONLY_FULL_GROUP_BY PIPES_AS_CONCAT REAL_AS_FLOAT'],
  [
    'TRADITIONAL',
    'ERROR_FOR_DIVISION_BY_ZERO NO_ENGINE_SUBSTITUTION NO_ZERO_DATE NO_ZERO_IN_DATE STRICT_ALL_TABLES STRICT_TRANS_TABLES',
  ],
]);

/** Returns the same text for all values of `sql_mode` that switch the same modes on. */
export function normalizeSqlMode(text: string): string {
  const written = text.toUpperCase().match(/\w+/g) ?? [];
  const implied = written.flatMap(mode => IMPLIED_SQL_MODES.get(mode)?.split(' ') ?? []);
  return [...new Set([...written, ...implied])].sort().join();
}

/** The time zones of Java that have no region before them, and StarRocks' alias `CST` (TimeUtils.java). */
export const ZONES_WITHOUT_REGION: readonly string[] = [
  'CET CST CST6CDT Cuba EET EST5EDT Egypt Eire GB GB-Eire GMT GMT0 Greenwich Hongkong Iceland Iran Israel Jamaica Japan',
  'Kwajalein Libya MET MST7MDT NZ NZ-CHAT Navajo PRC PST8PDT Poland Portugal ROK Singapore Turkey UCT UT UTC Universal',
  'W-SU WET Z Zulu',
].flatMap(line => line.split(' '));

/** `share` is a fraction of 1. */
type VariableUnit = 'seconds' | 'ms' | 'bytes' | 'share';

const NAMES_BY_UNIT: Readonly<Record<VariableUnit, readonly string[]>> = {
  seconds: [
    'big_query_log_cpu_second_threshold',
    'datacache_sharing_work_period',
    'historical_nodes_min_update_interval',
    'insert_timeout',
    'interactive_timeout',
    'metadata_collect_query_timeout',
    'net_read_timeout',
    'net_write_timeout',
    'profile_timeout',
    'query_delivery_timeout',
    'query_timeout',
    'runtime_profile_report_interval',
    'tx_visible_wait_timeout',
    'wait_timeout',
  ],
  ms: [
    'new_planner_optimize_timeout',
    'optimizer_materialized_view_timelimit',
    'runtime_filter_scan_wait_time',
  ],
  bytes: [
    'big_query_log_scan_bytes_threshold',
    'column_view_concat_bytes_limit',
    'connector_huge_file_size',
    'connector_max_split_size',
    'connector_sink_target_max_file_size',
    'exec_mem_limit',
    'load_mem_limit',
    'max_allowed_packet',
    'query_mem_limit',
    'spill_mem_table_size',
  ],
  share: [
    'connector_scan_use_query_mem_ratio',
    'connector_sink_spill_mem_limit_threshold',
    'insert_max_filter_ratio',
    'query_queue_mem_used_pct_limit',
    'scan_use_query_mem_ratio',
    'spill_mem_limit_threshold',
  ],
};

/** Returns the unit of a variable whose name does not end in it. */
export const variableUnit = (name: string): VariableUnit | undefined =>
  (['seconds', 'ms', 'bytes', 'share'] as const).find(unit => NAMES_BY_UNIT[unit].includes(name));

/** The ranges outside of which SET GLOBAL fails (SetStmtAnalyzer.java, VariableVarConverters.java). */
export const VARIABLE_RANGES: ReadonlyMap<string, readonly [least: number, most: number]> = new Map<
  string,
  [number, number]
>([
  ['chunk_size', [1, 65_535]],
  ['exec_mem_limit', [2 ** 21, Infinity]],
  ['insert_max_filter_ratio', [0, 1]],
  ['insert_timeout', [1, 259_200]],
  ['load_mem_limit', [0, Infinity]],
  ['new_planner_optimize_timeout', [1, Infinity]],
  ['query_mem_limit', [0, Infinity]],
  ['query_timeout', [1, 259_200]],
  ['sql_select_limit', [0, Infinity]],
]);
