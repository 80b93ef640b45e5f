import { beforeEach, describe, expect, it, vi } from 'vitest';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { CANCELLATION_DEADLINES_MS } from '#deploy/run/cancellation.ts';
import type { Answer } from '../../remote/starrocks/fake-fe.ts';
import { recordedLoadRows } from '../../remote/starrocks/recorded-loads.ts';
import {
  clusterWithBucket,
  fe,
  manifests,
  nobody,
  optionsOf,
  restored,
  run,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

/** The last loaded offset in each phase of a backup. */
let offsets: { beforeStatement: number; pending: number; afterSnapshot: number };
let jobNames: string[];
let transactions: () => Answer;

const isBegun = (): boolean => fe.statements.some(sql => sql.startsWith('BACKUP SNAPSHOT'));
const isTaken = (): boolean => starrocks.snapshots.size > 0;

beforeEach(() => {
  for (const name of ['sales', 'hr']) starrocks.drop(name);
  starrocks.load('shop', { state: 7 });
  [offsets, jobNames, transactions] = [
    { beforeStatement: 99, pending: 199, afterSnapshot: 199 },
    ['load_state'],
    () => [],
  ];
  const behind = fe.answer;
  fe.answer = sql => {
    if (sql.startsWith('SHOW CREATE ROUTINE'))
      return recordedLoadRows('show-create', 'SHOW CREATE ROUTINE LOAD shop.load_state');
    if (sql.startsWith("SHOW PROC '/transactions/")) return transactions();
    if (sql !== 'SHOW ROUTINE LOAD FROM `shop`') return behind(sql);
    starrocks.work();
    const last = offsets[isTaken() ? 'afterSnapshot' : isBegun() ? 'pending' : 'beforeStatement'];
    return jobNames.map(Name => ({
      Name,
      TableName: 'state',
      State: 'RUNNING',
      Progress: `{"0":"${last}"}`,
    }));
  };
});

async function boundsOfBackup(): Promise<(string | undefined)[]> {
  expect((await run()).problems).toEqual([]);
  const { before, after } =
    (await manifests())[0]?.databases['shop']?.offsets?.['load_state'] ?? {};
  return [before?.['0'], after?.['0']];
}

describe('a backup that pauses the loads', () => {
  const WARNING = 'may still be paused';

  async function warningsOfBackup(signal: AbortSignal): Promise<string> {
    const { desired } = optionsOf(signal, false, nobody);
    const { backup = expect.unreachable() } = desired.cluster;
    const cluster = { ...desired.cluster, backup: { ...backup, pause_loads: true as const } };
    return (await run({ signal, desired: { ...desired, cluster } })).dangers.join();
  }

  it('warns of them if it is cancelled, and has no time left to resume them', async () => {
    const cancellation = new AbortController();
    vi.spyOn(CANCELLATION_DEADLINES_MS, 'run', 'get').mockReturnValue(0 as never);
    vi.spyOn(BackupConnections.prototype, 'withLoadsPaused').mockImplementation(() => {
      cancellation.abort();
      return new Promise(() => undefined);
    });
    expect(await warningsOfBackup(cancellation.signal)).toContain(WARNING);
  });

  it('does not warn of them once it has resumed them', async () => {
    const pause = vi
      .spyOn(BackupConnections.prototype, 'withLoadsPaused')
      .mockImplementation((_, work) => work());
    expect(await warningsOfBackup(new AbortController().signal)).not.toContain(WARNING);
    expect(pause).toHaveBeenCalledOnce();
  });
});

describe('the offsets in a backup', () => {
  it('are exact if the last task has committed while the backup job was pending', async () => {
    expect(await boundsOfBackup()).toEqual(['199', '199']);
  });

  it('do not count a task that has committed, and is published only after the snapshot', async () => {
    const task = {
      TransactionId: '7',
      TransactionStatus: 'COMMITTED',
      LoadJobSourceType: 'ROUTINE_LOAD_TASK',
    };
    transactions = () => (isBegun() && !isTaken() ? [task] : []);
    expect(await boundsOfBackup()).toEqual(['99', '199']);
  });

  it('are read again if a new leader takes the snapshot again', async () => {
    const behind = fe.answer;
    fe.answer = sql => {
      const answer = behind(sql);
      const [job] = sql.startsWith('SHOW BACKUP FROM') ? (answer as SqlRow[]) : [];
      if (job?.['State'] !== 'FINISHED') return answer;
      offsets.afterSnapshot = 500;
      return [{ ...job, JobId: '999999' }];
    };
    expect(await boundsOfBackup()).toEqual(['199', '500']);
  });

  it('have no bounds if StarRocks does not show its transactions', async () => {
    transactions = () => ({ error: 'Access denied' });
    expect(await boundsOfBackup()).toEqual([undefined, undefined]);
  });
});

describe('with a task that commits at the moment of the snapshot,', () => {
  const DOUBT = expect.stringContaining('up to 30 messages may load twice');
  const CREATE = expect.stringMatching(/^CREATE .* 'kafka_offsets' = '200'/);
  const swap = () => restored({ scopeText: 'shop.state', task: 'swap' });

  beforeEach(async () => {
    offsets.afterSnapshot = 229;
    await run();
    offsets.afterSnapshot = 9999;
  });

  it('a restore starts the job at the lower bound, and counts the messages in doubt', async () => {
    starrocks.drop('shop');
    const { dangers, statements } = await restored({ scopeText: 'all' });
    expect([dangers[0], statements?.at(-1)]).toEqual([DOUBT, CREATE]);
  });

  it("a copy and its swap give the offsets of the backup, and not today's", async () => {
    expect((await restored({ scopeText: 'shop.state' })).dangers).toContainEqual(DOUBT);
    const report = await swap();
    expect([report.outcome, report.statements?.at(-1)]).toEqual(['differs', CREATE]);
    expect(renderRunSummaryScreen(report, 'never')).toMatchSnapshot();
  });

  it('a swap gives the offsets of a job that is stopped by now, and none for a newer job', async () => {
    await restored({ scopeText: 'shop.state' });
    jobNames = ['newer'];
    const { dangers, statements } = await swap();
    expect(statements).toEqual(['STOP ROUTINE LOAD FOR `shop`.`newer`;', CREATE]);
    expect(dangers).toContainEqual(expect.stringMatching(/shop\.newer .* has no offsets/));
  });
});

it('a backup whose only table is always being loaded passes its test restore, and its restore reports no loss', async () => {
  const behind = fe.answer;
  let rows = 7;
  fe.answer = sql => {
    if (sql.includes('COUNT(*) AS found FROM `shop`.`state`'))
      starrocks.load('shop', { state: ++rows });
    return behind(sql);
  };
  expect((await run()).steps.at(-1)?.reason).toBe(
    'shop.state came back at the versions of the backup, with 7 rows',
  );
  expect(await manifests()).toMatchObject([{ proven: true }]);
  expect((await restored({ scopeText: 'shop.state' })).steps[0]?.reason).toBe(
    '1 partition has the version of the backup',
  );
});
