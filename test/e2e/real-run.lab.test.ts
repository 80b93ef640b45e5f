import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { dockerOf } from '../lab/host.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { runConfined } from '../real/confined-run.ts';
import { fromRegistry, isPublished } from '../real/unpack.ts';
import { independentTests } from '../story-runner.ts';
import { describeWith } from './with-programs.ts';

let folder: string;

/** The second layer deletes a file of the first, and adds one of another user. */
const BUILD_IMAGE = `cd /tmp && mkdir -p image/opt && touch image/opt/old image/opt/kept &&
  cp --parents /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') image && tar -cC image . | docker import - base &&
  docker run --name builder base /bin/busybox sh -c 'cd /opt; busybox rm old; echo >new; busybox chown 1000 new' &&
  docker commit --change 'WORKDIR /opt' builder $NAME && docker rm builder`;

const registryConfig = (address: string): string => `version: 0.1
storage: { filesystem: { rootdirectory: /srv/registry } }
http: { addr: "${address}", tls: { certificate: /tmp/ca.crt, key: /tmp/key.pem } }
`;

function pullsFromRegistry(): void {
  let lab: Lab;
  let [name, digest] = ['', ''];
  const onHost = (command: string) => must(lab.host(0), `NAME=${name}; ${command}`);

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    const { address, root } = lab.host(0);
    const registry = `${address}:5000`;
    name = `${registry}/starrocks/fe-ubuntu:4.1.8`;
    writeFileSync(join(root, 'tmp/registry.yml'), registryConfig(registry));
    await onHost(`cd /tmp && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -addext subjectAltName=IP:${address} \
      -keyout key.pem -out ca.crt && install -D -t /etc/docker/certs.d/${registry} ca.crt`);
    await onHost(
      'docker-registry serve /tmp/registry.yml >/tmp/registry.log 2>&1 & echo $! >/tmp/registry.pid',
    );
    await onHost(BUILD_IMAGE);
    const pushed = await vi.waitFor(() => onHost('docker push $NAME'), { timeout: 60_000 });
    digest = /sha256:\w{64}/.exec(pushed)?.[0] ?? expect.unreachable(pushed);
    await onHost('docker image rm $NAME base');
    vi.stubEnv('DOCKER_HOST', dockerOf(lab.host(0)).at(-1));
    vi.stubEnv('SSL_CERT_FILE', join(root, 'tmp/ca.crt'));
    vi.stubEnv('NO_PROXY', address);
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await lab?.stop();
  });

  it('tells a published release from one that is not there yet', () => {
    expect([isPublished(name), isPublished(`${name}9`)]).toEqual([true, false]);
  });

  it('unpacks all layers with their owners, returns the digest, and leaves nothing in the engine', async () => {
    const target = join(folder, 'fe');
    expect(await fromRegistry(name, target)).toBe(digest);
    expect([readdirSync(`${target}/opt`), statSync(`${target}/opt/new`).uid]).toEqual([
      ['kept', 'new'],
      1000,
    ]);
    expect(JSON.parse(readFileSync(`${target}.json`, 'utf8'))).toMatchObject({
      WorkingDir: '/opt',
    });
    expect(await onHost('docker images -aq; docker ps -aq')).toBe('');
  });

  it('keeps an image that the engine had before', async () => {
    await onHost('docker pull $NAME');
    await fromRegistry(name, join(folder, 'again'));
    expect(await onHost('docker images -q $NAME')).not.toBe('');
  });

  it('does not take a registry that is down for one without the release', async () => {
    await onHost('kill -KILL $(cat /tmp/registry.pid)');
    expect(() => isPublished(name)).toThrow('does not say');
    await expect(fromRegistry(name, join(folder, 'never'))).rejects.toThrow(
      `could not pull ${name}`,
    );
  });
}

describeInLab('npm run test:real', () => {
  independentTests();

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-real-run-'));
    return () => rmSync(folder, { recursive: true });
  });

  it('gives a story a network of its own, and removes its machines and files when it kills that story', async () => {
    const [file, limit] = [join(folder, 'created.json'), new AbortController()];
    const ended = runConfined(
      [process.execPath, 'compiler/run.mjs', 'test/lab/hanging-lab.ts', file],
      {},
      limit.signal,
    );
    const read = () => {
      const created: { paths: string[]; network: string } = JSON.parse(readFileSync(file, 'utf8'));
      expect(created.paths.filter(existsSync)).toHaveLength(4);
      return created;
    };
    const { paths, network } = await vi
      .waitFor(read, { timeout: 120_000 })
      .finally(() => limit.abort());
    expect([await ended, paths.filter(existsSync)]).toEqual([false, []]);
    expect(network).not.toBe(readlinkSync('/proc/self/ns/net'));
  });

  describeWith(
    ['docker-registry', 'openssl', 'busybox'],
    'with a real registry',
    pullsFromRegistry,
  );
});
