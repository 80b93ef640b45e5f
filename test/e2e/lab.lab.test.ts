import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { labRoot } from '../lab/available.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { dockerOf } from '../lab/host.ts';
import { type CommandResult, type Lab, type LabHost, startLab, users } from '../lab/lab.ts';
import { unpackedAt } from '../lab/real-images.ts';
import { shell } from '../lab/shell.ts';
import { unpack } from '../real/unpack.ts';
import { independentTests } from '../story-runner.ts';
import { clusterYaml } from './cluster-yaml.ts';

let folder = '';

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lab-test-'));
});

afterAll(async () => {
  await rm(folder, { recursive: true });
});

describeInLab('a test lab of three hosts', () => {
  independentTests();

  let lab: Lab;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await lab.importImage({ file: await tinyImage(), name: 'tiny:1' });
  });

  afterAll(() => lab?.stop());

  it('lets the system ssh client in with the lab key and the pinned host keys', async () => {
    const names = await Promise.all(lab.hosts.map(host => ssh(lab, host, 'hostname')));
    expect(names).toEqual(['host-1', 'host-2', 'host-3'].map(name => result(`${name}\n`)));
  });

  it('gives every host a host key of its own', async () => {
    const [first, second] = pair(lab);
    const swapped = `${first.address} ${second.hostKey}\n`;
    const { code, stderr } = await ssh({ ...lab, knownHosts: swapped }, first, 'true');
    expect(code).toBe(255);
    expect(stderr).toContain('REMOTE HOST IDENTIFICATION HAS CHANGED');
  });

  it('has one user with full sudo rights, and one who may use neither sudo nor Docker', async () => {
    const [host] = pair(lab);
    expect(await ssh(lab, host, 'sudo -n id -u', users.sudo)).toEqual(result('0\n'));
    expect(await ssh(lab, host, 'sudo -n true', users.plain)).toMatchObject({ code: 1 });
    const docker = await ssh(lab, host, 'docker ps', users.plain);
    expect(docker.code).toBe(1);
    expect(docker.stderr).toContain('permission denied');
  });

  it('runs containers in the network of their host, and Compose sees them healthy', async () => {
    const [host] = pair(lab);
    const up = await composeUp(host);
    expect(up.code, up.stderr).toBe(0);
    // Only the image has this script, so a health check that runs in the outer root cannot find it.
    expect(await host.run('docker exec tiny bash /probe')).toEqual(result('inside\n'));
    expect(
      await host.run(
        `docker exec tiny bash -c '[[ $(</proc/net/fib_trie) == *${host.address}* ]]'`,
      ),
    ).toEqual(result(''));
    expect(await host.run('docker run --rm --network host tiny:1 bash /probe')).toEqual(
      result('inside\n'),
    );
  });

  it('shows the containers of a host to that host only', async () => {
    const [host, other] = pair(lab);
    await composeUp(host);
    expect(await host.run('docker ps --format "{{.Names}}"')).toEqual(result('tiny\n'));
    expect(await other.run('docker ps --format "{{.Names}}"')).toEqual(result(''));
  });

  it('disconnects a host from the network and reconnects it', async () => {
    const [host, other] = pair(lab);
    expect(await canReach(host, other)).toBe(true);
    await other.partition();
    expect(await canReach(host, other)).toBe(false);
    expect(await other.run('hostname')).toEqual(result('host-2\n'));
    await other.heal();
    await vi.waitFor(async () => expect(await canReach(host, other)).toBe(true), 10_000);
  });

  it("keeps a host's disk over a simulated power loss, but not its /run or its processes", async () => {
    const [host] = pair(lab);
    await composeUp(host);
    await host.run(
      'mkdir -p /opt/starrocks-ha && echo kept >/opt/starrocks-ha/file && echo lost >/run/file',
    );
    const before = await host.run('docker inspect -f "{{.Id}} {{.State.StartedAt}}" tiny');
    await host.kill();
    expect(await ssh(lab, host, 'true')).toMatchObject({ code: 255 });
    await host.boot();
    expect(await ssh(lab, host, 'cat /opt/starrocks-ha/file')).toEqual(result('kept\n'));
    expect(await host.run('cat /run/file')).toMatchObject({ code: 1 });
    await vi.waitFor(
      async () => expect((await host.run('docker exec tiny bash /probe')).stdout).toBe('inside\n'),
      10_000,
    );
    const after = await host.run('docker inspect -f "{{.Id}} {{.State.StartedAt}}" tiny');
    expect(after.stdout.split(' ')[0]).toBe(before.stdout.split(' ')[0]);
    expect(after.stdout).not.toBe(before.stdout);
  });

  it('stops and starts the Docker Engine alone', async () => {
    const [, host] = pair(lab);
    await host.stopDocker();
    const stopped = await host.run('docker version');
    expect(stopped.stderr).toContain('Cannot connect to the Docker daemon');
    expect(await ssh(lab, host, 'hostname')).toEqual(result('host-2\n'));
    await host.startDocker();
    expect(await host.run('docker images --format "{{.Repository}}"')).toEqual(result('tiny\n'));
  });

  it('fills the disk of one folder', async () => {
    const [, , host] = lab.hosts as readonly [LabHost, LabHost, LabHost];
    await host.run('mkdir -p /opt/full && echo kept >/opt/full/file');
    await host.fillDisk('/opt/full', 1024 * 1024);
    expect(await host.run('cat /opt/full/file')).toEqual(result('kept\n'));
    expect((await host.run('cp /etc/passwd /opt/full/more')).stderr).toContain(
      'No space left on device',
    );
    expect(await host.run('echo elsewhere >/opt/elsewhere')).toEqual(result(''));
  });

  it('describes itself as a cluster.yaml', () => {
    const cluster = parse(
      clusterYaml(lab, { host: host => (host === lab.hosts[2] ? { fe: 'none' } : {}) }),
    );
    const [first, second, third] = lab.hosts.map(({ address, hostKey }) => ({
      address,
      ssh: { host_key: hostKey },
    }));
    expect(cluster).toEqual({
      cluster: 'lab',
      starrocks: { version: RECOMMENDED_RELEASE, password: false },
      master_host: first?.address,
      firewall: false,
      default_replication_num: 3,
      hosts: [first, second, { ...third, fe: 'none' }],
      defaults: {
        ulimits: { nofile: 4096, nproc: 4096 },
        resources: { memory: '2G', fe_heap: '512M' },
        be_conf: { min_file_descriptor_number: '1024' },
      },
    });
  });

  it('runs an image from a file of `docker save`, with its files, variables and entrypoint', async ({
    onTestFinished,
  }) => {
    const [first, second] = pair(lab);
    const config = { Env: ['WORDS=two "words"'], Entrypoint: ['/bin/bash', '-c'] };
    await first.importImage({ file: await tinyImage(), name: 'saved:1', config });
    await shell`mkdir ${folder}/4.1.8 && ${dockerOf(first)} save --output ${folder}/4.1.8/fe.tar saved:1`;
    const images = await mkdtemp(join(labRoot, 'images-'));
    onTestFinished(() => rm(images, { recursive: true }));
    await unpack({ kind: 'fe', release: '4.1.8', source: folder }, images);
    const root = unpackedAt(images, '4.1.8', 'fe');
    await shell({ cwd: folder })`touch empty && tar -cf empty.tar empty`;
    const saved = JSON.parse(await readFile(`${root}.json`, 'utf8'));
    await second.importImage({
      file: join(folder, 'empty.tar'),
      name: 'linked:1',
      config: saved,
      linksTo: root,
    });
    expect(
      await second.run(`docker run --rm --network none linked:1 '. /probe; echo "$WORDS"'`),
    ).toEqual(result('inside\ntwo "words"\n'));
  });
});

