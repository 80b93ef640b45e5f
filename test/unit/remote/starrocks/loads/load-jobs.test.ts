import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { judgeViews } from '#compiler/health/health-checks.ts';
import { LOAD_LISTINGS, parseStoppedViews } from '#deploy/remote/starrocks/loads/read-load-jobs.ts';
import {
  parseRoutineLoad,
  parseStoppedLoads,
} from '#deploy/remote/starrocks/loads/routine-load-rows.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { recordedJobs } from '../recorded-loads.ts';

const at = (time: string): number => Date.parse(`2026-12-30T${time}Z`);
const stopped = (rows: readonly SqlRow[], time: string): string[] =>
  parseStoppedLoads(rows, at(time)).map(({ name, state, reason }) => `${name} ${state}: ${reason}`);

it.each([
  ['running', 'SELECT', ['running']],
  ['need-schedule', '', ['starting']],
  ['paused', '', ['failed', 'failed', 'failed']],
  ['paused-after-stop-and-start', 'SHOW ROUTINE LOAD FOR shop', ['unknown-reason']],
  ['paused-after-stop-and-start', 'SHOW ROUTINE LOAD FOR tls', ['outage']],
  ['stopped', '', ['running', 'ended']],
])('the real routine loads of %s %s are %j', (file, statement, states) => {
  expect(recordedJobs(file, statement).map(row => parseRoutineLoad(row).state)).toEqual(states);
});

it('pipes and views count as failed unless a person has halted them, each with the statement that resumes it', () => {
  const pipes = ['ERROR', 'SUSPEND', 'FINISHED'].map(STATE => ({
    DATABASE_NAME: 'shop',
    PIPE_NAME: STATE,
    STATE,
  }));
  const views = [
    {
      TABLE_SCHEMA: 'shop',
      TABLE_NAME: 'dai`ly',
      INACTIVE_REASON: 'mv consecutive failures: daily',
    },
    {
      TABLE_SCHEMA: 'shop',
      TABLE_NAME: 'hive',
      INACTIVE_REASON: 'reload failed: catalog hive does not answer',
    },
    { TABLE_SCHEMA: 'shop', TABLE_NAME: 'mute', INACTIVE_REASON: '' },
    {
      TABLE_SCHEMA: 'shop',
      TABLE_NAME: 'old',
      INACTIVE_REASON: 'user use alter materialized view set status to inactive',
    },
  ];
  const jobs = [
    ...pipes.map(LOAD_LISTINGS.pipe.parse),
    ...views.map(LOAD_LISTINGS['materialized view'].parse),
  ];
  expect(jobs.flatMap(job => (job.state === 'failed' ? job.resume_statement : []))).toEqual([
    'ALTER PIPE `shop`.`ERROR` RETRY ALL',
    'ALTER MATERIALIZED VIEW `shop`.`dai``ly` ACTIVE',
    'ALTER MATERIALIZED VIEW `shop`.`hive` ACTIVE',
    'ALTER MATERIALIZED VIEW `shop`.`mute` ACTIVE',
  ]);
});

it('a real view that could not refresh without a BE has failed, and the other one runs', () => {
  const { statement, parse } = LOAD_LISTINGS['materialized view'];
  const views = recordedJobs('listings', statement).map(parse);
  expect(views.map(({ name, state }) => `${name} ${state}`)).toEqual(['d.m failed', 'd.e running']);
});

