import { expect, it, vi } from 'vitest';
import { metadataObstacle } from '#compiler/releases/upgrade-path.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { becomes, codesOf, problemsOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease, releaseOf } from './release.ts';

/** 4.0.4 cannot load an image of the metadata that 4.1 has written. */
const [older, newer] = storyReleases('4.0.4', '4.1.8');
const SETTING = 'checkpoint_only_on_leader';

describeInLab('an upgrade to the next series that stops halfway, while a client writes', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: older, next: newer }, made => {
    cluster = made;
    cluster.declare();
    return cluster.deploy();
  });

  const onAllHosts = <T>(ask: (host: LabHost) => Promise<T>) => Promise.all(cluster.hosts.map(ask));

  const liveSettings = () =>
    onAllHosts(
      async host =>
        (await cluster.sql(host, `ADMIN SHOW FRONTEND CONFIG LIKE '${SETTING}'`))[0]?.['Value'],
    );

  const newestImages = () =>
    onAllHosts(async host => {
      const { stdout } = await host.run(`ls ${host.deployDir}/data/fe/meta/image/v2`);
      return Math.max(0, ...[...stdout.matchAll(/^image\.(\d+)$/gm)].map(([, id]) => Number(id)));
    });

  const upgradedFrontends = async () =>
    (await cluster.sql(cluster.host(0), 'SHOW FRONTENDS')).filter(row => releaseOf(row) === newer)
      .length;

  async function runsNewerImage(host: LabHost, service: string): Promise<void> {
    const hasNewerImage = async () => {
      const { stdout } = await host.run(
        `docker inspect --format '{{.Config.Image}} {{.State.Status}}' ${service}`,
      );
      expect(stdout).toContain(`:${newer} running`);
    };
    await vi.waitFor(hasNewerImage, { timeout: patience(90_000), interval: 100 });
  }

  /** Begins the upgrade, and presses Ctrl-C when all BEs and `frontends` FEs have a container of the newer release. */
  async function interruptUpgrade(frontends: number): Promise<void> {
    cluster.declare({ version: newer });
    const cancellation = new AbortController();
    const begunSteps = new Set<string>();
    let cancelling = Promise.resolve();

    const report = await cluster.project.run(
      'deploy',
      {},
      ({ host, activity }) => {
        const [title, service = ''] = /^upgrade (\S+) on \S+$/.exec(activity ?? '') ?? [];
        if (title === undefined || host === null || begunSteps.has(title)) return;

        if (begunSteps.add(title).size === 3 + frontends)
          cancelling = runsNewerImage(cluster.at(host), service).then(() => cancellation.abort());
      },
      cancellation.signal,
    );
    await cancelling;

    expect(codesOf(report)).toEqual(['E_CANCELLED']);
    await becomes(upgradedFrontends, frontends);
    await cluster.answers();
  }

  /** StarRocks takes the same way when it writes an image by itself, every 50,000 journal entries. */
  async function writeImage(): Promise<void> {
    const before = Math.max(...(await newestImages()));
    await cluster.sql(await cluster.leader(), 'ALTER SYSTEM CREATE IMAGE');
    await becomes(async () => Math.min(...(await newestImages())) > before, true);
  }

  async function restartOlderFollower(): Promise<void> {
    const rows = await cluster.sql(cluster.host(0), 'SHOW FRONTENDS');
    const follower = cluster.at(
      rows.find(row => row['Role'] === 'FOLLOWER' && releaseOf(row) === older)?.['IP'],
    );
    const report = await cluster.run('restart', {
      hosts: [follower.address],
      service: 'starrocks-fe',
      reason: 'a drill',
    });
    expect(titlesOf(report)).toContain(`restart starrocks-fe on ${follower.address}`);
  }

  async function expectNothingLeft(version: string): Promise<void> {
    await expectRelease(cluster, version);
    expect(await liveSettings()).toEqual(['false', 'false', 'false']);
    expect((await cluster.run('status')).outcome).toBe('converged');
  }

  /** A running FE has the metadata in its memory. Only a start shows that it can load them. */
  async function restartEveryFrontend(): Promise<void> {
    const report = await cluster.run('restart', { service: 'starrocks-fe', reason: 'a drill' });
    expect(problemsOf(report)).toEqual([]);
    expect(titlesOf(report).filter(title => title.startsWith('restart starrocks-fe'))).toHaveLength(
      3,
    );
    await cluster.expectAllRows();
  }

  async function rollBack(): Promise<void> {
    cluster.declare({ version: older });
    await cluster.deploy();
    await expectNothingLeft(older);
    await restartEveryFrontend();
  }

  it('rolls back after the BEs', async () => {
    await interruptUpgrade(0);
    await rollBack();
  });

  it('rolls back after one follower, although the other has restarted and an image was written', async () => {
    await interruptUpgrade(1);
    await restartOlderFollower();
    expect(await liveSettings()).toEqual(['true', 'true', 'true']);
    await writeImage();
    await rollBack();
  });

  it('rolls back after both followers, although an image was written', async () => {
    await interruptUpgrade(2);
    await writeImage();
    await rollBack();
  });

  if (metadataObstacle(newer, older) !== null)
    it('says that the way back is gone once a newer follower has written an image, and stops no FE', async () => {
      await interruptUpgrade(2);
      // Version 0.10.0 of this program had neither the file nor the setting.
      await onAllHosts(host => host.run(`rm ${host.deployDir}/state/fe/image-guard`));
      await cluster.sql(
        await cluster.leader(),
        `ADMIN SET FRONTEND CONFIG ("${SETTING}" = "false")`,
      );
      await writeImage();

      cluster.declare({ version: older });
      const containers = await cluster.containers();
      const { findings } = await cluster.run('status');
      const refused = await cluster.run('deploy');

      const leader = await cluster.leader();
      expect(findings).toContainEqual(
        expect.objectContaining({ kind: 'cannot-start', node: `${leader.address}/starrocks-fe` }),
      );
      expect(refused.problems).toMatchObject([
        { code: 'E_VERSION_PATH', hint: expect.stringContaining(newer) },
      ]);
      expect(await cluster.touchedSince(containers)).toEqual([]);
    });

  it('upgrades to the end', async () => {
    cluster.declare({ version: newer });
    await cluster.deploy();
    await expectNothingLeft(newer);
    await restartEveryFrontend();
  });

  it('leaves every acknowledged row on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