describeInLab('a test lab behind a bastion', () => {
  independentTests();

  let lab: Lab;

  beforeAll(async () => {
    lab = await startLab({ hosts: 2, docker: false, bastion: 'one' });
  });

  afterAll(() => lab?.stop());

  it('is reached through the bastion and in no other way', async () => {
    const [host, other] = pair(lab);
    const { bastion } = lab;
    if (bastion === null) throw new Error('no bastion');
    expect(await ssh(lab, bastion, 'hostname')).toEqual(result('bastion\n'));
    expect(await ssh(lab, host, 'hostname')).toMatchObject({ code: 255 });
    const jump = `ssh ${(await sshArguments(lab)).join(' ')} -W %h:%p root@${bastion.address}`;
    expect(await ssh(lab, host, 'hostname', 'root', ['-o', `ProxyCommand=${jump}`])).toEqual(
      result('host-1\n'),
    );
    expect(await canReach(host, other)).toBe(true);
  });

  it('has hosts without docker, because none was asked for', async () => {
    expect(await pair(lab)[0].run('command -v docker')).toMatchObject({ code: 127, stdout: '' });
  });

  it('names the bastion in its cluster.yaml', () => {
    const { defaults } = parse(clusterYaml(lab)) as {
      readonly defaults: { readonly ssh: unknown };
    };
    expect(defaults.ssh).toEqual({
      bastion: { host: lab.bastion?.address, host_key: lab.bastion?.hostKey },
    });
  });
});

