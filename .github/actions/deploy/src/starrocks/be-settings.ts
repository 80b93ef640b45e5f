import { type FeQueryOptions, type MachineRoute, queryFeOrNull } from './cluster-state.ts';

/**
 * Reads settings of all BEs that run.
 * @param names lower-case letters and `_`
 * @returns the values with their names; [] if they cannot be read
 */
export async function observeBeSettings(
  ask: MachineRoute,
  names: readonly string[],
  options: FeQueryOptions,
): Promise<readonly (readonly [name: string, value: string])[]> {
  const list = names.map(name => `'${name.replace(/\W/g, '')}'`).join(', ');
  const rows = await queryFeOrNull(ask, options, sql =>
    sql.query(`SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN (${list})`),
  );
  return (rows ?? []).map(row => [row['NAME'] ?? '', row['VALUE'] ?? '']);
}
