import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { PROCESS_NAME } from '../process-table.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { becomes, Cluster, codesOf } from './cluster.ts';
import { expectWhole, startByHand } from './first.ts';
import { identities } from './identities.ts';
import { killedAt } from './killed-runner.ts';
import { NEXT_PATCH } from './played-releases.ts';

/** The machines are new in each test. */
let sandbox: Sandbox;
let cluster: Cluster<SandboxHost>;

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 3, first: 121 });
});

afterEach(async () => {
  await cluster.wipe();
  cluster.remove();
});

afterAll(() => sandbox?.stop());

function makeKeystore(path: string, PASSWORD: string): void {
  const script = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=fe -keyout "$1.key" -out "$1.pem" 2>/dev/null
    openssl pkcs12 -export -inkey "$1.key" -in "$1.pem" -out "$1" -passout env:PASSWORD`;
  execFileSync('sh', ['-c', script, 'sh', path], { env: { ...process.env, PASSWORD } });
}

describe('a first deploy', () => {
  independentTests();

  beforeEach(() => {
    cluster = new Cluster(sandbox, { hosts: sandbox.hosts.slice(0, 2) });
  });

  const host = (index: number): SandboxHost => cluster.host(index);
  const containers = () => cluster.hosts.flatMap(one => one.engine.containers);

  it('is completed by the next run if it is killed while it waits for the first FE', async () => {
    cluster.declare();
    // If the founding FE is fast, there is nothing to wait for.
    await killedAt(cluster.project, /waiting until a leader|join starrocks-fe/);
    expectWhole(await cluster.deploy(), 2);
  });

  it('gives each container its declared environment, hosts, files, folders, memory and secrets, and works with TLS', async () => {
    const site = '<configuration><!-- $HOME "a" --></configuration>\n';
    const keystore = join(sandbox.folder, 'keystore.p12');
    const KEYSTORE_PASSWORD = 'hunter $2 "#';
    cluster.declare({
      // The machines keep the images of the other tests, and only a pull logs in to the registry.
      version: NEXT_PATCH,
      defaults: { resources: { memory: '2G', fe_heap: '512M', memory_nodes: '0' } },
      more: { images: { login: { user: 'ci', password: 'REGISTRY_TOKEN' } } },
      host: (_host, index) => ({
        fe_env: { TZ: 'Asia/Shanghai', PRICE: '$5 # ${A}' },
        extra_hosts: { nn: '10.0.0.9' },
        fe_files: { 'hdfs-site.xml': site, 'keystore.p12': keystore },
        fe_conf: {
          ssl_keystore_location: '/opt/starrocks/fe/conf/keystore.p12',
          ssl_force_secure_transport: true,
        },
        fe_secrets: {
          ssl_keystore_password: 'KEYSTORE_PASSWORD',
          AWS_SECRET_ACCESS_KEY: 'REGISTRY_TOKEN',
        },
        folders: {
          fe_meta: `${host(index).folder}/disk/meta`,
          be_spill: `${host(index).folder}/disk/spill`,
        },
      }),
    });
    await expect(cluster.run('deploy')).rejects.toMatchObject({
      problem: { code: 'E_SECRET_MISSING' },
    });
    cluster.project.env = { KEYSTORE_PASSWORD, REGISTRY_TOKEN: 'hunter3' };
    const missing = await cluster.run('deploy');
    expect(missing.problems[0]).toMatchObject({
      code: 'E_FILE_MISSING',
      message: expect.stringContaining(keystore),
    });
    makeKeystore(keystore, KEYSTORE_PASSWORD);
    expectWhole(await cluster.deploy(), 2);
    const fe = host(0).engine.containers.find(({ service }) => service.name === 'starrocks-fe');
    const inside = (path: string) =>
      readFileSync(join(host(0).folder, 'containers/starrocks-fe/starrocks', path));
    const environment = readFileSync(`/proc/${fe?.pid}/environ`, 'utf8').split('\0');
    const secrets = [
      `SECRET_SSL_KEYSTORE_PASSWORD=${KEYSTORE_PASSWORD}`,
      'AWS_SECRET_ACCESS_KEY=hunter3',
    ];
    const expected = ['TZ=Asia/Shanghai', 'PRICE=$5 # ${A}', ...secrets];
    expect(environment).toEqual(expect.arrayContaining(expected));
    expect(Object.keys(fe?.service.env ?? {})).toEqual(['TZ', 'PRICE']);
    expect(host(0).engine.containers.map(({ memoryNodes }) => memoryNodes)).toEqual(['0', '0']);
    const auth = Buffer.from('ci:hunter3').toString('base64');
    expect([...host(0).engine.logins].join()).toContain(auth);
    expect(inside('fe/conf/hdfs-site.xml').toString()).toBe(site);
    expect(inside('fe/conf/keystore.p12')).toEqual(readFileSync(keystore));
    expect(existsSync(join(host(0).folder, 'disk/meta/image/VERSION'))).toBe(true);
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  it('stops at a port that another program holds, names it, and changes nothing', async () => {
    cluster.declare();
    const squatter = createServer();
    await new Promise<void>(resolve => squatter.listen(9050, host(1).address, resolve));
    const report = await cluster.run('deploy');
    squatter.close();
    expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_PORT_TAKEN']]);
    expect(report.problems[0]?.message).toContain(
      `heartbeat_service_port 9050 of starrocks-be on ${host(1).address} is in use by ${PROCESS_NAME} (${process.pid}).`,
    );
    expect(containers()).toEqual([]);
  });

  it('is refused while a machine is in maintenance, and does not connect to that machine', async () => {
    const before = cluster.hosts.map(one => one.connections);
    cluster.declare({ host: one => (one === host(1) ? { maintenance: true } : {}) });
    const report = await cluster.run('deploy');
    expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_FOUNDING_REFUSED']]);
    expect(report.problems[0]?.message).toContain(
      `No FE could be asked, and a new cluster cannot be bootstrapped: ${host(1).address} does not answer (it is in maintenance), so it may carry the cluster's metadata.`,
    );
    expect(containers()).toEqual([]);
    expect(cluster.hosts.map((one, index) => one.connections - (before[index] ?? 0))).toEqual([
      1, 0,
    ]);
  });
});

describe('three machines that are started by hand', () => {
  independentTests();

  beforeEach(() => {
    cluster = new Cluster(sandbox);
  });

  it.each([[[0, 1, 2]], [[1, 0, 2]], [[1, 2, 0]]])(
    'become one cluster when they are started one after the other in the order %j',
    async order => {
      cluster.declare();
      for (const index of order) {
        const host = cluster.host(index);
        await startByHand(cluster, host);
        const frontend = host.engine.containers.find(one => one.service.name === 'starrocks-fe');
        await expect
          .poll(() => frontend?.log, { timeout: 30_000 })
          .toMatch(/FE started successfully|waiting for an FE of the cluster/);
      }
      const rows = async () => {
        const seen = await identities(cluster.host(0).address).catch(() => []);
        return seen.map(row => `${'Role' in row ? 'FE' : 'BE'} ${row['IP']} ${row['Alive']}`);
      };
      const alive = (kind: string) => sandbox.hosts.map(({ address }) => `${kind} ${address} true`);
      await becomes(rows, [...alive('FE'), ...alive('BE')]);
      expect(await cluster.clusterIds()).toEqual([expect.stringMatching(/^\d+$/)]);
    },
  );
});