describeInLab('the shutdown of a test lab', () => {
  independentTests();

  it('leaves no process, namespace, link, control group, mount or file, and spares another lab', async () => {
    const [lab, other] = await Promise.all([
      startLab({ hosts: 2, docker: true }),
      startLab({ hosts: 1, docker: false }),
    ]);
    try {
      await lab.importImage({ file: await tinyImage(), name: 'tiny:1' });
      await Promise.all(lab.hosts.map(host => composeUp(host)));
      const name = nameOf(lab);
      const processes = await processesOf(name);
      // Each of the two hosts has at least sshd, dockerd, containerd and the process of a container.
      expect(processes.length).toBeGreaterThan(8);
      expect((await tracesOf(name)).length).toBeGreaterThan(4);
      await lab.stop();
      expect(processes.filter(isAlive)).toEqual([]);
      expect(await tracesOf(name)).toEqual([]);
      expect(other.subnet).not.toBe(lab.subnet);
      expect(await other.hosts[0]?.run('hostname')).toEqual(result('host-1\n'));
    } finally {
      await Promise.all([lab.stop(), other.stop()]);
    }
  });

  it('happens when the process that started the lab is killed, and the next lab removes the leftovers', async () => {
    const child = spawn(
      process.execPath,
      ['compiler/run.mjs', 'test/lab/hanging-lab.ts', '/dev/null', '--docker'],
      {
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    const subnet = await new Promise<string>((resolve, reject) => {
      child.stdout.once('data', (line: Buffer) => resolve(line.toString()));
      child.once('exit', code =>
        reject(new Error(`the process of the lab has ended with ${code}`)),
      );
    });
    const name = nameOf({ subnet });
    const processes = await processesOf(name);
    expect(processes.length).toBeGreaterThan(6);
    child.kill('SIGKILL');
    await vi.waitFor(() => expect(processes.filter(isAlive)).toEqual([]), 10_000);
    expect(await tracesOf(name)).not.toEqual([]);
    const next = await startLab({ hosts: 1, docker: false });
    await next.stop();
    expect(await tracesOf(name)).toEqual([]);
  });
});

function pair(lab: Lab): readonly [LabHost, LabHost] {
  const [first, second] = lab.hosts;
  if (first === undefined || second === undefined)
    throw new Error('the lab has fewer than two hosts');
  return [first, second];
}

function result(stdout: string): CommandResult {
  return { code: 0, stdout, stderr: '' };
}

async function ssh(
  lab: Pick<Lab, 'privateKeyFile' | 'knownHosts'>,
  host: LabHost,
  command: string,
  user = 'root',
  more: readonly string[] = [],
): Promise<CommandResult> {
  const options = [...(await sshArguments(lab)), ...more];
  const { exitCode, stdout, stderr } =
    await shell`ssh ${options} ${user}@${host.address} ${command}`.nothrow();
  return { code: exitCode ?? -1, stdout, stderr };
}

async function sshArguments(
  lab: Pick<Lab, 'privateKeyFile' | 'knownHosts'>,
): Promise<readonly string[]> {
  const knownHosts = join(folder, 'known_hosts');
  await writeFile(knownHosts, lab.knownHosts);
  const options = [
    'BatchMode=yes',
    'StrictHostKeyChecking=yes',
    `UserKnownHostsFile=${knownHosts}`,
    'ConnectTimeout=15',
    'LogLevel=ERROR',
  ];
  return ['-F', 'none', '-i', lab.privateKeyFile, ...options.flatMap(option => ['-o', option])];
}

async function canReach(host: LabHost, other: LabHost): Promise<boolean> {
  return (await host.run(`timeout 1 bash -c '</dev/tcp/${other.address}/22'`)).code === 0;
}

/** An image of bash, sleep, their libraries and a script, 5 MB. */
async function tinyImage(): Promise<string> {
  const image = join(folder, 'tiny.tar');
  if (existsSync(image)) return image;
  const root = join(folder, 'tiny');
  await shell`mkdir -p ${root}
    cp --parents --dereference /bin/bash /bin/sleep $(ldd /bin/bash /bin/sleep | grep -o '/[^ :]*\\.so[^ ]*' | sort -u) ${root}
    echo 'echo inside' >${root}/probe
    tar -C ${root} -cf ${image} .`;
  return image;
}

async function composeUp(host: LabHost): Promise<CommandResult> {
  const file = `
services:
  tiny:
    image: tiny:1
    container_name: tiny
    network_mode: host
    restart: unless-stopped
    stop_grace_period: 0s
    command: ["bash", "-c", "while :; do sleep 3600; done"]
    ulimits: { nofile: 4096 }
    healthcheck: { test: ["CMD", "bash", "/probe"], interval: 1s }
`;
  return host.run(`mkdir -p /opt/tiny && cd /opt/tiny && cat >docker-compose.yml <<'END'
${file}
END
docker compose up -d --wait`);
}

function nameOf(lab: Pick<Lab, 'subnet'>): string {
  return `srlab${lab.subnet.split('.')[2]}`;
}

/** Processes of a lab's network namespaces, each as `pid command line`. */
async function processesOf(name: string): Promise<readonly string[]> {
  const namespaces = (await readdir('/run/netns')).filter(namespace =>
    namespace.startsWith(`${name}-`),
  );
  const pids = await Promise.all(
    namespaces.map(namespace => shell`ip netns pids ${namespace}`.nothrow().lines()),
  );
  return pids.flat();
}

function isAlive(pid: string): boolean {
  return existsSync(`/proc/${pid}`);
}

/** Lists everything on this machine that has the name of a lab. */
async function tracesOf(name: string): Promise<readonly string[]> {
  const traces = await shell`
    ip netns list | sed 's/^/namespace /'
    ip -o link show | sed 's/^/link /'
    find /sys/fs/cgroup -name ${`${name}-*`} | sed 's/^/cgroup /'
    sed 's/^/mount /' /proc/self/mounts
    ls ${labRoot} | sed 's/^/folder /'`.lines();
  return traces.filter(line => new RegExp(`\\b${name}\\b`).test(line));
}
