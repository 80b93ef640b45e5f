import { renderBeConf, renderFeConf } from '#compiler/emit/conf.ts';
import { confKeyRefusal } from '#compiler/rules/conf.ts';
import { isStorageKey } from '#compiler/rules/shared-data.ts';
import type { SettingValues } from '../starrocks/cluster-seen.ts';
import { parseCompiledConf } from '../world/conf-values.ts';

type ConfEntries = Readonly<Record<string, string | number | boolean>>;

/**
 * Returns settings as `fe_conf` or `be_conf` takes them, without those that the compiler writes itself.
 * @returns null for no lines
 */
export function importedConf(key: 'fe_conf' | 'be_conf', settings: SettingValues): ConfEntries | null {
  const written = parseCompiledConf(key === 'fe_conf' ? renderFeConf({}) : renderBeConf({}), {});
  const lines = Object.entries(settings).filter(([name, value]) => {
    // Upper-case lines are for the shell, and a BE in a container has no log files.
    if (/^[A-Z]/.test(name) || (key === 'be_conf' && name.startsWith('sys_log_'))) return false;
    return (
      confKeyRefusal(name, key) === undefined && !isStorageKey(name) && value !== '' && written.get(name) !== value
    );
  });
  return lines.length === 0 ? null : Object.fromEntries(lines.map(([name, value]) => [name, typedValue(value)]));
}

/** Numbers and truth values need no quotes in YAML. */
function typedValue(value: string): string | number | boolean {
  if (value === 'true' || value === 'false') return value === 'true';
  return /^(0|-?[1-9]\d{0,14})$/.test(value) ? Number(value) : value;
}
