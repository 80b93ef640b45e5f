import {
  compareReleases,
  isAtLeast,
  type ReleaseSeries,
  seriesOf,
} from '#compiler/releases/release-table.ts';
import type { RunningRelease, Setting } from './running-release.ts';

type NameLists = Readonly<Record<string, readonly string[]>>;
type Defaults = Readonly<Record<string, string>>;
type FeDefault = string | Readonly<Record<string, string | null>>;

/** The JSON files in compiler/releases that running nodes can fill, by name. Their readers there explain the formats. */
export interface Tables {
  readonly 'release-series': readonly ReleaseSeries[];
  readonly 'fe-defaults': Readonly<Record<string, FeDefault>>;
  readonly 'live-settings': {
    readonly fe: NameLists;
    readonly be: Readonly<Record<string, Defaults>>;
    readonly be_double: readonly string[];
  };
  readonly 'conf-names': NameLists;
  readonly 'variable-types': NameLists;
  /** It belongs to one series, so a new release does not change it. */
  readonly 'variable-defaults': Defaults;
}

/** The facts about a release that its nodes do not show. */
export interface Announcement {
  /** Day of the release, ISO 8601. Needed if the release is newer than the table. */
  readonly date?: string | undefined;
  /** Major version of the JDK in the images. Needed for a new series. */
  readonly javaVersion?: number | undefined;
}

/**
 * Returns the tables with this release in them. No other series changes.
 * @throws if the announcement lacks a fact that the tables need
 */
export function withRelease(
  tables: Tables,
  running: RunningRelease,
  announcement: Announcement,
): Tables {
  const allSeries = withNewestPatch(tables['release-series'], running.release, announcement);
  const feDefaults = withFeDefaults(tables, allSeries, running);

  return {
    ...tables,
    'release-series': allSeries,
    'fe-defaults': feDefaults,
    'live-settings': withLiveSettings(tables, feDefaults, running),
    'conf-names': withConfNames(tables, running),
    'variable-types': withVariableTypes(tables, running),
  };
}

function withNewestPatch(
  allSeries: readonly ReleaseSeries[],
  release: string,
  announcement: Announcement,
): readonly ReleaseSeries[] {
  const name = seriesOf(release);
  const known = allSeries.find(series => series.name === name);
  if (known !== undefined && isAtLeast(known.newestPatch, release)) return allSeries;

  const { date = '', javaVersion = known?.javaVersion } = announcement;
  if (!/^\d{4}-\d\d-\d\d$/.test(date))
    throw new Error(`Give the day of ${release}, as in --date 2027-01-31.`);
  if (javaVersion === undefined || !Number.isInteger(javaVersion))
    throw new Error(`Give the JDK in the images of ${name}, as in --java 21.`);
  if (known === undefined && allSeries.some(({ newestPatch }) => isAtLeast(newestPatch, release)))
    throw new Error(
      `${name} is older than the newest series of the table, which does not have it.`,
    );

  const row = { name, newestPatch: release, newestPatchDate: date, maintained: true, javaVersion };
  return known === undefined
    ? [...allSeries, row]
    : allSeries.map(series => (series === known ? row : series));
}

const isSeriesAtLeast = (series: string, lowest: string): boolean =>
  isAtLeast(`${series}.0`, `${lowest}.0`);
const compareSeries = (one: string, other: string): number =>
  compareReleases(`${one}.0`, `${other}.0`);
const byName = <T>(entries: Iterable<readonly [string, T]>): Record<string, T> =>
  Object.fromEntries([...entries].sort(([one], [other]) => (one < other ? -1 : 1)));

/** Returns the default in a series; null if its patches differ. */
function defaultIn(entry: FeDefault, series: string): string | null {
  if (typeof entry === 'string') return entry;

  const changes = Object.keys(entry).sort(compareSeries);
  return (
    entry[changes.findLast(since => isSeriesAtLeast(series, since)) ?? changes[0] ?? ''] ?? null
  );
}

/** A listed default that begins with `*` holds for every path with that ending. */
const isSameDefault = (listed: string, shown: string): boolean =>
  listed.startsWith('*') ? shown.endsWith(listed.slice(1)) : listed === shown;

