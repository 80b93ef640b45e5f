import { DeployError } from '../error.ts';
import { UPGRADE_SWITCHES, type UpgradeSwitches } from '../world/world.ts';
import type { SqlConnection } from './client.ts';
import { UNSUPPORTED_RELEASE_HINT } from './rows.ts';

/**
 * Reads what this FE allows its tablet scheduler; each FE has its own values, in memory.
 * @throws DeployError E_SQL_COLUMNS if a value is missing
 */
export async function readSwitches(sql: SqlConnection): Promise<UpgradeSwitches> {
  const like = async (name: string) => sql.query(`ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`);
  const rows = [...(await like('tablet_sched%')), ...(await like('metadata_ignore_unknown_operation_type'))];
  const values = new Map(rows.map(row => [row['Key'], row['Value']]));
  const found = UPGRADE_SWITCHES.map(key => {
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
  return Object.fromEntries(found) as UpgradeSwitches;
}
