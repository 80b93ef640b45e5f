import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { Duplex } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ImageSender } from '#deploy/remote/machine/releases/send-image.ts';
import type { SshConnection } from '#deploy/remote/ssh/connection.ts';

/**
 * A docker whose images are files with a line for each platform. Without `several`, it keeps one platform of each name, as
 * Docker does by default. Those of a registry can be pulled, where there is one.
 */
const DOCKER = `#!/bin/sh
echo "$*" >>"$STORE/told"
for image; do :; done
file=$STORE/$(printf %s "$image" | tr / _)
platform=$(printf %s "$*" | sed -n 's/.*--platform \\([^ ]*\\).*/\\1/p')
case $1 in
  version) cat "$STORE/platform" 2>/dev/null ;;
  image)
    [ "$2" != rm ] || exec rm "$file"
    [ -e "$file" ] || exit 1
    [ -z "$platform" ] || [ -e "$STORE/several" ] || { echo '"--platform" requires API version 1.49' >&2; exit 1; }
    found=$(grep "^$platform" "$file" | head -n 1)
    case "$*" in *Architecture*) echo "$found" ;; *) echo "\${found#* }" ;; esac
    ;;
  pull)
    [ -e "$STORE/registry" ] || { echo 'no route to the registry' >&2; exit 1; }
    found=$(grep "^\${platform:-$(cat "$STORE/own")}" "$STORE/registry") || { echo "no matching manifest for $platform" >&2; exit 1; }
    if [ -e "$STORE/several" ]; then echo "$found" >>"$file"; else echo "$found" >"$file"; fi
    ;;
  save)
    [ ! -e "$STORE/damaged" ] || { echo 'content digest sha256:a: not found' >&2; exit 1; }
    printf '%s\\n' "$file"; grep "^$platform" "$file"
    ;;
  load)
    gzip -d >"$STORE/arrived"
    [ ! -e "$STORE/full" ] || { echo 'no space left on device' >&2; exit 1; }
    sed 1d "$STORE/arrived" >"$STORE/$(basename "$(sed 1q "$STORE/arrived")")"
    [ ! -e "$STORE/nearly-full" ] || echo 'Error unpacking image: no space left on device'
    ;;
esac
`;

const IMAGE = 'starrocks/fe-ubuntu:4.1.8';
let folder: string;

