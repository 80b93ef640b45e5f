import { expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { Lab, LabHost } from '../lab/lab.ts';
import { listeningPorts, scanDuring, takesConnection } from '../lab/port-scan.ts';
import { patience } from '../lab/real-images.ts';
import { importProxies, importTools } from '../lab/tool-images.ts';
import { becomes, codesOf, column, titlesOf } from './cluster.ts';
import type { ClusterOptions } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { streamLoad } from './stream-load.ts';

const PASSWORD = 'a-long-random-word';

/** The only ports that an outsider may reach. */
const REASONS = {
  22: 'SSH asks for a key.',
  3306: 'The proxy passes the login on to an FE.',
  8030: 'Loads begin here, and ask for a login. Without one, an FE shows only its health, metrics and sizes.',
  8080: 'The proxy forwards only the requests of clients.',
  9030: 'An FE asks for a login.',
};
const FOR_CLIENTS = Object.keys(REASONS).map(Number);
const OF_NODES = [8040, 8060, 9010, 9020, 9050, 9060];

/**
 * This computer is the outsider. The first machine has nftables, and the second only iptables, both beside a ufw that lets
 * every port pass. The fourth machine connects from another address than the one in cluster.yaml.
 */
describeInLab('a cluster with every default, seen from outside', () => {
  let cluster: LabCluster;
  let lab: Lab;
  let outsider: string;

  const UFW_RULES =
    'for program in iptables ip6tables; do $program -S | grep -v STARROCKS-HA; done';
  let ufwRulesBefore: string[];
  const ufwRules = () => Promise.all(lab.hosts.slice(0, 2).map(host => must(host, UFW_RULES)));

  inOwnLab({ machines: 4, version: storyRelease() }, async (made, madeLab) => {
    [cluster, lab] = [made, madeLab];
    outsider = lab.subnet.replace('.0/24', '.1');
    cluster.project.env = { STARROCKS_PASSWORD: PASSWORD };
    await importProxies(lab);

    await must(lab.host(1), 'rm "$(command -v nft)"');
    for (const host of lab.hosts.slice(0, 2))
      await must(host, 'ufw allow 1:65535/tcp && ufw --force enable');
    ufwRulesBefore = await ufwRules();
    await must(
      lab.host(3),
      `ip address add ${lab.freeAddress}/32 dev eth0 && ip route replace ${lab.subnet} dev eth0 src ${lab.freeAddress}`,
    );
  });

  const sql = (statement: string) =>
    query(lab.host(0).address, statement, { password: PASSWORD, limitMs: patience(30_000) });
  let rows = 0;
  const load = (port: number) =>
    streamLoad(`${lab.host(0).address}:${port}`, 'sales.orders', `${++rows}`, PASSWORD);

  function declare(
    machines: number,
    firewall: ClusterOptions['firewall'] = 'default',
    more = {},
  ): void {
    cluster.declare({
      password: 'default',
      firewall,
      hosts: lab.hosts.slice(0, machines),
      host: (_, index) => (index === 3 ? { fe: 'none' } : {}),
      defaults: { fe_conf: QUICK_TABLET_REPAIR },
      more: {
        clients: { hosts: [lab.host(0).address] },
        timeouts: { drain: patience(120_000) / 1000 },
        ...more,
      },
    });
  }

  async function expectClosedDuring(work: () => Promise<unknown>): Promise<void> {
    const { listening, open } = await scanDuring(lab.hosts, work);
    expect([...listening]).toEqual(expect.arrayContaining(OF_NODES));
    expect(open).toEqual(FOR_CLIENTS);
  }

  async function deployWithoutRestart(): Promise<string[]> {
    const before = await cluster.containers();
    const titles = titlesOf(await cluster.deploy());
    expect(await cluster.touchedSince(before)).toEqual([]);
    return titles;
  }

  const filterTitles = (...hosts: LabHost[]) =>
    hosts.map(({ address }) => `set the packet filter on ${address}`);

  it('refuses a new machine that cannot have a filter, with both ways out', async () => {
    declare(3);
    await must(lab.host(2), 'mv /etc/default/docker /etc/default/docker.away');
    const report = await cluster.run('deploy');
    await must(lab.host(2), 'mv /etc/default/docker.away /etc/default/docker');

    expect([codesOf(report), await cluster.containers()]).toEqual([['E_FIREWALL'], []]);
    expect(report.problems[0]?.hint).toMatch(/\/etc\/default\/docker.*`firewall: false`/);
  });

  it('is closed during its bootstrap, and says how loads get in', async () => {
    await expectClosedDuring(async () =>
      expect((await cluster.deploy()).advice.join()).toContain('Stream Load'),
    );
    await expect(query(lab.host(0).address, 'SHOW FRONTENDS', { limitMs: 10_000 })).rejects.toThrow(
      'Access denied',
    );
  });

  it('uses nftables where it can, and leaves the rules of ufw alone', async () => {
    expect(await must(lab.host(0), 'nft list tables')).toContain('inet starrocks_ha');
    expect(await must(lab.host(1), 'ip6tables -S STARROCKS-HA')).toContain(
      '--dport 9020 -j REJECT',
    );
    expect(await ufwRules()).toEqual(ufwRulesBefore);
  });

  it('gives an outsider neither the settings of a BE, nor the token and the metadata through the proxy', async () => {
    const at = (port: number, path: string) => `http://${lab.host(0).address}:${port}${path}`;
    await expect(
      fetch(at(8040, '/api/update_config?sys_log_level=INFO'), { method: 'POST' }),
    ).rejects.toThrow();
    for (const path of ['/version', '/image?version=1&image_format_version=v2'])
      expect((await fetch(at(8080, path))).status).toBe(403);
  });

  it('takes a load through the proxy, and `diagnose` explains a load that fails at its redirect', async () => {
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE sales.orders (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3',
    );
    expect(await load(8080)).toBe('Success');
    expect(await load(8030)).toContain('port 8040');

    const { outcome, dangers } = await cluster.run('diagnose');
    expect(outcome).toBe('converged');
    // This computer has scanned the ports of nodes too, so it is named, and gets no line.
    expect(dangers.join()).toContain(
      `${lab.host(1).address}, ${lab.host(2).address} has refused 1 caller of ports that only nodes use: ${outsider} (8040, `,
    );
    expect(dangers.join()).not.toContain('`firewall: ');
  });

  it('stays closed when ufw reloads, and while machines boot', () =>
    expectClosedDuring(async () => {
      for (const host of lab.hosts.slice(0, 2)) await must(host, 'ufw reload');
      for (const host of lab.hosts.slice(0, 2)) {
        await host.kill();
        await host.boot();
        await cluster.settles();
      }
      expect(titlesOf(await cluster.run('drift'))).toEqual([]);
    }));

  it('calls a missing or changed filter drift, and repairs it without a restart', async () => {
    await must(lab.host(0), 'nft flush ruleset');
    await must(lab.host(1), 'iptables -I INPUT -p tcp -j ACCEPT');
    await must(lab.host(2), 'nft insert rule inet starrocks_ha input accept');
    const changed = lab.hosts.slice(0, 3);
    for (const { address } of changed) expect(await takesConnection(address, 9020)).toBe(true);

    const drift = await cluster.run('drift');
    expect([drift.outcome, titlesOf(drift)]).toEqual(['differs', filterTitles(...changed)]);
    expect(await deployWithoutRestart()).toEqual(filterTitles(...changed));
    await expectClosedDuring(async () => expect(titlesOf(await cluster.run('drift'))).toEqual([]));
  });

  const reaches = async (from: LabHost, to: LabHost): Promise<boolean> =>
    (await from.run(`timeout 5 bash -c 'exec 3<>/dev/tcp/${to.address}/9060'`)).code === 0;

  it('admits a new machine with all its addresses before it joins', async () => {
    expect(await reaches(lab.host(3), lab.host(0))).toBe(false);
    declare(4);
    await expectClosedDuring(async () => {
      expect(column((await cluster.deploy()).backends, 'Alive')).toEqual([
        'true',
        'true',
        'true',
        'true',
      ]);
    });
    for (const host of lab.hosts) expect(await reaches(lab.host(3), host)).toBe(true);
  });

  it('admits a removed machine until it is drained, and takes its filter away', async () => {
    declare(3);
    await expectClosedDuring(async () => expect((await cluster.deploy()).backends).toHaveLength(3));

    for (const host of lab.hosts.slice(0, 3)) expect(await reaches(lab.host(3), host)).toBe(false);
    expect(await must(lab.host(3), 'nft list tables; ls /etc')).not.toContain('starrocks');
  });

  it.each([
    ['loaders', [8040]],
    ['allow', [8040, 8060, 9060]],
  ])('takes the load of a host in `%s`, which reaches only %j more', async (key, ports) => {
    declare(3, { [key]: [outsider] });
    expect(await deployWithoutRestart()).toEqual(filterTitles(...lab.hosts.slice(0, 3)));

    const { open } = await scanDuring(lab.hosts.slice(0, 3), async () =>
      expect(await load(8030)).toBe('Success'),
    );
    expect(open).toEqual([...FOR_CLIENTS, ...ports].sort((a, b) => a - b));
  });

  it('lets such a host neither read nor change a setting of a BE', async () => {
    for (const [method, path] of [
      ['POST', '/api/update_config?max_compaction_concurrency=7'],
      ['GET', '/varz'],
      ['GET', '/greplog'],
      ['GET', '/metrics'],
    ] as const) {
      const { status } = await fetch(`http://${lab.host(1).address}:8040${path}`, { method });
      expect(status, path).toBe(401);
    }
  });

  it('shows a second network only the ports of clients, and takes its load through the proxy', async () => {
    const [machine, caller, address] = [lab.host(0), lab.host(3), '198.51.100.1'];
    await must(machine, `ip address add ${address}/24 dev eth0`);
    await must(caller, 'ip address add 198.51.100.4/24 dev eth0');
    // The stand-in's nodes listen only on their own address, so the scan goes there.
    await must(caller, `ip route add ${machine.address} dev eth0 src 198.51.100.4`);

    const open = [];
    for (const port of (await listeningPorts(machine)).sort((a, b) => a - b)) {
      const { code } = await caller.run(
        `timeout 5 bash -c 'exec 3<>/dev/tcp/${machine.address}/${port}'`,
      );
      if (code === 0) open.push(port);
    }
    const answer = await must(
      caller,
      `echo 0 | curl -sS --noproxy '*' -u root:${PASSWORD} -H 'Expect: 100-continue' -T - http://${address}:8080/api/sales/orders/_stream_load`,
    );
    await must(machine, `ip address del ${address}/24 dev eth0`);

    expect(open).toEqual(FOR_CLIENTS);
    expect(JSON.parse(answer)).toMatchObject({ Status: 'Success' });
  });

  it("gives the Prometheus of `monitoring` a login of its own, with which it can't change a setting", async () => {
    const host = lab.host(2);
    await importTools(lab);
    declare(3, 'default', { monitoring: { host: host.address } });
    await cluster.deploy();

    // The container has only a stand-in, so a real Prometheus reads the deployed files beside it.
    const folder = `${host.deployDir}/conf/prometheus`;
    const prometheus = await must(
      host,
      `prometheus --config.file=${folder}/prometheus.yml --storage.tsdb.path="$(mktemp -d)" --web.listen-address=127.0.0.1:19090 >/dev/null 2>&1 & echo $!`,
    );
    const curl = (words: string) => must(host, `curl -s -m 20 --noproxy '*' ${words}`);
    const answering = async () => {
      const query = `-d 'query=count by (job) (up == 1)' http://127.0.0.1:19090/api/v1/query`;
      return JSON.parse(await curl(`--retry 20 --retry-connrefused ${query}`)).data.result;
    };
    await becomes(answering, [
      { metric: { job: 'starrocks-lab' }, value: [expect.any(Number), '6'] },
    ]);
    await must(host, `kill ${prometheus}`);

    const password = `${folder}/password`;
    const change = `-X POST http://${host.address}:8040/api/update_config?max_compaction_concurrency=7`;
    expect(await must(host, `stat -c %a ${password}`)).toContain('600');
    expect(await curl(`-u "starrocks_ha_metrics:$(cat ${password})" ${change}`)).toMatch(/denied/i);
    expect(titlesOf(await cluster.run('drift'))).toEqual([]);

    declare(3);
    await cluster.deploy();
  });

  it('opens every port to a host in `trusted`', async () => {
    declare(3, { trusted: [lab.subnet, outsider, '198.51.100.4'] });
    expect(await deployWithoutRestart()).toEqual(filterTitles(...lab.hosts.slice(0, 3)));
    for (const port of OF_NODES)
      expect(await takesConnection(lab.host(1).address, port)).toBe(true);
    expect((await cluster.run('diagnose')).dangers.join()).not.toContain('has refused');
  });

  it('removes all traces of the filter for `firewall: false`', async () => {
    declare(3, false);
    await deployWithoutRestart();
    for (const host of lab.hosts.slice(0, 3)) {
      expect(
        (await host.run('nft list tables; iptables-save; ip6tables-save; ls /etc')).stdout,
      ).not.toMatch(/starrocks/i);
      expect(await takesConnection(host.address, 9020)).toBe(true);
    }
  });

  epilogue(() => cluster);
});
