import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inventoryCommand, parseInventory } from '#deploy/remote/machine/observation/inventory.ts';
import type { MachineInventory } from '#deploy/remote/machine/observation/inventory-types.ts';

const ID = 'ab'.repeat(32);

let folder: string;
let running: ChildProcess[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-inventory-'));
  running = [];
});
afterEach(() => {
  for (const child of running) child.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
});

/** Starts a process that looks like StarRocks, with a conf. @returns its pid */
function start(kind: 'fe' | 'be', conf: string): number {
  const home = join(folder, kind);
  mkdirSync(join(home, 'conf'), { recursive: true });
  mkdirSync(join(home, 'meta'), { recursive: true });
  writeFileSync(join(home, 'conf', `${kind}.conf`), conf);
  const child = spawn('sleep', ['60'], {
    env: { ...process.env, STARROCKS_HOME: home, TZ: 'Asia/Tokyo' },
  });
  running.push(child);
  return child.pid ?? 0;
}

/** A docker that knows one container of StarRocks, and one that has nothing to do with it. */
function docker(pid: number): void {
  const listed = [
    { ID, Names: 'sr', Image: 'registry.example.com/starrocks/fe-ubuntu:3.5.7', Command: '"bash"' },
    { ID: 'cd'.repeat(32), Names: 'web', Image: 'nginx', Command: '"nginx"' },
  ];
  const inspected = [
    {
      Id: ID,
      Image: 'sha256:fe',
      Name: '/sr',
      State: { Status: 'running', Pid: pid },
      Config: {
        Image: 'registry.example.com/starrocks/fe-ubuntu:3.5.7',
        Env: ['TZ=Asia/Tokyo', 'JAVA_HOME=/java', 'LANG=C'],
      },
      HostConfig: { NetworkMode: 'host', ExtraHosts: ['hive-1:10.0.0.7'] },
      Mounts: [{ Source: '/data/fe', Destination: '/data/fe' }],
    },
  ];
  writeFileSync(join(folder, 'listed'), listed.map(one => `${JSON.stringify(one)}\n`).join(''));
  writeFileSync(join(folder, 'inspected'), JSON.stringify(inspected, null, 4));
  program(
    'docker',
    `case "$*" in
      'ps -a'*) cat ${folder}/listed ;;
      "inspect ${ID}") cat ${folder}/inspected ;;
      'image inspect --format '*' sha256:fe') echo 'sha256:fe ["JAVA_HOME=/java","LANG=en"]' ;;
    esac`,
  );
}

