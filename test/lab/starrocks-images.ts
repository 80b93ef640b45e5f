import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildImageTar } from '../stand-in/image.ts';
import type { Variables } from './host.ts';
import type { Lab } from './lab.ts';
import { realImage } from './real-images.ts';

/** The periods of the stand-in, such as heartbeats, are this much shorter than those of StarRocks. */
export const QUICK: Variables = { STANDIN_SPEED: '6' };

/**
 * Imports the FE and BE images of a release into every engine of a lab, under the names that a cluster.yaml without
 * `images` uses: the real ones that the environment names, or else those of the stand-in.
 *
 * @param env environment of every container, for example `STANDIN_SPEED`
 */
export async function importStarRocks(
  lab: Pick<Lab, 'importImage'>,
  version: string,
  env: Variables = QUICK,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-images-'));
  try {
    for (const kind of ['fe', 'be'] as const) {
      const real = realImage(kind, version);
      const file = real ?? join(folder, `${kind}.tar`);
      if (real === undefined) await buildImageTar(kind, file, { version });
      await lab.importImage({ file, name: imageOf(kind, version), env, borrowsNode: real === undefined });
    }
  } finally {
    await rm(folder, { recursive: true });
  }
}

const imageOf = (kind: 'fe' | 'be', version: string): string => `starrocks/${kind}-ubuntu:${version}`;

/**
 * Puts the images of two releases into every engine. Imports real ones; otherwise the stand-in plays the second release
 * too.
 */
export async function importReleases(
  lab: Lab,
  [first, second]: readonly [string, string],
  env: Variables = QUICK,
): Promise<void> {
  await importStarRocks(lab, first, env);
  if (realImage('fe', second) ?? realImage('be', second)) return importStarRocks(lab, second, env);
  await playRelease(lab, first, second);
}

/** Gives the imported images the name of another release, which is much faster than another import. */
async function playRelease(lab: Lab, imported: string, version: string): Promise<void> {
  const commands = (['fe', 'be'] as const).map(
    kind => `docker create --name player ${imageOf(kind, imported)} true &&
      docker commit --change 'ENV STANDIN_VERSION=${version}' player ${imageOf(kind, version)} && docker rm player`,
  );
  await Promise.all(
    lab.hosts.map(async host => {
      const { code, stderr } = await host.run(`(${commands.join(' && ')}) >/dev/null`);
      if (code !== 0) throw new Error(`${host.name} cannot play ${version}: ${stderr}`);
    }),
  );
}
