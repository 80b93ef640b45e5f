import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';

/**
 * Options that the tools of CentOS 7 have, the oldest that the manual allows: the short ones in a word, then the others.
 * Add an option only if that release's manual page has it.
 */
const OPTIONS: Readonly<Record<string, string>> = {
  base64: 'dw',
  chmod: 'R --reference',
  chown: 'hR --reference',
  comm: '123',
  cp: 'afpRrT --reflink',
  date: 'dru',
  df: 'aikP',
  du: 'ksx',
  find: `HL -exec -links -lname -maxdepth -mindepth -mtime -name -newer -newermt -o -path -perm -print -print0 -printf -prune
    -quit -samefile -size -type -uid`,
  flock: 'nsw',
  grep: 'aABcEeFfhilmoqsvx --line-buffered',
  head: 'cn',
  mkdir: 'mp',
  mktemp: 'd',
  mv: 'fntT',
  readlink: 'efm',
  rm: 'fr',
  sed: 'Eein',
  sha256sum: 'c --quiet --status --strict',
  sort: 'knorsTtuz',
  stat: 'cfL',
  sync: '',
  tail: 'cn',
  tar: 'cCfpSTx --acls --no-recursion --null --numeric-owner --selinux --xattrs --xattrs-include',
  touch: 'cdhr',
  tr: 'cds',
  wc: 'cl',
};

/** The words after `-exec` belong to another program, and a negative number is a value. */
function wrapper(name: string, options: string): string {
  const [letters = '', ...words] = options.split(/\s+/);
  const known = ['-[0-9]*', ...words.flatMap(word => [word, `${word}=*`])].join(' | ');
  return `#!/bin/dash
for word; do
  case $word in
    -- | -exec) break ;;
    ${known}) ;;
    -*[!${letters}0-9]*) echo "${name}: invalid option -- '$word'" >&2; exit 1 ;;
  esac
done
${name === 'sync' ? '[ $# -eq 0 ] || echo "sync: ignoring all arguments" >&2' : `exec /usr/bin/${name} "$@"`}
`;
}

/** Stands before the machine's own commands, and refuses each option that is not known to be as old as CentOS 7. */
export const oldestTools = mkdtempSync(join(tmpdir(), 'oldest-tools-'));
afterAll(() => rmSync(oldestTools, { recursive: true }));

chmodSync(oldestTools, 0o755);
for (const [name, options] of Object.entries(OPTIONS))
  writeFileSync(join(oldestTools, name), wrapper(name, options), { mode: 0o755 });
