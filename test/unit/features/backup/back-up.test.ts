import { beforeEach, describe, expect, it, vi } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import { parseBackupManifest } from '#deploy/features/backup/decide/manifest.ts';
import { snapshotName } from '#deploy/features/backup/starrocks/snapshot-job.ts';
import { LiveReplicas } from '#deploy/remote/starrocks/live/replicas.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { emptyMachine } from '../../planner/plan/worlds.ts';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  disks,
  fe,
  locked,
  locks,
  manifests,
  nobody,
  optionsOf,
  own,
  play,
  run,
  secrets,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

describe('a backup', () => {
  it('stores every database, the definitions, the row counts and a manifest', async () => {
    const report = await run();
    expect([report.outcome, report.problems, report.headline]).toEqual([
      'changed',
      [],
      expect.stringMatching(
        /^backed up 2 databases with 3 tables to s3:\/\/starrocks\/test-\d+, as \d{8}T\d{6}Z$/,
      ),
    ]);
    const [manifest] = await manifests();
    expect(manifest).toMatchObject({
      cluster: desired.cluster,
      missing: [],
      databases: {
        sales: {
          tables: ['orders', 'items'],
          timestamp: expect.stringMatching(/^2026-12-24-01-00-00-\d{3}$/),
        },
        hr: { tables: ['people'] },
      },
    });
    expect(own().join('\n')).toMatch(/definitions\.json[\s\S]*manifest\.json[\s\S]*rows\.json/);
  });

  it('holds the deploy lock only to start each copy, not while StarRocks copies', async () => {
    await run();
    expect([locks, locked.size]).toEqual([[3, 3], 0]);
  });

  it('takes `--databases all` for every database', async () => {
    const { problems, headline } = await run({ dryRun: true, databases: ['all'] });
    expect([problems, headline]).toEqual([[], (await run({ dryRun: true })).headline]);
  });

  it('in a dry run lists its steps and writes nothing', async () => {
    const report = await run({ dryRun: true });
    expect([report.outcome, report.steps.map(({ title }) => title)]).toEqual([
      'differs',
      ['back up sales', 'back up hr', 'back up the metadata of the FEs', 'run a test restore'],
    ]);
    expect([fe.statements.filter(sql => /^(BACKUP|CREATE|DROP)/.test(sql)), own()]).toEqual([
      [],
      [],
    ]);
  });

  it('reports no secret, even if a StarRocks error quotes it', async () => {
    starrocks.refuse = sql =>
      sql.startsWith('CREATE REPOSITORY') ? `cannot do: ${sql}` : undefined;
    const report = await run();
    expect(report.outcome).toBe('refused');
    expect(JSON.stringify(report)).toContain('cannot do');
    expect(JSON.stringify(report)).not.toMatch(/sesame/);
  });
});

describe('a database that StarRocks refuses to back up', () => {
  it('is reported, and the other databases are still backed up', async () => {
    starrocks.refuse = sql =>
      sql.startsWith('BACKUP SNAPSHOT `sales`') ? 'no healthy replica' : undefined;
    const report = await run();
    expect([report.outcome, report.problems.map(({ message }) => message)]).toEqual([
      'failed',
      ['The database sales is not in the backup: no healthy replica.'],
    ]);
    expect(await manifests()).toMatchObject([
      { databases: { hr: {} }, missing: [{ what: 'sales' }] },
    ]);
  });

  it('because of one table is backed up without that table', async () => {
    starrocks.refuse = sql =>
      /^BACKUP SNAPSHOT `sales`(?!.*ON \(`orders`\))/.test(sql)
        ? 'Table: items can not support backup'
        : undefined;
    const report = await run();
    expect(report.problems.map(({ message }) => message)).toEqual([
      'The table sales.items is not in the backup: Table: items can not support backup.',
    ]);
    expect(await manifests()).toMatchObject([
      { databases: { sales: { tables: ['orders'] } }, missing: [{ what: 'sales.items' }] },
    ]);
  });

  it('leaves no manifest if every other database fails too', async () => {
    starrocks.refuse = sql => (sql.startsWith('BACKUP ') ? 'no healthy replica' : undefined);
    expect((await run()).outcome).toBe('failed');
    expect(await manifests()).toEqual([]);
  });
});

it('a backup waits for a running BACKUP job that somebody else started', async () => {
  starrocks.beginJob('backup', 'sales', 'monday');
  expect((await run()).outcome).toBe('changed');
  expect((await manifests())[0]?.databases['sales']?.snapshot).toMatch(/^sales_/);
});

