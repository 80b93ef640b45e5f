/* The packet filter under a real systemd, nftables and iptables. The callers are a second network namespace. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { FILTER_FOLDER, REMOVE_FILTER_LINE } from '#deploy/planner/world/firewall/filter-advice.ts';
import type { PacketFilter } from '#deploy/planner/world/firewall/packet-filter.ts';
import { filterFiles } from '#deploy/remote/machine/firewall/filter-files.ts';
import writeFilterScript from '#deploy/remote/machine/firewall/write-filter.sh';
import filesScript from '#deploy/remote/machine/settings/files.sh';
import { describeUnless } from '../left-out.ts';
import { PATIENTLY, SystemdMachine, systemdObstacle } from './systemd-machine.ts';

const FILTER: PacketFilter = {
  cluster: 'analytics',
  closed: [9020],
  watched: [8040],
  machines: { 'db-2': ['192.0.2.2', '2001:db8::2'] },
  allow: ['192.0.2.8/30', '2001:db8::8/126'],
};

const OPERATION = `${filesScript}${writeFilterScript}
die() { echo "$*" >&2; exit 1; }
take_arguments() { :; }
folder=${FILTER_FOLDER} script=$1 record=$2 nftables=$3 iptables=$4 iptables_six=$5
do_writeFilter`;

const OUTSIDE = 'nsenter --net=/run/netns/outside';

const MAKE_NETWORK = `set -e
ip netns add outside
ip link add lan type veth peer name lan netns outside
ip address add 192.0.2.1/24 dev lan
ip address add 2001:db8::1/64 dev lan nodad
ip link set lan up
${OUTSIDE} ip link set lan up
for last in 2 9 99; do
  ${OUTSIDE} ip address add 192.0.2.$last/24 dev lan
  ${OUTSIDE} ip address add 2001:db8::$last/64 dev lan nodad
done
for port in 8040 9020 9030; do systemd-run --quiet /bin/busybox nc -ll -p $port -e /bin/true; done`;

let machine: SystemdMachine;

function write(filter: PacketFilter | null, change = {}): Promise<string> {
  const { script, record, nftables, iptables, iptables_six } = {
    ...filterFiles(filter),
    ...change,
  };
  return machine.run(OPERATION, script, record, nftables, iptables, iptables_six);
}

const list = async () => (await machine.run(`sh ${FILTER_FOLDER}/filter.sh list`)).split('\n');

/** Returns the ports that this address reaches. */
function reachedFrom(source: string): Promise<string> {
  const target = source.includes(':') ? '2001:db8::1' : '192.0.2.1';
  return machine.run(`${OUTSIDE} ip route replace ${target} dev lan src ${source}
    for port in 8040 9020 9030; do
      if ${OUTSIDE} timeout 5 bash -c "exec 3<>/dev/tcp/${target}/$port" 2>/dev/null; then printf '%s ' $port; fi
    done`);
}

async function boot(): Promise<void> {
  await machine.boot();
  await machine.run(MAKE_NETWORK);
  await vi.waitFor(
    async () => expect(await reachedFrom('192.0.2.2')).toBe('8040 9020 9030'),
    PATIENTLY,
  );
}

async function expectFiltering(): Promise<void> {
  for (const source of ['192.0.2.2', '2001:db8::2', '192.0.2.9', '2001:db8::9'])
    expect(await reachedFrom(source), source).toBe('8040 9020 9030');
  for (const source of ['192.0.2.99', '2001:db8::99'])
    expect(await reachedFrom(source), source).toBe('8040 9030');
  expect(await list()).toContain('intact');
}

function story(program: 'nftables' | 'iptables'): void {
  beforeAll(async () => {
    machine = await SystemdMachine.create();
    machine.write('/etc/nftables.conf', 'flush ruleset\n');
    // Debian's unit protects /usr and /home, which a machine without privileges cannot.
    machine.write(
      '/etc/systemd/system/nftables.service.d/tests.conf',
      '[Service]\nProtectSystem=no\nProtectHome=no\n',
    );
    machine.write('/etc/systemd/system/docker.service.d/witness.conf', WITNESS);
    await boot();
    if (program === 'iptables') await machine.run('ln -s /bin/false /usr/local/sbin/nft');
  });

  afterAll(() => machine?.remove());

  it('closes a port to all but members and allowed ranges, for IPv4 and IPv6', async () => {
    await write(FILTER);
    await expectFiltering();
    expect(await machine.run('/usr/sbin/nft list tables')).toContain(
      program === 'iptables' ? 'ip6 filter' : 'starrocks_ha',
    );
  });

  it('remembers its callers, also over a change', async () => {
    await write({ ...FILTER, closed: [9010, 9020] });
    const callers = (await list()).map(line => line.replace(/0db8:[0:]+/, 'db8::'));
    expect(callers.toSorted()).toEqual([
      'intact',
      'refused 192.0.2.99 9020',
      'refused 2001:db8::99 9020',
      'seen 192.0.2.99 8040',
      'seen 2001:db8::99 8040',
    ]);
  });

  if (program !== 'iptables')
    it('removes a chain that somebody has added to its table', async () => {
      await machine.run(
        `nft 'add chain inet starrocks_ha own { type filter hook input priority 5; }'`,
      );
      expect(await list()).not.toContain('intact');
      await write(FILTER);
      expect(await machine.run('nft list table inet starrocks_ha')).not.toContain('chain own');
    });

  it('keeps the old rules, also for the next boot, if the kernel takes no new ones', async () => {
    const broken = { nftables: 'no rule', iptables: 'no rule' };
    await expect(write({ ...FILTER, closed: [9010] }, broken)).rejects.toThrow('E_FIREWALL');
    await expectFiltering();
  });

  it('is in place before Docker starts after a power cut', async () => {
    await machine.cutPower();
    await boot();
    expect(await machine.run('cat /run/before-docker')).toContain('9020');
    await expectFiltering();
  });

  it.each(['start', 'reload', 'restart'])(
    "returns after a %s of the machine's own firewall",
    async verb => {
      await machine.run(`systemctl ${verb} nftables`);
      await expect
        .poll(() => machine.run('systemctl list-jobs --no-legend'))
        .not.toContain('starrocks');
      await expectFiltering();
    },
  );

  it('says that it is not intact after a flush, and without its unit', async () => {
    await machine.run('/usr/sbin/nft flush ruleset');
    expect(await list()).not.toContain('intact');
    await write(FILTER);

    await machine.run('systemctl disable starrocks-ha-firewall');
    expect(await list()).not.toContain('intact');
    await write(FILTER);
    await expectFiltering();
  });

  it('leaves no rule, file or unit behind', async () => {
    await machine.run(REMOVE_FILTER_LINE);
    expect(await reachedFrom('192.0.2.99')).toBe('8040 9020 9030');
    expect(
      await machine.run(
        "/usr/sbin/nft list ruleset; find /etc -name 'starrocks-ha' -o -name '*-firewall*'",
      ),
    ).not.toMatch(/starrocks/i);
  });
}

const WITNESS =
  "[Service]\nExecStartPre=/bin/sh -c '/usr/sbin/nft list ruleset >/run/before-docker'\n";

describeUnless(systemdObstacle(), 'the packet filter under systemd', () => {
  describe('with nftables', () => story('nftables'));
  describe('with iptables', () => story('iptables'));
});
