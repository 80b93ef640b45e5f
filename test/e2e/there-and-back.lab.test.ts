import { expect, it } from 'vitest';
import { lowestDowngradeTarget } from '#compiler/releases/upgrade-path.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { releasesOfRun } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease, goesBack } from './release.ts';

const [first, second] = storyReleases();
const later = releasesOfRun().slice(2);
const upgrades = [second, ...later];
const [older = first, newest = second] = [first, ...upgrades].slice(-2);

/** Each BE misses writes while it restarts, and must get them before the next one may stop. */
describeInLab('a change of the StarRocks version while a client writes', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: first, next: second }, async (made, lab) => {
    for (const release of later) await importStarRocks(lab, release);
    cluster = made;
    cluster.declare();
    return cluster.deploy();
  });

  it.each(upgrades)(
    'upgrades to %s in one run: first the BEs, then the followers, then the leader',
    async newer => {
      const [client, leader] = [await cluster.client(), await cluster.leader()];
      const before = client.written;
      cluster.declare({ version: newer });
      const order = titlesOf(await cluster.deploy()).filter(title => title.startsWith('upgrade'));
      expect(order.map(title => /starrocks-(fe|be)/.exec(title)?.[1])).toEqual([
        'be',
        'be',
        'be',
        'fe',
        'fe',
        'fe',
      ]);
      expect(order.at(-1)).toBe(`upgrade starrocks-fe on ${leader.address}`);
      expect(client.written).toBeGreaterThan(before + order.length);
      await expectRelease(cluster, newer);
    },
  );

  if (lowestDowngradeTarget(older, newest) === null) goesBack(() => cluster, older);

  it('leaves every acknowledged row on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
