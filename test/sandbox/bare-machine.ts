import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** What a machine shows that has nothing but Debian and an SSH server. */
const FILES: Readonly<Record<string, string>> = {
  '/etc/os-release': 'ID=debian\nVERSION_ID="13"\n',
  '/etc/fstab': '/dev/sda2 none swap sw 0 0\n',
  '/proc/swaps': 'Filename Type Size Used Priority\n/dev/sda2 partition 2097148 0 -2\n',
  '/proc/sys/vm/swappiness': '60\n',
  '/proc/sys/vm/overcommit_memory': '0\n',
  '/proc/sys/vm/max_map_count': '65530\n',
  '/sys/kernel/mm/transparent_hugepage/enabled': '[always] madvise never\n',
  '/ntp': 'no\n',
};

/** Programs that read or write files of the machine: they take those of the sandbox instead. */
const ELSEWHERE = `#!/bin/sh
# Runs the program of the same name, with paths of the machine that the sandbox plays.
name=\${0##*/}
left=$#
while [ "$left" -gt 0 ]; do
  case $1 in
    /etc/* | /proc/sys/* | /proc/swaps | /sys/kernel/mm/*)
      [ "$name" != tee ] || mkdir -p "$(dirname "$HOME/machine$1")"
      if [ "$name" = tee ] || [ -e "$HOME/machine$1" ]; then set -- "$@" "$HOME/machine$1"; else set -- "$@" "$1"; fi
      ;;
    *) set -- "$@" "$1" ;;
  esac
  shift
  left=$((left - 1))
done
PATH=/usr/bin:/bin
exec "$name" "$@"
`;

const said = (text: string): string =>
  `#!/bin/sh\necho "\${0##*/} $*" >>"$HOME/machine/done"\n${text}\n`;

const PROGRAMS: Readonly<Record<string, string>> = {
  sudo: '#!/bin/sh\n[ "$1" != -n ] || shift\nexec "$@"\n',
  install: said(''),
  'apt-get': said('case $* in *docker.io*) : >"$HOME/machine/docker" ;; esac'),
  swapoff: said('echo Filename >"$HOME/machine/proc/swaps"'),
  'systemd-tmpfiles': said(
    'echo "always [madvise] never" >"$HOME/machine/sys/kernel/mm/transparent_hugepage/enabled"',
  ),
  systemctl: said(': >"$HOME/machine/docker-at-boot"'),
  timedatectl: said('echo yes >"$HOME/machine/ntp"'),
};

/** Harmless programs that a change needs. */
const NEEDED = ['sh', 'mktemp', 'rm', 'tr', 'mkdir', 'dirname'];

/**
 * Makes the folder with the only programs that a change of a sandbox's machine finds. Without these, `doctor --fix` and a
 * first deploy would prepare the machine on which the tests run.
 * @returns the folder, for PATH
 */
export function programsOfChanges(folder: string): string {
  const path = join(folder, 'changes');
  mkdirSync(path);
  symlinkSync('/bin/sh', join(path, 'sh'));
  return path;
}

/** Takes from a sandbox's machine what a new machine lacks. Changes give it to the machine. */
export function makeBare(folder: string, bin: string, changes: string): void {
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o755 });
  };
  for (const [path, text] of Object.entries(FILES)) write(join(folder, 'machine', path), text);
  for (const [name, text] of Object.entries(PROGRAMS)) write(join(changes, name), text);
  for (const name of NEEDED.slice(1)) symlinkSync(join('/usr/bin', name), join(changes, name));
  for (const name of ['tee', 'sed', 'tail']) write(join(changes, name), ELSEWHERE);
  for (const name of ['head', 'awk', 'sed']) write(join(bin, name), ELSEWHERE);
  write(join(bin, 'sudo'), PROGRAMS['sudo'] ?? '');
  write(
    join(bin, 'timedatectl'),
    `#!/bin/sh\ncase $* in *CanNTP*) printf 'CanNTP=yes\\nNTP=%s\\n' "$(cat "$HOME/machine/ntp")" ;; *) cat "$HOME/machine/ntp" ;; esac\n`,
  );
}
