/** Removes the template's part of a package.json, and keeps what the owner of the repository wrote. */
import { isDeepStrictEqual } from 'node:util';
import type { Manifest } from './template.ts';

export type Words = Readonly<Record<string, string>>;

export interface ManifestChange {
  /** The package.json as it is now. */
  readonly there: Manifest;
  /** The package.json of each release of the template. */
  readonly released: readonly Manifest[];
  /** Commands of the program, for `scripts`. */
  readonly commands: Words;
  /** Tells whether the owner's own files or scripts use a package. */
  readonly uses: (name: string) => boolean;
  /** True if some of the owner's files are code, which Node reads as `type` says. */
  readonly hasCode: boolean;
}

/** The keys that tell Node how to load the code of a folder. */
const READING = ['type', 'imports'];
export const PACKAGES = ['dependencies', 'devDependencies', 'optionalDependencies'];
const words = (value: unknown): Words => (typeof value === 'object' && value !== null ? (value as Words) : {});

/**
 * Returns the scripts that the owner added or changed. One such as `OLD-COMMAND && ./ours.sh` gets the new command.
 * @param commands the scripts that replace those of the template
 */
export function ownScripts({ scripts }: Manifest, released: readonly Manifest[], commands: Words): Words {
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
export function ownManifest({ there, released, commands, uses, hasCode }: ManifestChange): Manifest | null {
  const own = ownScripts(there, released, commands);
  if (Object.keys(own).length === Object.keys(words(there['scripts'])).length) return null;
  const stays = ([key, value]: readonly [string, unknown]): boolean =>
    (READING.includes(key) && hasCode) || !released.some(one => isDeepStrictEqual(one[key], value));
  const rest = Object.entries(there).filter(([key]) => key !== 'scripts' && !PACKAGES.includes(key));
  const packages = PACKAGES.map(key => {
    const all = Object.entries(words(there[key]));
    const kept = all.filter(
      ([name, version]) => uses(name) || !released.some(one => PACKAGES.some(of => words(one[of])[name] === version)),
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
