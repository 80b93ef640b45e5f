/** Removes the template's part of a package.json, and keeps what the owner of the repository wrote. */
import { isDeepStrictEqual } from 'node:util';
import type { PackageJson } from './template.ts';

export type StringRecord = Readonly<Record<string, string>>;

export interface ManifestChange {
  /** The package.json as it is now. */
  readonly there: PackageJson;
  /** The package.json of each release of the template. */
  readonly released: readonly PackageJson[];
  /** Commands of the program, for `scripts`. */
  readonly commands: StringRecord;
  /** Tells whether the owner's own files or scripts use a package. */
  readonly uses: (name: string) => boolean;
  /** True if some of the owner's files are code, which Node reads as `type` says. */
  readonly hasCode: boolean;
}

/** The keys that tell Node how to load the code of a folder. */
const MODULE_KEYS = ['type', 'imports'];
export const DEPENDENCY_KEYS = ['dependencies', 'devDependencies', 'optionalDependencies'];
const words = (value: unknown): StringRecord =>
  typeof value === 'object' && value !== null ? (value as StringRecord) : {};

/**
 * Returns the scripts that the owner added or changed. One such as `OLD-COMMAND && ./ours.sh` gets the new command.
 * @param commands the scripts that replace those of the template
 */
export function ownerScripts(
  { scripts }: PackageJson,
  released: readonly PackageJson[],
  commands: StringRecord,
): StringRecord {
  const all = released.flatMap(one => Object.entries(words(one['scripts'])));
  const replaced = all.flatMap(([name, old]) => (name in commands ? [[old, commands[name] ?? ''] as const] : []));
  // The longest first, because `repair` is the beginning of others.
  replaced.sort(([one], [other]) => other.length - one.length);
  const own = Object.entries(words(scripts)).filter(
    ([name, text]) => !all.some(one => isDeepStrictEqual(one, [name, text])),
  );
  return Object.fromEntries(
    own.map(([name, text]) => [name, replaced.reduce((now, [old, to]) => now.replaceAll(old, () => to), text)]),
  );
}

/**
 * Returns the new package.json; null if no script in it is the template's, so that it is the owner's altogether.
 * Everything that its owner added or changed stays.
 */
export function migratedManifest({ there, released, commands, uses, hasCode }: ManifestChange): PackageJson | null {
  const own = ownerScripts(there, released, commands);
  if (Object.keys(own).length === Object.keys(words(there['scripts'])).length) return null;
  const stays = ([key, value]: readonly [string, unknown]): boolean =>
    (MODULE_KEYS.includes(key) && hasCode) || !released.some(one => isDeepStrictEqual(one[key], value));
  const rest = Object.entries(there).filter(([key]) => key !== 'scripts' && !DEPENDENCY_KEYS.includes(key));
  const packages = DEPENDENCY_KEYS.map(key => {
    const all = Object.entries(words(there[key]));
    const kept = all.filter(
      ([name, version]) =>
        uses(name) || !released.some(one => DEPENDENCY_KEYS.some(of => words(one[of])[name] === version)),
    );
    return [key, Object.fromEntries(kept)] as const;
  });
  return {
    private: true,
    engines: { node: '>=20.19' },
    ...Object.fromEntries(rest.filter(stays)),
    scripts: { ...commands, ...own },
    ...Object.fromEntries(packages.filter(([, kept]) => Object.keys(kept).length > 0)),
  };
}
