import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { takesConnection } from '../lab/port-scan.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { byHand, mounted } from './by-hand.ts';
import { column } from './cluster.ts';
import { withoutFirewallLine } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { imported, notesOnStockConf } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { OLDEST_RELEASE, storyRelease } from './played-releases.ts';

const version = storyRelease(OLDEST_RELEASE);
const { run, conf } = byHand(version);
const waits = { timeout: patience(90_000), interval: 500 };

/** Three machines as people set them up with `docker run`, each in another way. */
describeInLab('a cluster of three machines that was made by hand', () => {
  let lab: Lab;
  let cluster: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  it('is imported into a cluster.yaml, adopted without a restart, and then matches that file', async () => {
    const [first, second, third] = [cluster.host(0), cluster.host(1), cluster.host(2)];
    const sql = (statement: string) => cluster.sql(first, statement);
    const network = `priority_networks = 192.168.0.0/24;${first.address.split('.').slice(0, 2).join('.')}.0.0/16`;
    const shared = [network, 'meta_dir = /data/fe/meta', 'qe_slow_log_ms = 777'];
    const heap = 's/8192m/512m/';
    for (const host of cluster.hosts) {
      await conf(host, 'fe', heap, ...shared);
      await must(host, 'mkdir -p /data/fe/meta');
    }
    await run(first, 'fe', `-e TZ=Asia/Tokyo -v /data/fe:/data/fe ${mounted('fe')}`);
    await vi.waitFor(() => sql('SHOW FRONTENDS'), waits);
    for (const host of [second, third]) {
      await sql(`ALTER SYSTEM ADD FOLLOWER '${host.address}:9010'`);
      await run(
        host,
        'fe',
        `-e TZ=Asia/Tokyo -v /data/fe:/data/fe ${mounted('fe')}`,
        `--helper ${first.address}:9010`,
      );
      const alive = async () =>
        column(await sql('SHOW FRONTENDS'), 'Alive').filter(one => one === 'true').length;
      await vi.waitFor(async () => expect(await alive()).toBe(host === second ? 2 : 3), waits);
    }

    const disks = 'storage_root_path = /data/be,medium:SSD;/disk2/be';
    await conf(second, 'be', '', network, disks);
    await must(second, "printf '<configuration/>\\n' >/etc/starrocks/hdfs-site.xml");
    await run(
      first,
      'be',
      '-v /data/be:/opt/starrocks/be/storage --add-host namenode.internal:10.1.2.3',
    );
    const site = '-v /etc/starrocks/hdfs-site.xml:/opt/starrocks/be/conf/hdfs-site.xml';
    await run(second, 'be', `-v /data/be:/data/be -v /disk2/be:/disk2/be ${site} ${mounted('be')}`);
    await run(third, 'be', '-v /data/be:/opt/starrocks/be/storage -e AWS_REGION=eu-central-1');
    for (const { address } of cluster.hosts)
      await sql(`ALTER SYSTEM ADD BACKEND '${address}:9050'`);
    const live = ['true', 'true', 'true'];
    await vi.waitFor(
      async () => expect(column(await sql('SHOW BACKENDS'), 'Alive')).toEqual(live),
      waits,
    );
    await cluster.client();

    const before = await cluster.containers();
    const { clusterYaml, notes } = await imported(cluster, lab.knownHosts);
    expect(notes).toEqual(notesOnStockConf(version));
    // The image sets it, not a person.
    expect(clusterYaml).not.toContain('STANDIN_SPEED');
    const undecided = withoutFirewallLine(clusterYaml).replace(
      'cluster: starrocks',
      'cluster: lab',
    );
    cluster.project.compile(undecided);
    cluster.project.commit('from hand to git');
    const report = await cluster.run('adopt', { reason: 'from hand to git' });
    expect([report.problems, report.outcome]).toEqual([[], 'changed']);
    // These deploys only save the list of FEs on the machines and set the packet filters, and restart nothing.
    const { outcome, findings } = await cluster.deploy();
    expect([
      outcome,
      findings.flatMap(({ kind, needs_decision }) => (needs_decision ? kind : [])),
    ]).toEqual(['differs', ['ports-undecided']]);
    expect([
      await takesConnection(first.address, 9020),
      await takesConnection(first.address, 8040),
    ]).toEqual([false, true]);
    cluster.project.compile(`${undecided}firewall: true\n`);
    cluster.project.commit('close all ports');
    await cluster.deploy();
    expect((await cluster.run('plan')).outcome).toBe('converged');
    expect(await cluster.containers()).toEqual(before);
  });

  epilogue(() => cluster);
});
