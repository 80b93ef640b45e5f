import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { becomes, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease, releaseOf, switches } from './release.ts';

const [older, newer] = storyReleases();

const defaults = { fe_conf: QUICK_TABLET_REPAIR };

/** A running BE takes this setting without a restart. */
const SETTING = { defaults: { ...defaults, be_conf: { streaming_load_max_mb: 10240 } } };

/** Each deploy checks that the cluster has every row that the client was told of. */
describeInLab('a canary beside a client that writes', () => {
  let cluster: LabCluster;
  let address: string;
  let canary: { version: string; hosts: string[] };

  inOwnLab({ machines: 3, version: older, next: newer }, made => {
    cluster = made;
    address = cluster.host(2).address;
    canary = { version: newer, hosts: [address] };
    cluster.declare({ defaults });
    return cluster.deploy();
  });

  /** Deploys, and returns the headline and the nodes that have restarted. */
  async function deploy(
    options: Parameters<LabCluster['declare']>[0],
  ): Promise<[headline: string | undefined, restarted: string[]]> {
    const before = await cluster.containers();
    cluster.declare(options);
    const { headline } = await cluster.deploy();
    return [headline?.split(';')[0], await cluster.touchedSince(before)];
  }

  /** Only the canary has the newer release, it is not worse, tablets are balanced, and nothing differs from cluster.yaml. */
  async function expectCanaryAtRest(): Promise<void> {
    const { frontends, backends, canary: comparison } = await cluster.run('status');
    const ahead = [...frontends, ...backends].filter(row => releaseOf(row) !== older);
    expect(ahead).toEqual(backends.filter(row => row['IP'] === address));
    expect(ahead.map(releaseOf)).toEqual([newer]);
    expect(comparison?.verdict).toMatch(/^(no-difference|too-little-work)$/);

    expect(await switches(cluster, 'disable_balance')).toEqual(['false', 'false', 'false']);
    await becomes(async () => (await cluster.run('drift')).outcome, 'converged');
  }

  async function start(options: Parameters<LabCluster['declare']>[0]): Promise<void> {
    expect(await deploy({ ...options, canary })).toEqual([
      `starts a canary of StarRocks ${newer} on ${address}`,
      [`${address} starrocks-be`],
    ]);
    await expectCanaryAtRest();
  }

  it('starts on one BE, and restarts no other node', () => start({ defaults }));

  it('takes a setting without a restart, as the other BEs do', async () => {
    expect(await deploy({ ...SETTING, canary })).toEqual([
      'sets streaming_load_max_mb = 10240 live on 3 BEs',
      [],
    ]);
    await expectCanaryAtRest();
  });

  it('keeps its release through a reboot of its machine', async () => {
    const before = await cluster.containers();
    const report = await cluster.run('reboot', { hosts: [address], reason: 'a new kernel' });
    expect(problemsOf(report)).toEqual([]);
    expect(await cluster.touchedSince(before)).toContain(`${address} starrocks-be`);
    await expectCanaryAtRest();
  });

  it('is taken back when its key is deleted', async () => {
    expect(await deploy(SETTING)).toEqual([
      `takes back the canary of StarRocks ${newer} on ${address}`,
      [`${address} starrocks-be`],
    ]);
    await expectRelease(cluster, older);
  });

  it('starts again', () => start(SETTING));

  it('is promoted, which restarts every node but the canary', async () => {
    const [headline, restarted] = await deploy({ ...SETTING, version: newer });
    expect(headline).toBe(`promotes the canary: upgrades StarRocks from ${older} to ${newer}`);
    expect(restarted).toHaveLength(5);
    expect(restarted).not.toContain(`${address} starrocks-be`);
    await expectRelease(cluster, newer);
  });

  it('leaves every acknowledged row on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  epilogue(() => cluster);
});
