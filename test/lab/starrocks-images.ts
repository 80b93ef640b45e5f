import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buildImageTar } from '../stand-in/image.ts';
import type { Image, Variables } from './host.ts';
import type { Lab } from './lab.ts';
import { officialNodeConfig } from './official-images.ts';
import { isReal, type Kind, realImage } from './real-images.ts';
import { shell } from './shell.ts';

/** The periods of the stand-in, such as heartbeats, are this much shorter than those of StarRocks. */
export const QUICK: Variables = { STANDIN_SPEED: '6' };

type Engines = Pick<Lab, 'importImage'>;

export const KINDS: readonly Kind[] = ['fe', 'be'];

/** The name that a cluster.yaml without `images` uses. */
export const imageOf = (kind: Kind, version: string): string =>
  `starrocks/${kind}-ubuntu:${version}`;

/**
 * Imports the FE and BE images of a release into every engine of a lab: real ones in a run of `npm run test:real`, and
 * otherwise those of the stand-in.
 *
 * @param env environment of every container of the stand-in, for example `STANDIN_SPEED`
 */
export const importStarRocks = (
  lab: Engines,
  version: string,
  env: Variables = QUICK,
): Promise<void> => (isReal ? importReal(lab, version) : importStandIn(lab, version, env));

export const importStandIn = (lab: Engines, version: string, env: Variables): Promise<void> =>
  importBoth(lab, async (kind, file) => {
    await buildImageTar(kind, file, { version });
    if (kind === 'be') await allowFewFiles(file);
    const config = {
      ...officialNodeConfig(version),
      Env: Object.entries(env).map(([key, value]) => `${key}=${value}`),
    };
    return { file, name: imageOf(kind, version), config, borrowsNode: true };
  });

/** A lab may have fewer open files than a BE accepts by default, and `import` knows that no such BE can run. */
const allowFewFiles = (file: string): Promise<unknown> =>
  shell({
    cwd: dirname(file),
  })`conf=$(tar -tf ${file} | grep 'be/conf/be.conf$') && tar -xf ${file} "$conf" &&
    echo 'min_file_descriptor_number = 1024' >>"$conf" && tar --delete -f ${file} "$conf" && tar -rf ${file} "$conf"`;

const importReal = (lab: Engines, version: string): Promise<void> =>
  importBoth(lab, (kind, file) => linkedRealImage(kind, version, file));

/** Writes the tar file of a real image, whose files an engine then gets as links. */
export async function linkedRealImage(kind: Kind, version: string, file: string): Promise<Image> {
  const [name, { root, config }] = [imageOf(kind, version), realImage(kind, version)];
  // An engine keeps equal layers once, so this empty one has a file with the name of its image.
  await shell({ cwd: dirname(file) })`echo ${name} >.lab-image && tar -cf ${file} .lab-image`;
  return { file, name, config, linksTo: root };
}

/** @param make writes the tar file of an image */
export async function importBoth(
  lab: Engines,
  make: (kind: Kind, file: string) => Promise<Image>,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-images-'));
  try {
    for (const kind of KINDS) await lab.importImage(await make(kind, join(folder, `${kind}.tar`)));
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** Puts the images of two releases into every engine. */
export async function importReleases(
  lab: Lab,
  [first, second]: readonly [string, string],
  env: Variables = QUICK,
): Promise<void> {
  await importStarRocks(lab, first, env);
  await (isReal ? importStarRocks(lab, second) : playRelease(lab, first, second));
}

/** Gives the stand-in's images the name of another release, which is much faster than another import. */
async function playRelease(lab: Lab, imported: string, version: string): Promise<void> {
  const entrypoint = JSON.stringify(officialNodeConfig(version).Entrypoint ?? []);
  const commands = KINDS.map(
    kind => `docker create --name player --entrypoint '' ${imageOf(kind, imported)} true &&
      docker commit --change 'ENTRYPOINT ${entrypoint}' --change 'ENV STANDIN_VERSION=${version}' player ${imageOf(kind, version)} && docker rm player`,
  );
  await Promise.all(
    lab.hosts.map(async host => {
      const { code, stderr } = await host.run(`(${commands.join(' && ')}) >/dev/null`);
      if (code !== 0) throw new Error(`${host.name} cannot play ${version}: ${stderr}`);
    }),
  );
}
