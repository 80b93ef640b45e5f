import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';

/** A key and its value in another tool's file. */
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
  readonly #unusedSettings = new Set<ImportedFileSetting>();
  readonly #notes = new Set<string>();

  /**
   * Records each key of a mapping as not yet imported, and returns them. The entries under a `config` key are recorded
   * one by one, as lines of fe.conf or be.conf.
   */
  enter(place: Place, keys: PlainMapping): ImportedFileSetting[] {
    const record = (name: string, value: unknown, isConfLine: boolean): ImportedFileSetting => {
      const isList = Array.isArray(value) && value.every(item => typeof item === 'string');
      const valueText = typeof value === 'string' ? value.trim() : null;
      const setting = {
        ...place,
        name,
        isConfLine,
        valueText,
        ...(isList && { listItems: value }),
      };

      this.#unusedSettings.add(setting);
      return setting;
    };

    return Object.entries(keys).flatMap(([name, value]) => {
      const holdsConfLines = name === 'config' && (isPlainMapping(value) || value === '');
      if (!holdsConfLines) return [record(name, value, false)];
      return Object.entries(asPlainMapping(value)).map(([confKey, text]) =>
        record(confKey, text, true),
      );
    });
  }

  /**
   * Returns the value of the first setting that has one of the names, and marks it as imported. Later settings with
   * those names are marked too, but only if they have the same value.
   * @param read converts the text; it returns undefined for a value that cluster.yaml cannot take
   */
  take<T>(
    settings: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (text: string) => T | undefined,
  ): T | undefined {
    return this.#takeFirst(settings, names, ({ valueText }) =>
      valueText === null ? undefined : read(valueText),
    );
  }

  /** Like `take`, for a setting that may also be a list. The entries are joined with `;`, as StarRocks writes them. */
  takeList<T>(
    settings: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (text: string) => T | undefined,
  ): T | undefined {
    return this.#takeFirst(settings, names, ({ valueText, listItems }) => {
      const text = valueText ?? listItems?.join(';');
      return text === undefined ? undefined : read(text);
    });
  }

  #takeFirst<T>(
    settings: readonly ImportedFileSetting[],
    names: readonly string[],
    read: (setting: ImportedFileSetting) => T | undefined,
  ): T | undefined {
    const matching = settings.filter(({ name }) => names.includes(name));
    const values = matching.map(read);
    const [first] = values;
    if (first === undefined) return undefined;

    for (const [index, setting] of matching.entries()) {
      const hasSameValue = JSON.stringify(values[index]) === JSON.stringify(first);
      if (hasSameValue) this.#unusedSettings.delete(setting);
    }

    return first;
  }

  note(sentence: string): void {
    this.#notes.add(sentence);
  }

  /** Returns the notes, and the names of all unused keys, but not their values: some are passwords. */
  sentences(): string[] {
    const settingsByPlace = Map.groupBy(
      this.#unusedSettings,
      ({ section, machine }) => `${section}\n${machine}`,
    );
    const places = [...settingsByPlace.values()].map(settings => {
      const names = settings.map(({ name, isConfLine }) => (isConfLine ? `config.${name}` : name));
      return {
        section: settings[0]?.section,
        machine: settings[0]?.machine,
        names: [...new Set(names)].join(', '),
      };
    });

    // Machines with the same unused keys in one section share a sentence.
    const alikePlaces = Map.groupBy(places, ({ section, names }) => `${section}\n${names}`);
    const unusedKeyNotes = [...alikePlaces.values()].map(alike => {
      const machines = alike.flatMap(({ machine }) => machine ?? []);
      const machineList = machines.length === 0 ? '' : ` (${machines.join(', ')})`;
      return `Not imported from ${alike[0]?.section}${machineList}: ${alike[0]?.names}.`;
    });

    return [...this.#notes, ...unusedKeyNotes];
  }
}
