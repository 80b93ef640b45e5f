import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { parseStatement } from './fe/statement.ts';
import { bootstrap, leaderOf, type Machine, openSite, type Site, until } from './machine.ts';

let site: Site;
let fe: Machine;

beforeAll(async () => {
  site = await openSite(107, '4.1.0', { STANDIN_SPEED: '20' });
  fe = site.machine(1);
  await bootstrap(site, 3);
  await fe.sql(`ALTER SYSTEM ADD BACKEND "${fe.heartbeat}"`);
  fe.start('be');
  await until('the BE is alive', async () => (await fe.backend(fe))?.['Alive'] === 'true');
  await fe.sql('CREATE DATABASE sales');
  await fe.sql('CREATE REPOSITORY store WITH BROKER ON LOCATION "hdfs://name-node/backups"');
});
afterAll(() => site.close());
beforeEach(() =>
  fe.sql(
    'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "1")',
  ),
);

const metric = async (of = fe) =>
  / ?starrocks_fe_unfinished_backup_job (\d+)/.exec((await of.get('/metrics')) ?? '')?.[1];
const job = async (asked = fe) => (await asked.sql('SHOW BACKUP FROM `sales`'))[0] ?? {};
const hasState = (state: string, asked = fe) =>
  until(`the backup is ${state}`, async () => (await job(asked))['State'] === state);

it('a simulated FE counts a backup as unfinished in its metrics until it succeeds, and still after it fails', async () => {
  expect([await fe.sql('SHOW BACKUP'), await fe.sql('SHOW RESTORE'), await metric()]).toEqual([
    [],
    [],
    '0',
  ]);
  await fe.sql('BACKUP SNAPSHOT sales.first TO store ON (orders)');
  await hasState('UPLOADING');
  expect(await metric()).toBe('1');
  expect(await fe.sql("SHOW PROC '/tasks'")).toContainEqual({
    TaskType: 'UPLOAD',
    FailedNum: '0',
    TotalNum: '1',
  });
  await hasState('FINISHED');
  expect(await metric()).toBe('0');
  await fe.sql('BACKUP SNAPSHOT sales.second TO store ON (orders)');
  await fe.sql('DROP TABLE IF EXISTS sales.orders FORCE');
  await hasState('CANCELLED');
  expect(await metric()).toBe('1');
  expect(await fe.sql("SHOW PROC '/tasks'")).toContainEqual({
    TaskType: 'UPLOAD',
    FailedNum: '0',
    TotalNum: '0',
  });
});

it('SHOW BACKUP lists backups only to users with REPOSITORY on SYSTEM and EXPORT on their tables', async () => {
  await fe.sql("CREATE USER deployer IDENTIFIED BY 'secret'");
  const login = { user: 'deployer', password: 'secret' };
  expect(await fe.refusal('SHOW BACKUP', login)).toMatch(
    /^ERROR 5203 .* the REPOSITORY privilege\(s\) on SYSTEM/,
  );
  await fe.sql('GRANT REPOSITORY ON SYSTEM TO USER deployer');
  expect(await fe.sql('SHOW BACKUP', login)).toEqual([]);
  await fe.sql('GRANT EXPORT ON ALL TABLES IN DATABASE sales TO USER deployer');
  expect(await fe.sql('SHOW BACKUP', login)).toMatchObject([{ SnapshotName: 'second' }]);
});

