import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** Returns the top of the git repository that has `folder` as a sub-folder; otherwise null. `folder` need not exist yet. */
export function gitTopAbove(folder: string): string | null {
  const start = resolve(folder);

  for (let current = start; ; current = dirname(current)) {
    if (existsSync(join(current, '.git'))) return current === start ? null : current;
    if (dirname(current) === current) return null;
  }
}
