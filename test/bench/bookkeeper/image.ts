import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import type { Lab } from '../../lab/lab.ts';
import { shell } from '../../lab/shell.ts';
import { imageOf, importBoth, linkedRealImage } from '../../lab/starrocks-images.ts';
import { buildImageTar } from '../../stand-in/image.ts';

const PROGRAM = './opt/starrocks/be/lib/starrocks-be.cjs';

/** Imports the real FE, and the stand-in's BE image with the bookkeeper as its program. */
export const importBookkeepers = (lab: Lab, version: string): Promise<void> =>
  importBoth(lab, async (kind, file) => {
    if (kind === 'fe') return linkedRealImage(kind, version, file);
    const cwd = dirname(file);
    await buildImageTar(kind, file, { version });
    await build({
      entryPoints: [join(import.meta.dirname, 'main.ts')],
      outfile: join(cwd, PROGRAM),
      bundle: true,
      platform: 'node',
    });
    await shell({ cwd })`tar --delete -f ${file} ${PROGRAM} && tar -rf ${file} ${PROGRAM}`;
    return { file, name: imageOf(kind, version), borrowsNode: true };
  });
