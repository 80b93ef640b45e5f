import { describe, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { hasRelease } from '../old-release.ts';
import { independentTests } from '../story-runner.ts';
import { adoptWithOldVersion, type Mounts, madeByHand } from './adoption.ts';
import { becomes, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import type { LabCluster } from './lab-cluster.ts';

function story(verb: 'start' | 'deploy', machines: readonly Mounts[]): void {
  let cluster: LabCluster;

  madeByHand(machines, made => {
    ({ cluster } = made);
    return adoptWithOldVersion(made);
  });

  it('has no node after a power loss, and `status` blames the files and no key of cluster.yaml', async () => {
    await Promise.all(cluster.hosts.map(host => host.kill()));
    await Promise.all(cluster.hosts.map(host => host.boot()));
    const restarts = "docker inspect --format '{{.RestartCount}}' starrocks-fe starrocks-be";
    for (const host of cluster.hosts)
      await becomes(
        async () =>
          (await host.run(restarts)).stdout.split('\n', 2).every(count => Number(count) > 2),
        true,
      );
    const report = await cluster.run('status');
    expect(report.findings.filter(({ kind }) => kind === 'cannot-start')).toHaveLength(
      2 * machines.length,
    );
    expect(JSON.stringify(report)).not.toMatch(/fe_java_options|[fb]e_conf/);
  });

  it(`\`${verb}\` replaces the containers`, async () => {
    expect(
      problemsOf(await cluster.run(verb, verb === 'start' ? { reason: 'a test' } : {})),
    ).toEqual([]);
    await cluster.expectAllRows();
    const ours = 'docker ps -q --filter label=starrocks-ha.cluster | wc -l';
    for (const host of cluster.hosts) expect((await host.run(ours)).stdout).toBe('2\n');
  });

  epilogue(() => cluster);
}

describeInLab('a cluster whose mounted files version 0.6.0 has overwritten at its adoption', () => {
  independentTests();
  describe.skipIf(!hasRelease('0.6.0'))('on three machines', () =>
    story('deploy', ['file', 'folder', 'script']),
  );
  describe.skipIf(!hasRelease('0.6.0'))('on one machine', () => story('start', ['file']));
});
