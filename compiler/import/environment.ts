import { isReserved } from '../rules/environment.ts';
import { holdsSecret } from '../rules/secret-conf.ts';
import type { EnvFile } from './read-env.ts';

export type Environment = Readonly<Record<string, string>>;

/**
 * Returns the variables that somebody has added for StarRocks itself, such as TZ, with the same value in every file.
 * Secrets stay behind, because cluster.yaml is in git.
 * @param files env files of the FE, or of all BEs, of one machine
 * @param used the keys that the import reads as settings
 */
export function environmentOf(files: readonly EnvFile[], used: ReadonlySet<string>): Environment {
  const [first] = files;
  return Object.fromEntries(
    Object.entries(first?.values ?? {}).filter(
      ([name, value]) =>
        !used.has(name) &&
        !isReserved(name) &&
        !holdsSecret(name, value) &&
        files.every(({ values }) => values[name] === value),
    ),
  );
}

/** Returns the environment that all machines share, or null if there is none, or if one differs. */
export function sharedEnvironment(all: readonly Environment[]): Environment | null {
  const [first = {}] = all;
  const text = JSON.stringify(first);
  return Object.keys(first).length > 0 && all.every(one => JSON.stringify(one) === text) ? first : null;
}