/** Two machines of the cluster with their docker, by the folder of their images. */
const MACHINES = ['there', 'arm'] as const;
type Place = (typeof MACHINES)[number];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-images-'));
  for (const name of ['here', ...MACHINES, 'bin']) mkdirSync(join(folder, name));
  writeFileSync(join(folder, 'bin/docker'), DOCKER, { mode: 0o755 });
  vi.stubEnv('PATH', `${join(folder, 'bin')}${delimiter}${process.env['PATH']}`);
  vi.stubEnv('STORE', join(folder, 'here'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

const AMD = 'linux/amd64 ["sha256:a","sha256:b"]\n';
const ARM = 'linux/arm64 ["sha256:arm"]\n';

const put = (path: string, text = AMD) => writeFileSync(join(folder, path), text);
const told = (where: 'here' | 'there'): string[] =>
  existsSync(join(folder, where, 'told'))
    ? readFileSync(join(folder, where, 'told'), 'utf8')
        .trim()
        .split('\n')
    : [];
const NAME = 'starrocks_fe-ubuntu:4.1.8';

/** A machine whose commands run in this one. */
const connectionTo = (place: Place): SshConnection => ({
  address: place === 'there' ? '10.0.0.1' : '10.0.0.2',
  exec: command =>
    new Promise(resolve => {
      const child = shellOf(place, command);
      let stdout = '';
      child.stdout.on('data', chunk => {
        stdout += chunk;
      });
      child.on('close', code => resolve({ exitCode: code, stdout, stderr: '' }));
    }),
  open: async command => {
    const child = shellOf(place, command);
    const stream = new Duplex({
      read: () => undefined,
      write: (chunk, _, done) => void child.stdin.write(chunk, () => done()),
      final: done => void child.stdin.end(() => done()),
    });
    // An SSH server tells how a command ended before it closes the channel.
    child.on('close', code => {
      stream.emit('exit', code);
      stream.push(null);
      stream.destroy();
    });
    child.stdout.on('data', chunk => stream.push(chunk));
    child.stdin.on('error', () => undefined);
    return { stream, stderr: child.stderr };
  },
  forward: () => Promise.reject(new Error('not needed')),
  close: () => undefined,
});

const shellOf = (place: Place, command: string) =>
  spawn('sh', ['-c', command], { env: { ...process.env, STORE: join(folder, place) } });

const send = (sender = new ImageSender(), place: Place = 'there') =>
  sender.send(IMAGE, { connection: connectionTo(place), useSudo: false, limitSeconds: 20 }).then(
    () => null,
    error => error.problem.message,
  );

test('an image goes to the machine that lacks it, once', async () => {
  put(`here/${NAME}`);
  const sender = new ImageSender();
  expect(await send(sender)).toBeNull();
  expect(readFileSync(join(folder, 'there', NAME), 'utf8')).toBe(AMD);
  expect(await send(sender)).toBeNull();
  expect(told('there').filter(line => line.startsWith('load'))).toHaveLength(1);
  expect(told('here').filter(line => line.startsWith('save'))).toHaveLength(1);
});

test('an image of the same name with other layers is replaced', async () => {
  put(`here/${NAME}`);
  put(`there/${NAME}`, 'linux/amd64 ["sha256:old"]\n');
  expect(await send()).toBeNull();
  expect(readFileSync(join(folder, 'there', NAME), 'utf8')).toContain('sha256:a');
});

test('the runner pulls an image that it lacks before sending it, and reports a failed pull', async () => {
  expect(await send()).toContain('cannot pull it: no route to the registry.');
  expect(told('there').filter(line => line.startsWith('load'))).toEqual([]);
  put('here/registry');
  put('here/own', 'linux/amd64');
  expect(await send()).toBeNull();
});

test("the error quotes Docker's reason if a machine cannot load the sent image", async () => {
  put(`here/${NAME}`);
  put('there/full');
  expect(await send()).toBe(
    `The image ${IMAGE} cannot be sent to 10.0.0.1: no space left on device.`,
  );
});

test('an image that Docker could not unpack is removed, and does not count as sent', async () => {
  put(`here/${NAME}`);
  put('there/nearly-full');
  expect(await send()).toContain('Error unpacking image: no space left on device');
  expect(existsSync(join(folder, 'there', NAME))).toBe(false);
});

test('a failed `docker save` is reported as an error of this computer', async () => {
  put(`here/${NAME}`);
  put('here/damaged');
  expect(await send()).toContain(
    'on the computer that runs this deploy: content digest sha256:a: not found',
  );
});

describe('machines with another CPU architecture than the runner', () => {
  const both = () => {
    put('here/registry', AMD + ARM);
    put('there/platform', 'linux/amd64\n');
    put('arm/platform', 'linux/arm64\n');
  };
  const arrived = (place: Place) => readFileSync(join(folder, place, NAME), 'utf8');

  test.each(['one platform', 'several platforms'])(
    "get the image for their own architecture if the runner's Docker stores %s per image",
    async kept => {
      both();
      put(`here/${NAME}`, ARM);
      if (kept === 'several platforms') put('here/several', '');
      const sender = new ImageSender();
      expect(await Promise.all(MACHINES.map(place => send(sender, place)))).toEqual([null, null]);
      expect([arrived('there'), arrived('arm')]).toEqual([AMD, ARM]);
    },
  );

  test('get an error, and no image, if the image does not exist for their architecture', async () => {
    both();
    put('here/registry', ARM);
    put(`here/${NAME}`, ARM);
    expect(await send()).toBe(
      `The image ${IMAGE} cannot be sent for linux/amd64: the machine that runs this deploy has it for linux/arm64 only, and cannot pull it: no matching manifest for linux/amd64.`,
    );
    expect(existsSync(join(folder, 'there', NAME))).toBe(false);
  });
});
