import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BackupManifest } from '#deploy/features/backup/decide/manifest.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { BackupCommands, PATIENT_PLANNER, tableResults } from './backup-commands.ts';
import { problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

const LEFT_ALONE = ['raw_customers', 'raw_orders'];
const REBUILT = ['recreated', 'renamed', 'overwritten'];

const create = (table: string): string[] => [
  `CREATE TABLE dw.${table} (id BIGINT) DISTRIBUTED BY HASH(id) BUCKETS 1 PROPERTIES ("replication_num" = "1")`,
  `INSERT INTO dw.${table} VALUES (7)`,
];
const drop = (table: string): string => `DROP TABLE IF EXISTS dw.${table} FORCE`;

/** The three ways in which dbt builds a model. */
const DBT_RUN = [
  [drop('recreated'), ...create('recreated')],
  [
    ...create('renamed__dbt_tmp'),
    drop('renamed'),
    'ALTER TABLE dw.renamed__dbt_tmp RENAME renamed',
  ],
  [
    ...create('overwritten__dbt_tmp'),
    'INSERT OVERWRITE dw.overwritten VALUES (8)',
    drop('overwritten__dbt_tmp'),
  ],
].flat();
/** Stands for dbt's own work between two statements. */
const PAUSE_MS = 300;

describeInLab("ten backups beside a loop of dbt's statements", () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: BackupBucket;
  let commands: BackupCommands;
  let isLooping = true;
  /** Ends with the number of its rounds. */
  let loop: Promise<number> | undefined;
  const heldTables: string[] = [];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);

  async function runDbt(): Promise<number> {
    let rounds = 0;
    for (; isLooping; rounds++) {
      for (const statement of DBT_RUN) {
        await sql(statement);
        await sleep(PAUSE_MS);
      }
    }
    return rounds;
  }

  async function startLoop(): Promise<void> {
    loop ??= runDbt();
    // A later test throws its error.
    loop.catch(() => undefined);
  }

  function readJson(part: string) {
    const keys = s3.objects().flatMap(file => /^(.*)\._S3rver_object$/.exec(file)?.[1] ?? []);
    return JSON.parse(String(s3.read(keys.find(key => key.includes(part)) ?? part)));
  }

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    commands = new BackupCommands(cluster.project);
  });

  afterAll(async () => {
    isLooping = false;
    await loop?.catch(() => undefined);
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('setup: a warehouse has sources and models', async () => {
    cluster.declare({ more: { backup: s3.backup } });
    expect(problemsOf(await cluster.run('deploy'))).toEqual([]);
    // A new BE takes no table before its first report of its disks.
    const capacity = async () =>
      Number.parseFloat((await sql('SHOW BACKENDS'))[0]?.['TotalCapacity'] ?? '0');
    await expect.poll(capacity, { timeout: patience(30_000), interval: 500 }).toBeGreaterThan(0);
    for (const statement of [
      PATIENT_PLANNER,
      'CREATE DATABASE dw',
      ...[...LEFT_ALONE, ...REBUILT].flatMap(create),
    ])
      await sql(statement);
  });

  it.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
    'backup %i holds every table that the loop leaves alone, and holds or names each rebuilt one',
    async () => {
      const { code, report, screen } = await commands.run('backup', [/reading users/, startLoop]);
      const [name] = /\d{8}T\d{6}Z/.exec(report.headline ?? '') ?? expect.unreachable(screen);
      const { databases, missing }: BackupManifest = readJson(`${name}/manifest.json`);
      const inSnapshot = Object.keys(
        readJson(`__ss_${databases['dw']?.snapshot}/__info_`).backup_objects,
      );
      const held = inSnapshot.filter(table => databases['dw']?.tables.includes(table));
      expect(held, screen).toEqual(expect.arrayContaining(LEFT_ALONE));
      for (const table of REBUILT.filter(one => !held.includes(one)))
        expect(screen).toMatch(new RegExp(`dw\\.${table}\\b`));
      expect(
        missing.filter(({ what }) => what.endsWith('__dbt_tmp')),
        screen,
      ).toEqual([]);
      expect(code, screen).toBe(missing.length === 0 ? 0 : 1);
      heldTables.push(...held);
    },
  );

  it('the loop has run all the time, and none of its statements has failed', async () => {
    isLooping = false;
    const rounds = await loop;
    expect(rounds).toBeGreaterThanOrEqual(10);
    const held = REBUILT.map(
      table => `${table} in ${heldTables.filter(one => one === table).length}`,
    );
    process.stdout.write(
      `Beside ${rounds} runs of dbt: ${held.join(', ')} of 10 backups, and named by the others.\n`,
    );
  });

  it('the last backup comes back, and its sources have the rows that the first one has counted', async () => {
    const restored = await commands.run('restore dw');
    const verified = Object.fromEntries(
      LEFT_ALONE.map(table => [`dw_restored.${table}`, 'verified']),
    );
    expect([problemsOf(restored.report), tableResults(restored)], restored.screen).toMatchObject([
      [],
      verified,
    ]);
  });

  epilogue(() => cluster);
});
