import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { buildTar } from '../stand-in/image.ts';
import type { Lab } from './lab.ts';
import { shell } from './shell.ts';

const { prometheus, alertmanager, grafana, haproxy, keepalived } = schema.properties.images.properties;
const PROGRAM = join(import.meta.dirname, '../stand-in/tool.cjs');

/**
 * Makes the images that a deploy runs for `monitoring` in every engine, from one that is there already.
 * @param base any image with Node, such as the stand-in's `starrocks/fe-ubuntu:3.3.18`
 */
export async function importTools(lab: Lab, base: string): Promise<void> {
  await Promise.all(
    lab.hosts.map(async ({ root }) => {
      const docker = ['docker', '--host', `unix://${root}/run/docker.sock`];
      await shell`${docker} create --name player ${base} true`;
      await shell`${docker} cp ${PROGRAM} player:/tool.cjs`;
      for (const { default: image } of [prometheus, alertmanager, grafana])
        await shell`${docker} commit --change ${'ENTRYPOINT ["node", "/tool.cjs"]'} player ${image}`;
      await shell`${docker} rm player`;
    }),
  );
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
      root => shell`for one in $(busybox --list); do [ $one = busybox ] || ln -s busybox ${root}/usr/bin/$one; done`,
    );
    await lab.importImage({ file, name: keepalived.default });
  } finally {
    await rm(folder, { recursive: true });
  }
}
