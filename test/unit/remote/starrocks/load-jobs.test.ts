import { describe, expect, it } from 'vitest';
import { readLoadJobs } from '#deploy/remote/starrocks/read-load-jobs.ts';
import { parseRoutineLoad, parseStoppedLoads } from '#deploy/remote/starrocks/routine-load-rows.ts';
import type { SqlRow } from '#deploy/remote/starrocks/rows.ts';
import { recordedJobs } from './recorded-loads.ts';

const at = (time: string): number => Date.parse(`2026-12-30T${time}Z`);
const stopped = (rows: readonly SqlRow[], time: string): string[] =>
  parseStoppedLoads(rows, at(time)).map(({ name, state, reason }) => `${name} ${state}: ${reason}`);

it.each([
  ['running', 'SELECT', ['running']],
  ['need-schedule', '', ['starting']],
  ['paused', '', ['failed', 'failed', 'failed']],
  ['paused-after-stop-and-start', 'SHOW ROUTINE LOAD FOR shop', ['forgotten']],
  ['paused-after-stop-and-start', 'SHOW ROUTINE LOAD FOR tls', ['outage']],
  ['stopped', '', ['running', 'ended']],
])('the real routine loads of %s %s are %j', (file, statement, states) => {
  expect(recordedJobs(file, statement).map(row => parseRoutineLoad(row).state)).toEqual(states);
});

it('only pipes and views whose own work has failed count as failed, each with the statement that resumes it', async () => {
  const pipes = ['ERROR', 'SUSPEND', 'FINISHED'].map(STATE => ({ DATABASE_NAME: 'shop', PIPE_NAME: STATE, STATE }));
  const views = [
    { TABLE_SCHEMA: 'shop', TABLE_NAME: 'dai`ly', INACTIVE_REASON: 'mv consecutive failures: daily' },
    {
      TABLE_SCHEMA: 'shop',
      TABLE_NAME: 'old',
      INACTIVE_REASON: 'user use alter materialized view set status to inactive',
    },
  ];
  const jobs = [
    ...(await readLoadJobs({ query: async () => pipes }, 'pipe')),
    ...(await readLoadJobs({ query: async () => views }, 'materialized view')),
  ];
  expect(jobs.flatMap(job => (job.state === 'failed' ? job.resume_statement : []))).toEqual([
    'ALTER PIPE `shop`.`ERROR` RETRY ALL',
    'ALTER MATERIALIZED VIEW `shop`.`dai``ly` ACTIVE',
  ]);
});

it('a real view that could not refresh without a BE has failed, and the other one runs', async () => {
  const views = await readLoadJobs({ query: async sql => recordedJobs('listings', sql) }, 'materialized view');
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
    expect(stopped([{ ...away, OTHER_MSG: recordedJobs('listings')[0]?.['OTHER_MSG'] ?? '' }], '23:59')).toEqual([]);
  });

  it('include a running job that cannot reach Kafka, after five minutes', () => {
    expect(stopped([away], '23:50')).toEqual([]);
    expect(stopped([away], '23:53')).toEqual(['shop.load_state stalled: Local: All broker connections are down']);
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
    expect(stopped([{ ...away, OTHER_MSG: 'no schema at https://me:sesame@registry/1' }], '23:59')).toEqual([
      'shop.load_state stalled: no schema at https://registry/1',
    ]);
  });
});
