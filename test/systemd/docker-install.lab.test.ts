/* A real Docker on a machine whose gateway leads to 172.17.0.10. The gateway is a second network namespace. */
import { copyFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import type { ConditionResult } from '#deploy/planner/conditions/condition.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { machineFixCommand } from '#deploy/remote/machine/machines/make-change.ts';
import { parseProbeAnswer, probeCommand } from '#deploy/remote/machine/observation/probe.ts';
import { shBlock } from '../check/examples.ts';
import { describeUnless } from '../left-out.ts';
import { independentTests } from '../story-runner.ts';
import { desired, examined, wellMachine } from '../unit/planner/conditions/examined.ts';
import { SystemdMachine, systemdObstacle } from './systemd-machine.ts';

const COMPOSE_PLUGIN = ['local/lib', 'local/libexec', 'lib', 'libexec']
  .map(folder => `/usr/${folder}/docker/cli-plugins/docker-compose`)
  .find(existsSync);

const FAR = '172.17.0.10';
const GATEWAY = 'nsenter --net=/run/netns/gateway';

/** Docker sets up a bridge through /proc/sys/net, which has only the settings of the machine's own network. */
const MAKE_NETWORK = `set -e
mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net
ip netns add gateway
ip link add lan type veth peer name lan netns gateway
ip address add 172.16.0.10/24 dev lan && ip link set lan up
${GATEWAY} sh -ec 'ip address add 172.16.0.1/24 dev lan; ip address add ${FAR}/32 dev lo; ip link set lan up; ip link set lo up'
ip route add default via 172.16.0.1
systemd-run --quiet ${GATEWAY} /bin/busybox nc -ll -p 9010 -e /bin/echo reached`;

const FORGET_DOCKER = `systemctl stop docker.socket docker; ip link delete docker0
rm -rf /var/lib/docker/network /etc/docker/*; systemctl reset-failed`;

/** The programs are there already, so a package manager that does nothing stands for their installation. */
const IDLE_APT = 'ln -sf /bin/true /usr/local/sbin/apt-get';

/** Packs the machine's Docker as Docker's static archive is laid out, and then takes it and its units off the machine. */
const PACK_AND_REMOVE_DOCKER = `set -e
systemctl stop containerd
mkdir -p /root/docker && cd /root
programs='docker dockerd docker-init docker-proxy containerd containerd-shim-runc-v2 ctr runc'
for name in $programs; do cp -L "$(command -v $name)" docker; done
tar -c docker | gzip -1 >docker.tgz
mount -t tmpfs tmpfs /mnt && mkdir /mnt/upper /mnt/work /mnt/local && mount --bind /usr/local /mnt/local
mount -t overlay -o lowerdir=/usr,upperdir=/mnt/upper,workdir=/mnt/work overlay /usr && mount --bind /mnt/local /usr/local
for name in $programs; do rm -f /usr/bin/$name /usr/sbin/$name; done
rm -f /usr/lib/systemd/system/docker.* /usr/lib/systemd/system/containerd.service /etc/systemd/system/*.wants/docker.service
rm -f /usr/libexec/docker/cli-plugins/docker-compose /usr/lib/docker/cli-plugins/docker-compose
systemctl daemon-reload
hash -r; ! command -v dockerd`;

/** Docker needs this daemon.json to run containers in a user namespace. */
const OWN_SETTINGS =
  '{\n  "storage-driver": "vfs",\n  "exec-opts": ["native.cgroupdriver=cgroupfs"]\n}\n';

const ASK_FAR = `nc -w 2 ${FAR} 9010 </dev/null 2>/dev/null || true`;

let machine: SystemdMachine;

const askFarMachine = (): Promise<string> => machine.run(`/bin/busybox ${ASK_FAR}`);

/** Returns what `doctor` makes of the machine's real facts, in a cluster that has the far machine too. */
async function doctorSays(
  name: string,
  observed: ObservedMachine,
): Promise<ConditionResult | undefined> {
  const questions = [{ kind: 'machine', address: '172.16.0.10', deployFolder: '/opt' }] as const;
  const { machineFacts } = parseProbeAnswer(questions, await machine.run(probeCommand(questions)));
  const hosts = ['172.16.0.10', FAR].flatMap(address =>
    desired.hosts.map(host => ({ ...host, address })),
  );

  const input = examined({ ...machineFacts, system: 'debian 13' }, observed, { ...desired, hosts });
  return evaluateAllMachineConditions(input).find(result => result.name === name);
}

const bridgeCheck = () => doctorSays("Docker's bridges hide nobody", wellMachine());

async function installByFix(): Promise<void> {
  const docker = unknownWithCause('not-installed', 'docker is not installed');
  const { changes = [] } = (await doctorSays('Docker Engine', { ...wellMachine(), docker })) ?? {};
  for (const change of changes) await machine.run(machineFixCommand(change));
}

describeUnless(systemdObstacle(), 'Docker on a machine whose network uses 172.17.0.0/16', () => {
  independentTests();

  beforeAll(async () => {
    machine = await SystemdMachine.create();
    await machine.boot();
    await machine.run(`${MAKE_NETWORK}\n${IDLE_APT}`);
  });

  afterAll(() => machine?.remove());

  beforeEach(() => machine.run(FORGET_DOCKER));

  it('hides a machine by default, and `doctor` names the bridge and a cure that works', async () => {
    await machine.run('systemctl start docker');
    const { says, todo = '' } = (await bridgeCheck()) ?? {};
    expect([await askFarMachine(), says]).toEqual([
      '',
      expect.stringMatching(/docker0 .* hides the machine 172.17.0.10/),
    ]);

    machine.write('etc/docker/daemon.json', `{ ${/`(.*)`/.exec(todo)?.[1]} }`);
    await machine.run('systemctl restart docker');
    expect([await askFarMachine(), (await bridgeCheck())?.level]).toEqual(['reached', 'ok']);
  });

  it('hides nobody if `doctor --fix` has installed it', async () => {
    await installByFix();
    expect(await machine.run("docker info --format '{{.LiveRestoreEnabled}}'")).toBe('true');
    expect(await machine.run(`ip route get ${FAR}`)).toContain('via 172.16.0.1');
    expect([await askFarMachine(), (await bridgeCheck())?.level]).toEqual(['reached', 'ok']);
  });

  it("keeps the settings that were there before it, and gives other people's containers a network", async () => {
    machine.write('etc/docker/daemon.json', OWN_SETTINGS);
    await installByFix();
    expect(await askFarMachine()).toBe('reached');
    expect(await machine.run('cat /etc/docker/daemon.json.before-starrocks-ha')).toBe(
      OWN_SETTINGS.trim(),
    );

    await machine.run('tar -C /usr/local/image -c . | docker import - theirs');
    expect(await machine.run(`docker run --rm theirs sh -c '/bin/busybox ${ASK_FAR}'`)).toBe(
      'reached',
    );
  });

  it('comes from a static archive by the recipe of the manual, and passes `doctor`', async () => {
    copyFileSync(COMPOSE_PLUGIN ?? 'the Compose plugin', join(machine.root, 'root/docker-compose'));
    await machine.run(PACK_AND_REMOVE_DOCKER);
    await machine.run(`set -e; cd /root\n${shBlock('prepare-machines.md', 'docker.tgz')}`);

    expect(await machine.run('docker compose version --short')).toMatch(/^v?[2-9]/);
    expect(await askFarMachine()).toBe('reached');
    for (const name of [
      'Docker starts at boot',
      'containers outlive Docker',
      "Docker's bridges hide nobody",
    ])
      expect([name, (await doctorSays(name, wellMachine()))?.level]).toEqual([name, 'ok']);
  });
});
