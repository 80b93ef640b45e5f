import { SETTINGS_NODES_CHANGE_THEMSELVES } from '#compiler/releases/live-settings.ts';
import { sqlName } from '../../base/sql-name.ts';
import type { SqlRow } from './session/rows.ts';
import type { SettingValues, StorageDisk, StorageVolumeDescription } from './survey-types.ts';

/** Asks whether the user has the role root or db_admin. Only these are sure to see every storage volume. */
export const HAS_ADMIN_ROLE_SQL =
  "SELECT is_role_in_session('root'), is_role_in_session('db_admin')";

/** Returns the query for the BE settings that differ from their defaults. Each BE has about a thousand in all. */
export const changedBeSettingsStatement = (limit: number): string =>
  `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema.be_configs WHERE VALUE <> \`DEFAULT\` LIMIT ${limit}`;

/** Parses the result of `changedBeSettingsStatement`. @returns settings by BackendId; a BE without any is missing */
export function parseChangedBeSettings(rows: readonly SqlRow[]): Record<string, SettingValues> {
  const settingsById: Record<string, Record<string, string>> = {};
  for (const row of rows) {
    const { BE_ID: id = '', NAME: name = '', VALUE: value = '' } = row;
    if (
      !isDefaultValue(value, row['DEFAULT'] ?? '') &&
      !SETTINGS_NODES_CHANGE_THEMSELVES.be.has(name)
    )
      settingsById[id] = { ...settingsById[id], [name]: value };
  }
  return settingsById;
}

/**
 * Whether a BE setting has its default. The texts may differ: the BE prints `1` for a default of `1.0`, prints lists
 * without spaces, and expands variables for its own folder.
 */
function isDefaultValue(value: string, written: string): boolean {
  // Expand UDF_RUNTIME_DIR in the default as StarRocks' common.sh does.
  const byDefault = written.replace('${UDF_RUNTIME_DIR}', `${HOME}/lib/udf-runtime`);

  const isSameNumber = value !== '' && byDefault !== '' && Number(value) === Number(byDefault);
  const isSameText = value === byDefault.replaceAll(', ', ',');
  const isSamePathInHome =
    byDefault.startsWith(HOME) && value.endsWith(byDefault.slice(HOME.length));
  return isSameNumber || isSameText || isSamePathInHome;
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

export const describeVolumeStatement = (name: string): string =>
  `DESC STORAGE VOLUME ${sqlName(name)}`;

/** Parses a storage volume's location and properties from its row of DESC STORAGE VOLUME. */
export function parseStorageVolume(row: SqlRow): StorageVolumeDescription {
  const properties = row['Params'] ?? '';
  return {
    location: row['Location'] ?? '',
    properties: properties === '' ? {} : JSON.parse(properties),
  };
}

export const SHOW_FE_SETTINGS = 'ADMIN SHOW FRONTEND CONFIG';

/** Returns the former names of an FE setting, from its row of ADMIN SHOW FRONTEND CONFIG (`[disable_balance]`). */
export const formerNamesOfFeSetting = (row: SqlRow): string[] =>
  row['AliasNames']?.match(/\w+/g) ?? [];

/** Parses ADMIN SHOW FRONTEND CONFIG into a map from each former name of a setting to its current name. */
export const parseFeSettingAliases = (rows: readonly SqlRow[]): SettingValues =>
  Object.fromEntries(
    rows.flatMap(row => formerNamesOfFeSetting(row).map(alias => [alias, row['Key'] ?? ''])),
  );

export const parseFeSettings = (rows: readonly SqlRow[]): SettingValues =>
  Object.fromEntries(rows.map(row => [row['Key'] ?? '', row['Value'] ?? '']));

/** The zone of the FE's JVM. It is the default of `time_zone`, and the zone of tasks and of the expiry of partitions. */
export const SELECT_SYSTEM_TIME_ZONE = 'SELECT @@system_time_zone';
