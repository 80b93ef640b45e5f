/** Returns the sections of a changelog that are newer than a release, newest first, without the heading of the page. */
export function changelogSince(changelog: string, version: string): string {
  const sections = changelog.split(/^(?=## )/m).slice(1);
  const newer = sections.filter(section => isNewerProgramVersion(/^## (\S+)/.exec(section)?.[1] ?? '', version));
  return newer.join('').trim();
}

/** Compares releases such as 1.10.0 and 1.9.2. */
export function isNewerProgramVersion(one: string, other: string): boolean {
  const numbers = (version: string) => version.split('.').map(Number);
  const [left, right] = [numbers(one), numbers(other)];
  const at = left.findIndex((number, index) => number !== right[index]);
  return at !== -1 && (left[at] ?? 0) > (right[at] ?? 0);
}
