import { FIRST_RELEASE_BY_FEATURE, findReleaseSeries, isAtLeast } from './release-table.ts';
import {
  type Declaration,
  declarationIn,
  isSupportedName,
  isTabledRelease,
  type SettingType,
  supportedDeclarations,
  supportedNames,
} from './setting-table.ts';

/** Stands for the node's own folder in a default. */
export const HOME_IN_DEFAULTS = '${STARROCKS_HOME}';

/** Whether an FE derives the default of this key from its machine or from its build. */
export const isFeDefaultMachineDependent = (name: string): boolean =>
  name === 'spark_dpp_version' || supportedDeclarations('fe', name).at(-1)?.byDefault === null;

/**
 * Tells whether a value that an FE shows is its default, in whichever folder it is installed. For a release that is not
 * tabled, the nearest patch answers, so use this only to describe a node.
 * @returns null if that is not known: the key is too new, or the FE derives the value from its machine
 */
export function isFeDefault(name: string, value: string, release: string): boolean | null {
  const byDefault = declarationIn('fe', name, release)?.byDefault ?? null;
  if (byDefault === null || isFeDefaultMachineDependent(name)) return null;

  if (byDefault.startsWith(HOME_IN_DEFAULTS))
    return value.endsWith(byDefault.slice(HOME_IN_DEFAULTS.length));
  // An FE prints an unset string setting as `null`, so that word matches an empty default.
  return value === byDefault || (byDefault === '' && value === 'null');
}

/** The keys of cluster.yaml that hold the lines of a conf file. */
export type ConfFile = 'fe_conf' | 'be_conf';

const NODE_OF_FILE = { fe_conf: 'fe', be_conf: 'be' } as const;

/** Returns every key that this file has in a supported release. */
export const knownConfKeys = (file: ConfFile): ReadonlySet<string> =>
  supportedNames(NODE_OF_FILE[file]);

/** Whether this file has the key in a supported release, or in the given one. */
export const isKnownConfKey = (file: ConfFile, name: string, release?: string): boolean =>
  isSupportedName(NODE_OF_FILE[file], name) ||
  (release !== undefined && declarationIn(NODE_OF_FILE[file], name, release) !== undefined);

/**
 * The types of conf values: boolean (`truth`), integer (`whole`), decimal (`number`), and `memory`, which is a size
 * such as `10G` or a percentage.
 */
export type ConfValueKind = 'truth' | 'whole' | 'number' | 'memory';

export const KINDS_BY_TYPE = {
  truth: 'truth',
  int16: 'whole',
  int32: 'whole',
  int64: 'whole',
  fraction: 'number',
  text: undefined,
} as const satisfies Record<SettingType, ConfValueKind | undefined>;

/** Matches the text settings that a BE reads as an amount of memory. */
const MEMORY_KEY = /^(datacache|block_cache)_(disk|mem)_size$|^storage_page_cache_limit$/;

/** Without a release, or if it lacks the key, the oldest supported declaration counts: no new release changes that one. */
function confDeclaration(file: ConfFile, name: string, release?: string): Declaration | undefined {
  const node = NODE_OF_FILE[file];
  const inRelease = release === undefined ? undefined : declarationIn(node, name, release);
  return inRelease ?? supportedDeclarations(node, name)[0];
}

/** Returns the kind of a key's values, or undefined if the key takes any text or is unknown. */
export function confValueKind(
  file: ConfFile,
  name: string,
  release?: string,
): ConfValueKind | undefined {
  const type = confDeclaration(file, name, release)?.type;
  // Two of these are numbers before 4.0, and must be corrected as amounts for the later releases.
  const isText = type === 'text' || release === undefined;
  if (isText && file === 'be_conf' && MEMORY_KEY.test(name)) return 'memory';
  return type && KINDS_BY_TYPE[type];
}

/** Returns the largest integer that a node accepts for a key. */
export function maxConfInteger(file: ConfFile, name: string, release?: string): bigint {
  const bits = /\d+/.exec(confDeclaration(file, name, release)?.type ?? '')?.[0] ?? 64;
  return 2n ** (BigInt(bits) - 1n) - 1n;
}

/**
 * Keys for which an FE does not start with any value but `true` or `false` (ConfigBase.validateConfValue). For other
 * boolean keys it reads such a value as false.
 */
export const STRICT_BOOLEAN_KEYS: ReadonlySet<string> = new Set([
  'http_request_allow_private_in_allowlist',
  'http_request_ssl_verification_required',
]);

/** Returns the value that a new cluster of this release shows; undefined if that is not known. */
export function sqlVariableDefault(name: string, release: string): string | undefined {
  // The source has the default of `sql_mode` as a number, and an FE shows it as words.
  if (!isTabledRelease(release) || name === 'sql_mode') return undefined;

  const byDefault = declarationIn('variable', name, release)?.byDefault ?? undefined;
  return byDefault === undefined
    ? undefined
    : (VARIABLES_SET_BY_NEW_CLUSTER.get(name) ?? byDefault);
}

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
  'resource_group',
  'catalog',
  'warehouse',
  'custom_query_id',
  'custom_session_name',
  'performance_schema',
  'profile_log_latency_threshold_ms',
  'range_scan_execution_mode',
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
