import { afterAll, beforeAll, expect, it } from 'vitest';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { BackupCommands, type Ended, PATIENT_PLANNER, tableResults } from './backup-commands.ts';
import { becomes, Cluster, codesOf } from './cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

const table = (name: string): string[] => [
  `CREATE TABLE ${name} (id INT, n INT) DUPLICATE KEY(id) DISTRIBUTED BY HASH(id) BUCKETS 1 PROPERTIES ("replication_num" = "1")`,
  `INSERT INTO ${name} SELECT g, 10 * g FROM TABLE(generate_series(1, 3)) t(g)`,
];

/** SHOW CREATE prints this name of a column as it is, which makes three statements of one. */
const ALIAS =
  'x`) REFRESH DEFERRED MANUAL AS SELECT id, n FROM shop.hits; CREATE DATABASE marker; CREATE MATERIALIZED VIEW rest (`id`, `y';

const SHOP: readonly string[] = [
  PATIENT_PLANNER,
  'CREATE DATABASE shop',
  ...['shop.hits', 'shop.orders', 'shop.prices'].flatMap(table),
  // Only the values of a column that was added later are in `.dcgs_snapshot`.
  'ALTER TABLE shop.prices ADD COLUMN gross BIGINT AS n + 1',
  'CREATE DATABASE odd',
  `CREATE MATERIALIZED VIEW odd.sly DISTRIBUTED BY HASH(id) BUCKETS 1 REFRESH DEFERRED MANUAL AS SELECT id, n AS '${ALIAS}' FROM shop.hits`,
  'CREATE USER fired',
  'GRANT db_admin TO fired',
  'CREATE USER ann',
  'GRANT SELECT ON TABLE shop.orders TO USER ann',
  'ALTER DATABASE shop SET DATA QUOTA 50G',
  'ALTER DATABASE shop SET REPLICA QUOTA 5000',
  'ADD SQLBLACKLIST "count.+hits_restored"',
  'SET GLOBAL exec_mem_limit = 3000000000',
];

