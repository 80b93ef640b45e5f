import names from './conf-names.json' with { type: 'json' };
import defaults from './fe-defaults.json' with { type: 'json' };
import {
  FIRST_RELEASE_BY_FEATURE,
  findReleaseSeries,
  isAtLeast,
  RELEASE_SERIES,
  seriesOf,
} from './release-table.ts';
import table from './variable-defaults.json' with { type: 'json' };

/**
 * The default of each key of fe.conf, as ADMIN SHOW FRONTEND CONFIG prints it (from Config.java of 2.5 to 3.5, and
 * running FEs of 4.1 and 4.2). If a default has changed, the entry is an object keyed by the minor versions that
 * changed it, with null where the patches of a series differ. `*` stands for the FE's own folder, or for a value that
 * the FE derives from its machine. Any patch may change another default, so a value that differs proves nothing.
 */
const FE_DEFAULTS: Readonly<Record<string, string | Readonly<Record<string, string | null>>>> =
  defaults;

const FE_CONF_KEYS: readonly string[] = Object.keys(FE_DEFAULTS);

const entryOf = (name: string) =>
  Object.hasOwn(FE_DEFAULTS, name) ? FE_DEFAULTS[name] : undefined;

/** Returns the defaults that a key has had in any series; none for a key that is not known. */
function feDefaultsOfAllSeries(name: string): string[] {
  const known = entryOf(name) ?? {};
  return typeof known === 'string' ? [known] : Object.values(known).flatMap(value => value ?? []);
}

/** Whether an FE derives the default of this key from its machine. */
export const isFeDefaultMachineDependent = (name: string): boolean => entryOf(name) === '*';

/** The only series whose defaults were not checked: a default that is new in 4.1 may already be new in 4.0. */
const UNVERIFIED_SERIES = '4.0';

/**
 * Tells whether the value is the default of an FE of this release.
 * @returns null if that is not known: the key is too new, patches differ, or the FE derives the value from its machine
 */
export function isFeDefault(name: string, value: string, release: string): boolean | null {
  const byDefault = defaultOf(name, release);
  return byDefault === null ? null : matchesDefault(value, byDefault);
}

/**
 * Returns the default as ADMIN SHOW FRONTEND CONFIG prints it; null if it is not known, or derived from the machine.
 */
export function feDefault(name: string, release: string): string | null {
  const byDefault = defaultOf(name, release);
  return byDefault?.startsWith('*') ? null : byDefault;
}

function defaultOf(name: string, release: string): string | null {
  const known = entryOf(name);
  if (known === undefined || known === '*') return null;
  if (typeof known === 'string') return known;

  const changes = RELEASE_SERIES.filter(series => known[series.name] !== undefined);
  const lastChange =
    changes.findLast(({ name: since }) => isAtLeast(release, `${since}.0`)) ?? changes[0];
  if (lastChange === undefined) return null;

  const nextChange = changes[changes.indexOf(lastChange) + 1];
  const mayHaveNextDefault = seriesOf(release) === UNVERIFIED_SERIES && nextChange?.name === '4.1';
  return mayHaveNextDefault ? null : (known[lastChange.name] ?? null);
}

function matchesDefault(value: string, byDefault: string): boolean {
  if (byDefault.startsWith('*')) return value.endsWith(byDefault.slice(1));
  // An FE prints an unset string setting as `null`, so that word matches an empty default.
  return value === byDefault || (byDefault === '' && value === 'null');
}

/** The keys of cluster.yaml that hold the lines of a conf file. */
export type ConfFile = 'fe_conf' | 'be_conf';

/** The keys of be.conf that config.h of 4.1 declares as integers, with their width. */
const BE_INTEGER_BITS: ReadonlyMap<string, bigint> = new Map([
  ...names.be_int16.map(name => [name, 16n] as const),
  ...names.be_int32.map(name => [name, 32n] as const),
  ...names.be_int64.map(name => [name, 64n] as const),
]);

/**
 * Every key that fe.conf and be.conf have had since 3.3, and every variable of SQL sessions (Config.java, config.h and
 * SessionVariable.java, up to 4.2). Patch releases bring new keys, so a name that is missing here may still be right.
 */
export const knownConfKeys: Readonly<Record<ConfFile, ReadonlySet<string>>> = {
  fe_conf: new Set([...FE_CONF_KEYS, ...names.fe]),
  be_conf: new Set([
    ...BE_INTEGER_BITS.keys(),
    ...names.be_numbers,
    ...names.be_truths,
    ...names.be_others,
  ]),
};

/** The names of session variables, except those that are also keys of a conf file. */
export const sessionVariables: ReadonlySet<string> = new Set(names.session);

/**
 * The types of conf values: boolean (`truth`), integer (`whole`), decimal (`number`), and `memory`, which is a size
 * such as `10G` or a percentage.
 */
export type ConfValueKind = 'truth' | 'whole' | 'number' | 'memory';

/** Keys of fe.conf that hold an hour of the day. Their defaults look like numbers, but the FE reads them as text. */
const FE_TEXT_KEYS = new Set(['consistency_check_start_time', 'consistency_check_end_time']);

const FE_KINDS_BY_DEFAULT: readonly (readonly [ConfValueKind, RegExp])[] = [
  ['truth', /^(true|false)$/],
  ['whole', /^-?\d+$/],
  ['number', /^-?\d+(\.\d+)?$/],
];

