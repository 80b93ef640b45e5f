import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { buildStandIn } from './build.ts';
import { installClients, installKind, type Kind } from './install.ts';

const needed =
  'bash sh env cat cp mv rm mkdir rmdir ln ls chmod touch date sleep head tail sort tr cut wc basename dirname readlink mktemp id seq true false kill stat timeout find grep sed awk';
const welcome =
  'tee uniq realpath expr printf echo test [ uname hostname df du od dd base64 sha256sum sync chown xargs egrep fgrep tar gzip ps nohup getent setpriv tini-static';

/**
 * Writes a root file system for `docker import FILE NAME:TAG` with what we use of the official image: bash, coreutils,
 * grep, sed, awk, mysql, curl and `/opt/starrocks/<kind>`. Copies everything from this machine, with its libraries and
 * without the network. Throws if a program is missing.
 *
 * Of Node it has only the libraries. Node itself is nine tenths of an image, so a lab shares one file among all engines.
 */
export async function buildImageTar(
  kind: Kind,
  outFile: string,
  options: { readonly version: string },
): Promise<void> {
  const programs = [
    ...needed.split(' '),
    ...welcome.split(' ').filter(name => which(name) !== null),
  ];
  await buildTar(outFile, ['node', ...programs], async root => {
    const bundles = await buildStandIn(join(root, '../bundles'));
    installKind(join(root, 'opt/starrocks'), kind, options.version, bundles);
    installClients(join(root, 'usr/bin'), bundles);
    copyFileSync(join(import.meta.dirname, 'client/java.sh'), join(root, 'usr/bin/java'));
    rmSync(join(root, 'usr/bin/node'));
  });
}

/**
 * Writes a root file system with these programs of this machine in /usr/bin, and with their libraries.
 * @param complete adds more below the root that it gets
 */
export async function buildTar(
  outFile: string,
  programs: readonly string[],
  complete: (root: string) => Promise<unknown> = async () => undefined,
): Promise<void> {
  const work = mkdtempSync(join(tmpdir(), 'stand-in-image-'));
  try {
    const root = join(work, 'root');
    skeleton(root);
    copyPrograms(root, programs);
    await complete(root);
    const metadata = ['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner'];
    execFileSync('tar', [...metadata, '-C', root, '-cf', outFile, '.']);
  } finally {
    rmSync(work, { recursive: true });
  }
}

function skeleton(root: string): void {
  for (const folder of [
    'usr/bin',
    'usr/sbin',
    'usr/lib',
    'usr/lib64',
    'etc',
    'proc',
    'sys',
    'dev',
    'run',
    'tmp',
    'root',
  ]) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  for (const folder of ['bin', 'sbin', 'lib', 'lib64'])
    symlinkSync(`usr/${folder}`, join(root, folder));
  chmodSync(join(root, 'tmp'), 0o1777);
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0:root:/root:/bin/bash\n');
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\n');
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n');
}

function copyPrograms(root: string, names: readonly string[]): void {
  const programs: string[] = [];
  const add = (name: string, path: string): void => {
    const real = realpathSync(path);
    programs.push(real);
    copyFileSync(real, join(root, 'usr/bin', name));
    chmodSync(join(root, 'usr/bin', name), 0o755);
  };
  for (const name of names)
    add(name, name === 'node' ? process.execPath : (which(name) ?? missing(name)));
  const libraries = librariesOf(programs);
  for (const library of [...libraries, ...resolvers(libraries)]) copyLibrary(root, library);
}

function missing(name: string): never {
  throw new Error(`an image of the tests needs ${name}, which is not on this machine's PATH`);
}

function which(name: string): string | null {
  const folders = [
    '/usr/bin',
    '/bin',
    '/usr/sbin',
    '/sbin',
    ...(process.env['PATH'] ?? '').split(':'),
  ];
  return folders.map(folder => join(folder, name)).find(path => existsSync(path)) ?? null;
}

/** Returns the libraries of all these programs. Some are scripts, which have none. */
function librariesOf(paths: readonly string[]): ReadonlySet<string> {
  const { stdout } = spawnSync('ldd', paths, { encoding: 'utf8' });
  return new Set(
    [...stdout.matchAll(/(?:=>\s*|^\s*)(\/\S+)\s+\(0x/gm)].map(([, path = '']) => path),
  );
}

/** The C library loads name resolution at run time, so ldd does not list it. */
function resolvers(libraries: ReadonlySet<string>): readonly string[] {
  const libc = [...libraries].find(library => basename(library).startsWith('libc.so'));
  if (libc === undefined) return [];
  return ['libnss_files.so.2', 'libnss_dns.so.2', 'libresolv.so.2']
    .map(name => join(dirname(libc), name))
    .filter(path => existsSync(path));
}

function copyLibrary(root: string, path: string): void {
  const target = join(root, path);
  mkdirSync(dirname(target), { recursive: true });
  copyFileSync(realpathSync(path), target);
  chmodSync(target, 0o755);

  // This machine may find the library through its ld.so.conf. The image has none, but its loader always searches here.
  const link = join(root, 'usr/lib', basename(path));
  if (lstatSync(link, { throwIfNoEntry: false }) === undefined) symlinkSync(path, link);
}