function withFeDefaults(
  tables: Tables,
  allSeries: readonly ReleaseSeries[],
  { release, fe }: RunningRelease,
): Tables['fe-defaults'] {
  const series = seriesOf(release);
  const isNewSeries = tables['release-series'].every(({ name }) => name !== series);
  const defaults = new Map(Object.entries(tables['fe-defaults']));

  for (const { name, byDefault } of fe) {
    const entry = defaults.get(name);
    const dependsOnMachine = entry === '*';
    if (byDefault === null || dependsOnMachine) continue;

    if (entry === undefined) {
      defaults.set(name, byDefault);
      continue;
    }

    const listed = defaultIn(entry, series);
    const isStillTrue = listed === null ? !isNewSeries : isSameDefault(listed, byDefault);
    if (!isStillTrue)
      defaults.set(name, withDefaultIn(entry, allSeries, series, isNewSeries ? byDefault : null));
  }
  return byName(defaults);
}

/** Returns the entry with another default in one series. It lists only the series that change the default. */
function withDefaultIn(
  entry: FeDefault,
  allSeries: readonly ReleaseSeries[],
  series: string,
  byDefault: string | null,
): FeDefault {
  const values = allSeries.map(
    ({ name }) => [name, name === series ? byDefault : defaultIn(entry, name)] as const,
  );
  return Object.fromEntries(
    values.filter(([, value], position) => value !== values[position - 1]?.[1]),
  );
}

/** The settings that a running node accepts, by series. Each has its default, which is '' for an FE. */
type LiveBySeries = Map<string, Defaults>;

function ungroup(groups: Readonly<Record<string, Defaults>>): LiveBySeries {
  const live: LiveBySeries = new Map();
  for (const [list, settings] of Object.entries(groups))
    for (const series of list.split(' ')) live.set(series, { ...live.get(series), ...settings });
  return live;
}

/** Lists each setting once for all series in which it has the same default, with the largest group first. */
function regroup(live: LiveBySeries): Record<string, Defaults> {
  const allSeries = [...live.keys()].sort(compareSeries);
  const groups = new Map<string, Map<string, string>>();

  for (const settings of live.values())
    for (const [name, byDefault] of Object.entries(settings)) {
      const list = allSeries.filter(series => live.get(series)?.[name] === byDefault).join(' ');
      groups.set(list, (groups.get(list) ?? new Map()).set(name, byDefault));
    }

  const largestFirst = [...groups].sort(([, one], [, other]) => other.size - one.size);
  return Object.fromEntries(largestFirst.map(([list, settings]) => [list, byName(settings)]));
}

/** A series lists only what all its patches agree on. So a further patch can remove settings, but never add one. */
function withLiveIn(groups: Readonly<Record<string, Defaults>>, series: string, mutable: Defaults) {
  const live = ungroup(groups);
  const agreed = Object.entries(live.get(series) ?? mutable).filter(
    ([name, byDefault]) => mutable[name] === byDefault,
  );
  const isUnchanged =
    live.has(series) && agreed.length === Object.keys(live.get(series) ?? {}).length;

  return isUnchanged ? groups : regroup(live.set(series, Object.fromEntries(agreed)));
}

const mapValues = <From, To>(
  record: Readonly<Record<string, From>>,
  change: (value: From) => To,
): Record<string, To> =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(value)]));

const withNames = (names: readonly string[], more: readonly string[]): readonly string[] =>
  more.every(name => names.includes(name)) ? names : [...new Set([...names, ...more])].sort();

function withLiveSettings(
  tables: Tables,
  feDefaults: Tables['fe-defaults'],
  { release, fe, be }: RunningRelease,
): Tables['live-settings'] {
  const live = tables['live-settings'];
  const series = seriesOf(release);
  const withoutDefaults = (names: readonly string[]): Defaults =>
    Object.fromEntries(names.map(name => [name, '']));

  const differsBetweenPatches = ({ name }: Setting): boolean => {
    const isChanged = feDefaults[name] !== tables['fe-defaults'][name];
    return isChanged && defaultIn(feDefaults[name] ?? '', series) === null;
  };
  const mutableInFe = fe.filter(setting => setting.isMutable && !differsBetweenPatches(setting));
  const feGroups = withLiveIn(
    mapValues(live.fe, withoutDefaults),
    series,
    withoutDefaults(mutableInFe.map(({ name }) => name)),
  );
  const withFe = { ...live, fe: mapValues(feGroups, Object.keys) };
  if (be === null) return withFe;

  const mutableInBe = be.filter(({ isMutable }) => isMutable);
  const defaults = Object.fromEntries(
    mutableInBe.map(({ name, byDefault }) => [name, byDefault ?? '']),
  );
  const doubles = mutableInBe.filter(({ type }) => type === 'double').map(({ name }) => name);
  return {
    ...withFe,
    be: withLiveIn(live.be, series, defaults),
    be_double: withNames(live.be_double, doubles),
  };
}