const BE_KEYS_BY_TYPE = {
  numbers: new Set(names.be_numbers),
  truths: new Set(names.be_truths),
  others: new Set(names.be_others),
};

/**
 * Returns the kind of a key's values, or undefined if the key takes any text or is unknown. Sources: the defaults of an
 * FE, and the types and names in config.h.
 */
export function confValueKind(file: ConfFile, name: string): ConfValueKind | undefined {
  return file === 'fe_conf' ? feValueKind(name) : beValueKind(name);
}

function feValueKind(name: string): ConfValueKind | undefined {
  const values = FE_TEXT_KEYS.has(name) ? [] : feDefaultsOfAllSeries(name);
  if (values.length === 0) return undefined;

  return FE_KINDS_BY_DEFAULT.find(([, pattern]) => values.every(value => pattern.test(value)))?.[0];
}

function beValueKind(name: string): ConfValueKind | undefined {
  if (BE_INTEGER_BITS.has(name)) return 'whole';
  if (BE_KEYS_BY_TYPE.truths.has(name)) return 'truth';
  if (BE_KEYS_BY_TYPE.numbers.has(name))
    return /(?<!^starlet_.*)_(percent|num|count|bytes|port)$/.test(name) ? 'whole' : 'number';
  if (!BE_KEYS_BY_TYPE.others.has(name)) return undefined;

  if (/^(datacache|block_cache)_(disk|mem)_size$|^storage_page_cache_limit$/.test(name))
    return 'memory';
  return /^(enable|disable|ignore)_|_enabled?$/.test(name) ? 'truth' : undefined;
}

const FE_INT32_KEYS: ReadonlySet<string> = new Set(names.fe_int);

/**
 * Returns the largest integer that a node accepts for a key. The FE's types come from the column `Type` that real FEs
 * of 4.1 and 4.2 show.
 */
export function maxConfInteger(file: ConfFile, name: string): bigint {
  const feBits = FE_INT32_KEYS.has(name) ? 32n : 64n;
  const bits = file === 'be_conf' ? (BE_INTEGER_BITS.get(name) ?? 64n) : feBits;
  return 2n ** (bits - 1n) - 1n;
}

/**
 * Keys for which an FE does not start with any value but `true` or `false` (ConfigBase.validateConfValue). For other
 * boolean keys it reads such a value as false.
 */
export const STRICT_BOOLEAN_KEYS: ReadonlySet<string> = new Set([
  'http_request_ssl_verification_required',
]);

/**
 * The StarRocks version from which the defaults of the SQL variables were taken, with SHOW GLOBAL VARIABLES on a new
 * cluster. Values that depend on the machine are left out.
 */
const VARIABLE_DEFAULTS_SERIES = '4.1';
const variableDefaults: ReadonlyMap<string, string> = new Map(Object.entries(table));

/** The names of all SQL variables that we know. Patch releases add new ones, so a missing name may still be valid. */
export const knownSqlVariables: ReadonlySet<string> = new Set([
  ...variableDefaults.keys(),
  ...sessionVariables,
  'time_zone',
]);

/** Returns the value that a new cluster of this release has; undefined if that is not known. */
export const sqlVariableDefault = (name: string, release: string): string | undefined =>
  seriesOf(release) === VARIABLE_DEFAULTS_SERIES ? variableDefaults.get(name) : undefined;

/**
 * SQL variables that a new cluster sets itself, with their values (GlobalStateMgr.java). `SET GLOBAL … = DEFAULT` would
 * not restore these values.
 */
export const VARIABLES_SET_BY_NEW_CLUSTER: ReadonlyMap<string, string> = new Map([
  ['enable_adaptive_sink_dop', 'true'],
]);

/**
 * SQL variables whose default is empty, which SET GLOBAL refuses, with the text that means the same
 * (SetStmtAnalyzer.java).
 */
export const TEXTS_FOR_EMPTY_DEFAULTS: ReadonlyMap<string, string> = new Map([
  ['follower_query_forward_mode', 'DEFAULT'],
]);

/**
 * SQL variables that SET GLOBAL refuses, because they are read-only or belong to one session (GlobalVariable.java,
 * SessionVariable.java).
 */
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

/** Properties of a storage volume on S3 (CloudConfigurationConstants.java); the FE refuses a volume with others. */
export const S3_VOLUME_PROPERTIES: readonly string[] = [
  'access_key',
  'secret_key',
  'region',
  'endpoint',
  'iam_role_arn',
  'external_id',
  'enable_ssl',
  'session_token',
  'sts.region',
  'sts.endpoint',
  'use_instance_profile',
  'use_aws_sdk_default_behavior',
  'use_web_identity_token_file',
  'enable_path_style_access',
  'enable_partitioned_prefix',
  'num_partitioned_prefix',
].map(name => `aws.s3.${name}`);

/** Returns those of `S3_VOLUME_PROPERTIES` that this release has. */
export const s3VolumePropertiesOf = (release: string): readonly string[] =>
  S3_VOLUME_PROPERTIES.filter(
    name =>
      name !== 'aws.s3.use_web_identity_token_file' ||
      isAtLeast(release, FIRST_RELEASE_BY_FEATURE.webIdentity),
  );

/** Whether this release may have properties that we do not know: one of 4.2 or later, or a patch newer than our table. */
export const mayHaveMoreS3Properties = (release: string): boolean =>
  isAtLeast(release, '4.2.0') ||
  !isAtLeast(findReleaseSeries(release)?.newestPatch ?? release, release);
