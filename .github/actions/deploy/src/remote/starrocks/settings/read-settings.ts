import { DeployError } from '../../../base/error.ts';
import {
  IMAGE_WRITER_SETTING,
  type SettingsOverriddenForUpgrade,
  UPGRADE_SETTING_NAMES,
} from '../../../planner/world/releases/upgrade-overrides.ts';
import type { RunningSetting } from '../../../planner/world/settings/conf-sources.ts';
import type { SqlConnection } from '../session/client.ts';
import { type SqlRow, UNSUPPORTED_RELEASE_HINT } from '../session/rows.ts';
import { formerNamesOfFeSetting, SHOW_FE_SETTINGS } from '../survey-statements.ts';

/** Reads all settings of an FE. Only the FE that is asked answers, with its own values. */
export async function readFeSettings(sql: SqlConnection): Promise<RunningSetting[]> {
  return (await sql.query(SHOW_FE_SETTINGS)).map(row => ({
    name: row['Key'] ?? '',
    aliases: formerNamesOfFeSetting(row),
    value: row['Value'] ?? '',
    ...(row['IsMutable'] !== 'true' && { isImmutable: true }),
  }));
}

/** A BE setting that StarRocks has renamed. A BE shows it under both names (config.h). */
const RENAMED_BE_SETTING = {
  name: 'object_storage_request_timeout_ms',
  was: 'starlet_fslib_s3client_request_timeout_ms',
};

/** A setting that every release has. The query always asks for it, so that each BE that answers returns a row. */
const SETTING_OF_EVERY_BE = 'tablet_max_versions';

/**
 * Returns the query for the BE settings that can change at runtime. A BE has hundreds, so it reads only those that
 * differ from their defaults, and those in `names`.
 */
export function mutableBeSettingsStatement(names: readonly string[]): string {
  const list = [SETTING_OF_EVERY_BE, ...names]
    .map(name => `'${name.replace(/\W/g, '')}'`)
    .join(', ');
  return `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema.be_configs WHERE MUTABLE AND (VALUE <> \`DEFAULT\` OR NAME IN (${list}))`;
}

/**
 * Reads the settings that can change while a BE runs, of all BEs at once.
 * @param names of settings that count even if they have their defaults
 * @returns settings by BackendId
 */
export async function readMutableBeSettings(
  sql: SqlConnection,
  names: readonly string[],
): Promise<ReadonlyMap<string, readonly RunningSetting[]>> {
  const currentNames = names.map(name =>
    name === RENAMED_BE_SETTING.was ? RENAMED_BE_SETTING.name : name,
  );
  const rows = await sql.query(mutableBeSettingsStatement(currentNames));

  const currentRows = rows.filter(row => row['NAME'] !== RENAMED_BE_SETTING.was);
  const rowsById = Map.groupBy(currentRows, row => row['BE_ID'] ?? '');
  return new Map([...rowsById].map(([id, backendRows]) => [id, backendRows.map(parseBeSetting)]));
}

function parseBeSetting({
  NAME: name = '',
  VALUE: value = '',
  DEFAULT: defaultValue = '',
}: SqlRow): RunningSetting {
  const aliases = name === RENAMED_BE_SETTING.name ? [RENAMED_BE_SETTING.was] : [];
  return { name, aliases, value, defaultValue };
}

/** Reads these settings of all BEs that run, and returns each value with its name. */
export async function readBeSettings(
  sql: SqlConnection,
  names: readonly string[],
): Promise<readonly (readonly [name: string, value: string])[]> {
  const list = names.map(name => `'${name.replace(/\W/g, '')}'`).join(', ');
  const rows = await sql.query(
    `SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN (${list})`,
  );
  return rows.map(row => [row['NAME'] ?? '', row['VALUE'] ?? '']);
}

/**
 * Reads the settings that an upgrade changes temporarily, such as tablet balancing. Each FE has its own values.
 * @throws DeployError E_SQL_COLUMNS if a value is missing
 */
export const readUpgradeSettings = async (
  sql: SqlConnection,
): Promise<SettingsOverriddenForUpgrade> =>
  upgradeSettingsIn(
    await readFeSettingsLike(sql, 'tablet_sched%', 'metadata_ignore_unknown_operation_type'),
  );

/** Returns the results of `readUpgradeSettings` and `readLeaderWritesImages`, with one statement. */
export async function readReleaseChangeSettings(sql: SqlConnection): Promise<{
  readonly overrides: SettingsOverriddenForUpgrade;
  readonly leaderWritesImages: boolean | null;
}> {
  const values = new Map((await readFeSettings(sql)).map(({ name, value }) => [name, value]));
  return { overrides: upgradeSettingsIn(values), leaderWritesImages: leaderWritesImagesIn(values) };
}

function upgradeSettingsIn(values: ReadonlyMap<string, string>): SettingsOverriddenForUpgrade {
  const entries = UPGRADE_SETTING_NAMES.map(key => {
    const value = values.get(key);
    if (value === undefined) {
      throw new DeployError({
        code: 'E_SQL_COLUMNS',
        message: `ADMIN SHOW FRONTEND CONFIG does not know ${key}.`,
        hint: UNSUPPORTED_RELEASE_HINT,
      });
    }
    return [key, value] as const;
  });
  return Object.fromEntries(entries) as SettingsOverriddenForUpgrade;
}

/** Reads whether this FE, as the leader, writes each image itself; null if its release lacks that setting. */
export const readLeaderWritesImages = async (sql: SqlConnection): Promise<boolean | null> =>
  leaderWritesImagesIn(await readFeSettingsLike(sql, IMAGE_WRITER_SETTING));

function leaderWritesImagesIn(values: ReadonlyMap<string, string>): boolean | null {
  const value = values.get(IMAGE_WRITER_SETTING);
  return value === undefined ? null : value === 'true';
}

/** Returns the FE settings whose names match one of these patterns, which are constants of this program. */
export async function readFeSettingsLike(
  sql: SqlConnection,
  ...patterns: readonly string[]
): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  for (const pattern of patterns) {
    const rows = await sql.query(`ADMIN SHOW FRONTEND CONFIG LIKE '${pattern}'`);
    for (const { Key: key, Value: value } of rows) {
      if (key !== undefined && value !== undefined) values.set(key, value);
    }
  }
  return values;
}
