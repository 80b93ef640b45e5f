import { groupBy } from '../group-by.ts';
import type { RunningSetting } from '../world/running-settings.ts';
import type { SqlConnection } from './client.ts';
import { SHOW_FE_SETTINGS, settingAliasesIn } from './survey-statements.ts';

/** Reads the settings that can change while the FE runs. Only the FE that is asked answers, with its own values. */
export async function readMutableFeSettings(sql: SqlConnection): Promise<RunningSetting[]> {
  return (await sql.query(SHOW_FE_SETTINGS))
    .filter(row => row['IsMutable'] === 'true')
    .map(row => ({ name: row['Key'] ?? '', aliases: settingAliasesIn(row), value: row['Value'] ?? '' }));
}

/** A BE shows this setting under both of its names (config.h). */
const RENAMED_BE_SETTING = {
  name: 'object_storage_request_timeout_ms',
  was: 'starlet_fslib_s3client_request_timeout_ms',
};

/** Every release has it, so that each BE that answers has a row. */
const SETTING_OF_EVERY_BE = 'tablet_max_versions';

/** A global `sql_select_limit` would cut an answer that has no limit of its own. */
const MAX_ROWS = 1_000_000;

/** A BE has hundreds of settings, so the statement reads only the changed ones and those in `names`. */
export function mutableBeSettingsStatement(names: readonly string[]): string {
  const list = [SETTING_OF_EVERY_BE, ...names].map(name => `'${name.replace(/\W/g, '')}'`).join(', ');
  return `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema.be_configs WHERE MUTABLE AND (VALUE <> \`DEFAULT\` OR NAME IN (${list})) LIMIT ${MAX_ROWS}`;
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
  const rows = await sql.query(
    mutableBeSettingsStatement(names.map(name => (name === RENAMED_BE_SETTING.was ? RENAMED_BE_SETTING.name : name))),
  );
  const byId = groupBy(
    rows.filter(row => row['NAME'] !== RENAMED_BE_SETTING.was),
    row => row['BE_ID'] ?? '',
  );
  return new Map(
    [...byId].map(([id, own]) => [
      id,
      own.map(({ NAME: name = '', VALUE: value = '', DEFAULT: byDefault = '' }) => ({
        name,
        aliases: name === RENAMED_BE_SETTING.name ? [RENAMED_BE_SETTING.was] : [],
        value,
        byDefault,
      })),
    ]),
  );
}
