import { appendFile, copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { monitoringKinds } from '#compiler/monitoring/service-kinds.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { buildTar } from '../stand-in/image.ts';
import type { Lab } from './lab.ts';
import { OFFICIAL_TOOL_CONFIGS } from './official-images.ts';
import { shell } from './shell.ts';

const images = schema.properties.images.properties;
const PROGRAM = join(import.meta.dirname, '../stand-in/tool.cjs');

/** Adds the users of the official images, and a shell script at the place of this tool's entrypoint. */
async function addEntrypoint(
  root: string,
  kind: keyof typeof OFFICIAL_TOOL_CONFIGS,
  script: string,
): Promise<void> {
  await appendFile(join(root, 'etc/passwd'), 'nobody:x:65534:65534::/:\nhaproxy:x:99:99::/:\n');

  const path = join(root, resolve('/usr/local/bin', OFFICIAL_TOOL_CONFIGS[kind].Entrypoint[0]));
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** Makes the images that a deploy runs for `monitoring` in every engine, with a small program that plays these tools. */
export async function importTools(lab: Pick<Lab, 'importImage'>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-tools-'));
  const file = join(folder, 'image.tar');
  try {
    for (const kind of monitoringKinds) {
      const name = images[kind].default;
      await buildTar(file, ['node', 'sh', 'grep'], async root => {
        await rm(join(root, 'usr/bin/node'));
        // An engine keeps equal layers once, and each must get Node.
        await writeFile(join(root, '.lab-image'), name);
        await copyFile(PROGRAM, join(root, 'tool.cjs'));
        await addEntrypoint(root, kind, 'cd / && exec node /tool.cjs "$@"');
      });
      await lab.importImage({
        file,
        name,
        config: OFFICIAL_TOOL_CONFIGS[kind],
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
    const ofDebian = 'sh cat cksum sleep awk getent timeout sort tr grep'.split(' ');
    await buildTar(file, ['haproxy', ...ofDebian], root =>
      addEntrypoint(root, 'haproxy', 'exec "$@"'),
    );
    await lab.importImage({
      file,
      name: images.haproxy.default,
      config: OFFICIAL_TOOL_CONFIGS.haproxy,
    });

    await buildTar(file, ['keepalived', 'getent', 'busybox'], async root => {
      await shell`for one in $(busybox --list); do [ $one = busybox ] || ln -s busybox ${root}/usr/bin/$one; done`;
      // The official entrypoint would start keepalived with addresses of its own.
      await addEntrypoint(
        root,
        'keepalived',
        'echo Compose must replace this entrypoint. && exit 1',
      );
    });
    await lab.importImage({
      file,
      name: images.keepalived.default,
      config: OFFICIAL_TOOL_CONFIGS.keepalived,
    });
  } finally {
    await rm(folder, { recursive: true });
  }
}
