/* Sizes in bytes. Every unit is a power of 1024, as in cluster.yaml, StarRocks, the JVM and `df -h`. */

export const kibibyte = 2 ** 10;
export const mebibyte = 2 ** 20;
export const gibibyte = 2 ** 30;

const PREFIXES: readonly string[] = ['', 'K', 'M', 'G', 'T', 'P'];

/** Returns the bytes of one `G`, `g`, `GB` or `GiB`; 1 for `B` or no unit, and NaN for any other text. */
export function bytesPerUnit(unit: string): number {
  const power = PREFIXES.indexOf(unit.toUpperCase().replace(/I?B$/, ''));
  return power < 0 ? Number.NaN : kibibyte ** power;
}

/**
 * Returns a size for a message, such as `512 MiB` or `4.9 GiB`.
 * It rounds down, so that a disk just below a limit does not seem to have reached that limit.
 */
export function formatBytes(bytes: number): string {
  const prefix = PREFIXES.findLast(candidate => bytes >= bytesPerUnit(candidate)) ?? '';
  const amount = Math.floor((10 * bytes) / bytesPerUnit(prefix)) / 10;
  return prefix === '' ? `${Math.floor(bytes)} B` : `${amount} ${prefix}iB`;
}
