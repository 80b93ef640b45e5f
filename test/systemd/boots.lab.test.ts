/*
 * The boot units under a real systemd and Docker. The nodes are shell scripts with the mounts that matter. The tests share
 * one machine, and each leaves it running with all disks and nodes.
 */
import { mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { describeUnless } from '../left-out.ts';
import { hasRelease } from '../old-release.ts';
import { currentInstallation, faultOfUnits, firstInstallation, install } from './boot-units.ts';
import { PATIENTLY, SystemdMachine, systemdObstacle } from './systemd-machine.ts';

type Disk = 'data' | 'logs' | 'docker';

const NODES = 'starrocks-be starrocks-fe';
const ALL = `bystander ${NODES}`;

const NODE = `. /opt/node.env
trap 'echo "$0" >>/opt/state/stops; exit 0' TERM
while :; do sleep 1000 & wait; done`;

const CREATE_CONTAINERS = `set -e
tar -C /usr/local/image -c . | docker import - node
mkdir -p /data/starrocks/state /logs/be
echo ROLE=node >/data/starrocks/node.env
run() { name=$1; shift; docker run -d --name "$name" --network host --restart unless-stopped "$@"; }
for kind in fe be; do
  case $kind in fe) log=/data/starrocks/log ;; be) log=/logs/be ;; esac
  run "starrocks-$kind" --label starrocks-ha.cluster=test -v /data/starrocks/node.env:/opt/node.env:ro \\
    -v /data/starrocks/state:/opt/state -v "$log:/log" node sh -c "$1" "$kind"
done
run bystander node sh -c 'trap exit TERM; sleep 100000 & wait'`;

let machine: SystemdMachine;

const onDisk = (path: string) => join(machine.root, 'disks', path);
const running = () =>
  machine.run("docker ps --filter status=running --format '{{.Names}}' | sort | xargs");
const processes = () =>
  machine.run(`docker inspect --format '{{.State.Pid}} {{.State.StartedAt}}' ${NODES}`);
const property = (unit: string, name: string) =>
  machine.run(`systemctl show --value -p ${name} ${unit}`);
const triesOfStartUnit = async () => Number(await property('starrocks-ha-start', 'NRestarts'));
const comesUp = (names: string) => expect.poll(running, PATIENTLY).toBe(names);

const startUnitEnds = () =>
  expect
    .poll(
      () => machine.run('systemctl show starrocks-ha-start -p ActiveState -p ExecMainCode -p Job'),
      PATIENTLY,
    )
    .toMatch(/(?=.*ActiveState=inactive)(?=.*ExecMainCode=1)(?=.*Job=$)/ms);

async function startUnitTriesAgain(): Promise<void> {
  const tries = await triesOfStartUnit();
  await expect.poll(triesOfStartUnit, PATIENTLY).toBeGreaterThan(tries + 1);
}

/** Sets the pause between the tries of the start unit, from the next boot on. */
const setPause = (pause: string) =>
  machine.write(
    '/etc/systemd/system/starrocks-ha-start.service.d/tests.conf',
    `[Service]\nRestartSec=${pause}\n`,
  );

/** Disks are `nofail`, and wait for their device without a limit. Docker has its data on its disk only where a test says so. */
function writeFstab(...disks: readonly Disk[]): void {
  const options = (disk: Disk) => `bind,nofail,x-systemd.requires=disk@${disk}.service`;
  const place = (disk: Disk) => (disk === 'docker' ? '/var/lib/docker' : `/${disk}`);
  machine.write(
    '/etc/fstab',
    disks.map(disk => `/disks/${disk} ${place(disk)} none ${options(disk)}\n`).join(''),
  );
}

const detach = (disk: Disk) => renameSync(onDisk(disk), onDisk(`${disk}.away`));
const attach = (disk: Disk) => renameSync(onDisk(`${disk}.away`), onDisk(disk));
const isMounted = (place: string) =>
  vi.waitFor(() => machine.run(`mountpoint ${place}`), PATIENTLY);

/** Shuts the machine down, and returns the nodes that have ended gracefully, in their order. */
async function shutDown(): Promise<string[]> {
  machine.write('/disks/data/starrocks/state/stops', '');
  // A shell that is process 1 ignores a signal until it has set its trap.
  await machine.run(`for pid in $(docker ps -q | xargs -r docker inspect --format '{{.State.Pid}}'); do
    until [ -n "$(pgrep -P "$pid")" ]; do sleep 0.1; done
  done`);
  await machine.shutDown();
  return readFileSync(onDisk('data/starrocks/state/stops'), 'utf8').split('\n').slice(0, -1);
}

/** Puts a script in front of a program, for the units. It can call the program as `real`. */
const intercept = (program: string, text: string) =>
  machine.run(
    'printf "%s\\n" "$2" >"/usr/local/sbin/$1" && chmod +x "/usr/local/sbin/$1"',
    program,
    `#!/bin/sh\nreal() { /usr/bin/${program} "$@"; }\n${text}`,
  );
const endInterception = (program: string) => rmSync(join(machine.root, 'local/sbin', program));

async function createMachine(): Promise<void> {
  machine = await SystemdMachine.create();
  for (const disk of ['data', 'logs']) mkdirSync(onDisk(disk));
  writeFstab('data', 'logs');
  setPause('1s');
  await machine.boot();
  await isMounted('/data');
  await isMounted('/logs');
  await machine.run(CREATE_CONTAINERS, NODE);
}

/** The units must pass these in every version. */
function ordinaryEvents(): void {
  it('a shutdown stops the BE and then the FE, and the boot starts them', async () => {
    expect(await shutDown()).toEqual(['be', 'fe']);
    await machine.boot();
    await comesUp(ALL);
    await startUnitEnds();

    const journal = await machine.run('journalctl -b -1 -o cat _PID=1');
    const [, afterwards = ''] = journal.split('Stopped starrocks-ha-stop');
    for (const step of [
      'Stopping docker.service',
      'Unmounting data.mount',
      'Unmounting logs.mount',
    ])
      expect(afterwards, journal).toContain(step);
  });

  it('a restart of Docker or of the units stops no node', async () => {
    const before = await processes();
    await machine.run(
      'systemctl restart docker && systemctl restart starrocks-ha-stop starrocks-ha-start',
    );
    await startUnitEnds();
    expect(await processes()).toBe(before);
  });

  it('the nodes wait for a late disk, and write nothing below its mount point', async () => {
    await shutDown();
    // Docker has left folders there after an earlier power cut.
    rmSync(join(machine.root, 'data/starrocks'), { recursive: true, force: true });
    detach('data');
    await machine.boot();
    await startUnitTriesAgain();
    expect([await running(), await machine.run('ls -A /data')]).toEqual(['bystander', '']);

    attach('data');
    await comesUp(ALL);
  });

  it('a node that a person has stopped stays down after a boot and a restart of Docker', async () => {
    await machine.run('docker stop starrocks-be');
    expect(await shutDown()).toEqual(['fe']);
    await machine.boot();
    await startUnitEnds();
    await machine.run('systemctl restart docker');
    await startUnitEnds();
    expect(await running()).toBe('bystander starrocks-fe');

    await machine.run('docker start starrocks-be');
  });

  it('after a power cut, the nodes start when their late disk is there', async () => {
    await machine.cutPower();
    detach('data');
    await machine.boot();
    await startUnitTriesAgain();
    expect(await running()).toBe('bystander');

    attach('data');
    await comesUp(ALL);
  });
}

const obstacle =
  systemdObstacle() ?? (hasRelease('0.10.0') ? null : 'this clone lacks version 0.10.0');

describeUnless(obstacle, 'the boot units under systemd', () => {
  beforeAll(createMachine);
  afterAll(() => machine?.remove());
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail')
      console.error(await machine.run('journalctl -n 60 -u "starrocks-ha-*"'));
  });

  it("the machine can change none of this computer's settings, devices and programs", async () => {
    const writable =
      'find /proc/sys/vm /proc/sys/kernel/hostname /sys/kernel /usr/bin -maxdepth 1 ! -type l -writable';
    expect(await machine.run(writable)).toBe('');
    await expect(machine.run('mknod /tmp/null c 1 3')).rejects.toThrow('not permitted');
    expect(await machine.run('find /dev -type b; cat /proc/net/route | tail -n +2')).toBe('');
  });

  describe('of version 0.10.0', () => {
    beforeAll(async () => install(machine, await firstInstallation()));
    ordinaryEvents();

    it('`doctor --fix` replaces them while one node runs and one waits for its disk', async () => {
      await shutDown();
      detach('logs');
      await machine.boot();
      await comesUp('bystander starrocks-fe');
      const before = await processes();
      expect(await faultOfUnits(machine)).toContain('version 0.10.0');

      await install(machine, currentInstallation());
      expect([await faultOfUnits(machine), await processes()]).toEqual([false, before]);
      expect(await machine.run('find /etc/systemd -type l -name "starrocks-ha-*"')).toBe(
        '/etc/systemd/system/docker.service.wants/starrocks-ha-start.service',
      );

      attach('logs');
      await comesUp(ALL);
    });
  });

  describe('of this version', () => {
    it('`doctor --fix` may run again, and stops no node', async () => {
      const before = await processes();
      await install(machine, currentInstallation());
      expect([await faultOfUnits(machine), await processes()]).toEqual([false, before]);
    });

    ordinaryEvents();

    it('a missing disk holds up neither the boot nor a graceful stop of the other node', async () => {
      await shutDown();
      detach('logs');
      await machine.boot();
      await comesUp('bystander starrocks-fe');
      await expect
        .poll(() => property('multi-user.target', 'ActiveState'), PATIENTLY)
        .toBe('active');
      expect([await property('logs.mount', 'Job'), await faultOfUnits(machine)]).toEqual([
        expect.stringMatching(/^\d+/),
        false,
      ]);

      await machine.run('systemctl stop docker.service');
      expect(await property('starrocks-ha-start', 'SubState')).toMatch(/dead|failed/);
      await machine.run('systemctl start docker');

      await shutDown();
      attach('logs');
      await machine.boot();
      await comesUp(ALL);
      expect(await machine.run('journalctl -b -1 -o cat -u starrocks-ha-stop')).toMatch(
        /^[0-9a-f]{64}$/m,
      );
    });

    it('a node starts in the end without a disk that never comes, as it does without the units', async () => {
      await shutDown();
      detach('logs');
      setPause('10ms');
      await machine.boot();
      await comesUp(ALL);
      expect(
        await machine.run('journalctl -b -o cat -u starrocks-ha-start | grep -c "disk of /logs"'),
      ).toBe('21');

      setPause('1s');
      attach('logs');
      await isMounted('/logs');
      await machine.run('systemctl daemon-reload && docker restart starrocks-be');
    });

    it('the start unit creates nothing on an empty disk that replaces a dead one', async () => {
      await machine.cutPower();
      detach('data');
      await machine.boot();
      mkdirSync(onDisk('data'));
      await isMounted('/data');
      await startUnitTriesAgain();
      expect([await running(), await machine.run('ls -A /data')]).toEqual(['bystander', '']);

      await machine.run('cp -a /disks/data.away/. /data && rm -r /disks/data.away');
      await comesUp(ALL);
    });

    it('the start unit leaves an empty disk alone after a shutdown too, and does not wait for an emptied log disk', async () => {
      await shutDown();
      detach('data');
      mkdirSync(onDisk('data'));
      rmSync(onDisk('logs/be'), { recursive: true });
      await machine.boot();
      await isMounted('/data');
      await startUnitTriesAgain();
      expect([await running(), await machine.run('ls -A /data')]).toEqual(['bystander', '']);

      await machine.run('cp -a /disks/data.away/. /data && rm -r /disks/data.away');
      await comesUp(ALL);
    });

    it('a node that restarts during the shutdown starts after the boot', async () => {
      await intercept('docker', '[ "$1" != stop ] || { real restart "$2" && sleep 1; }; real "$@"');
      expect(await shutDown()).toEqual(['be', 'be', 'fe', 'fe']);
      endInterception('docker');
      await machine.boot();
      await comesUp(ALL);
    });

    it('a node starts after a power cut in the middle of the shutdown', async () => {
      await intercept(
        'docker',
        'real "$@" || exit; [ "$1" != stop ] || { touch /run/stopped; sleep 1000; }',
      );
      await machine.run('systemctl --no-block poweroff');
      await expect.poll(() => machine.run('ls /run/stopped'), PATIENTLY).toBeTruthy();
      await machine.cutPower();
      endInterception('docker');
      await machine.boot();
      await comesUp(ALL);
    });

    it("the nodes start with Docker, if Docker's own data is on a late disk", async () => {
      await shutDown();
      renameSync(join(machine.root, 'var/lib/docker'), onDisk('docker.away'));
      writeFstab('data', 'logs', 'docker');
      await machine.boot();
      await startUnitEnds();
      expect(await running()).toBe('');

      attach('docker');
      await expect
        .poll(() => property('var-lib-docker.mount', 'ActiveState'), PATIENTLY)
        .toBe('active');
      await machine.run('systemctl restart docker');
      await comesUp(ALL);
    });
  });
});
