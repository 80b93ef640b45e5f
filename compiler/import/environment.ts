import { isReserved } from '../rules/environment.ts';
import type { EnvFile } from './read-env.ts';

export type Environment = Readonly<Record<string, string>>;

/**
 * Returns the variables that somebody has added for StarRocks itself, such as TZ, with the same value in every file.
 * @param files env files of the FE, or of all BEs, of one machine
 * @param used the keys that the import reads as settings
 */
export function environmentOf(files: readonly EnvFile[], used: ReadonlySet<string>): Environment {
  const [first] = files;
  return Object.fromEntries(
    Object.entries(first?.values ?? {}).filter(
      ([name, value]) => !used.has(name) && !isReserved(name) && files.every(({ values }) => values[name] === value),
    ),
  );
}
