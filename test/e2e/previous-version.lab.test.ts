import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { hasRelease, PREVIOUS_VERSION, unpackRelease } from '../old-release.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { column } from './cluster.ts';
import { clusterYaml } from './cluster-yaml.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { allRowsOf } from './writing-client.ts';

const version = storyRelease();
const PROGRAM = '.github/actions/deploy/dist/index.cjs';

function story(): void {
  let cluster: LabCluster;
  let s3: BackupBucket;

  inOwnLab({ machines: 3, version }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env, SSH_PRIVATE_KEY: lab.privateKey };
  });

  afterAll(() => s3?.stop());

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);

  /** Runs the program that is installed in `home`, which by default is the cluster's repository. */
  async function succeeds(words: readonly string[], home = cluster.project.folder): Promise<string> {
    const { folder, env } = cluster.project;
    const { exitCode, stdout, stdall } = await outputIn({ folder, env, bundle: join(home, PROGRAM) }, words);
    expect(exitCode, stdall).toBe(0);
    return stdout;
  }

  it(`${PREVIOUS_VERSION} creates the repository, deploys, and backs up a table`, async () => {
    const source = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    unpackRelease(PREVIOUS_VERSION, source);
    const hosts = cluster.hosts.map(({ address }) => address).join();
    await succeeds(['init', '--name', 'lab', '--hosts', hosts, '--yes'], source).finally(() =>
      rmSync(source, { recursive: true }),
    );
    writeFileSync(
      join(cluster.project.folder, 'cluster.yaml'),
      clusterYaml(cluster, { version, more: { backup: s3.backup } }),
    );
    await succeeds(['compile']);
    cluster.project.commit('Our cluster');
    await succeeds(['deploy', '--yes']);
    await cluster.client();
    await sql(PATIENT_PLANNER);
    await sql('CREATE DATABASE sales');
    await sql('CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "3")');
    await sql('INSERT INTO sales.orders VALUES (7)');
    await succeeds(['backup']);
  });

  it('the update and its deploy restart no node, and leave nothing to do', async () => {
    const before = await cluster.containers();
    await succeeds(['update', resolve('.'), '--yes']);
    expect(await succeeds(['--version'])).toContain(VERSION);
    cluster.project.commit('Update');
    await succeeds(['deploy', '--yes']);
    await succeeds(['plan']);
    expect([before.length, await cluster.containers()]).toEqual([6, before]);
    await cluster.expectAllRows();
  });

  it('the history shows the first deploy', async () => {
    expect((await succeeds(['history'])).match(/deploy: changed/g)).toHaveLength(2);
    expect(await succeeds(['history', '--details'])).toContain('bootstrap the cluster');
  });

  it('the backup gives back its row', async () => {
    await sql('INSERT INTO sales.orders VALUES (8)');
    await succeeds(['restore', 'sales.orders', '--yes']);
    expect(column(await sql(allRowsOf('sales.orders_restored')), 'id')).toEqual(['7']);
  });

  epilogue(() => cluster);
}

describeInLab('an update of starrocks-ha', () =>
  describe.skipIf(!hasRelease(PREVIOUS_VERSION))('from the previous version', story),
);
