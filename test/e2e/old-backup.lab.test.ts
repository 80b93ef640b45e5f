import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { $ } from 'zx';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { hasRelease, unpackRelease } from '../old-release.ts';
import { program } from '../program.ts';
import { runOldVersion } from './adoption.ts';
import { withoutFirewallLine } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { Project } from './project.ts';

const version = storyRelease();

/**
 * The program of 0.6.0 deploys the cluster. It and 0.7.0 write backups of format 2, and 0.3.0 one of format 1. Each test
 * continues from the one before.
 */
function story(): void {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: BackupBucket;
  let old = '';

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const rowsOf = async (table: string) =>
    (await sql(`SELECT COUNT(DISTINCT id) AS found FROM ${table} WHERE id <= 99`))[0]?.['found'];

  async function succeeds(cwd: string, words: readonly string[]): Promise<string> {
    const env = {
      PATH: process.env['PATH'],
      NO_COLOR: '1',
      SSH_PRIVATE_KEY: lab.privateKey,
      ...cluster.project.env,
    };
    const { exitCode, stdout, stderr } = await $({
      cwd,
      env,
      nothrow: true,
      quiet: true,
    })`${process.execPath} ${words}`;
    expect(exitCode, stdout + stderr).toBe(0);
    return stdout;
  }
  const today = (...words: readonly string[]) =>
    succeeds(cluster.project.folder, [...program(), ...words]);
  const listed = async (): Promise<{ name: string; format: number }[]> =>
    JSON.parse(await today('backup', '--list', '--json'));

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    const backup = { ...s3.backup, keep: 2 };
    cluster.declare({ more: { backup } });
    await runOldVersion(cluster.project, 'deploy', '--yes');
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "1")',
    );
    await sql('INSERT INTO sales.orders VALUES (7)');
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  const lateBackups = async () =>
    (await cluster.run('status')).findings.filter(({ kind }) => kind === 'no-new-backup');

  /** Makes a backup with an earlier program, from a clone of its own. */
  async function backUpWith(release: '0.3.0' | '0.6.0' | '0.7.0'): Promise<void> {
    const [source, clone] = [
      mkdtempSync(join(tmpdir(), 'starrocks-ha-source-')),
      new Project(lab.privateKey),
    ];
    const then = (verb: string) =>
      succeeds(clone.folder, [join(source, '.github/actions/deploy/dist/index.cjs'), verb]);
    try {
      unpackRelease(release, source);
      const declared = readFileSync(join(cluster.project.folder, 'cluster.yaml'), 'utf8');
      writeFileSync(join(clone.folder, 'cluster.yaml'), withoutFirewallLine(declared));
      await then('compile');
      clone.commit('Our cluster');
      await then('backup');
    } finally {
      clone.remove();
      rmSync(source, { recursive: true });
    }
  }

  it('the update from 0.6.0 restarts no node, and the history keeps the deploy of that version', async () => {
    const before = await cluster.containers();
    await today('compile');
    cluster.project.commit('Update');
    await cluster.deploy();
    expect(await cluster.containers()).toEqual(before);
    expect(await today('history', '--json')).toContain('bootstrap');
  });

  it('a backup in the old format is listed, and status counts it as a recent backup', async () => {
    expect(await lateBackups()).toHaveLength(1);
    // The proof of 0.3.0 would take the number of rows that the FE has stored, which is 0 right after a restore.
    await sql('SET GLOBAL enable_rewrite_simple_agg_to_meta_scan = false');
    await backUpWith('0.3.0');
    await sql('SET GLOBAL enable_rewrite_simple_agg_to_meta_scan = true');
    const all = await listed();
    expect(all).toMatchObject([{ format: 1 }]);
    old = all[0]?.name ?? '';
    expect(await lateBackups()).toEqual([]);
  });

  it('a backup in the old format is kept beside a new backup, and its rows can be restored', async () => {
    await sql('INSERT INTO sales.orders VALUES (8)');
    await today('backup');
    expect(await listed()).toMatchObject([{ format: 2 }, { format: 1, name: old }]);
    await today('restore', 'sales.orders', '--from', old, '--yes');
    expect([await rowsOf('sales.orders'), await rowsOf('sales.orders_restored')]).toEqual([
      '2',
      '1',
    ]);
  });

  it.each([
    ['0.6.0', 'sales.returns'],
    ['0.7.0', 'sales.refunds'],
  ] as const)('a backup of %s is listed, and its rows can be restored', async (release, table) => {
    await sql(
      `CREATE TABLE IF NOT EXISTS ${table} (id BIGINT) PROPERTIES ("replication_num" = "1")`,
    );
    await sql(`INSERT INTO ${table} VALUES (9)`);
    await backUpWith(release);
    const [newest] = await listed();
    await today('restore', table, '--from', newest?.name ?? '', '--yes');
    expect([newest?.format, await rowsOf(`${table}_restored`)]).toEqual([2, '1']);
  });

  epilogue(() => cluster);
}

describeInLab('what earlier releases have left', () =>
  describe.skipIf(!hasRelease('0.3.0'))('on a real machine', story),
);
