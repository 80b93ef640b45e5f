/*
 * What each release of StarRocks declares: the settings of fe.conf and be.conf, and the SQL variables.
 *
 * `npm run release-tables` writes settings.yml from the tags. Each name has one line there, which lists the releases that
 * differ from the release before. Most commands need a few names or none, so a line is parsed only when it is asked for.
 */

import { isAtLeast, OLDEST_TESTED_SERIES, seriesOf } from './release-table.ts';
import table from './settings.yml';

export type SettingOwner = 'fe' | 'be' | 'variable';

/** `truth` is a boolean. A list is `text`. */
export type SettingType = 'truth' | 'int16' | 'int32' | 'int64' | 'fraction' | 'text';

export interface Declaration {
  readonly type: SettingType;
  /** Whether a running node accepts a new value under this name. For a variable: whether SET GLOBAL does. */
  readonly isMutable: boolean;
  /** As the node shows it, but with `${STARROCKS_HOME}` for the node's folder. null if the node computes it. */
  readonly byDefault: string | null;
}

/** An entry of a line. A release alone means that it lacks the name. */
export type SettingChange =
  | readonly [since: string]
  | readonly [since: string, type: SettingType, isMutable: boolean, byDefault: string | null];

const parsedLines = new Map<string, readonly unknown[]>();

/** Returns the list after this key; [] if the table has no such line. */
function lineOf<Item>(key: string): readonly Item[] {
  if (!parsedLines.has(key)) {
    const start = /^[\w.]+$/.test(key) ? table.indexOf(`\n${key}: `) : -1;
    const text = table.slice(start + key.length + 3, table.indexOf('\n', start + 1));
    parsedLines.set(key, start < 0 ? [] : JSON.parse(text));
  }
  return parsedLines.get(key) as readonly Item[];
}

/** Returns the releases whose source the table was made from, the oldest first. */
export const tabledReleases = (): readonly string[] => lineOf('releases');

/** Whether the table states the facts of this very release. Any other patch may have other ones. */
export const isTabledRelease = (release: string): boolean => tabledReleases().includes(release);

const nearestReleases = new Map<string, string>();

/** Returns the release itself if it is tabled, or else the patch before it, or else the first one after it. */
export function nearestTabledRelease(release: string): string {
  const known = nearestReleases.get(release);
  if (known !== undefined) return known;

  const ofSeries = tabledReleases().filter(other => seriesOf(other) === seriesOf(release));
  const candidates = ofSeries.length > 0 ? ofSeries : tabledReleases();
  const nearest = candidates.findLast(other => isAtLeast(release, other)) ?? candidates[0] ?? '';
  nearestReleases.set(release, nearest);
  return nearest;
}

function toDeclaration(change: SettingChange | undefined): Declaration | undefined {
  if (change === undefined || change.length === 1) return undefined;

  const [, type, isMutable, byDefault] = change;
  return { type, isMutable, byDefault };
}

/** Returns what the nearest tabled release declares; undefined if it lacks the name. */
export function declarationIn(
  owner: SettingOwner,
  name: string,
  release: string,
): Declaration | undefined {
  const nearest = nearestTabledRelease(release);
  const changes = lineOf<SettingChange>(`${owner}.${name}`);
  return toDeclaration(changes.findLast(([since]) => isAtLeast(nearest, since)));
}

/** Returns every declaration that a name has had in the series that we support, the oldest first. */
export function supportedDeclarations(owner: SettingOwner, name: string): Declaration[] {
  const changes = lineOf<SettingChange>(`${owner}.${name}`);
  const first = changes.findLastIndex(([since]) => isAtLeast(`${OLDEST_TESTED_SERIES}.0`, since));
  return changes.slice(Math.max(first, 0)).flatMap(change => toDeclaration(change) ?? []);
}

const namesByOwner = new Map<SettingOwner, ReadonlySet<string>>();

/** Returns the names that any supported release has. This parses all their lines, in one pass. */
export function supportedNames(owner: SettingOwner): ReadonlySet<string> {
  const known = namesByOwner.get(owner);
  if (known !== undefined) return known;

  const names = new Set<string>();
  const line = new RegExp(String.raw`^${owner}\.(\S+): (.*)`, 'gm');
  for (const [, name = '', text = ''] of table.matchAll(line)) {
    parsedLines.set(`${owner}.${name}`, JSON.parse(text));
    if (isSupportedName(owner, name)) names.add(name);
  }

  namesByOwner.set(owner, names);
  return names;
}

/** Patch releases bring new names, so one that no supported release has may still be right. */
export const isSupportedName = (owner: SettingOwner, name: string): boolean =>
  supportedDeclarations(owner, name).length > 0;
