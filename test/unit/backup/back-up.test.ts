import { describe, expect, it } from 'vitest';
import type { OnProgress } from '#deploy/run/contract.ts';
import { readManifest } from '#deploy/starrocks/backup/manifest.ts';
import { snapshotName } from '#deploy/starrocks/backup/snapshot-job.ts';
import {
  clusterWithBucket,
  desired,
  fe,
  locked,
  locks,
  manifests,
  own,
  play,
  run,
  secrets,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

describe('a backup', () => {
  it('holds every database, what StarRocks leaves out, the rows, and last a manifest', async () => {
    const report = await run();
    expect([report.outcome, report.problems, report.headline]).toEqual([
      'changed',
      [],
      expect.stringMatching(/^backed up 2 databases with 3 tables to s3:\/\/starrocks\/test-\d+, as \d{8}T\d{6}Z$/),
    ]);
    const [manifest] = await manifests();
    expect(manifest).toMatchObject({
      ...{ cluster: desired.cluster, missing: [] },
      databases: {
        sales: { tables: ['orders', 'items'], timestamp: '2026-12-24-01-00-00-123' },
        hr: { tables: ['people'] },
      },
    });
    expect(own().join('\n')).toMatch(/definitions\.sql[\s\S]*manifest\.json[\s\S]*rows\.json/);
  });

  it('begins each copy under the lock, and leaves the machines to deploys while StarRocks works', async () => {
    await run();
    expect([locks, locked.size]).toEqual([[2, 2], 0]);
  });

  it('is only shown by a dry run', async () => {
    const report = await run({ dryRun: true });
    expect([report.outcome, report.steps.map(({ title }) => title)]).toEqual([
      'differs',
      ['back up sales', 'back up hr', 'back up the metadata of the FEs', 'prove the backup'],
    ]);
    expect([fe.statements.filter(sql => /^(BACKUP|CREATE|DROP)/.test(sql)), own()]).toEqual([[], []]);
  });

  it('tells no secret, whatever StarRocks says about it', async () => {
    starrocks.refuse = sql => (sql.startsWith('CREATE REPOSITORY') ? `cannot do: ${sql}` : undefined);
    const report = await run();
    expect(report.outcome).toBe('refused');
    expect(JSON.stringify(report)).toContain('cannot do');
    expect(JSON.stringify(report)).not.toMatch(/sesame/);
  });
});

describe('a database that StarRocks refuses', () => {
  it('is named, and keeps the run from no other one', async () => {
    starrocks.refuse = sql => (sql.startsWith('BACKUP SNAPSHOT `sales`') ? 'no healthy replica' : undefined);
    const report = await run();
    expect([report.outcome, report.problems.map(({ message }) => message)]).toEqual([
      'failed',
      ['The database sales is not in the backup: no healthy replica.'],
    ]);
    expect(await manifests()).toMatchObject([{ databases: { hr: {} }, missing: [{ what: 'sales' }] }]);
  });

  it('because of one table comes without that table', async () => {
    starrocks.refuse = sql =>
      /^BACKUP SNAPSHOT `sales`(?!.*ON \(`orders`\))/.test(sql) ? 'Table: items can not support backup' : undefined;
    const report = await run();
    expect(report.problems.map(({ message }) => message)).toEqual([
      'The table sales.items is not in the backup: Table: items can not support backup.',
    ]);
    expect(await manifests()).toMatchObject([
      { databases: { sales: { tables: ['orders'] } }, missing: [{ what: 'sales.items' }] },
    ]);
  });

  it('leaves no manifest if no other one is there', async () => {
    starrocks.refuse = sql => (sql.startsWith('BACKUP ') ? 'no healthy replica' : undefined);
    expect((await run()).outcome).toBe('failed');
    expect(await manifests()).toEqual([]);
  });
});

describe('an interrupted run', () => {
  it('leaves no backup, and the next one goes on with its snapshots', async () => {
    const cancel = new AbortController();
    starrocks.stuck = database => (database === 'hr' ? { error: '' } : undefined);
    const onProgress: OnProgress = ({ doing }) => void (doing?.includes('hr: ') && cancel.abort());
    const report = await run({ signal: cancel.signal, onProgress });
    expect(report.problems.map(({ code }) => code)).toEqual(['E_CANCELLED']);
    expect(await manifests()).toEqual([]);
    starrocks.stuck = () => undefined;
    const begun = fe.statements.filter(sql => sql.startsWith('BACKUP')).length;
    const next = await run();
    expect([next.outcome, next.dangers.length]).toEqual(['changed', 2]);
    expect(next.dangers[0]).toMatch(/^sales is as of .* UTC, when an interrupted run began to copy it\.$/);
    expect(fe.statements.filter(sql => sql.startsWith('BACKUP'))).toHaveLength(begun);
    // These snapshots are in a backup now.
    expect((await run()).dangers).toEqual([]);
  });

  it('has left a snapshot without a newer table: the next one begins anew', async () => {
    starrocks.begin('sales', snapshotName('sales', new Date(), false), { state: 'UPLOADING', tables: ['orders'] });
    const report = await run();
    expect([report.outcome, report.dangers]).toEqual(['changed', []]);
    expect((await manifests())[0]?.databases['sales']?.tables).toEqual(['orders', 'items']);
  });

  it('of somebody else is waited for', async () => {
    starrocks.begin('sales', 'monday', { state: 'UPLOADING' });
    expect((await run()).outcome).toBe('changed');
    expect((await manifests())[0]?.databases['sales']?.snapshot).toMatch(/^sales_/);
  });
});

describe('a job that hangs', () => {
  it('because the BEs cannot write ends the run at once, and is cancelled', async () => {
    starrocks.stuck = (_, state) => (state === 'UPLOADING' ? { error: 'Access Denied.' } : undefined);
    const report = await run();
    expect([report.outcome, report.problems]).toMatchObject([
      'failed',
      [{ code: 'E_STORAGE', message: 'StarRocks cannot write to the bucket: Access Denied.' }],
    ]);
    expect(fe.statements.filter(sql => /^(BACKUP|CANCEL)/.test(sql))).toHaveLength(2);
    expect(await manifests()).toEqual([]);
  });

  it('because another FE leads now is begun again under a new name', async () => {
    let times = 0;
    starrocks.stuck = (database, state) => {
      if (database !== 'sales' || state !== 'UPLOAD_INFO') return undefined;
      return fe.statements.filter(sql => sql.startsWith('BACKUP')).length === 1 && ++times > 0
        ? { error: '' }
        : undefined;
    };
    expect((await run()).outcome).toBe('changed');
    expect(times).toBeGreaterThan(1);
    expect(fe.statements.filter(sql => sql.startsWith('BACKUP SNAPSHOT `sales`'))).toHaveLength(2);
  });
});

it('no copy begins while a deploy runs, and the run names that deploy', async () => {
  play.deploys = true;
  const report = await run();
  expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_LOCKED' }] });
  expect(report.problems[0]?.message).toContain('deploy 7 (bob');
  expect([locks, await manifests()]).toEqual([[], []]);
});

it('the keys are never sent to a release that writes them into its log', async () => {
  play.release = '3.5.7-0fee310';
  expect(await run()).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_BACKUP' }] });
  expect(fe.statements.filter(sql => sql.includes('REPOSITORY') || sql.includes('sesame'))).toEqual([]);
});

it('a bucket that refuses the keys is named before StarRocks begins anything', async () => {
  secrets.BACKUP_KEY = 'wrong-secret-key';
  const report = await run().finally(() => {
    secrets.BACKUP_KEY = 'sesame-street';
  });
  expect(report).toMatchObject({ outcome: 'refused', problems: [{ code: 'E_STORAGE' }] });
  expect(fe.statements.filter(sql => /^(BACKUP|CREATE|DROP)/.test(sql))).toEqual([]);
});

it('a backup of another release of this program is left out, and no error', () => {
  expect([readManifest('{"format":2}'), readManifest('no JSON')]).toEqual([null, null]);
  expect(snapshotName('a', new Date(0), false)).toBe('a_19700101T000000000Z');
});
