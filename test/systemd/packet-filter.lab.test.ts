/* The packet filter under a real systemd, nftables and iptables. The callers are a second network namespace. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { FILTER_FOLDER, REMOVE_FILTER_LINE } from '#deploy/planner/world/firewall/filter-advice.ts';
import type { PacketFilter } from '#deploy/planner/world/firewall/packet-filter.ts';
import { filterFiles } from '#deploy/remote/machine/firewall/filter-files.ts';
import writeFilterScript from '#deploy/remote/machine/firewall/write-filter.sh';
import filesScript from '#deploy/remote/machine/settings/files.sh';
import { shBlock } from '../check/examples.ts';
import { describeUnless } from '../left-out.ts';
import { firewalldObstacle, installFirewalld } from './firewalld.ts';
import { PATIENTLY, SystemdMachine, systemdObstacle } from './systemd-machine.ts';

const FILTER: PacketFilter = {
  cluster: 'analytics',
  closed: [8041, 9020, 9060],
  watched: [8040],
  machines: { 'db-2': ['192.0.2.2', '2001:db8::2'] },
  loaders: ['192.0.2.20', '2001:db8::20'],
  allow: ['192.0.2.30', '2001:db8::30'],
  trusted: ['192.0.2.8/30', '2001:db8::8/126'],
  loader_ports: [8040, 8041],
  reader_ports: [9060],
};

const OPERATION = `${filesScript}${writeFilterScript}
die() { echo "$*" >&2; exit 1; }
take_arguments() { :; }
folder=${FILTER_FOLDER} script=$1 record=$2 nftables=$3 iptables=$4 iptables_six=$5
do_writeFilter`;

const PORTS = '8040 8041 9020 9030 9060';

const OUTSIDE = 'nsenter --net=/run/netns/outside';

const MAKE_NETWORK = `set -e
ip netns add outside
ip link add lan type veth peer name lan netns outside
ip address add 192.0.2.1/24 dev lan
ip address add 2001:db8::1/64 dev lan nodad
ip link set lan up
${OUTSIDE} ip link set lan up
for last in 2 9 20 30 98 99; do
  ${OUTSIDE} ip address add 192.0.2.$last/24 dev lan
  ${OUTSIDE} ip address add 2001:db8::$last/64 dev lan nodad
done
for port in ${PORTS}; do systemd-run --quiet /bin/busybox nc -ll -p $port -e /bin/true; done`;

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
    for port in ${PORTS}; do
      if ${OUTSIDE} timeout 5 bash -c "exec 3<>/dev/tcp/${target}/$port" 2>/dev/null; then printf '%s ' $port; fi
    done`);
}

async function boot(): Promise<void> {
  await machine.boot();
  await machine.run(MAKE_NETWORK);
  await vi.waitFor(async () => expect(await reachedFrom('192.0.2.2')).toBe(PORTS), PATIENTLY);
}

async function expectFiltering(): Promise<void> {
  for (const source of ['192.0.2.2', '2001:db8::2', '192.0.2.9', '2001:db8::9'])
    expect(await reachedFrom(source), source).toBe(PORTS);
  for (const source of ['192.0.2.99', '2001:db8::99'])
    expect(await reachedFrom(source), source).toBe('8040 9030');
  expect(await list()).toContain('intact');
}

async function awaitOurUnits(): Promise<void> {
  await expect
    .poll(() => machine.run('systemctl list-jobs --no-legend'), PATIENTLY)
    .not.toContain('starrocks');
}

/** As Tailscale and fail2ban have them. */
const OTHER_CHAINS = `iptables-restore --noflush <<END
*filter
:outer - [0:0]
:inner - [0:0]
:bans - [0:0]
-A outer -j inner
-A inner -i lan -j ACCEPT
-A bans -s 203.0.113.1 -j DROP
-A bans -j RETURN
COMMIT
END`;