describeInLab('a restore reports what it restored, and exits with 0 only for verified data', () => {
  let lab: Lab;
  let cluster: Cluster;
  let s3: BackupBucket;
  let commands: BackupCommands;
  /** Names of backups: two of the cluster that gets lost, and one of its successor. */
  let [whole, damaged, scratch] = ['', '', ''];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const valuesOf = async (statement: string, column: string) =>
    (await sql(statement)).map(row => row[column]);
  const idsOf = (name: string) => valuesOf(`SELECT * FROM ${name} ORDER BY id`, 'id');
  const columnsOf = (name: string) => valuesOf(`DESC \`shop\`.\`${name}\``, 'Field');
  const databases = () => valuesOf("SHOW PROC '/dbs'", 'DbName');
  const newest = async (): Promise<string> => (await commands.list())[0]?.name ?? '';

  async function send(...statements: readonly string[]): Promise<void> {
    for (const statement of statements) await sql(statement);
  }

  async function succeeds(line: string): Promise<Ended> {
    const ended = await commands.run(line);
    expect(ended.code, ended.screen).toBe(0);
    return ended;
  }

  /** @returns what the refusal says */
  async function isRefused(line: string): Promise<string> {
    const { code, report, screen } = await commands.run(line);
    expect([code, codesOf(report)], screen).toEqual([1, ['E_RESTORE']]);
    return screen;
  }

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new Cluster(lab, { version });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    commands = new BackupCommands(cluster.project);
    cluster.declare({ more: { backup: { ...s3.backup, keep: 1 } } });
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('setup: a backup is made and verified', async () => {
    await cluster.deploy();
    await send(...SHOP);
    await becomes(() => columnsOf('prices').then(columns => columns.includes('gross')), true);
    const [{ 'Create Materialized View': shown } = {}] = await sql('SHOW CREATE TABLE odd.sly');
    expect(shown).toContain(`(\`id\`, \`${ALIAS}\`)`);
    await succeeds('backup');
    expect(await commands.list()).toMatchObject([{ proven: true }]);
    whole = await newest();
  });

  it("a backup that loses a column's data file before its manifest is written is marked as damaged", async () => {
    await commands.kill('backup', /backing up shop: (taking the snapshot|uploading|finishing)/);
    await becomes(() => valuesOf('SHOW BACKUP FROM shop', 'State'), ['FINISHED']);
    const [snapshot] = await valuesOf('SHOW BACKUP FROM shop', 'SnapshotName');
    const [{ PARTITION_ID: partition } = {}] = (
      await sql(
        "SELECT TABLE_NAME, PARTITION_ID FROM information_schema.partitions_meta WHERE DB_NAME = 'shop'",
      )
    ).filter(row => row['TABLE_NAME'] === 'prices');
    s3.lose(new RegExp(String.raw`__ss_${snapshot}/.*/__part_${partition}/.*\.dcgs_snapshot\.`));
    const { code, report, screen } = await commands.run('backup');
    expect([code, codesOf(report)], screen).toEqual([1, ['E_ROWS_LOST']]);
    expect(await commands.list()).toMatchObject([{ damaged: expect.anything() }, { name: whole }]);
    damaged = await newest();
  });

  it('a damaged backup is not restored by default, and fails with E_ROWS_LOST when chosen with --from', async () => {
    await sql('DROP DATABASE IF EXISTS shop FORCE');
    const refusal = await isRefused('restore shop');
    for (const name of [whole, damaged]) expect(refusal).toContain(`--from ${name}`);
    expect(await databases()).not.toContain('shop');
    const { code, report, screen } = await commands.run(`restore shop --from ${damaged}`);
    expect([code, codesOf(report)], screen).toEqual([1, ['E_ROWS_LOST']]);
    expect(s3.objects().filter(name => name.includes(`${damaged}/proof.json`))).toEqual([]);
  });

  it("on a recreated cluster, `restore all` asks for --from instead of choosing the new cluster's own backup", async () => {
    await cluster.wipe();
    await cluster.deploy();
    await send(PATIENT_PLANNER, 'CREATE DATABASE scratch', ...table('scratch.notes'));
    await succeeds('backup');
    scratch = await newest();
    await sql('DROP DATABASE IF EXISTS scratch FORCE');
    const refusal = await isRefused('restore all');
    for (const name of [whole, scratch]) expect(refusal).toContain(`--from ${name}`);
    expect((await databases()).filter(name => name === 'shop' || name === 'scratch')).toEqual([]);
  });

  it('the test table of a killed `deploy --check-writes` is not backed up, and displaces no older backup', async () => {
    await send(
      'CREATE DATABASE starrocks_ha_write_check',
      ...table('starrocks_ha_write_check.acknowledged'),
    );
    await commands.run('backup');
    const held = (await commands.list()).flatMap(({ name, databases }) =>
      Object.keys(databases).map(one => `${name} ${one}`),
    );
    expect(held).toEqual([`${scratch} scratch`, `${damaged} shop`, `${whole} shop`]);
  });

  it('a killed `restore all` resumes, and does not execute SQL hidden in a column name', async () => {
    await commands.kill(`restore all --from ${whole}`, /restoring shop: download/);
    // The job ends while no run is looking, so the next run must find out that nobody has written since.
    await becomes(() => valuesOf('SHOW RESTORE FROM shop', 'State'), ['FINISHED']);
    const [{ JobId: job } = {}] = await sql('SHOW RESTORE FROM shop');
    const restored = await commands.run(`restore all --from ${whole}`);
    const { code, report, screen } = restored;
    const verified = {
      'shop.hits': 'verified',
      'shop.orders': 'verified',
      'shop.prices': 'verified',
    };
    expect([code, tableResults(restored)], screen).toEqual([2, verified]);
    expect(await sql('SHOW RESTORE FROM shop')).toMatchObject([{ JobId: job, State: 'FINISHED' }]);
    for (const name of Object.keys(verified)) expect(await idsOf(name)).toEqual(['1', '2', '3']);
    expect(await databases()).not.toContain('marker');
    for (const view of ['odd.sly', 'odd.rest'])
      await expect(sql(`SHOW CREATE TABLE ${view}`)).rejects.toThrow(/not found/);
    expect(report.results?.filter(({ name }) => name.includes('odd.sly'))).toMatchObject([
      { kind: 'left-out' },
    ]);
    // The grants come after the views.
    expect(await valuesOf('SHOW GRANTS FOR ann', 'Grants')).toEqual([
      expect.stringContaining('SELECT ON TABLE shop.orders'),
    ]);
  });

  it('quotas, the SQL blacklist and a hidden variable are restored', async () => {
    const quotas = (await sql("SHOW PROC '/dbs'")).filter(({ DbName: name }) => name === 'shop');
    expect(quotas).toMatchObject([{ Quota: '50.000 GB', ReplicaQuota: '5000' }]);
    expect(await valuesOf('SHOW SQLBLACKLIST', 'Forbidden SQL')).toEqual(['count.+hits_restored']);
    expect(await valuesOf('SELECT @@exec_mem_limit', '@@exec_mem_limit')).toEqual(['3000000000']);
  });

  it('a second `restore all` is refused, and brings back no dropped user and no revoked grant', async () => {
    await send(
      'TRUNCATE TABLE shop.orders',
      'DELETE FROM shop.hits WHERE id > 1',
      'REVOKE SELECT ON TABLE shop.orders FROM USER ann',
      'DROP USER fired',
    );
    await isRefused(`restore all --from ${whole}`);
    expect([await idsOf('shop.orders'), await idsOf('shop.hits')]).toEqual([[], ['1']]);
    expect(await sql('SHOW GRANTS FOR ann')).toEqual([]);
    expect(await valuesOf('SHOW ALL AUTHENTICATION', 'UserIdentity')).not.toContain("'fired'@'%'");
  });

  it('a column that was dropped after a restore comes back with its values', async () => {
    await sql('ALTER TABLE shop.prices DROP COLUMN gross');
    await becomes(() => columnsOf('prices').then(columns => columns.includes('gross')), false);
    const { report } = await succeeds(`restore shop.prices --from ${whole}`);
    expect(report.beside).toBe('shop.prices');
    await succeeds('restore shop.prices --swap');
    expect(await sql('SELECT COUNT(gross) AS filled FROM shop.prices')).toEqual([{ filled: '3' }]);
  });

  it('a global sql_select_limit does not make a restore miss partitions or mark the backup as damaged', async () => {
    await sql('SET GLOBAL sql_select_limit = 1');
    expect(await idsOf('shop.prices')).toEqual(['1']);
    const restored = await succeeds(`restore shop.orders --from ${whole}`);
    await sql('SET GLOBAL sql_select_limit = 9223372036854775807');
    expect(Object.values(tableResults(restored))).toEqual(['verified']);
    expect(await idsOf('shop.orders_restored')).toEqual(['1', '2', '3']);
    expect((await commands.list()).flatMap(backup => (backup.damaged ? backup.name : []))).toEqual([
      damaged,
    ]);
  });

  it('a restored table that somebody has emptied is not swapped in', async () => {
    await send(
      'INSERT INTO shop.orders SELECT g, g FROM TABLE(generate_series(7, 7)) t(g)',
      'TRUNCATE TABLE shop.orders_restored',
    );
    await isRefused('restore shop.orders --swap');
    expect(await idsOf('shop.orders')).toEqual(['7']);
  });

  it('a restored table whose rows cannot be counted gives exit code 2, and is not swapped in', async () => {
    await sql('ADMIN SET FRONTEND CONFIG ("enable_sql_blacklist" = "true")');
    const restored = await commands.run(`restore shop.hits --from ${whole}`);
    const { code, report, screen } = restored;
    expect([code, Object.values(tableResults(restored)), report.beside], screen).toEqual([
      2,
      ['not-compared'],
      undefined,
    ]);
    expect(screen).not.toContain('--swap');
    await isRefused('restore shop.hits --swap');
    expect([await idsOf('shop.hits'), await idsOf('shop.hits_restored')]).toEqual([
      ['1'],
      ['1', '2', '3'],
    ]);
  });
});
