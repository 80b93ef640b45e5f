import { isReservedEnvName } from '../rules/environment.ts';
import type { EnvFile } from './read-env.ts';

export type ContainerEnv = Readonly<Record<string, string>>;

/**
 * Returns the variables that somebody has added for StarRocks itself, such as TZ, with the same value in every file.
 * @param files env files of the FE, or of all BEs, of one machine
 * @param used the keys that the import reads as settings
 */
export function extraContainerEnv(files: readonly EnvFile[], used: ReadonlySet<string>): ContainerEnv {
  const [first] = files;
  return Object.fromEntries(
    Object.entries(first?.values ?? {}).filter(
      ([name, value]) =>
        !used.has(name) && !isReservedEnvName(name) && files.every(({ values }) => values[name] === value),
    ),
  );
}
