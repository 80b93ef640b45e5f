import { isAtLeast, seriesOf } from './compare.ts';
import defaults from './fe-defaults.json' with { type: 'json' };
import { RELEASE_SERIES } from './release-table.ts';

/**
 * The default of each key of fe.conf, as ADMIN SHOW FRONTEND CONFIG prints it (from Config.java of 2.5 to 3.5, and
 * running FEs of 4.1 and 4.2). If a default has changed, the entry is an object keyed by the minor versions that
 * changed it. `*` stands for the FE's own folder, or for a value that the FE derives from its machine.
 */
const FE_DEFAULTS: Readonly<Record<string, string | Readonly<Record<string, string>>>> = defaults;

export const FE_CONF_KEYS: readonly string[] = Object.keys(FE_DEFAULTS);

const entryOf = (name: string) => (Object.hasOwn(FE_DEFAULTS, name) ? FE_DEFAULTS[name] : undefined);

/** Returns the defaults that a key has had in any series; none for a key that is not known. */
export function feDefaultsOfAllSeries(name: string): string[] {
  const known = entryOf(name) ?? {};
  return typeof known === 'string' ? [known] : Object.values(known);
}

/** Whether an FE derives the default of this key from its machine. */
export const isFeDefaultMachineDependent = (name: string): boolean => entryOf(name) === '*';

/** The only series whose defaults were not checked: a default that is new in 4.1 may already be new in 4.0. */
const UNVERIFIED_SERIES = '4.0';

/**
 * Tells whether the value is the default of an FE of this release.
 * @returns null if that is not known: the key or the release is too new, or the FE derives the value from its machine
 */
export function isFeDefault(name: string, value: string, release: string): boolean | null {
  const byDefault = defaultOf(name, release);
  return byDefault === null ? null : matches(value, byDefault);
}

/**
 * Returns the default as ADMIN SHOW FRONTEND CONFIG prints it; null if it is not known, or derived from the machine.
 */
export function feDefault(name: string, release: string): string | null {
  const byDefault = defaultOf(name, release);
  return byDefault?.startsWith('*') ? null : byDefault;
}

function defaultOf(name: string, release: string): string | null {
  const known = entryOf(name);
  if (known === undefined || known === '*') return null;
  if (typeof known === 'string') return known;
  const changes = RELEASE_SERIES.filter(series => known[series.name] !== undefined);
  const last = changes.findLast(({ name: since }) => isAtLeast(release, `${since}.0`)) ?? changes[0];
  const next = last === undefined ? undefined : changes[changes.indexOf(last) + 1];
  if (seriesOf(release) === UNVERIFIED_SERIES && next?.name === '4.1') return null;
  return last === undefined ? null : (known[last.name] ?? '');
}

function matches(value: string, byDefault: string): boolean {
  if (byDefault.startsWith('*')) return value.endsWith(byDefault.slice(1));
  // An FE prints an unset string setting as `null`, so that word matches an empty default.
  return value === byDefault || (byDefault === '' && value === 'null');
}
