import { describe, expect, it } from 'vitest';
import { exitMayBeTransient, firstLogError, logExcerpt } from '#deploy/diagnose/logs.ts';
import { BEGINNING, FEW_FILES, STOPPED } from './failed-starts.ts';
import { HEALTHY_STARTS, healthyStart } from './healthy-starts.ts';

const AGAIN = healthyStart('an FE that starts again as follower', '4.1');
const UP =
  '2026-12-01 08:00:20.000Z INFO (main|1) [StarRocksFEServer.start():190] FE started successfully';

const error = (text: string): string =>
  `2026-12-01 08:00:05.210Z ERROR (main|1) [GlobalStateMgr.loadImage():1591] ${text}`;
const frames = (count: number): string[] =>
  Array.from(
    { length: count },
    (_, at) => `\tat com.starrocks.server.GlobalStateMgr.step${at}(GlobalStateMgr.java:${at})`,
  );

/** Ends at each start for the same reason. */
const unreadable = [
  AGAIN,
  error('load meta block 12 failed'),
  'java.io.IOException: unexpected end',
  ...frames(40),
  'Caused by: java.io.EOFException: null',
  ...frames(40),
  error('StarRocksFE start failed'),
].join('\n');

describe('the excerpt of a log', () => {
  it('begins with a failed checkpoint, which is only a warning, whatever the FE has logged since', () => {
    const failed =
      '2026-12-01 08:01:00.000Z WARN (global_state_checkpoint_controller|95) [CheckpointController.createImage():231] do checkpoint failed on node: 10.0.0.2_9010_1, reason: /opt/starrocks/fe/meta/image/v2/image.ckpt: Operation not permitted';
    const polls = Array(200).fill(UP.replace('FE started successfully', 'receive http request'));
    expect(logExcerpt([UP, failed, ...polls].join('\n'))).toEqual([failed, ...polls.slice(-5)]);
  });

  it('shows the errors of the failed start with their first stack frames, even after a new start began', () => {
    const lines = logExcerpt(`${unreadable}\n${unreadable}\n${AGAIN}`);
    expect(lines.slice(1, 8)).toEqual([
      error('load meta block 12 failed'),
      'java.io.IOException: unexpected end',
      frames(2)[0],
      frames(2)[1],
      'Caused by: java.io.EOFException: null',
      frames(2)[0],
      frames(2)[1],
    ]);
    expect(lines.at(-1)).toBe(error('StarRocksFE start failed'));
  });

  describe('of an FE that a recovery keeps from taking writes', () => {
    const held =
      '2026-12-01T08:00:00Z fe-entrypoint: a recovery is under way: this FE takes no writes';
    const refusal =
      'Failed to begin transaction: disable_load_job is set to true, all load jobs are rejected';
    const refresh = [
      '2026-12-01 08:01:00.000Z WARN (starrocks-taskrun-pool-0|165) [TaskRunExecutor.lambda$executeTaskRun$1():69] failed to execute TaskRun.',
      `com.starrocks.sql.common.DmlException: Refresh mv mv failed after 1 times, try lock failed: 0, error-msg : com.starrocks.common.ErrorReportException: ${refusal}`,
      ...frames(30),
      `Caused by: com.starrocks.common.ErrorReportException: ${refusal}`,
      ...frames(20),
      '\t... 8 more',
    ];

    it('quotes neither the refused loads nor the hold as the cause', () => {
      const log = [held, ...refresh, ...refresh].join('\n');
      expect([logExcerpt(log), firstLogError(log)]).toEqual([[held], null]);
    });

    it('keeps the errors between and right after them', () => {
      const outOfMemory =
        'Exception in thread "replayer" java.lang.OutOfMemoryError: Java heap space';
      const log = [UP, ...refresh, error('replay failed'), ...refresh, outOfMemory].join('\n');
      expect(logExcerpt(log)).toEqual([error('replay failed'), outOfMemory]);
    });
  });

  it('has no line of the log4j configuration, which comes first at every start', () => {
    expect(logExcerpt(AGAIN).join('\n')).not.toMatch(/<|RollingFile/);
    expect(logExcerpt(AGAIN)).not.toEqual([]);
  });

  it("shows the last start's output if it has no recognised error, even after a new start began", () => {
    const start = '2026-12-01T08:00:00Z be-entrypoint: starting with the storage of cluster 1';
    expect(logExcerpt([start, 'out of luck', start].join('\n'))).toEqual([start, 'out of luck']);
  });

  it('is limited in line count and line length', () => {
    const many = Array.from({ length: 5000 }, (_, at) =>
      error(`${'x'.repeat(at % 3000)} ${String.fromCharCode(97 + (at % 26))}`),
    );
    const lines = logExcerpt(many.join('\n'));
    expect(lines).toHaveLength(30);
    expect(Math.max(...lines.map(line => line.length))).toBeLessThan(450);
  });

  it('collapses repeated errors', () => {
    const repeated = Array.from({ length: 100 }, (_, at) => error(`try ${at} failed`));
    expect(logExcerpt([error('the reason'), ...repeated].join('\n'))[0]).toBe(error('the reason'));
    expect(logExcerpt([error('the reason'), ...repeated].join('\n'))).toHaveLength(7);
  });

  it("leaves out errors from before the node's last successful start", () => {
    const lines = logExcerpt(`${unreadable}\n${AGAIN}\n${UP}\n${error('out of disk')}`);
    expect(lines).toEqual([error('out of disk')]);
  });

  it('is the last 30 lines if the log has no error', () => {
    const waits = Array.from(
      { length: 50 },
      (_, at) => `2026-12-01T08:00:${at}Z fe-entrypoint: waiting for an FE, ${at} s`,
    );
    expect(logExcerpt(waits.join('\n'))).toEqual(waits.slice(-30));
    expect(logExcerpt('')).toEqual([]);
  });

  it.each([
    ['a shell', 'mkdir: cannot create directory: Permission denied'],
    ['the JVM', "Unrecognized VM option 'UseConcMarkSweepGC'"],
    ['a BE about its conf', 'Invalid value of config item be_port: many'],
    ['a BE', 'F20261201 08:00:03.881520 14035 storage_engine.cpp:73] fail to open StorageEngine'],
    ['a signal', '*** SIGSEGV (@0x7ba3f0) received by PID 20921; stack trace: ***'],
    [
      'an entrypoint',
      '2026-12-01T08:00:00Z be-entrypoint: /run/starrocks-be.env: this line is not KEY=value: BE_PORT 9060',
    ],
  ])('includes an error line written by %s', (_, line) => {
    const log = `${AGAIN}\n${line}\n${AGAIN}`;
    expect(firstLogError(log)).toBe(line);
    expect(logExcerpt(log)).toContain(line);
  });
});

