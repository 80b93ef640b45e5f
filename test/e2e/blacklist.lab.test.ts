import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { BE_PORT, becomes, closes, laterOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

describeInLab('blacklisting BEs before their restart', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: storyRelease() }, made => {
    cluster = made;
    cluster.declare();
    return cluster.deploy();
  });

  /** A BE reads this setting only when it starts. */
  const declare = (percent: number) =>
    cluster.declare({
      host: () => ({ be_conf: { load_process_max_memory_limit_percent: String(percent) } }),
    });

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
    (await cluster.sql(cluster.host(0), 'SHOW BACKENDS')).find(
      row => row['IP'] === cluster.host(index).address,
    )?.['BackendId'];

  const blacklistFindings = async () =>
    (await cluster.run('status')).findings.flatMap(({ kind, severity, node }) =>
      kind === 'blacklisted' ? [`${severity} ${node}`] : [],
    );

  it('status names a BE that a killed run has left on the blacklist', async () => {
    const id = await idOf(0);
    declare(20);
    await killedAt(cluster.project, /restart starrocks-be on/, () =>
      closes(cluster.host(0), BE_PORT),
    );
    expect(await entries()).toEqual([[id], [id], [id]]);
    await becomes(blacklistFindings, [`error ${cluster.host(0).address}/starrocks-be`]);
  });

  it('the next run takes every BE off the blacklist, even after runs were killed while changing it', async () => {
    await killedAt(cluster.project, /off the blacklist/);
    const id = await idOf(1);
    const isOut = async () => (await entries()).flat().includes(id);
    await killedAt(cluster.project, /restart starrocks-be on/, () => becomes(isOut, true));
    const report = await cluster.deploy();
    expect([report.outcome, laterOf(report)]).toEqual(['changed', []]);
    expect(await entries()).toEqual([[], [], []]);
    expect(await blacklistFindings()).toEqual([]);
  });

  it('a deploy keeps a blacklist entry that a person made, and stops no other BE while it exists', async () => {
    const [id, third] = [await idOf(2), cluster.host(2).address];
    await cluster.sql(cluster.host(1), `ADD BACKEND BLACKLIST ${id}`);
    expect(await blacklistFindings()).toEqual([`warning ${third}/starrocks-be`]);
    declare(25);
    const report = await cluster.run('deploy');
    expect(titlesOf(report).filter(title => title.startsWith('restart'))).toEqual([
      `restart starrocks-be on ${third}`,
    ]);
    expect(laterOf(report)).toEqual([0, 1].map(index => `E_GATE ${cluster.host(index).address}`));
    expect(await entries()).toEqual([[], [id], []]);
    await cluster.sql(cluster.host(1), `DELETE BACKEND BLACKLIST ${id}`);
    expect(laterOf(await cluster.deploy())).toEqual([]);
  });

  it('every acknowledged row is on all replicas afterwards', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
