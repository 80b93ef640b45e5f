import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { shell } from './shell.ts';

export type Availability = { readonly ok: true } | { readonly ok: false; readonly why: string };

/**
 * The folder of all labs on this machine. It needs a real disk, because overlays and Docker's data cannot lie on an
 * overlay.
 */
export const labRoot = process.env['LAB_ROOT'] ?? '/var/tmp/starrocks-lab';

/** The programs that a lab needs, by their package in Debian and Ubuntu. */
const PROGRAMS: Readonly<Record<string, string>> = {
  'docker.io': 'dockerd docker',
  git: 'git',
  iproute2: 'ip',
  nftables: 'nft',
  'openssh-client': 'ssh ssh-keygen',
  'openssh-server': 'sshd',
  sudo: 'sudo',
  tini: 'tini-static',
  'util-linux': 'nsenter unshare setpriv flock pivot_root',
};

async function missingPackages(): Promise<string[]> {
  const programs = Object.values(PROGRAMS).flatMap(names => names.split(' '));
  const missing =
    await shell`for p in ${programs}; do type -p $p >/dev/null || echo $p; done`.lines();
  return Object.entries(PROGRAMS).flatMap(([name, own]) =>
    own.split(' ').some(program => missing.includes(program)) ? name : [],
  );
}

/** Checks whether this machine can run a lab. Installs nothing (`.ci/run` does). */
export async function labAvailable(): Promise<Availability> {
  if (process.platform !== 'linux') return no('it needs Linux');
  if (process.getuid?.() !== 0) return no('it needs root');
  const packages = await missingPackages();
  const missing = [
    ...(packages.length > 0 ? [`these packages of Debian or Ubuntu: ${packages.join(' ')}`] : []),
    ...((await shell`docker compose version`.nothrow()).ok ? [] : ["Docker's Compose plugin (v2)"]),
  ];
  if (missing.length > 0) return no(`it needs ${missing.join(', and ')}`);
  const trial = await tryNamespaces();
  return trial === '' ? { ok: true } : no(trial);
}

function no(why: string): Availability {
  return { ok: false, why };
}

/** Tries to make namespaces, a link between them, and an overlay over the root. Returns '' or the kernel's error. */
async function tryNamespaces(): Promise<string> {
  const made = await shell`mkdir -p ${labRoot}`.nothrow();
  if (made.exitCode !== 0) return made.stderr.trim();
  const folder = await mkdtemp(join(labRoot, 'trial-'));
  const trial = `set -e
    test -d /sys/fs/cgroup/devices -o -e /sys/fs/cgroup/cgroup.controllers || { echo 'no cgroups are mounted' >&2; exit 1; }
    ip link add name trial type bridge
    ip link add name trial-1 type veth peer name trial-2
    cd ${folder} && mkdir upper work root
    mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root`;
  const namespaces = [
    '--net',
    '--mount',
    '--uts',
    '--ipc',
    '--pid',
    '--fork',
    '--propagation',
    'private',
  ];
  try {
    const { exitCode, stderr } = await shell`unshare ${namespaces} sh -c ${trial}`.nothrow();
    return exitCode === 0
      ? ''
      : `namespaces, links or overlays are not allowed here: ${stderr.trim()}`;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