it.each(HEALTHY_STARTS.filter(which => !which.includes('joins')))(
  'no error is found in the log of a healthy start: %s',
  which => {
    expect(firstLogError(healthyStart(which, '4.1'))).toBeNull();
  },
);

it('no error is found in the log of a normal BE stop, or in the warnings of its start script', () => {
  expect(firstLogError(`${STOPPED}\n${BEGINNING}`)).toBeNull();
});

it("the tablet scheduler's failure counters are not taken for errors", () => {
  const counters =
    'TStat num of tablet being scheduled failed: 3464 (+130)\nTStat num of replica missing error: 746 (+0)';
  expect(firstLogError(`${UP}\n${counters}`)).toBeNull();
});

it('an error from the time when the node worked does not explain why later starts fail', () => {
  const slow = error('statistics query timed out');
  expect(firstLogError([slow, BEGINNING].join('\n'))).toBe(slow);
  expect(firstLogError([slow, BEGINNING, BEGINNING].join('\n'))).toBeNull();
});

it("a BE's stack trace does not crowd its errors out of the log excerpt", () => {
  expect(firstLogError(FEW_FILES)).toContain('File descriptor number is less than 60000');
  expect(logExcerpt(FEW_FILES).filter(line => line.includes('@'))).toHaveLength(2);
});

describe('the exit of a node', () => {
  const failed = (reason: string) => `${AGAIN}\n${error('StarRocksFE start failed')}\n${reason}`;

  it.each([
    error('transfer FE type from LEADER to UNKNOWN. exit'),
    failed(
      'Caused by: com.sleepycat.je.rep.UnknownMasterException: (JE 18.3.16) Could not determine master',
    ),
    failed('com.sleepycat.je.rep.RollbackException: (JE 18.3.16) node must be restarted'),
    '2026-12-01T08:05:00Z fe-entrypoint: no FE of the cluster answered within 300 s: 10.0.0.1:8030 is not ready.',
    '2026-12-01T08:05:00Z be-entrypoint: no FE registered this BE within 300 s: no FE was asked yet.',
  ])('counts as possibly transient for this log: %s', log => {
    expect(exitMayBeTransient(log)).toBe(true);
  });

  it('does not count as transient for other errors, even among transient warnings', () => {
    expect(
      exitMayBeTransient(
        `${healthyStart('an FE that joins', '4.1')}\n${error('load meta block 12 failed')}`,
      ),
    ).toBe(false);
    expect(exitMayBeTransient(healthyStart('an FE that joins', '4.1'))).toBe(false);
    expect(exitMayBeTransient('')).toBe(false);
  });
});