/** Puts a program before those of the machine. */
function program(name: string, script: string): void {
  writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`);
  chmodSync(join(folder, name), 0o755);
}

const real = (name: string): string =>
  execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim();

function look(): MachineInventory | null {
  const env = { ...process.env, PATH: `${folder}:${process.env['PATH']}` };
  return parseInventory(
    '127.0.0.1',
    execFileSync('sh', ['-c', inventoryCommand('127.0.0.1')], { encoding: 'utf8', env }),
  );
}

const own = (seen: MachineInventory | null) =>
  seen?.nodes.filter(({ starRocksHome }) => starRocksHome.startsWith(folder));

test.each(['fe', 'be'] as const)(
  'the inventory reads the mounted conf file of a deployed %s, which has the live changes',
  kind => {
    docker(start(kind, 'at_the_start = 1\n'));
    mkdirSync(join(folder, 'run/conf', kind), { recursive: true });
    writeFileSync(join(folder, 'run/conf', kind, `${kind}.conf`), 'changed_live = 1\n');
    expect(own(look())?.map(({ confText }) => confText)).toEqual(['changed_live = 1\n']);
  },
);

test('the inventory finds an FE in a container of any name, with its conf, mounts and limits', () => {
  docker(start('fe', 'meta_dir = ${STARROCKS_HOME}/meta\nqe_slow_log_ms = 777\n'));
  const seen = look();
  expect(own(seen)).toEqual([
    {
      kind: 'fe',
      starRocksHome: join(folder, 'fe'),
      container: {
        name: 'sr',
        image: 'registry.example.com/starrocks/fe-ubuntu:3.5.7',
        network: 'host',
        mount_sources_by_target: { '/data/fe': '/data/fe' },
        // The image has another LANG.
        env: { TZ: 'Asia/Tokyo', LANG: 'C' },
        extra_hosts: [['hive-1', '10.0.0.7']],
      },
      systemdUnit: expect.any(String),
      confText: 'meta_dir = ${STARROCKS_HOME}/meta\nqe_slow_log_ms = 777\n',
      env: expect.objectContaining({ TZ: 'Asia/Tokyo' }),
      timeZone: /\/zoneinfo\/(?:posix\/)?(.*)/.exec(
        execFileSync('sh', ['-c', 'readlink /etc/localtime || true'], { encoding: 'utf8' }),
      )?.[1],
      limits: { nofile: expect.stringMatching(/^\d+$/), nproc: expect.any(String) },
      user: `${process.getuid?.()}:${process.getgid?.()}`,
      cpuset: '',
      memory_nodes: '',
      metadataFolder: {
        path: join(folder, 'fe', 'meta'),
        free_bytes: expect.any(Number),
        total_bytes: expect.any(Number),
      },
    },
  ]);
  expect(seen?.probeFactsByName['cpus']).toMatch(/^\d+$/);
});

test('the inventory finds a BE without a container by its executable', () => {
  // A process with the name of a BE would look like a stranger to other tests on this machine.
  const pid = start('be', 'mem_limit = 50%\n');
  program(
    'grep',
    `case "$*" in *starrocks_b*) echo /proc/${pid}/cmdline ;; *) exec ${real('grep')} "$@" ;; esac`,
  );
  expect(own(look())).toMatchObject([
    { kind: 'be', container: null, confText: 'mem_limit = 50%\n', metadataFolder: null },
  ]);
});

test('a BE process inside a container is not listed as running without one, whatever the cgroup parent', () => {
  const pid = start('be', 'mem_limit = 50%\n');
  program(
    'grep',
    `case "$*" in *starrocks_b*) echo /proc/${pid}/cmdline ;; *) exec ${real('grep')} "$@" ;; esac`,
  );
  program(
    'tr',
    `[ "$1" != '\\n' ] || { echo 0::/databases/${ID}; exit; }\nexec ${real('tr')} "$@"`,
  );
  expect(own(look())).toEqual([]);
});

test("the inventory finds a podman container, although podman's JSON has another form", () => {
  docker(start('fe', ''));
  const [inspected, listed] = ['inspected', 'listed'].map(name =>
    readFileSync(join(folder, name), 'utf8'),
  );
  writeFileSync(join(folder, 'inspected'), inspected?.replace('sha256:fe', 'fe') ?? '');
  writeFileSync(join(folder, 'listed'), listed?.replace('"sr"', '["sr"]') ?? '');
  const asked = `'image inspect --format '*' fe') echo 'fe ["JAVA_HOME=/java","LANG=C"]' ;;`;
  writeFileSync(
    join(folder, 'docker'),
    readFileSync(join(folder, 'docker'), 'utf8').replace('esac', `${asked}\nesac`),
  );
  expect(own(look())).toMatchObject([
    { kind: 'fe', container: { name: 'sr', env: { TZ: 'Asia/Tokyo' } } },
  ]);
});

test('truncated output of the inventory script is rejected', () => {
  const whole = execFileSync('sh', ['-c', inventoryCommand('127.0.0.1')], { encoding: 'utf8' });
  expect(parseInventory('127.0.0.1', whole)).not.toBeNull();
  expect(parseInventory('127.0.0.1', whole.slice(0, whole.lastIndexOf('end')))).toBeNull();
});
