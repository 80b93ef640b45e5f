import { afterAll, beforeAll, expect, it } from 'vitest';
import { ask } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { BackupCommands, PATIENT_PLANNER, tableResults } from './backup-commands.ts';
import { becomes, Cluster, codesOf, type Machine } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

const IDS = Array.from({ length: 20 }, (_, at) => String(at + 1));

const SHOP: readonly string[] = [
  PATIENT_PLANNER,
  'CREATE DATABASE shop',
  'CREATE TABLE shop.orders (id INT NOT NULL, n INT) PRIMARY KEY(id) DISTRIBUTED BY HASH(id) BUCKETS 2 PROPERTIES ("replication_num" = "3")',
  `INSERT INTO shop.orders SELECT g, 10 * g FROM TABLE(generate_series(1, ${IDS.length})) t(g)`,
  'CREATE USER fired',
  'GRANT db_admin TO fired',
];

describeInLab(
  'a cluster of three FEs and three replicas whose leader dies during a backup and during a restore',
  () => {
    let lab: Lab;
    let cluster: Cluster;
    let s3: BackupBucket;
    let commands: BackupCommands;
    let leader: Machine;

    const sql = (statement: string) => cluster.sql(leader, statement);
    const ids = async () =>
      (await sql('SELECT * FROM shop.orders ORDER BY id')).map(row => row['id']);

    /**
     * Kills the leader's FE, and starts it again once another one leads.
     * @param isUnfinished gets a surviving FE, and tells whether the copy is still under way
     */
    async function changeLeader(
      isUnfinished: (survivor: Machine) => Promise<boolean>,
    ): Promise<void> {
      const old = leader;
      const survivor = cluster.host(old === cluster.host(0) ? 1 : 0);
      await old.run('docker kill starrocks-fe');
      expect(await isUnfinished(survivor), 'the leader died during the copy').toBe(true);
      const anotherLeads = async (): Promise<boolean> => {
        const rows = (await ask(survivor.address, 'SHOW FRONTENDS')) ?? [];
        leader = cluster.at(rows.find(row => row['Role'] === 'LEADER')?.['IP'] ?? old.address);
        return leader !== old;
      };
      await becomes(anotherLeads, true);
      await old.run('docker start starrocks-fe');
    }

    beforeAll(async () => {
      lab = await startLab({ hosts: 3, docker: true });
      await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
      cluster = new Cluster(lab, { version });
      s3 = await startBackupBucket(lab);
      cluster.project.env = s3.env;
      commands = new BackupCommands(cluster.project);
      cluster.declare({ more: { backup: s3.backup } });
      await cluster.deploy();
      leader = await cluster.leader();
      for (const statement of SHOP) await sql(statement);
    });

    afterAll(async () => {
      await s3?.stop();
      cluster?.remove();
      await lab?.stop();
    });

    it('the backup completes and is verified', async () => {
      const isUnfinished = async (): Promise<boolean> =>
        !s3.objects().some(name => name.includes('/__info_'));
      // A small upload may begin and end between two lines of progress.
      const duringUpload = async (): Promise<void> => {
        const state = async () => (await sql('SHOW BACKUP FROM shop'))[0]?.['State'];
        await expect
          .poll(state, { interval: 200, timeout: patience(60_000) })
          .toMatch(/^(UPLOADING|SAVE_META)$/);
        await changeLeader(isUnfinished);
      };
      const { code, screen } = await commands.run('backup', [/beginning with shop/, duringUpload]);
      expect(code, screen).toBe(0);
      expect(await commands.list()).toMatchObject([{ proven: true }]);
    });

    it('`restore all` brings back every row, with a replica on each BE', async () => {
      await cluster.answers();
      await sql('DROP DATABASE IF EXISTS shop FORCE');
      const isUnfinished = async (survivor: Machine): Promise<boolean> =>
        (await cluster.sql(survivor, 'SHOW RESTORE FROM shop'))[0]?.['State'] !== 'FINISHED';
      const restored = await commands.run('restore all', [
        /restoring shop: download/,
        () => changeLeader(isUnfinished),
      ]);
      expect([restored.code, tableResults(restored)], restored.screen).toEqual([
        0,
        { 'shop.orders': 'verified' },
      ]);
      expect(await ids()).toEqual(IDS);
      const replicas = await sql('ADMIN SHOW REPLICA STATUS FROM `shop`.`orders`');
      const distinct = (column: string): unknown[] => [
        ...new Set(replicas.map(row => row[column])),
      ];
      expect([distinct('Status'), distinct('BackendId').length]).toEqual([['OK'], 3]);
      expect(replicas).toHaveLength(3 * distinct('TabletId').length);
    });

    it('a second `restore all` is refused, and brings back no dropped user', async () => {
      await cluster.answers();
      for (const statement of ['TRUNCATE TABLE shop.orders', 'DROP USER fired'])
        await sql(statement);
      const { code, report, screen } = await commands.run('restore all');
      expect([code, codesOf(report)], screen).toEqual([1, ['E_RESTORE']]);
      expect(await ids()).toEqual([]);
      expect((await sql('SHOW ALL AUTHENTICATION')).map(row => row['UserIdentity'])).not.toContain(
        "'fired'@'%'",
      );
    });

    epilogue(() => cluster);
  },
);
