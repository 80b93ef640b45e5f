import { describe, expect, it } from 'vitest';
import {
  backupStatement,
  jobProgress,
  snapshotName,
  snapshotStartTime,
  tablesMentionedInError,
} from '#deploy/features/backup/starrocks/snapshot-job.ts';

const noon = new Date('2026-12-24T12:00:00.123Z');

describe('the name of a snapshot', () => {
  it('has its database and its moment, and nothing that StarRocks refuses', () => {
    expect(snapshotName('sales', noon, false)).toBe('sales_20261224T120000123Z');
    expect(snapshotName('Umsätze 2026!', noon, true)).toBe('Ums_tze_2026__20261224T120000123Z_part');
    expect(snapshotName('x'.repeat(200), noon, false).length).toBeLessThan(64);
  });

  it('tells when it was begun, and whether this program did it', () => {
    for (const isPart of [true, false]) expect(snapshotStartTime(snapshotName('a', noon, isPart))).toEqual(noon);
    expect(snapshotStartTime('monday')).toBeNull();
  });
});

describe('the progress of a job', () => {
  const row = (State: string, more = {}) => ({ State, TaskErrMsg: '', Status: '[OK]', ...more });

  it('hangs if an upload shows an error and nothing moves, and where StarRocks hides errors', () => {
    const error = { TaskErrMsg: '[10001: Access Denied.]', UnfinishedTasks: '10001=10002' };
    expect(jobProgress(row('UPLOADING', error), false).kind).toBe('running');
    expect(jobProgress(row('UPLOADING', error), true)).toEqual({ kind: 'hangs', why: 'Access Denied' });
    expect(jobProgress(row('UPLOAD_INFO'), true)).toMatchObject({ kind: 'hangs' });
  });

  it('is no worry as long as a large table uploads without an error', () => {
    expect(jobProgress(row('UPLOADING'), true)).toEqual({ kind: 'running', activity: 'uploading', error: null });
  });

  it('is no worry for the error of a task that has succeeded since', () => {
    const TaskErrMsg = '[13047: Connection refused], [13048: 503 [SlowDown]]';
    const waitingFor = (UnfinishedTasks: string) =>
      jobProgress(row('UPLOADING', { TaskErrMsg, UnfinishedTasks }), true);
    expect(waitingFor('13056=13047')).toMatchObject({ kind: 'running', error: null });
    expect(waitingFor('13056=10001, 13048=10001')).toEqual({ kind: 'hangs', why: '503 [SlowDown]' });
  });

  it('gives the reason of a failure in the words of StarRocks', () => {
    const status = '[NOT_FOUND, msg: table orders does not exist]';
    expect(jobProgress(row('CANCELLED', { Status: status }), false)).toEqual({
      kind: 'cancelled',
      why: 'table orders does not exist',
    });
  });
});

it('keeps every name inside its quotes, and gives StarRocks three days', () => {
  const limit = "PROPERTIES ('timeout' = '259200')";
  const of = { database: 'a`b.c', snapshot: 's', repository: 'r' };
  expect(backupStatement(of, null)).toBe('BACKUP SNAPSHOT `a``b.c`.`s` TO `r` '.concat(limit));
  expect(backupStatement(of, ['x.y', 'z`'])).toBe(
    'BACKUP SNAPSHOT `a``b.c`.`s` TO `r` ON (`x.y`, `z```) '.concat(limit),
  );
});

it('finds the tables that a refusal names, and none whose name is only a part of a word', () => {
  const refusal = 'Table: orders_ext can not support backup restore, type: MYSQL';
  expect(tablesMentionedInError(refusal, ['orders', 'orders_ext', 'ext'])).toEqual(['orders_ext']);
});
