import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { copyFile, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { $ } from 'zx';
import { dockerOf } from '../lab/host.ts';
import { startLab } from '../lab/lab.ts';
import { type Kind, unpackedAt } from '../lab/real-images.ts';
import { shell } from '../lab/shell.ts';
import { imageOf } from '../lab/starrocks-images.ts';

export interface Wanted {
  readonly kind: Kind;
  readonly release: string;
  /** A folder with images; null for the official ones. */
  readonly source: string | null;
}

export interface ImageOrigin {
  readonly name: string;
  /** `sha256:…`, as the registry has it; null for an image from a folder. */
  readonly digest: string | null;
}

/** The person's environment says where their engine and their login to a registry are. */
const ownShell = $({ quiet: true, stdio: ['ignore', 'pipe', 'pipe'] });

/**
 * Puts an image where the engines of a lab can link to its files. Throws if the source does not have it.
 * @param folder on the disk of the labs
 */
export async function unpack(
  { kind, release, source }: Wanted,
  folder: string,
): Promise<ImageOrigin> {
  const [name, target] = [imageOf(kind, release), unpackedAt(folder, release, kind)];
  await mkdir(dirname(target), { recursive: true });
  if (source === null) return { name, digest: await fromRegistry(name, target) };
  const given = join(source, release, kind);
  if (existsSync(`${given}.tar`)) await fromFile(`${given}.tar`, target);
  else if (existsSync(given)) await fromFolder(given, target);
  else
    throw new Error(
      `There is neither a file ${given}.tar of \`docker save\`, nor a root file system in ${given}.`,
    );
  return { name, digest: null };
}

/** Uses the Docker Engine of this machine, because the hosts of a lab reach no registry. Returns the image's digest. */
export async function fromRegistry(name: string, target: string): Promise<string> {
  const wasThere = (await ownShell`docker image inspect ${name}`.nothrow()).ok;
  const progress = process.stdout.isTTY ? 'inherit' : 'ignore';
  const pull = await ownShell({
    stdio: ['ignore', progress, 'pipe'],
    nothrow: true,
  })`docker pull ${name}`;
  if (!pull.ok) throw new Error(`Docker could not pull ${name}: ${pull.stderr.trim()}`);
  try {
    await fromEngine(['docker'], name, target);
    const { stdout } =
      await ownShell`docker image inspect --format ${'{{index .RepoDigests 0}}'} ${name}`;
    return stdout.trim().replace(/.*@/, '');
  } finally {
    // The disk of a runner has no room for each image twice.
    if (!wasThere) await ownShell`docker image rm ${name}`;
  }
}

/** Whether its registry has this image. Throws if the registry does not say. */
export function isPublished(name: string): boolean {
  const { status, stderr, error } = spawnSync('docker', ['manifest', 'inspect', name], {
    encoding: 'utf8',
  });
  if (error !== undefined) throw error;
  if (/no such manifest|manifest unknown/.test(stderr)) return false;
  if (status !== 0)
    throw new Error(`The registry does not say whether it has ${name}: ${stderr.trim()}`);
  return true;
}

async function fromFile(file: string, target: string): Promise<void> {
  const lab = await startLab({ hosts: 1, docker: true });
  try {
    const docker = dockerOf(lab.host(0));
    const { stdout } = await ownShell`${docker} load --quiet --input ${file}`;
    const [, name] = /^Loaded image(?: ID)?: (\S+)$/m.exec(stdout) ?? [];
    if (name === undefined) throw new Error(`${file} holds no image: ${stdout}`);
    await fromEngine(docker, name, target);
  } finally {
    await lab.stop();
  }
}

async function fromEngine(docker: readonly string[], name: string, target: string): Promise<void> {
  const { stdout: config } =
    await ownShell`${docker} image inspect --format ${'{{json .Config}}'} ${name}`;
  await writeFile(`${target}.json`, config);
  await mkdir(target);
  const container = (await ownShell`${docker} create ${name} true`).stdout.trim();
  try {
    await ownShell`${docker} export ${container} | tar --extract --numeric-owner --directory ${target}`;
  } finally {
    await ownShell`${docker} rm --volumes ${container}`;
  }
}

async function fromFolder(root: string, target: string): Promise<void> {
  // Links need both folders on one disk.
  if (!(await shell`cp --archive --link ${root}/. ${target}`.nothrow()).ok) {
    await rm(target, { recursive: true, force: true });
    await shell`cp --archive ${root}/. ${target}`;
  }
  await (existsSync(`${root}.json`)
    ? copyFile(`${root}.json`, `${target}.json`)
    : writeFile(`${target}.json`, '{}'));
}