const withAdded = (
  lists: NameLists,
  added: readonly (readonly [list: string, name: string])[],
): NameLists =>
  Object.fromEntries(
    Object.entries(lists).map(([list, names]) => [
      list,
      withNames(
        names,
        added.flatMap(([target, name]) => (target === list ? name : [])),
      ),
    ]),
  );

const BE_LIST_BY_TYPE: Readonly<Record<string, string>> = {
  int16: 'be_int16',
  int32: 'be_int32',
  int64: 'be_int64',
  double: 'be_numbers',
  bool: 'be_truths',
};

/** Returns the variables that no table has. The lists of names leave out those that are also keys of a conf file. */
function newVariables(
  tables: Tables,
  { variables, fe, be }: RunningRelease,
): [name: string, value: string][] {
  const knownNames = new Set([
    ...Object.values(tables['conf-names']).flat(),
    ...Object.keys(tables['fe-defaults']),
    ...Object.keys(tables['variable-defaults']),
    ...[...fe, ...(be ?? [])].map(({ name }) => name),
  ]);
  return [...variables].filter(([name]) => !knownNames.has(name));
}

/** Adds new names only: older releases still have the others, with the types that the lists give them. */
function withConfNames(tables: Tables, running: RunningRelease): NameLists {
  const lists = tables['conf-names'];
  const isNewInFe = (name: string): boolean =>
    !Object.hasOwn(tables['fe-defaults'], name) && !lists['fe']?.includes(name);
  const beNames = new Set(
    Object.entries(lists).flatMap(([list, names]) => (list.startsWith('be_') ? names : [])),
  );

  const newInFe = running.fe.filter(({ name }) => isNewInFe(name));
  const withoutDefault = newInFe
    .filter(({ byDefault }) => byDefault === null)
    .map(({ name }) => name);
  const newInBe = (running.be ?? []).filter(({ name }) => !beNames.has(name));

  return withAdded(lists, [
    ...[...withoutDefault, ...running.feAliases.filter(isNewInFe)].map(
      name => ['fe', name] as const,
    ),
    ...newInFe.filter(({ type }) => type === 'int').map(({ name }) => ['fe_int', name] as const),
    ...newInBe.map(({ name, type }) => [BE_LIST_BY_TYPE[type] ?? 'be_others', name] as const),
    ...newVariables(tables, running).map(([name]) => ['session', name] as const),
  ]);
}

const VARIABLE_FORMS: Readonly<Record<string, RegExp>> = {
  truth: /^(true|false)$/,
  whole: /^-?\d+$/,
  number: /^-?\d+\.\d+$/,
};

const withVariableTypes = (tables: Tables, running: RunningRelease): NameLists =>
  withAdded(
    tables['variable-types'],
    newVariables(tables, running).flatMap(([name, value]) =>
      Object.entries(VARIABLE_FORMS).flatMap(([kind, form]) =>
        form.test(value) ? [[kind, name] as const] : [],
      ),
    ),
  );

/** Returns the settings that are live now, and were in no series before, such as `fe: qe_slow_log_ms`. */
export function newlyLiveSettings(before: Tables, after: Tables): string[] {
  const namesIn = ({ 'live-settings': { fe, be } }: Tables): string[] => [
    ...Object.values(fe).flatMap(names => names.map(name => `fe: ${name}`)),
    ...Object.values(be).flatMap(settings => Object.keys(settings).map(name => `be: ${name}`)),
  ];
  const known = new Set(namesIn(before));
  return [...new Set(namesIn(after))].filter(name => !known.has(name));
}