describe('a simulated backup repository in an S3 bucket', () => {
  let s3: S3Server;
  const create = (secret = s3.keys.secret_key) =>
    `CREATE REPOSITORY \`bucket\` WITH BROKER ON LOCATION 's3://starrocks/a' PROPERTIES ('aws.s3.endpoint' = '${s3.endpoint}', 'aws.s3.access_key' = '${s3.keys.access_key}', 'aws.s3.secret_key' = '${secret}')`;

  beforeAll(async () => {
    s3 = await startS3({ address: fe.address });
  });
  // A test has stopped it.
  afterAll(() => s3.stop().catch(() => undefined));

  it('cannot be created with wrong keys, and is written to the bucket with the right keys', async () => {
    expect(await fe.refusal(create('wrong'))).toMatch(
      /^ERROR 1064 .*: Failed to create repository: .*Status Code: 403/,
    );
    await fe.sql(create());
    expect(await fe.refusal(create())).toContain('repository with same name already exist: bucket');
    expect(await fe.sql('SHOW REPOSITORIES')).toContainEqual(
      expect.objectContaining({ RepoName: 'bucket', Location: 's3://starrocks/a' }),
    );
    expect(s3.objects().join('\n')).toContain('__starrocks_repository_bucket/__repo_info');
  });

  it('takes a backup of a whole database, and refuses a snapshot name that exists already', async () => {
    await fe.sql('BACKUP SNAPSHOT `sales`.`whole` TO `bucket`');
    expect(await fe.refusal('BACKUP SNAPSHOT sales.other TO bucket')).toContain(
      'Can only run one backup or restore',
    );
    expect(await fe.refusal('DROP REPOSITORY bucket')).toContain('Can not drop it');
    await hasState('FINISHED');
    expect(await fe.refusal('BACKUP SNAPSHOT sales.whole TO bucket')).toContain(
      "'whole' already exist in repository",
    );
    expect(await fe.sql("SHOW SNAPSHOT ON bucket WHERE SNAPSHOT = 'whole'")).toMatchObject([
      { Timestamp: expect.stringMatching(/^\d{4}(-\d\d){5}-\d{3}$/), Status: 'OK' },
    ]);
  });

  it('restores a table with new partition ids and its old version, but without the column values of a lost file', async () => {
    const partitions = () =>
      fe.sql(
        "SELECT PARTITION_ID, VISIBLE_VERSION, VISIBLE_VERSION_TIME FROM information_schema.partitions_meta WHERE DB_NAME = 'lab'",
      );
    const filled = async (table: string) =>
      (await fe.sql(`SELECT COUNT(g) AS filled FROM ${table}`))[0]?.['filled'];
    await fe.sql('CREATE DATABASE lab');
    await fe.sql('CREATE TABLE lab.gen (id BIGINT) PROPERTIES ("replication_num" = "1")');
    await fe.sql('INSERT INTO lab.gen VALUES (7)');
    await fe.sql('ALTER TABLE lab.gen ADD COLUMN g BIGINT AS id + 1');
    await fe.sql('BACKUP SNAPSHOT lab.gen TO bucket');
    await until(
      'the backup ends',
      async () => (await fe.sql('SHOW BACKUP FROM lab'))[0]?.['State'] === 'FINISHED',
    );
    s3.lose(/__ss_gen\/.*\.dcgs_snapshot\./);
    const [{ Timestamp: time } = {}] = await fe.sql(
      "SHOW SNAPSHOT ON bucket WHERE SNAPSHOT = 'gen'",
    );
    await fe.sql(
      `RESTORE SNAPSHOT lab.gen FROM bucket ON (gen AS back) PROPERTIES ('backup_timestamp' = '${time}', 'replication_num' = '1')`,
    );
    const restore = async () => (await fe.sql('SHOW RESTORE FROM lab'))[0] ?? {};
    await until('the table is back', async () => (await restore())['State'] === 'FINISHED');
    const [original = {}, copy = {}] = await partitions();
    const jobId = Number((await restore())['JobId']);
    expect([original, copy].map(row => Number(row['PARTITION_ID']) > jobId)).toEqual([false, true]);
    expect(copy).toMatchObject({
      VISIBLE_VERSION: '2',
      VISIBLE_VERSION_TIME: original['VISIBLE_VERSION_TIME'],
    });
    expect([await filled('lab.gen'), await filled('lab.back')]).toEqual(['1', '0']);

    await fe.sql('ALTER TABLE lab.back DROP COLUMN g');
    expect(await fe.sql('DESC `lab`.`back`')).toMatchObject([{ Field: 'id' }]);
    await fe.sql('TRUNCATE TABLE lab.gen');
    const [emptied = {}, altered] = await partitions();
    expect([
      emptied['VISIBLE_VERSION'],
      emptied['PARTITION_ID'] === original['PARTITION_ID'],
    ]).toEqual(['1', false]);
    expect(altered).toEqual(copy);
    await fe.sql('DROP DATABASE IF EXISTS lab FORCE');
  });

  it('holds the same files as a real repository, and a restore hangs if a data file is lost', async () => {
    await fe.sql('INSERT INTO sales.orders VALUES (7)');
    await fe.sql('BACKUP SNAPSHOT sales.rows TO bucket PROPERTIES ("timeout" = "600")');
    expect(await job()).toMatchObject({
      JobId: '-1',
      BackupObjs: '[sales.orders AS orders]',
      Timeout: '600',
    });
    await hasState('FINISHED');
    const files = s3
      .objects()
      .flatMap(name => /__ss_rows\/(.*)\.[\da-f]{32}\._S3rver_object$/.exec(name)?.[1] ?? []);
    const tablet = '__ss_content/__db_0/__tbl_0/__part_0/__idx_0/__0';
    expect(files.map(name => name.replace(/\d[\da-f-]*/g, '0')).toSorted()).toEqual([
      '__info_0',
      '__meta',
      `${tablet}/0.dcgs_snapshot`,
      `${tablet}/0.hdr`,
      `${tablet}/0_0.dat`,
    ]);
    const [{ Timestamp: time } = {}] = await fe.sql(
      "SHOW SNAPSHOT ON bucket WHERE SNAPSHOT = 'rows'",
    );
    const properties = `PROPERTIES ('backup_timestamp' = '${time}', 'replication_num' = '1')`;
    const restore = async () => (await fe.sql('SHOW RESTORE FROM sales'))[0] ?? {};
    await fe.sql(`RESTORE SNAPSHOT sales.rows FROM bucket ON (orders AS back) ${properties}`);
    await until('the table is back', async () => (await restore())['State'] === 'FINISHED');
    await fe.sql('DROP TABLE IF EXISTS sales.back FORCE');
    s3.lose(/\.dat\./);
    await fe.sql(`RESTORE SNAPSHOT sales.rows FROM bucket ON (orders AS back) ${properties}`);
    await until('a task has failed', async () => (await restore())['TaskErrMsg'] !== '');
    expect(await restore()).toMatchObject({
      State: 'COMMITTING',
      TaskErrMsg: expect.stringContaining('No such file'),
    });
    await fe.sql('CANCEL RESTORE FROM sales');
  });

  it('retries a failing upload until the backup is cancelled', async () => {
    await fe.sql('BACKUP SNAPSHOT sales.refused TO bucket');
    await s3.stop();
    await until('a task has failed', async () => (await job())['TaskErrMsg'] !== '');
    expect(await job()).toMatchObject({
      State: 'UPLOADING',
      TaskErrMsg: expect.stringContaining('refused'),
    });
    await fe.sql('CANCEL BACKUP FROM `sales`');
    expect(await job()).toMatchObject({
      State: 'CANCELLED',
      Status: '[COMMON_ERROR, msg: user cancelled]',
    });
  });
});

it('a simulated FE accepts DROP SNAPSHOT only from StarRocks 4.2 on', async () => {
  expect(await fe.refusal('DROP SNAPSHOT whole ON bucket')).toContain('syntax error');
  expect(parseStatement('DROP SNAPSHOT `whole` ON `bucket` FORCE', '4.2.0')).toEqual({
    kind: 'dropSnapshot',
    repository: 'bucket',
    name: 'whole',
    force: true,
  });
});

it('a new leader never finishes a backup that the old leader left in the state UPLOAD_INFO', async () => {
  await fe.sql('BACKUP SNAPSHOT sales.left TO store');
  await hasState('UPLOAD_INFO');
  const machines = [1, 2, 3].map(number => site.machine(number));
  const old = await leaderOf(fe, machines);
  await old.kill('fe');
  const asked = machines.find(machine => machine !== old) ?? fe;
  await until('another FE leads', async () => (await leaderOf(asked, machines)) !== old);
  await new Promise(resolve => setTimeout(resolve, 1000));
  expect(await job(asked)).toMatchObject({ State: 'UPLOAD_INFO' });
  old.startFe();
  await until('the old leader is ready', () => old.isReady());
  expect(await metric(old)).toBe('0');
});
