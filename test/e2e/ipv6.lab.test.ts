import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { holdersOf, must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies, importTools, PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { byHand, mounted } from './by-hand.ts';
import { isServed } from './client-stream.ts';
import { becomes, column, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { expectWhole } from './first.ts';
import { imported } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { describeWith } from './with-programs.ts';

const version = storyRelease();

/** Each test continues from the one before. */
function story(): void {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true, addresses: 'ipv6' });
    await Promise.all([importStarRocks(lab, version), importProxies(lab)]);
    await importTools(lab);
    cluster = new LabCluster(lab, { version });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  const addresses = (): string[] => cluster.hosts.map(({ address }) => address);
  const declare = (): void =>
    cluster.declare({
      more: {
        clients: { hosts: addresses(), address: lab.freeAddress },
        monitoring: { host: addresses()[2] },
      },
    });

  it('a deploy creates an IPv6 cluster with monitoring and a virtual IP', async () => {
    declare();
    const report = await cluster.deploy();
    expectWhole(report, 3);
    for (const rows of [report.frontends, report.backends])
      expect(column(rows, 'IP').toSorted()).toEqual(addresses());
    expect(column(report.tools ?? [], 'State')).toEqual(['answers', 'answers', 'answers']);
    expect(report.proxies).toContainEqual({
      'For clients': `keepalived on ${addresses()[0]} (has the virtual IP)`,
      URL: `mysql://[${lab.freeAddress}]:3306`,
      State: 'answers',
    });
    // Nodes must go on calling each other from the addresses by which they are registered.
    expect(await must(cluster.host(0), `ip route get ${addresses()[1]}`)).toContain(
      `src ${addresses()[0]} `,
    );
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  it('the BE of the first machine keeps its id when that machine boots with another IPv6 address', async () => {
    const [moves, ...others] = [cluster.host(0), cluster.host(1), cluster.host(2)] as const;
    const { address: old } = moves;
    const oldRow = async () =>
      (await cluster.sql(others[0], 'SHOW BACKENDS')).find(row => row['IP'] === old) ?? {};
    const { BackendId: id } = await oldRow();

    await moves.kill();
    await becomes(async () => (await holdersOf(lab.freeAddress, others)).length, 1);
    await becomes(() => isServed({ host: lab.freeAddress, port: 3306 }), true);
    // It begins with the address of another machine, as if that were followed by a port.
    moves.readdress(`${others[0].address}:9050`);
    await moves.boot();
    await becomes(async () => (await oldRow())['Alive'], 'false');

    declare();
    const report = await cluster.deploy();
    expectWhole(report, 3);
    expect(report.backends.find(row => row['IP'] === moves.address)?.['BackendId']).toBe(
      String(id),
    );
    expect(titlesOf(report)).toContain(
      `register starrocks-be with its new address ${moves.address}`,
    );
    expect(await holdersOf(lab.freeAddress, cluster.hosts)).toHaveLength(1);
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  it('a hand-made IPv6 cluster is imported and adopted without a restart', async () => {
    await cluster.wipe();
    cluster.remove();
    const host = lab.host(1);
    cluster = new LabCluster(lab, { hosts: [host] });
    const { run, conf } = byHand(version);
    const network = `priority_networks = ${lab.subnet}`;
    await must(host, `ip address flush to ${lab.freeAddress}/128`);
    await Promise.all([conf(host, 'fe', 's/8192m/512m/', network), conf(host, 'be', '', network)]);
    await run(host, 'fe', `-v /data/fe:/opt/starrocks/fe/meta ${mounted('fe')}`);
    await run(host, 'be', `-v /data/be:/opt/starrocks/be/storage ${mounted('be')}`);
    const alive = async (nodes: string) =>
      column(await cluster.sql(host, `SHOW ${nodes}`), 'Alive');
    await becomes(() => alive('FRONTENDS'), ['true']);
    await cluster.sql(host, `ALTER SYSTEM ADD BACKEND '[${host.address}]:9050'`);
    await becomes(() => alive('BACKENDS'), ['true']);
    await cluster.client();

    const before = await cluster.containers();
    const { clusterYaml } = await imported(cluster, lab.knownHosts);
    expect(clusterYaml).toContain(`master_host: ${host.address}\n`);
    cluster.project.compile(clusterYaml);
    cluster.project.commit('imported');
    const report = await cluster.run('adopt', { reason: 'from hand to git' });
    expect([report.problems, report.outcome]).toEqual([[], 'changed']);
    expect(await cluster.containers()).toEqual(before);
  });

  epilogue(() => cluster);
}

describeInLab('machines that have only IPv6 addresses', () =>
  describeWith(PROXY_PROGRAMS, 'on real hosts', story),
);
