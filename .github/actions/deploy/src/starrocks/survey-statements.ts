import { SELF_ADJUSTED } from '#compiler/releases/live-settings.ts';
import type { Settings, StorageDisk, ThinTables, VolumeSeen } from './cluster-seen.ts';
import { sqlName } from './quoting.ts';
import { OWN_DATABASE } from './replicas.ts';
import type { SqlRow } from './rows.ts';

const replicas = "get_json_string(PROPERTIES, '$.replication_num')";

/**
 * Reads the definitions of tables, not their partitions: the leader needs milliseconds for thousands of tables.
 * StarRocks silently leaves out tables on which the user has no right.
 */
export const thinTablesStatement = (limit: number): string =>
  `SELECT TABLE_SCHEMA, TABLE_NAME, ${replicas} AS REPLICAS FROM information_schema.tables_config WHERE ${replicas} IN ('1', '2') AND TABLE_SCHEMA <> '${OWN_DATABASE}' LIMIT ${limit + 1}`;

export const thinTables = (rows: readonly SqlRow[], limit: number): ThinTables => ({
  ...byReplicas(
    rows.slice(0, limit).map(row => [`${row['TABLE_SCHEMA']}.${row['TABLE_NAME']}`, Number(row['REPLICAS'])]),
  ),
  cut: rows.length > limit,
});

/** @param tables with the number of their replicas */
export function byReplicas(tables: readonly (readonly [name: string, replicas: number])[]): Omit<ThinTables, 'cut'> {
  const named = (count: number) => tables.flatMap(([name, replicas]) => (replicas === count ? [name] : [])).sort();
  return { one_replica: named(1), two_replicas: named(2) };
}

/** Only root and db_admin surely have a right on every table and storage volume. */
export const SEES_EVERYTHING = "SELECT is_role_in_session('root'), is_role_in_session('db_admin')";

/** BEs have about a thousand settings each, so only changed ones are read. */
export const beSettingsStatement = (limit: number): string =>
  `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema.be_configs WHERE VALUE <> \`DEFAULT\` LIMIT ${limit}`;

/** @returns settings by BackendId; a BE without any is missing */
export function beSettings(rows: readonly SqlRow[]): Record<string, Settings> {
  const found: Record<string, Record<string, string>> = {};
  for (const row of rows) {
    const { BE_ID: id = '', NAME: name = '', VALUE: value = '' } = row;
    if (!isSame(value, row['DEFAULT'] ?? '') && !SELF_ADJUSTED.be.has(name))
      found[id] = { ...found[id], [name]: value };
  }
  return found;
}

/** The BE prints `1` where its default is written as `1.0`, prints lists without blanks, and fills in its own folder. */
function isSame(value: string, written: string): boolean {
  // StarRocks' common.sh sets that variable.
  const byDefault = written.replace('${UDF_RUNTIME_DIR}', `${HOME}/lib/udf-runtime`);
  return (
    (byDefault !== '' && Number(value) === Number(byDefault)) ||
    value === byDefault.replaceAll(', ', ',') ||
    (byDefault.startsWith(HOME) && value.endsWith(byDefault.slice(HOME.length)))
  );
}

const HOME = '${STARROCKS_HOME}';

/** Digits only, so that no value can leave the quotes. */
export const disksStatement = (backendId: string): string => `SHOW PROC '/backends/${backendId.replace(/\D/g, '')}'`;

export const storageDisks = (rows: readonly SqlRow[]): StorageDisk[] =>
  rows.map(row => ({
    path: row['RootPath'] ?? '',
    state: row['State'] ?? '',
    // A new leader shows each disk as an HDD without a hash, until its BE has reported (seen).
    medium: row['PathHash'] === '0' ? null : (row['StorageMedium'] ?? ''),
    used_percent: Number.parseFloat(row['TotalUsedPct'] ?? ''),
    free: row['AvailCapacity'] ?? '',
    total: row['TotalCapacity'] ?? '',
  }));

export const volumeStatement = (name: string): string => `DESC STORAGE VOLUME ${sqlName(name)}`;

/** @param row of DESC STORAGE VOLUME */
export function storageVolume(row: SqlRow): VolumeSeen {
  const properties = row['Params'] ?? '';
  return { location: row['Location'] ?? '', properties: properties === '' ? {} : JSON.parse(properties) };
}

export const FE_SETTINGS = 'ADMIN SHOW FRONTEND CONFIG';

/** Returns the older names in a row of `FE_SETTINGS`: StarRocks prints `[disable_balance]`. */
export const aliasesIn = (row: SqlRow): string[] => row['AliasNames']?.match(/\w+/g) ?? [];

/** @returns the present name of a setting by each older one */
export const feAliases = (rows: readonly SqlRow[]): Settings =>
  Object.fromEntries(rows.flatMap(row => aliasesIn(row).map(alias => [alias, row['Key'] ?? ''])));

export const feSettings = (rows: readonly SqlRow[]): Settings =>
  Object.fromEntries(rows.map(row => [row['Key'] ?? '', row['Value'] ?? '']));
