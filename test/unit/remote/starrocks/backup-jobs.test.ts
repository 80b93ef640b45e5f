import { expect, it } from 'vitest';
import { countRunningBackups } from '#deploy/remote/starrocks/loads/running-jobs.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';

const running = async (answers: Readonly<Record<string, readonly SqlRow[]>>) => {
  const query = async (statement: string) => {
    const rows = answers[statement];
    if (rows === undefined)
      throw new SqlFailure('no-privilege', 'you need the REPOSITORY privilege(s) on SYSTEM');
    return [...rows];
  };
  return Object.fromEntries(await countRunningBackups({ query, close: () => undefined }));
};
const jobs = (...states: readonly string[]): SqlRow[] =>
  states.map((State, at) => ({ DbName: `db${at}`, State }));
const tasks = (counts: Readonly<Record<string, number>>): SqlRow[] =>
  ['CREATE', 'MAKE_SNAPSHOT', 'UPLOAD', 'DOWNLOAD', 'MOVE', 'Total'].map(TaskType => ({
    TaskType,
    FailedNum: '0',
    TotalNum: String(counts[TaskType] ?? 0),
  }));

it('counts the backups and restores that are neither finished nor cancelled', async () => {
  const found = await running({
    'SHOW BACKUP': jobs('FINISHED', 'CANCELLED', 'PENDING', 'UPLOAD_INFO'),
    'SHOW RESTORE': jobs('CANCELLED', 'DOWNLOADING'),
  });
  expect(found).toEqual({ backup: 2, restore: 1 });
  expect(await running({ 'SHOW BACKUP': jobs('CANCELLED'), 'SHOW RESTORE': [] })).toEqual({});
});

it('still finds a running restore by its tasks if SHOW RESTORE is denied', async () => {
  const answers = { 'SHOW BACKUP': jobs('FINISHED'), "SHOW PROC '/tasks'": tasks({ DOWNLOAD: 2 }) };
  expect(await running(answers)).toEqual({ restore: 1 });
});

it('detects running backups and restores by their tasks if the user may not see the jobs', async () => {
  expect(await running({ "SHOW PROC '/tasks'": tasks({ CREATE: 3, Total: 3 }) })).toEqual({});
  expect(await running({ "SHOW PROC '/tasks'": tasks({ UPLOAD: 9 }) })).toEqual({ backup: 1 });
  // With REPOSITORY, but without EXPORT on a table, SHOW BACKUP has no rows.
  const partly = { 'SHOW BACKUP': [], 'SHOW RESTORE': [] };
  expect(await running({ ...partly, "SHOW PROC '/tasks'": tasks({ DOWNLOAD: 2 }) })).toEqual({
    restore: 1,
  });
});
