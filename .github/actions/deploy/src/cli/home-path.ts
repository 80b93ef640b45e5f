import { homedir } from 'node:os';
import { join, sep } from 'node:path';

/** Expands a leading `~`. cmd and PowerShell leave that to the program, and so does bash in `--identity=~/key`. */
export const expandHome = (path: string): string =>
  path === '~' || path.startsWith('~/') || path.startsWith(`~${sep}`)
    ? join(homedir(), path.slice(1))
    : path;