describe('tables with non-ASCII names', () => {
  const tables = async () => (await manifests())[0]?.databases['sales']?.tables;
  beforeEach(() => {
    starrocks.drop('sales.items');
    starrocks.load('sales', { 明细: 2, 订单: 1 });
  });

  it('are backed up if the leader runs with UTF-8', async () => {
    expect([(await run()).problems, await tables()]).toEqual([[], ['orders', '明细', '订单']]);
  });

  it('are reported as missing if the leader would garble them, and the other tables are backed up', async () => {
    starrocks.faults.encoding = 'ASCII';
    const report = await run();
    expect([report.outcome, report.problems]).toMatchObject([
      'failed',
      ['明细', '订单'].map(table => ({
        message: `The table sales.${table} is not in the backup: the leader does not run with UTF-8, and would corrupt its names.`,
        hint: expect.stringContaining('npm run repair -- restart'),
      })),
    ]);
    const sales = { tables: ['orders'], snapshot: expect.stringMatching(/_part$/) };
    expect(await manifests()).toMatchObject([
      { databases: { sales }, missing: [{ what: 'sales.明细' }, { what: 'sales.订单' }] },
    ]);
  });
});

it('tables whose names differ only in their case are all in the backup', async () => {
  starrocks.drop('sales.items');
  starrocks.load('sales', { Orders: 2 });
  expect((await run()).problems).toEqual([]);
  expect((await manifests())[0]?.databases['sales']?.tables).toEqual(['orders', 'Orders']);
});

describe('the row counts stored with a backup', () => {
  const counts = async () => {
    const text = String(
      await bucketFor(desired.cluster).readBytes(`${(await manifests())[0]?.name}/rows.json`),
    );
    return JSON.parse(text).sales;
  };
  const orders = () => starrocks.catalog.table('sales', 'orders');
  const partition = (name: string) => ({
    name,
    id: 99,
    version: 2,
    written: Date.now(),
    rows: [{ id: 1 }],
  });
  const afterSnapshot = (change: () => void) => {
    starrocks.faults.hold = (database, state) =>
      void (database === 'sales' && state === 'SNAPSHOTING' && change());
  };

  it('exclude partitions and loads that arrived after the snapshot', async () => {
    afterSnapshot(() => {
      orders().partitions = [...orders().partitions, partition('p4')];
      starrocks.load('sales', { items: 5 });
    });
    expect((await run()).problems).toEqual([]);
    expect(await counts()).toEqual({
      orders: { p1: [2, 3, `${orders().partitions[0]?.id}`] },
      items: {},
    });
  });

  it('skip temporary partitions, which would fail the count of the others', async () => {
    afterSnapshot(() => Object.assign(orders(), { temporaryPartition: partition('overwrite') }));
    await run();
    expect(await counts()).toMatchObject({ orders: { p1: [2, 3, expect.any(String)] } });
  });

  it('get a time limit that follows the size of the table, and other statements keep theirs', async () => {
    const behind = fe.answer;
    const limits = new Map<string, number>();
    fe.answer = sql => {
      const [kind = ''] =
        /partitions_meta|found FROM `sales`|found FROM `hr`|xx_hash|^SHOW BACKUP/.exec(sql) ?? [];
      limits.set(
        kind,
        Number(/ query_timeout = (\d+)/.exec(fe.sessions.at(-1) ?? '')?.[1]) -
          desired.timeouts.query,
      );
      const rows = behind(sql);
      const isLarge = sql.endsWith("DB_NAME = 'sales'") && Array.isArray(rows);
      return isLarge ? rows.map(row => ({ ...row, DATA_SIZE: `${21 * 2 ** 30}` })) : rows;
    };
    await run();
    expect(Object.fromEntries(limits)).toMatchObject({
      partitions_meta: 600,
      'found FROM `sales`': 6600,
      'found FROM `hr`': 600,
      xx_hash: 600,
      'SHOW BACKUP': 0,
    });
  });
});

