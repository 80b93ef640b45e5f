import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';

/** One key and its value in another tool's file. */
export interface ImportedFileSetting {
  /** The part of the file, for the user: `global`, `fe_servers`, `the group be`. */
  readonly section: string;
  /** The machine that the setting is for, or null if it applies to all machines in its part of the file. */
  readonly machine: string | null;
  readonly name: string;
  /** True for a line of fe.conf or be.conf. */
  readonly isConfLine: boolean;
  /** The value as text; null if it is a list or a mapping. */
  readonly valueText: string | null;
  /** The entries of the value, if it is a list of strings. */
  readonly listItems?: readonly string[];
}

type Place = Pick<ImportedFileSetting, 'section' | 'machine'>;

/**
 * Tracks every key of the imported file, and which of them reached cluster.yaml. All values are read through it, so
 * every key that the import does not know or understand is reported to the user.
 */
export class ImportedKeyTracker {
  private readonly unused = new Set<ImportedFileSetting>();
  private readonly notes = new Set<string>();

  /**
   * Records each key of a mapping as not yet imported, and returns them. The entries under a `config` key are recorded
   * one by one, as lines of fe.conf or be.conf.
   */
  enter(place: Place, keys: PlainMapping): ImportedFileSetting[] {
    const given = (name: string, value: unknown, isConfLine: boolean): ImportedFileSetting => {
      const isList = Array.isArray(value) && value.every(item => typeof item === 'string');
      const text = typeof value === 'string' ? value.trim() : null;
      const one = { ...place, name, isConfLine, valueText: text, ...(isList && { listItems: value }) };
      this.unused.add(one);
      return one;
    };
    return Object.entries(keys).flatMap(([name, value]) => {
      if (name !== 'config' || (!isPlainMapping(value) && value !== '')) return [given(name, value, false)];
      return Object.entries(asPlainMapping(value)).map(([line, text]) => given(line, text, true));
    });
  }

  /**
   * Returns the value of the first setting that has one of the names, and marks it as imported. Later settings with
   * those names are marked too, but only if they have the same value.
   * @param read converts the text; it returns undefined for a value that cluster.yaml cannot take
   */
  take<T>(
    from: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (text: string) => T | undefined,
  ): T | undefined {
    return this.first(from, names, ({ valueText }) => (valueText === null ? undefined : read(valueText)));
  }

  /** Like `take`, for a setting that may also be a list. The entries are joined with `;`, as StarRocks writes them. */
  takeList<T>(
    from: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (text: string) => T | undefined,
  ): T | undefined {
    return this.first(from, names, ({ valueText, listItems }) => {
      const all = valueText ?? listItems?.join(';');
      return all === undefined ? undefined : read(all);
    });
  }

  private first<T>(
    from: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (one: ImportedFileSetting) => T | undefined,
  ): T | undefined {
    const found = from.filter(({ name }) => names.includes(name));
    const values = found.map(read);
    const [first] = values;
    if (first === undefined) return undefined;
    for (const [index, one] of found.entries())
      if (JSON.stringify(values[index]) === JSON.stringify(first)) this.unused.delete(one);
    return first;
  }

  note(sentence: string): void {
    this.notes.add(sentence);
  }

  /** Returns the notes, and the names of all unused keys, but not their values: some are passwords. */
  sentences(): string[] {
    const places = [...groupByKey(this.unused, ({ section, machine }) => `${section}\n${machine}`).values()].map(
      all => ({
        part: all[0]?.section,
        machine: all[0]?.machine ?? [],
        names: [...new Set(all.map(({ name, isConfLine }) => (isConfLine ? `config.${name}` : name)))].join(', '),
      }),
    );
    const alike = [...groupByKey(places, ({ part, names }) => `${part}\n${names}`).values()].map(all => {
      const machines = all.flatMap(({ machine }) => machine);
      return `Not imported from ${all[0]?.part}${machines.length === 0 ? '' : ` (${machines.join(', ')})`}: ${all[0]?.names}.`;
    });
    return [...this.notes, ...alike];
  }
}

/** `Map.groupBy`, which Node 20 lacks. */
export function groupByKey<T>(all: Iterable<T>, keyOf: (one: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const one of all) {
    const group = groups.get(keyOf(one)) ?? [];
    group.push(one);
    groups.set(keyOf(one), group);
  }
  return groups;
}
