import { beConf, feConf } from '#compiler/emit/conf.ts';
import { refuseKey } from '#compiler/rules/conf.ts';
import { isStorageKey } from '#compiler/rules/shared-data.ts';
import type { Settings } from '../starrocks/cluster-seen.ts';
import { confValues } from '../world/conf-values.ts';

type Lines = Readonly<Record<string, string | number | boolean>>;

/**
 * Returns settings as `fe_conf` or `be_conf` takes them, without those that the compiler writes itself.
 * @returns null for no lines
 */
export function confLines(key: 'fe_conf' | 'be_conf', settings: Settings): Lines | null {
  const written = confValues(key === 'fe_conf' ? feConf({}) : beConf({}), {});
  const lines = Object.entries(settings).filter(([name, value]) => {
    // Upper-case lines are for the shell, and a BE in a container has no log files.
    if (/^[A-Z]/.test(name) || (key === 'be_conf' && name.startsWith('sys_log_'))) return false;
    return refuseKey(name, key) === undefined && !isStorageKey(name) && value !== '' && written.get(name) !== value;
  });
  return lines.length === 0 ? null : Object.fromEntries(lines.map(([name, value]) => [name, typed(value)]));
}

/** Numbers and truth values need no quotes in YAML. */
function typed(value: string): string | number | boolean {
  if (value === 'true' || value === 'false') return value === 'true';
  return /^(0|-?[1-9]\d{0,14})$/.test(value) ? Number(value) : value;
}