/** Plays strangers who have called a day ago, or just now for iptables, which takes no other time. */
const FILL_LIST = {
  nftables: `nft flush set inet starrocks_ha refused4
    for n in $(seq 0 1023); do
      echo "add element inet starrocks_ha refused4 { 198.51.$((n / 256)).$((n % 256)) . 8041 expires 7d }"
    done | nft -f -`,
  iptables:
    'for n in $(seq 100); do echo +198.51.100.$n >/proc/net/xt_recent/starrocks-refused-8041; done',
};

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

  it('closes a port to all but members and trusted ranges, for IPv4 and IPv6', async () => {
    await write(FILTER);
    await expectFiltering();
    expect(await machine.run('/usr/sbin/nft list tables')).toContain(
      program === 'iptables' ? 'ip6 filter' : 'starrocks_ha',
    );
  });

  it('remembers its callers, also over a change', async () => {
    await write({ ...FILTER, closed: [9010, ...FILTER.closed] });
    const lines = (await list()).map(line => line.replace(/0db8:[0:]+/, 'db8::'));
    expect(lines.filter(line => !line.startsWith('latest')).toSorted()).toEqual([
      'intact',
      ...['192.0.2.99', '2001:db8::99'].flatMap(address =>
        FILTER.closed.map(port => `refused ${address} ${port}`),
      ),
      'seen 192.0.2.99 8040',
      'seen 2001:db8::99 8040',
    ]);
  });

  it('opens to a loader and a reader only the ports of their purpose', async () => {
    for (const source of FILTER.loaders)
      expect(await reachedFrom(source), source).toBe('8040 8041 9030');
    for (const source of FILTER.allow)
      expect(await reachedFrom(source), source).toBe('8040 8041 9030 9060');
  });

  it('says that a list is full, and still shows a new caller, before the older ones', async () => {
    expect(await list()).not.toContain('full');
    await machine.run(FILL_LIST[program]);
    await reachedFrom('192.0.2.98');

    const lines = await list();
    const newest = lines.findIndex(line => line.endsWith(' 192.0.2.98 8041'));
    expect(lines).toEqual(expect.arrayContaining(['intact', 'full']));
    expect(newest).toBeGreaterThan(0);
    expect(newest).toBeLessThan(lines.findLastIndex(line => line.includes(' 198.51.')));
  });

  if (program === 'iptables') {
    it.each([
      '-i lan -j ACCEPT',
      '-j outer',
      '-p tcp -m multiport --dports 22,9020 -g inner',
      '-p tcp ! --dport 22 -j inner',
      '! -i lo -j RETURN',
    ])('notices the earlier rule %s, and goes before it', async rule => {
      await machine.run(`${OTHER_CHAINS}\niptables -I INPUT ${rule}`);
      expect([await reachedFrom('192.0.2.99'), (await list())[0]]).toEqual([
        expect.stringContaining('9020'),
        'bypassed',
      ]);
      await write(FILTER);
      await expectFiltering();
      await machine.run(`iptables -D INPUT ${rule}`);
    });

    it.each([
      '-j bans',
      '-i lo -j ACCEPT',
      '-p udp -j outer',
      '-p tcp --dport 22 -j ACCEPT',
      `-m comment --comment 'was -j ACCEPT once' -j bans`,
    ])('stays intact after the harmless rule %s', async rule => {
      await machine.run(`${OTHER_CHAINS}\niptables -I INPUT ${rule}`);
      await expectFiltering();
      await machine.run(`iptables -D INPUT ${rule}`);
    });
  } else {
    it('wakes a table that somebody has made dormant', async () => {
      await machine.run(`nft 'add table inet starrocks_ha { flags dormant; }'`);
      expect(await list()).not.toContain('intact');
      await write(FILTER);
      await expectFiltering();
    });

    it('notices and removes the chain that saved rules of iptables bring back', async () => {
      const saved = `*filter\n:STARROCKS-HA - [0:0]\n-I INPUT -j STARROCKS-HA\n${filterFiles({ ...FILTER, machines: {} }).iptables}\nCOMMIT`;
      await machine.run('printf "%s\\n" "$1" | iptables-restore --noflush', saved);
      expect(await reachedFrom('192.0.2.2')).toBe('8040 9030');
      expect(await list()).not.toContain('intact');
      await write(FILTER);
      await expectFiltering();
    });
  }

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
      await awaitOurUnits();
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

  it('removes rules that have come back without their files', async () => {
    await machine.run(`rm -r ${FILTER_FOLDER}`);
    await write(null);
    expect(await reachedFrom('192.0.2.99')).toBe(PORTS);
    await write(FILTER);
  });

  it("closes and opens the FE's ports as the manual's reset of a password says", async () => {
    const programs = program === 'iptables' ? 'command() { false; }' : '';
    await machine.run(`set -e; ${programs}\n${shBlock('passwords.md', 'add table')}`);
    for (const source of ['192.0.2.2', '2001:db8::2'])
      expect(await reachedFrom(source), source).toBe('8040 8041 9020 9060');
    await machine.run("bash -c 'exec 3<>/dev/tcp/127.0.0.1/9030'");

    await machine.run(
      `set -e; docker() { :; }; ${programs}\n${shBlock('passwords.md', 'nft delete')}`,
    );
    await expectFiltering();
  });

  it('leaves no rule, file or unit behind', async () => {
    await machine.run(REMOVE_FILTER_LINE);
    expect(await reachedFrom('192.0.2.99')).toBe(PORTS);
    expect(
      await machine.run(
        "/usr/sbin/nft list ruleset; find /etc -name 'starrocks-ha' -o -name '*-firewall*'",
      ),
    ).not.toMatch(/starrocks/i);
  });

  describeUnless(firewalldObstacle(), 'beside a firewalld that admits everybody', () => {
    beforeAll(async () => {
      await write(FILTER);
      await installFirewalld(machine, program);
    });

    it.each(['start', 'reload', 'restart'])('holds after a %s by systemd', async verb => {
      await machine.run(`systemctl ${verb} firewalld && firewall-cmd --state`);
      await awaitOurUnits();
      await expectFiltering();
    });

    it("survives firewalld's own reload as a table, and says that it is gone as a chain", async () => {
      await machine.run('firewall-cmd --reload');
      if (program === 'iptables') {
        expect(await reachedFrom('192.0.2.99')).toBe(PORTS);
        expect(await list()).not.toContain('intact');
        await write(FILTER);
      }
      await expectFiltering();
    });
  });
}

const WITNESS =
  "[Service]\nExecStartPre=/bin/sh -c '/usr/sbin/nft list ruleset >/run/before-docker'\n";

describeUnless(systemdObstacle(), 'the packet filter under systemd', () => {
  describe('with nftables', () => story('nftables'));
  describe('with iptables', () => story('iptables'));
});
