import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { column } from './cluster.ts';
import type { Named } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

/** Three machines have an FE and a BE, and a fourth has only a BE. Each test continues from the one before. */
describeInLab('a cluster that gets smaller', () => {
  let cluster: LabCluster;
  const entries = new Map<Named, object>();
  const declare = (more: object = {}): void =>
    cluster.declare({
      host: host => ({ ...entries.get(host) }),
      more: { timeouts: { drain: patience(120_000) / 1000 }, ...more },
    });

  inOwnLab({ machines: 4, version: storyRelease() }, made => {
    cluster = made;
    entries.set(cluster.host(3), { fe: 'none' });
    declare();
    return cluster.deploy();
  });

  const memoryOfFe = async (host: LabHost): Promise<number> =>
    Number(await must(host, "docker inspect --format '{{.HostConfig.Memory}}' starrocks-fe"));

  it("drains the BE beside its leader, whose FE gets that BE's memory without a restart", async () => {
    const leader = await cluster.leader();
    const [before, limit] = [await cluster.containers(), await memoryOfFe(leader)];
    entries.set(leader, { be: 'none' });
    declare();
    expect(column((await cluster.deploy()).backends, 'IP')).not.toContain(leader.address);
    expect(await cluster.touchedSince(before)).toEqual([]);
    expect(await memoryOfFe(leader)).toBeGreaterThan(limit);
  });

  it('goes from three followers to one in one run', async () => {
    const leader = await cluster.leader();
    for (const host of cluster.hosts) if (host !== leader) entries.set(host, { fe: 'none' });
    declare({ allow_outage: true });
    const { frontends, waiting = [] } = await cluster.deploy();
    expect([column(frontends, 'IP'), waiting]).toEqual([[leader.address], []]);
  });

  epilogue(() => cluster);
});
