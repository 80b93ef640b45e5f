import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const RELEASE_BY_TAG = { r7: '3.5.21', r8: '3.5.21', r9: '4.0.18', r10: '4.1.8' } as const;
type Tag = keyof typeof RELEASE_BY_TAG;

const cluster = await clusterInSandbox({
  hosts: 1,
  ownImages: Object.entries(RELEASE_BY_TAG).flatMap(([tag, release]) =>
    (['fe', 'be'] as const).map((kind): [string, 'fe' | 'be', string] => [
      `registry.test/${kind}:${tag}`,
      kind,
      release,
    ]),
  ),
});
const { address, deployDir } = cluster.host(0);

function declare(version: string, fe: Tag, be: Tag): void {
  const images = { fe: `registry.test/fe:${fe}`, be: `registry.test/be:${be}` };
  cluster.declare({ version, more: { default_replication_num: 1, allow_outage: true, images } });
}

async function expectRefusal(mode: 'plan' | 'deploy', message: string): Promise<void> {
  const before = await cluster.containers();
  const { problems } = await cluster.run(mode);

  expect(problems).toMatchObject([
    { code: 'E_VERSION_IMAGE', message: expect.stringContaining(message) },
  ]);
  expect(await cluster.containers()).toEqual(before);
}

const copiesOfMetadata = async (): Promise<string[]> =>
  (await cluster.host(0).run(`ls ${deployDir}/data/fe`)).stdout.match(/meta\.copy-\S+/g) ?? [];

describe('a cluster with own images, whose tags name no release', () => {
  it('is not bootstrapped with an image of another release', async () => {
    declare('3.5.21', 'r7', 'r9');
    await expectRefusal('deploy', 'brings StarRocks 4.0.18');

    declare('3.5.21', 'r7', 'r7');
    await cluster.deploy();
  });

  it('needs nothing on machines that have never asked an image', async () => {
    rmSync(`${deployDir}/state/image-versions`);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('is refused a new version while the BE keeps its image', async () => {
    declare('4.0.18', 'r9', 'r7');
    await expectRefusal('plan', 'runs StarRocks 3.5.21');
  });

  it('is refused an image that skips a series, and the next plan knows that', async () => {
    declare('3.5.21', 'r10', 'r8');
    await expectRefusal('deploy', 'brings StarRocks 4.1.8');
    await expectRefusal('plan', 'brings StarRocks 4.1.8');
  });

  it('restarts only the BE for a new build of it', async () => {
    const before = await cluster.containers();
    declare('3.5.21', 'r7', 'r8');
    await cluster.deploy();

    expect([await cluster.touchedSince(before), await copiesOfMetadata()]).toEqual([
      [`${address} starrocks-be`],
      [],
    ]);
  });

  it('is upgraded with a copy of the metadata, and rolled back', async () => {
    declare('4.0.18', 'r9', 'r9');
    expect((await cluster.deploy()).frontends).toMatchObject([
      { Version: expect.stringMatching(/^4\.0\.18-/) },
    ]);
    expect(await copiesOfMetadata()).toHaveLength(1);

    declare('3.5.21', 'r7', 'r8');
    expect((await cluster.deploy()).frontends).toMatchObject([
      { Version: expect.stringMatching(/^3\.5\.21-/) },
    ]);
  });
});

epilogue(() => cluster);