describe('stopped loads', () => {
  const [away = {}] = recordedJobs('kafka-away');

  it('are the paused jobs, each with its cause', () => {
    expect(stopped(recordedJobs('paused'), '23:30')).toEqual([
      'side.ahead paused: Consume offset: 9000000 is greater than the latest offset: 5088 in kafka partition: 0',
      'side.bad_rows paused: Current error rows: 62 is more than max error num: 0',
      'side.expired paused: fetch failed due to requested offset not available on the broker: Broker: Offset out of range (broker 1)',
    ]);
  });

  it('are no jobs that load, that a person has stopped, or whose topic is quiet', () => {
    expect(stopped(recordedJobs('stopped'), '23:11')).toEqual([]);
    expect(stopped(recordedJobs('running-with-a-dead-be'), '23:47')).toEqual([]);
    expect(parseStoppedLoads(recordedJobs('listings'), Date.parse('2026-12-31T07:47:50Z'))).toEqual(
      [],
    );
  });

  it.each([
    ['Etc/UTC', '2026-12-30 23:58:55', '2026-12-30 17:58:55'],
    ['Asia/Shanghai', '2026-12-31 07:58:55', '2026-12-30 23:58:55'],
    ['America/New_York', '2026-12-30 18:58:55', '2026-12-30 18:48:55'],
    ['GMT+05:45', '2026-12-31 05:43:55', '2026-12-31 05:28:55'],
  ])('go by a message only while it is recent in the zone %s', (FE_TIME_ZONE, recent, old) => {
    const findingOf = (OTHER_MSG: string) =>
      stopped([{ ...away, FE_TIME_ZONE, OTHER_MSG }], '23:59').join();
    expect(findingOf(`[${recent}] there is no new data in kafka`)).toBe('');
    expect(findingOf(`[${recent}] no broker`)).toContain('no broker');
    expect(findingOf(`[${old}] there is no new data in kafka`)).toContain('33 messages wait');
    expect(findingOf(`[${old}] no broker`)).toContain('33 messages wait');
  });

  it('include a job that reads Pulsar only for a recent error', () => {
    const job = {
      ...away,
      DATA_SOURCE_TYPE: 'PULSAR',
      TIMESTAMP_PROGRESS: '{}',
      FE_TIME_ZONE: 'UTC',
    };
    expect([stopped([job], '23:50').length, stopped([job], '23:59').length]).toEqual([1, 0]);
  });

  it('include a running job that cannot reach Kafka, after five minutes', () => {
    expect(stopped([away], '23:50')).toEqual([]);
    expect(stopped([away], '23:53')).toEqual([
      'shop.load_state stalled: Local: All broker connections are down',
    ]);
  });

  it('include a running job without progress whose source has more', () => {
    expect(stopped([{ ...away, OTHER_MSG: '' }], '23:53')).toEqual([
      'shop.load_state stalled: 33 messages wait in its source',
    ]);
  });

  it('go by the time of the error if the release shows no times of messages', () => {
    const { TIMESTAMP_PROGRESS: _, ...older } = away;
    expect([stopped([older], '23:50').length, stopped([older], '23:59').length]).toEqual([1, 0]);
  });

  it('include a cancelled job for a day, unless it was created again', () => {
    const job = {
      ...recordedJobs('paused', 'SELECT').at(-1),
      ID: '7',
      DB_NAME: 'side',
      END_TIME: '2026-12-29 12:00:00',
    };
    expect(stopped([job], '11:00')).toEqual(['side.dropped cancelled: table not exist']);
    expect(stopped([job], '13:00')).toEqual([]);
    expect(stopped([job, { ...job, ID: '8', STATE: 'RUNNING' }], '11:00')).toEqual([]);
  });

  it('do not show the password of a schema registry', () => {
    expect(
      stopped([{ ...away, OTHER_MSG: 'no schema at https://me:sesame@registry/1' }], '23:59'),
    ).toEqual(['shop.load_state stalled: no schema at https://registry/1']);
  });
});

it('the health check names inactive views and failed refreshes, unless cluster.yaml accepts them', () => {
  const [inactive = {}, active = {}] = recordedJobs('listings', 'SELECT MATERIALIZED');
  const failed = {
    ...active,
    TABLE_NAME: 'f',
    LAST_REFRESH_STATE: 'FAILED',
    LAST_REFRESH_ERROR_MESSAGE: 'No memory',
  };
  const views = knownValue(
    parseStoppedViews([inactive, { ...active, LAST_REFRESH_STATE: 'SUCCESS' }, failed]),
  );
  expect(judgeViews(views, ['routine-load-paused/d.m']).map(({ message }) => message)).toEqual([
    'The materialized view d.f failed to refresh: No memory.',
    'The materialized view d.m is inactive: mv consecutive failures: m.',
  ]);
  expect(judgeViews(views, ['materialized-view-stale/d.m'])).toHaveLength(1);
});

it('a real view that a person has deactivated counts as halted by hand, and the health check names it', () => {
  const rows = recordedJobs('new-cluster', 'SELECT TABLE_SCHEMA');
  expect(rows.map(row => LOAD_LISTINGS['materialized view'].parse(row).state)).toEqual([
    'by-hand',
    'running',
    'running',
  ]);
  expect(judgeViews(knownValue(parseStoppedViews(rows)), [])).toMatchObject([
    {
      check: { name: 'materialized-view-stale' },
      message: expect.stringContaining('shop.by_hand is inactive'),
    },
  ]);
});
