/**
 * Whether the version `one` is newer than `other`. The parts are compared as numbers, so 1.10.0 is newer than 1.9.2.
 */
export function isNewerProgramVersion(one: string, other: string): boolean {
  const numbers = (version: string) => version.split('.').map(Number);
  const [left, right] = [numbers(one), numbers(other)];
  const at = left.findIndex((number, index) => number !== right[index]);
  return at !== -1 && (left[at] ?? 0) > (right[at] ?? 0);
}