describe('a stalled BACKUP job', () => {
  it('is cancelled and fails the run at once if the BEs cannot write to the bucket', async () => {
    starrocks.faults.hold = (_, state) => (state === 'UPLOADING' ? 'Access Denied.' : undefined);
    const report = await run();
    expect(report.outcome).toBe('failed');
    expect(report.problems).toMatchSnapshot([{ code: 'E_STORAGE' }]);
    expect(fe.statements.filter(sql => /^(BACKUP|CANCEL)/.test(sql))).toHaveLength(4);
    expect(await manifests()).toEqual([]);
  });

  it('is not cancelled for a task error as long as the upload in the bucket grows', async () => {
    const { snapshotObjects } = BackupBucket.prototype;
    let readings = 0;
    const isSlow = () => readings < 10;
    vi.spyOn(BackupBucket.prototype, 'snapshotObjects').mockImplementation(async function* (
      this: BackupBucket,
      name,
      begin,
    ) {
      if (isSlow() && name.startsWith('sales'))
        yield [{ name: 'large.dat', size: ++readings, etag: '' }];
      else yield* snapshotObjects.call(this, name, begin);
    });
    starrocks.faults.hold = (of, state) =>
      of === 'sales' && state === 'UPLOADING' && isSlow() ? 'SlowDown' : undefined;
    expect((await run()).problems).toEqual([]);
    expect([readings, fe.statements.filter(sql => sql.startsWith('CANCEL'))]).toEqual([10, []]);
  });

  it('of one database does not stop the backup of the others', async () => {
    starrocks.faults.hold = (of, state) =>
      of === 'sales' && state === 'UPLOADING' ? 'disk broken' : undefined;
    expect((await run()).problems).toMatchObject([
      { message: 'The database sales is not in the backup: disk broken.' },
    ]);
    expect(await manifests()).toMatchObject([
      { databases: { hr: {} }, missing: [{ what: 'sales' }] },
    ]);
  });

  it.each(['PENDING', 'UPLOADING'])(
    'that stays in %s without an error is cancelled in the end',
    async still => {
      starrocks.faults.hold = (database, state) =>
        database === 'sales' && state === still ? '' : undefined;
      expect((await run()).problems).toMatchObject([
        { message: expect.stringContaining(`it has stayed in ${still} without`) },
      ]);
      expect(starrocks.jobOf('sales')['State']).toBe('CANCELLED');
    },
  );

  it('left from restored metadata is cancelled if it is ours, and reported if a person started it', async () => {
    const old = snapshotName('sales', new Date(0), false);
    starrocks.beginJob('backup', 'sales', old);
    starrocks.beginJob('backup', 'hr', 'monday');
    starrocks.faults.hold = of =>
      [old, 'monday'].includes(starrocks.jobOf(of)['SnapshotName'] ?? '') ? '' : undefined;
    expect((await run()).problems).toMatchObject([
      {
        message: expect.stringContaining('the backup monday is in the way'),
        hint: expect.stringContaining('CANCEL BACKUP FROM hr'),
      },
    ]);
    expect(fe.statements.filter(sql => sql.startsWith('CANCEL'))).toEqual([
      'CANCEL BACKUP FROM `sales`',
    ]);
    expect(await manifests()).toMatchObject([
      { databases: { sales: {} }, missing: [{ what: 'hr' }] },
    ]);
  });

  it('is started again under a new name after a leader change', async () => {
    let times = 0;
    starrocks.faults.hold = (database, state) => {
      if (database !== 'sales' || state !== 'UPLOAD_INFO') return undefined;
      return fe.statements.filter(sql => sql.startsWith('BACKUP SNAPSHOT `sales`')).length === 1 &&
        ++times > 0
        ? ''
        : undefined;
    };
    expect((await run()).outcome).toBe('changed');
    expect(times).toBeGreaterThan(1);
    expect(fe.statements.filter(sql => sql.startsWith('BACKUP SNAPSHOT `sales`'))).toHaveLength(2);
  });
});

it('a backup is refused while a deploy runs, and the refusal names that deploy', async () => {
  play.deploys = true;
  const report = await run();
  expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_LOCKED' }] });
  expect(report.problems[0]?.message).toContain('deploy 7 (bob');
  expect([locks, await manifests()]).toEqual([[], []]);
});

it('a backup outwaits a rollout of three hours, and records the release that the rollout has left', async () => {
  const endsAtMs = Date.now() + 3 * 3_600_000;
  const lock = { run: 'window 7', actor: 'bob', commit: 'c0ffee', since: '2026-12-24T01:00:00Z' };
  vi.spyOn(ClusterMachines.prototype, 'observeMachines').mockImplementation(async () => {
    play.deploys = Date.now() < endsAtMs;
    if (play.deploys) return { '10.0.0.1': knownValue({ ...emptyMachine(), lock }) };

    play.release = '4.1.9-70d1c24';
    return disks.hosts();
  });
  const { desired } = optionsOf(new AbortController().signal, false, nobody);
  const cluster = { ...desired.cluster, timeouts: { ...desired.cluster.timeouts, lock: 600 } };

  const report = await run({ desired: { ...desired, cluster } });

  expect([report.outcome, report.problems]).toEqual(['changed', []]);
  expect(JSON.stringify(await manifests())).toContain('4.1.9');
});

it('no backup is taken of metadata that is older than the data of the BEs', async () => {
  vi.spyOn(LiveReplicas.prototype, 'tablesBehindBackends').mockResolvedValue({
    tables_behind_backends: knownValue(['sales.orders']),
  });
  expect(await run()).toMatchObject({
    outcome: 'refused',
    problems: [{ code: 'E_OLDER_METADATA' }],
  });
  expect(await manifests()).toEqual([]);
});

it('the bucket keys are never sent to a StarRocks release that logs them', async () => {
  play.release = '3.5.7-0fee310';
  expect(await run()).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_BACKUP' }] });
  expect(fe.statements.filter(sql => sql.includes('REPOSITORY') || sql.includes('sesame'))).toEqual(
    [],
  );
});

it('a backup is refused before StarRocks starts anything if the bucket rejects the keys', async () => {
  secrets.BACKUP_KEY = 'wrong-secret-key';
  const report = await run().finally(() => {
    secrets.BACKUP_KEY = 'sesame-street';
  });
  expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_STORAGE' }] });
  expect(fe.statements.filter(sql => /^(BACKUP|CREATE|DROP)/.test(sql))).toEqual([]);
});

it('a manifest in an unknown format is skipped without an error', () => {
  expect([parseBackupManifest('{"format":2}'), parseBackupManifest('no JSON')]).toEqual([
    null,
    null,
  ]);
  expect(snapshotName('a', new Date(0), false)).toBe('a_19700101T000000000Z');
});
