import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { buildTar } from '../stand-in/image.ts';
import type { Lab } from './lab.ts';
import { shell } from './shell.ts';

const { prometheus, alertmanager, grafana, haproxy, keepalived } =
  schema.properties.images.properties;
const PROGRAM = join(import.meta.dirname, '../stand-in/tool.cjs');

/** Makes the images that a deploy runs for `monitoring` in every engine, with a small program that plays these tools. */
export async function importTools(lab: Pick<Lab, 'importImage'>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-tools-'));
  const file = join(folder, 'image.tar');
  try {
    for (const { default: name } of [prometheus, alertmanager, grafana]) {
      await buildTar(file, ['node', 'sh', 'grep'], async root => {
        await rm(join(root, 'usr/bin/node'));
        // An engine keeps equal layers once, and each must get Node.
        await writeFile(join(root, '.lab-image'), name);
        await copyFile(PROGRAM, join(root, 'tool.cjs'));
      });
      await lab.importImage({
        file,
        name,
        config: { Entrypoint: ['node', '/tool.cjs'] },
        borrowsNode: true,
      });
    }
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** What `importProxies` needs beyond a lab. */
export const PROXY_PROGRAMS: readonly string[] = ['haproxy', 'keepalived', 'busybox'];

/**
 * Makes the images that a deploy runs for `clients` in every engine, with this machine's HAProxy and keepalived. The second
 * one has BusyBox for everything else, as an image of Alpine does.
 */
export async function importProxies(lab: Pick<Lab, 'importImage'>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-proxies-'));
  const file = join(folder, 'image.tar');
  try {
    await buildTar(file, ['haproxy', 'sh', 'cat', 'cksum', 'sleep']);
    await lab.importImage({ file, name: haproxy.default });
    await buildTar(
      file,
      ['keepalived', 'getent', 'busybox'],
      root =>
        shell`for one in $(busybox --list); do [ $one = busybox ] || ln -s busybox ${root}/usr/bin/$one; done`,
    );
    await lab.importImage({ file, name: keepalived.default });
  } finally {
    await rm(folder, { recursive: true });
  }
}
