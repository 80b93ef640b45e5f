import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { SETTINGS_NODES_CHANGE_THEMSELVES } from '#compiler/releases/live-settings.ts';
import { sqlName } from './quoting.ts';
import type { SqlRow } from './rows.ts';
import type { LowReplicaTables, SettingValues, StorageDisk, StorageVolumeDescription } from './survey-types.ts';

const REPLICAS_EXPRESSION = "get_json_string(PROPERTIES, '$.replication_num')";

/**
 * Returns the query for tables with one or two replicas. It reads table definitions and not partitions, so it takes
 * milliseconds for thousands of tables. StarRocks silently leaves out tables on which the user has no right.
 */
export const lowReplicaTablesStatement = (limit: number): string =>
  `SELECT TABLE_SCHEMA, TABLE_NAME, ${REPLICAS_EXPRESSION} AS REPLICAS FROM information_schema.tables_config WHERE ${REPLICAS_EXPRESSION} IN ('1', '2') AND TABLE_SCHEMA <> '${STATISTICS_DATABASE}' LIMIT ${limit + 1}`;

export const parseLowReplicaTables = (rows: readonly SqlRow[], limit: number): LowReplicaTables => ({
  ...groupTablesByReplicaCount(
    rows.slice(0, limit).map(row => [`${row['TABLE_SCHEMA']}.${row['TABLE_NAME']}`, Number(row['REPLICAS'])]),
  ),
  is_truncated: rows.length > limit,
});

/** Sorts table names into those with one replica and those with two. @param tables each name with its replica count */
export function groupTablesByReplicaCount(
  tables: readonly (readonly [name: string, replicas: number])[],
): Omit<LowReplicaTables, 'is_truncated'> {
  const named = (count: number) => tables.flatMap(([name, replicas]) => (replicas === count ? [name] : [])).sort();
  return { one_replica: named(1), two_replicas: named(2) };
}

/** Asks whether the user has the role root or db_admin. Only these are sure to see every table and storage volume. */
export const HAS_ADMIN_ROLE_SQL = "SELECT is_role_in_session('root'), is_role_in_session('db_admin')";

/** Returns the query for the BE settings that differ from their defaults. Each BE has about a thousand in all. */
export const changedBeSettingsStatement = (limit: number): string =>
  `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema.be_configs WHERE VALUE <> \`DEFAULT\` LIMIT ${limit}`;

/** Parses the result of `changedBeSettingsStatement`. @returns settings by BackendId; a BE without any is missing */
export function parseChangedBeSettings(rows: readonly SqlRow[]): Record<string, SettingValues> {
  const found: Record<string, Record<string, string>> = {};
  for (const row of rows) {
    const { BE_ID: id = '', NAME: name = '', VALUE: value = '' } = row;
    if (!isDefaultValue(value, row['DEFAULT'] ?? '') && !SETTINGS_NODES_CHANGE_THEMSELVES.be.has(name))
      found[id] = { ...found[id], [name]: value };
  }
  return found;
}

/**
 * Whether a BE setting has its default. The texts may differ: the BE prints `1` for a default of `1.0`, prints lists
 * without blanks, and expands variables for its own folder.
 */
function isDefaultValue(value: string, written: string): boolean {
  // Expand UDF_RUNTIME_DIR in the default as StarRocks' common.sh does.
  const byDefault = written.replace('${UDF_RUNTIME_DIR}', `${HOME}/lib/udf-runtime`);
  return (
    (value !== '' && byDefault !== '' && Number(value) === Number(byDefault)) ||
    value === byDefault.replaceAll(', ', ',') ||
    (byDefault.startsWith(HOME) && value.endsWith(byDefault.slice(HOME.length)))
  );
}

const HOME = '${STARROCKS_HOME}';

/** Returns the statement that lists a BE's disks. Only the id's digits are used, which prevents SQL injection. */
export const showBackendDisksStatement = (backendId: string): string =>
  `SHOW PROC '/backends/${backendId.replace(/\D/g, '')}'`;

export const parseStorageDisks = (rows: readonly SqlRow[]): StorageDisk[] =>
  rows.map(row => ({
    path: row['RootPath'] ?? '',
    state: row['State'] ?? '',
    // A new leader shows each disk as an HDD without a hash, until its BE has reported (seen).
    medium: row['PathHash'] === '0' ? null : (row['StorageMedium'] ?? ''),
    used_percent: Number.parseFloat(row['TotalUsedPct'] ?? ''),
    free: row['AvailCapacity'] ?? '',
    total: row['TotalCapacity'] ?? '',
  }));

export const describeVolumeStatement = (name: string): string => `DESC STORAGE VOLUME ${sqlName(name)}`;

/** Parses a storage volume's location and properties from its row of DESC STORAGE VOLUME. */
export function parseStorageVolume(row: SqlRow): StorageVolumeDescription {
  const properties = row['Params'] ?? '';
  return { location: row['Location'] ?? '', properties: properties === '' ? {} : JSON.parse(properties) };
}

export const SHOW_FE_SETTINGS = 'ADMIN SHOW FRONTEND CONFIG';

/** Returns the former names of an FE setting, from its row of ADMIN SHOW FRONTEND CONFIG (`[disable_balance]`). */
export const formerNamesOfFeSetting = (row: SqlRow): string[] => row['AliasNames']?.match(/\w+/g) ?? [];

/** Parses ADMIN SHOW FRONTEND CONFIG into a map from each former name of a setting to its current name. */
export const parseFeSettingAliases = (rows: readonly SqlRow[]): SettingValues =>
  Object.fromEntries(rows.flatMap(row => formerNamesOfFeSetting(row).map(alias => [alias, row['Key'] ?? ''])));

export const parseFeSettings = (rows: readonly SqlRow[]): SettingValues =>
  Object.fromEntries(rows.map(row => [row['Key'] ?? '', row['Value'] ?? '']));
