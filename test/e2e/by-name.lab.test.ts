import dns from 'node:dns';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importReleases } from '../lab/starrocks-images.ts';
import { importProxies, PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { byHand, mounted } from './by-hand.ts';
import { becomes, column } from './cluster.ts';
import { expectWhole } from './first.ts';
import { imported, notesOnStockConf } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { describeWith } from './with-programs.ts';

const [version, next] = storyReleases();
const { run, conf } = byHand(version);
const nameOf = ({ name }: LabHost): string => `${name}.lab.test`;

/** Each test continues from the one before. */
function story(): void {
  let lab: Lab;
  let cluster: LabCluster;
  let names: string[];
  let yaml: string;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await Promise.all([importReleases(lab, [version, next]), importProxies(lab)]);
    cluster = new LabCluster(lab);
    names = lab.hosts.map(nameOf);
    const lines = lab.hosts.map(host => `'${host.address} ${nameOf(host)} ${host.name}'`).join(' ');
    await Promise.all(
      lab.hosts.map(host =>
        must(host, `printf '%s\\n' '127.0.0.1 localhost' ${lines} >/etc/hosts`),
      ),
    );
    // The runner knows the names too, and /etc/hosts of this machine stays as it is.
    const { lookup } = dns;
    vi.spyOn(dns, 'lookup').mockImplementation((name, ...others) =>
      lookup(lab.hosts.find(host => nameOf(host) === name)?.address ?? name, ...others),
    );
  });

  afterAll(async () => {
    vi.restoreAllMocks();
    cluster?.remove();
    await lab?.stop();
  });

  const declare = (text: string): void => {
    cluster.project.compile(text);
    cluster.project.commit('another cluster.yaml');
  };

  it('an FQDN cluster is imported with its host names, and adopted without a restart', async () => {
    const [first, ...others] = [cluster.host(0), cluster.host(1), cluster.host(2)] as const;
    const sql = (statement: string) => cluster.sql(first, statement);
    const alive = async (nodes: string) =>
      column(await sql(`SHOW ${nodes}`), 'Alive').filter(one => one === 'true');
    const fe = `-v /data/fe:/opt/starrocks/fe/meta ${mounted('fe')}`;
    await Promise.all(cluster.hosts.map(host => conf(host, 'fe', 's/8192m/512m/')));
    await run(first, 'fe', fe, '--host_type FQDN');
    await becomes(() => alive('FRONTENDS'), ['true']);
    for (const host of others) {
      await sql(`ALTER SYSTEM ADD FOLLOWER '${nameOf(host)}:9010'`);
      await run(host, 'fe', fe, `--host_type FQDN --helper ${nameOf(first)}:9010`);
    }
    await Promise.all(
      cluster.hosts.map(host => run(host, 'be', '-v /data/be:/opt/starrocks/be/storage')),
    );
    for (const name of names) await sql(`ALTER SYSTEM ADD BACKEND '${name}:9050'`);
    for (const nodes of ['FRONTENDS', 'BACKENDS'])
      await becomes(() => alive(nodes), ['true', 'true', 'true']);
    await cluster.client();

    const before = await cluster.containers();
    const known = lab.hosts.map(host => `${nameOf(host)} ${host.hostKey}\n`).join('');
    const { clusterYaml, notes } = await imported(cluster, known);
    expect(notes).toEqual(notesOnStockConf(version));
    expect(clusterYaml).toContain(`master_host: ${nameOf(first)}\n`);
    yaml = clusterYaml.replace('cluster: starrocks', 'cluster: lab');
    declare(yaml);
    const report = await cluster.run('adopt', { reason: 'from hand to git' });
    expect([report.problems, report.outcome]).toEqual([[], 'changed']);
    expect(await cluster.containers()).toEqual(before);
  });

  it('an upgrade brings each node back under its host name, and proxies with host names share a virtual IP', async () => {
    const clients = `clients: { hosts: [${names.slice(0, 2).join(', ')}], address: ${lab.freeAddress} }\n`;
    declare(`${yaml.replaceAll(version, next)}${clients}`);
    const report = await cluster.deploy();
    expectWhole(report, 3);
    for (const rows of [report.frontends, report.backends]) {
      expect(column(rows, 'IP').toSorted()).toEqual(names);
      expect(column(rows, 'Version').map(one => one.split('-')[0])).toEqual([next, next, next]);
    }
    expect(column(report.proxies ?? [], 'State')).toEqual([
      'answers',
      'answers',
      'answers',
      'answers',
    ]);
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });
}

describeInLab("a cluster in StarRocks' FQDN mode", () =>
  describeWith(PROXY_PROGRAMS, 'that was made by hand', story),
);
