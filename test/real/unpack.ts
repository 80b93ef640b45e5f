import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { $ } from 'zx';
import { dockerOf } from '../lab/host.ts';
import { startLab } from '../lab/lab.ts';
import { type Kind, unpackedAt } from '../lab/real-images.ts';
import { shell } from '../lab/shell.ts';
import { imageOf, KINDS } from '../lab/starrocks-images.ts';

export interface Wanted {
  readonly kind: Kind;
  readonly release: string;
  /** A folder with images; null for the official ones. */
  readonly source: string | null;
}

/**
 * Puts an image where the engines of a lab can link to its files. Throws if the source does not have it.
 * @param folder on the disk of the labs
 */
export async function unpack({ kind, release, source }: Wanted, folder: string): Promise<void> {
  const target = unpackedAt(folder, release, kind);
  await mkdir(dirname(target), { recursive: true });
  if (source === null) return fromRegistry(imageOf(kind, release), target);
  const given = join(source, release, kind);
  if (existsSync(`${given}.tar`)) return fromFile(`${given}.tar`, target);
  if (existsSync(given)) return fromFolder(given, target);
  throw new Error(`There is neither a file ${given}.tar of \`docker save\`, nor a root file system in ${given}.`);
}

/** Uses the Docker Engine of this machine, because the hosts of a lab reach no registry. */
async function fromRegistry(name: string, target: string): Promise<void> {
  const wasThere = (await shell`docker image inspect ${name}`.nothrow()).ok;
  await $({ stdio: 'inherit' })`docker pull --quiet ${name}`;
  await fromEngine(['docker'], name, target);
  // The disk of a runner has no room for each image twice.
  if (!wasThere) await shell`docker image rm ${name}`;
}

/** Whether the registry has the official images of a release. Throws if it does not say. */
export function isPublished(release: string): boolean {
  for (const kind of KINDS) {
    const { status, stderr, error } = spawnSync('docker', ['manifest', 'inspect', imageOf(kind, release)], {
      encoding: 'utf8',
    });
    if (error !== undefined) throw error;
    if (/no such manifest|manifest unknown/.test(stderr)) return false;
    if (status !== 0)
      throw new Error(`The registry does not say whether it has ${imageOf(kind, release)}: ${stderr.trim()}`);
  }
  return true;
}

async function fromFile(file: string, target: string): Promise<void> {
  const lab = await startLab({ hosts: 1, docker: true });
  try {
    const docker = dockerOf(lab.host(0));
    const { stdout } = await shell`${docker} load --quiet --input ${file}`;
    const [, name] = /^Loaded image(?: ID)?: (\S+)$/m.exec(stdout) ?? [];
    if (name === undefined) throw new Error(`${file} holds no image: ${stdout}`);
    await fromEngine(docker, name, target);
  } finally {
    await lab.stop();
  }
}

async function fromEngine(docker: readonly string[], name: string, target: string): Promise<void> {
  const { stdout: config } = await shell`${docker} image inspect --format ${'{{json .Config}}'} ${name}`;
  await writeFile(`${target}.json`, config);
  await mkdir(target);
  const container = (await shell`${docker} create ${name} true`).stdout.trim();
  try {
    await shell`${docker} export ${container} | tar --extract --numeric-owner --directory ${target}`;
  } finally {
    await shell`${docker} rm ${container}`;
  }
}

async function fromFolder(root: string, target: string): Promise<void> {
  // Links need both folders on one disk.
  if (!(await shell`cp --archive --link ${root}/. ${target}`.nothrow()).ok) {
    await rm(target, { recursive: true, force: true });
    await shell`cp --archive ${root}/. ${target}`;
  }
  await (existsSync(`${root}.json`) ? copyFile(`${root}.json`, `${target}.json`) : writeFile(`${target}.json`, '{}'));
}
