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
  it('has the database and a timestamp, and no characters that StarRocks refuses', () => {
    expect(snapshotName('sales', noon, false)).toBe('sales_20261224T120000123Z');
    expect(snapshotName('Umsätze 2026!', noon, true)).toBe(
      'Ums_tze_2026__20261224T120000123Z_part',
    );
    expect(snapshotName('x'.repeat(200), noon, false).length).toBeLessThan(64);
  });

  it('gives back its start time, or null if this program did not make it', () => {
    for (const isPart of [true, false])
      expect(snapshotStartTime(snapshotName('a', noon, isPart))).toEqual(noon);
    expect(snapshotStartTime('monday')).toBeNull();
  });
});

describe('a BACKUP job', () => {
  const row = (State: string, more = {}) => ({ State, TaskErrMsg: '', Status: '[OK]', ...more });

  it('counts as hanging if it stalls with an upload error, or in a state where StarRocks hides errors', () => {
    const error = { TaskErrMsg: '[10001: Access Denied.]', UnfinishedTasks: '10001=10002' };
    expect(jobProgress(row('UPLOADING', error), false).kind).toBe('running');
    expect(jobProgress(row('UPLOADING', error), true)).toEqual({
      kind: 'hangs',
      why: 'Access Denied',
    });
    expect(jobProgress(row('UPLOAD_INFO'), true)).toMatchObject({ kind: 'hangs' });
  });

  it('counts as running while it uploads without an error', () => {
    expect(jobProgress(row('UPLOADING'), true)).toEqual({
      kind: 'running',
      activity: 'uploading',
      error: null,
    });
  });

  it('counts as running if the task with the error has succeeded since', () => {
    const TaskErrMsg = '[13047: Connection refused], [13048: 503 [SlowDown]]';
    const waitingFor = (UnfinishedTasks: string) =>
      jobProgress(row('UPLOADING', { TaskErrMsg, UnfinishedTasks }), true);
    expect(waitingFor('13056=13047')).toMatchObject({ kind: 'running', error: null });
    expect(waitingFor('13056=10001, 13048=10001')).toEqual({
      kind: 'hangs',
      why: '503 [SlowDown]',
    });
  });

  it("reports StarRocks' own reason if it was cancelled", () => {
    const status = '[NOT_FOUND, msg: table orders does not exist]';
    expect(jobProgress(row('CANCELLED', { Status: status }), false)).toEqual({
      kind: 'cancelled',
      why: 'table orders does not exist',
    });
  });
});

it('the BACKUP statement quotes every name, and sets a timeout of three days', () => {
  const limit = "PROPERTIES ('timeout' = '259200')";
  const of = { database: 'a`b.c', snapshot: 's', repository: 'r' };
  expect(backupStatement(of, null)).toBe('BACKUP SNAPSHOT `a``b.c`.`s` TO `r` '.concat(limit));
  expect(backupStatement(of, { tables: ['x.y', 'z`'], hasFunctions: false })).toBe(
    'BACKUP SNAPSHOT `a``b.c`.`s` TO `r` ON (`x.y`, `z```) '.concat(limit),
  );
  expect(backupStatement(of, { tables: ['t'], hasFunctions: true })).toContain(
    ' ON (`t`, ALL FUNCTIONS) ',
  );
});

it('table names are found in a StarRocks error message only as whole words', () => {
  const refusal = 'Table: orders_ext can not support backup restore, type: MYSQL';
  expect(tablesMentionedInError(refusal, ['orders', 'orders_ext', 'ext'])).toEqual(['orders_ext']);
});
