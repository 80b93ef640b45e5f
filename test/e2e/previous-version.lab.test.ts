import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { takesConnection } from '../lab/port-scan.ts';
import { hasRelease, PREVIOUS_VERSION, unpackRelease } from '../old-release.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { column } from './cluster.ts';
import { type ClusterOptions, clusterYaml } from './cluster-yaml.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { streamLoad } from './stream-load.ts';
import { allRowsOf } from './writing-client.ts';

const version = storyRelease();
const PROGRAM = '.github/actions/deploy/dist/index.cjs';

function story(): void {
  let cluster: LabCluster;
  let s3: BackupBucket;
  /** This computer, whose clients read, insert and load. */
  let outsider: string;

  inOwnLab({ machines: 3, version }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env, SSH_PRIVATE_KEY: lab.privateKey };
    outsider = lab.subnet.replace('.0/24', '.1');
  });

  afterAll(() => s3?.stop());

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);

  /** Runs the program that is installed in `home`, which by default is the cluster's repository. */
  async function succeeds(
    words: readonly string[],
    home = cluster.project.folder,
  ): Promise<string> {
    const { folder, env } = cluster.project;
    const { exitCode, stdout, stdall } = await outputIn(
      { folder, env, bundle: join(home, PROGRAM) },
      words,
    );
    expect(exitCode, stdall).toBe(0);
    return stdout;
  }

  async function declare(defaults: ClusterOptions['defaults'] = {}): Promise<void> {
    const file = clusterYaml(cluster, {
      version,
      password: false,
      firewall: { allow: [outsider] },
      defaults,
      more: { backup: s3.backup },
    });
    writeFileSync(join(cluster.project.folder, 'cluster.yaml'), file);
    await succeeds(['compile']);
    cluster.project.commit('Our cluster');
  }

  /** Keeps its connections for longer than the story, as a Prometheus does. */
  const scraper = new Agent({ keepAlive: true });
  afterAll(() => scraper.destroy());

  async function statusOfMetrics(index: number): Promise<number> {
    const host = cluster.host(index).address;
    const [response] = await once(
      get({ host, port: 8040, path: '/metrics', agent: scraper }),
      'response',
    );
    await text(response);
    return response.statusCode;
  }

  /** Reads, inserts, loads, and asks the BEs as a reader and as a Prometheus while `work` runs, each once before and after it too. Returns the errors. */
  async function failuresDuring(work: () => Promise<void>): Promise<string[]> {
    const failures: string[] = [];
    let row = 0;
    const request = async (): Promise<void> => {
      for (const statement of [
        `INSERT INTO sales.loaded VALUES (${++row})`,
        allRowsOf('sales.loaded'),
      ])
        await sql(statement).catch(error => failures.push(`${error}`));
      const answer = await streamLoad(
        `${cluster.host(row % 3).address}:8030`,
        'sales.loaded',
        `${++row}`,
      );
      if (answer !== 'Success') failures.push(answer);

      const index = (row / 2) % 3;
      if (!(await takesConnection(cluster.host(index).address, 9060))) failures.push('be_port');
      if ((await statusOfMetrics(index)) !== 200) failures.push('/metrics');
    };

    await request();
    let isOver = false;
    const requesting = (async () => {
      while (!isOver) await request().then(() => sleep(500));
    })();
    await work().finally(() => {
      isOver = true;
    });
    await requesting;
    await request();
    return failures;
  }

  it(`${PREVIOUS_VERSION} creates the repository, deploys, and backs up a table`, async () => {
    const source = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    unpackRelease(PREVIOUS_VERSION, source);
    const hosts = cluster.hosts.map(({ address }) => address).join();
    await succeeds(['init', '--name', 'lab', '--hosts', hosts, '--yes'], source).finally(() =>
      rmSync(source, { recursive: true }),
    );
    await declare();
    await succeeds(['deploy', '--yes']);
    await cluster.client();
    await sql(PATIENT_PLANNER);
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "3")',
    );
    await sql('INSERT INTO sales.orders VALUES (7)');
    await succeeds(['backup']);
  });

  it('the update restarts no node, and fails no request of an outside client', async () => {
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.loaded (id BIGINT) PROPERTIES ("replication_num" = "3")',
    );
    const before = await cluster.containers();
    const isOpen = (port: number) => takesConnection(cluster.host(1).address, port);

    const failures = await failuresDuring(async () => {
      await succeeds(['update', resolve('.'), '--yes']);
      expect(await succeeds(['--version'])).toContain(VERSION);
      cluster.project.commit('Update');

      const deploy = await succeeds(['deploy', '--yes']);
      expect(deploy.replace(/\s+/g, ' ')).toContain(`that would lock out ${outsider}`);
      await succeeds(['drift']);
      expect([await isOpen(9020), await isOpen(9050)]).toEqual([false, false]);
    });

    expect([failures, before.length, await cluster.containers()]).toEqual([[], 6, before]);
    await cluster.expectAllRows();
  });

  it('a BE asks the reader of its metrics for a login only once be_conf says so', async () => {
    const { address } = cluster.host(1);
    await succeeds([
      'restart',
      '--hosts',
      address,
      '--service',
      'starrocks-be',
      '--reason',
      'a test',
      '--yes',
    ]);
    expect(await statusOfMetrics(1)).toBe(200);

    await declare({ be_conf: { enable_http_auth: 'true' } });
    expect(await succeeds(['deploy', '--yes'])).not.toContain('lock out');
    for (const index of [0, 1, 2]) expect(await statusOfMetrics(index)).toBe(401);
    expect(await streamLoad(`${address}:8030`, 'sales.loaded', '0')).toBe('Success');
  });

  it('the history shows the first deploy', async () => {
    expect((await succeeds(['history'])).match(/deploy: changed/g)).toHaveLength(3);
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
