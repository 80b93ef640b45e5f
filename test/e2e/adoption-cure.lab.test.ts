import { describe, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { hasRelease } from '../old-release.ts';
import { adoptWithOldVersion, confsOf, madeByHand } from './adoption.ts';
import { codesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import type { LabCluster } from './lab-cluster.ts';

function story(): void {
  let cluster: LabCluster;
  let ownConfs: string[];
  let containers: string[];

  madeByHand(['file', 'folder', 'script'], async made => {
    ({ cluster } = made);
    [ownConfs, containers] = [await confsOf(cluster.host(0)), await cluster.containers()];
    await adoptWithOldVersion(made);
  });

  it('`status` fails for each node that could not start again, and `restart` stops none', async () => {
    const { outcome, findings } = await cluster.run('status');
    const nodes = cluster.hosts.flatMap(({ address }) => [
      `${address}/starrocks-be`,
      `${address}/starrocks-fe`,
    ]);
    const found = findings.filter(({ kind }) => kind === 'cannot-start').map(({ node }) => node);
    expect([outcome, found.sort()]).toEqual(['failed', nodes.sort()]);
    expect(codesOf(await cluster.run('restart', { reason: 'a test' }))).toContain('E_CANNOT_START');
  });

  it('a deploy restores their files without a restart', async () => {
    await cluster.deploy();
    expect(await confsOf(cluster.host(0))).toEqual(ownConfs);
    expect(await cluster.containers()).toEqual(containers);
    expect((await cluster.run('plan')).outcome).toBe('converged');
  });

  epilogue(() => cluster);
}

describeInLab('a cluster whose mounted files version 0.6.0 has overwritten at its adoption', () =>
  describe.skipIf(!hasRelease('0.6.0'))('while it still runs', story),
);
