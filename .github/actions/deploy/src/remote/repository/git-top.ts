import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** Returns the top of the git repository that has `folder` as a sub-folder; otherwise null. `folder` need not exist yet. */
export function gitTopAbove(folder: string): string | null {
  const start = resolve(folder);
  for (let at = start; ; at = dirname(at)) {
    if (existsSync(join(at, '.git'))) return at === start ? null : at;
    if (dirname(at) === at) return null;
  }
}
