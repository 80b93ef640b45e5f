import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { storyRelease } from '../lab/real-images.ts';
import { BE_PORT, becomes, closes, laterOf, titlesOf } from './cluster.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';

describeInLab('BEs that leave before they stop', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: storyRelease('4.1.8') }, made => {
    cluster = made;
    cluster.declare();
    return cluster.deploy();
  });

  /** A BE reads this setting only when it starts. */
  const declare = (percent: number) =>
    cluster.declare({ host: () => ({ be_conf: { load_process_max_memory_limit_percent: String(percent) } }) });

  /** Returns for each FE the ids that somebody has put on its blacklist. */
  const entries = () =>
    Promise.all(
      cluster.hosts.map(async host =>
        (await cluster.sql(host, 'SHOW BACKEND BLACKLIST')).flatMap(row =>
          row['AddBlackListType'] === 'MANUAL' ? [row['BackendId']] : [],
        ),
      ),
    );

  const idOf = async (index: number) =>
    (await cluster.sql(cluster.host(0), 'SHOW BACKENDS')).find(row => row['IP'] === cluster.host(index).address)?.[
      'BackendId'
    ];

  const blacklistFindings = async () =>
    (await cluster.run('status')).findings.flatMap(({ kind, severity, node }) =>
      kind === 'blacklisted' ? [`${severity} ${node}`] : [],
    );

  it('are named by status if the runner is killed while one is out', async () => {
    const id = await idOf(0);
    declare(20);
    await killedAt(cluster.project, /starrocks-be: restart/, () => closes(cluster.host(0), BE_PORT));
    expect(await entries()).toEqual([[id], [id], [id]]);
    await becomes(blacklistFindings, [`error ${cluster.host(0).address}/starrocks-be`]);
  });

  it('are all back after the next run, also if others are killed while they take one back and one out', async () => {
    await killedAt(cluster.project, /off the blacklist/);
    const id = await idOf(1);
    const isOut = async () => (await entries()).flat().includes(id);
    await killedAt(cluster.project, /starrocks-be: restart/, () => becomes(isOut, true));
    const report = await cluster.deploy();
    expect([report.outcome, laterOf(report)]).toEqual(['changed', []]);
    expect(await entries()).toEqual([[], [], []]);
    expect(await blacklistFindings()).toEqual([]);
  });

  it("keep a person's entry, and no other BE stops while it exists", async () => {
    const [id, third] = [await idOf(2), cluster.host(2).address];
    await cluster.sql(cluster.host(1), `ADD BACKEND BLACKLIST ${id}`);
    expect(await blacklistFindings()).toEqual([`warning ${third}/starrocks-be`]);
    declare(25);
    const report = await cluster.run('deploy');
    expect(titlesOf(report).filter(title => title.startsWith('restart'))).toEqual([`restart starrocks-be on ${third}`]);
    expect(laterOf(report)).toEqual([0, 1].map(index => `E_GATE ${cluster.host(index).address}`));
    expect(await entries()).toEqual([[], [id], []]);
    await cluster.sql(cluster.host(1), `DELETE BACKEND BLACKLIST ${id}`);
    expect(laterOf(await cluster.deploy())).toEqual([]);
  });

  it('have every acknowledged row on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });
});
