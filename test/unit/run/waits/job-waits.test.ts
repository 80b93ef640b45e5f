import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import { countJobsInMetrics } from '#deploy/remote/starrocks/loads/running-jobs.ts';
import { RunningJobWaiter } from '#deploy/run/waits/job-waits.ts';
import { cluster, deployed, everything, meets, withBlacklists } from '../../planner/plan/worlds.ts';

const none = new Map<string, number>();
const [before, after] = [
  cluster([{}, {}, {}]),
  cluster([{ fe_conf: 'x' }, { fe_conf: 'x', be_conf: 'x' }, {}]),
];
const { waves } = makePlan(after, meets(after, deployed(before)), everything);
const [, backends, follower, leader] = waves;

const openLoad = (id: number, age_seconds: number) => ({
  id: `${id}`,
  database: { id: '1', name: 'shop' },
  label: `l${id}`,
  is_prepared: false,
  age_seconds,
  seconds_until_timeout: null,
});

const TWO_LOADS = 'the load l0 in shop, the load l1 in shop';

/** Asks before this wave, twice, while the answers are those; the last one stays. */
async function waits(
  wave: (typeof waves)[number] | undefined,
  answers: readonly (typeof none | 'unread')[],
  limitMs = 60_000,
  mayInterrupt = true,
  wait: 'waitBeforeSteps' | 'waitBeforeRollout' = 'waitBeforeSteps',
) {
  if (wave === undefined) throw new Error('no such wave');
  const told: (string | null)[] = [];
  let asked = 0;
  const jobs = new RunningJobWaiter({
    waitLimitMs: limitMs,
    mayInterruptJobs: mayInterrupt,
    pauseLimitMs: 30,
    pollMs: 5,
    signal: new AbortController().signal,
    readRunningJobs: async (_, counted) => {
      const answer = answers[Math.min(asked++, answers.length - 1)] ?? none;
      if (answer === 'unread') return unknownWithReason('no answer');
      const counts = new Map([...answer].filter(([kind]) => !kind.endsWith(' load')));
      const shortCount = counted === 'all' ? (answer.get('short load') ?? 0) : 0;
      const loads = [
        ...Array.from({ length: answer.get('long load') ?? 0 }, (_, at) => openLoad(at, 600)),
        ...Array.from({ length: shortCount }, (_, at) => openLoad(at, 5)),
      ];
      return knownValue({ counts, loads });
    },
    onProgress: ({ activity }) => void told.push(activity),
  });
  const progress = { started_nodes: {}, unhealthy_tablets_before: 0 };
  const v = buildView({ desired: after, world: wave.worldBefore, request: everything, progress });
  const waited = [await jobs[wait](wave.steps, v), await jobs[wait](wave.steps, v)];
  return { waited, asked, told, notes: jobs.notes };
}

it('a run waits for StarRocks jobs to finish before it restarts a BE or the leader, but not before a follower', async () => {
  const answers = [new Map([['load', 2]]), new Map([['load', 1]]), none];
  const doing = (jobs: string) =>
    expect.stringMatching(`^waiting until these have finished: ${jobs} \\(since [\\d:]{8} UTC\\)$`);
  for (const wave of [backends, leader]) {
    const told = [doing('2 loads'), doing('1 load')];
    expect(await waits(wave, answers)).toEqual({
      waited: [true, false],
      asked: 4,
      told,
      notes: [],
    });
  }
  expect(await waits(follower, answers)).toEqual({
    waited: [false, false],
    asked: 0,
    told: [],
    notes: [],
  });
});

it('a run that may interrupt jobs continues when the wait for StarRocks jobs times out, and names the jobs that still run', async () => {
  const { waited, notes } = await waits(backends, [new Map([['schema change', 1]])], 20);
  expect([waited, notes]).toEqual([
    [true, false],
    [expect.stringContaining('while these still ran: 1 schema change.')],
  ]);
});

it('a run fails when the wait for StarRocks jobs times out', async () => {
  const { waited, notes } = await waits(backends, [new Map([['schema change', 1]])], 20, false);
  expect(waited).toMatchObject([
    true,
    { code: 'E_JOBS_RUNNING', message: expect.stringContaining('1 schema change') },
  ]);
  expect(notes).toEqual([]);
});

it('running jobs are counted from the metrics of a real leader, with and without the label is_leader', () => {
  const metrics = readFileSync('test/stand-in/transcripts/4.1/metrics-fe-leader.txt', 'utf8');
  expect(countJobsInMetrics(metrics)).toEqual(none);
  const busy = metrics
    .replace('type="SCHEMA_CHANGE", state="running"} 0', 'type="SCHEMA_CHANGE", state="running"} 3')
    .replace('type="BROKER", state="LOADING"} 0', 'type="BROKER", state="LOADING"} 2')
    .replace('type="SPARK", state="ETL"} 0', 'type="SPARK", state="ETL"} 1')
    .replace('type="INSERT", state="LOADING"} 0', 'type="INSERT", state="LOADING"} 9')
    // It also counts backups that failed long ago.
    .replace('unfinished_backup_job 0', 'unfinished_backup_job 1');
  const counted = new Map([
    ['load', 3],
    ['schema change', 3],
  ]);
  expect(countJobsInMetrics(busy)).toEqual(counted);
  expect(countJobsInMetrics(busy.replaceAll('is_leader="true", ', ''))).toEqual(counted);
});

it('no node restarts while it is unknown whether jobs run', async () => {
  expect((await waits(backends, ['unread'], 20, false)).waited).toMatchObject([
    true,
    { code: 'E_JOBS_RUNNING' },
  ]);
  expect((await waits(backends, ['unread', none], 60_000, false)).waited).toEqual([true, false]);
});

it('a leader without a free connection restarts although it cannot list its jobs, but no BE does', async () => {
  const withFullLeader = (wave: typeof leader) => {
    const error = { kind: 'connection-limit', text: 'Reach connection limit' } as const;
    const full = { '10.0.0.1/starrocks-fe': { ...knownValue(false), error } };
    const node_answers = { ...wave?.worldBefore.node_answers, ...full };
    return wave && { ...wave, worldBefore: { ...wave.worldBefore, node_answers } };
  };

  expect(await waits(withFullLeader(leader), ['unread'], 20, false)).toMatchObject({
    waited: [false, false],
    notes: [expect.stringContaining('did not show')],
  });
  expect((await waits(withFullLeader(backends), ['unread'], 20, false)).waited).toMatchObject([
    true,
    { code: 'E_JOBS_RUNNING', hint: expect.stringContaining('restart --service starrocks-fe') },
  ]);

  const frontends = leader && { ...leader, steps: [...(follower?.steps ?? []), ...leader.steps] };
  const rollout = await waits(
    withFullLeader(frontends),
    ['unread'],
    20,
    false,
    'waitBeforeRollout',
  );
  expect(rollout.waited).toEqual([false, false]);
});

it('a run that may interrupt jobs goes on if it cannot read them, and says so', async () => {
  expect(await waits(backends, ['unread'])).toMatchObject({
    waited: [false, false],
    notes: [expect.stringContaining('no answer')],
  });
});

describe('short loads', () => {
  const short = new Map([['short load', 2]]);
  const refusal = { code: 'E_JOBS_RUNNING', message: expect.stringContaining(TWO_LOADS) };

  it('hold back a BE that is not blacklisted until they pause, and fail the run if they never do', async () => {
    expect(await waits(backends, [short, none], 60_000, false)).toMatchObject({
      waited: [true, false],
      notes: [],
    });
    expect((await waits(backends, [short], 50, false)).waited).toMatchObject([true, refusal]);
  });

  it('that never pause are not waited out, and no deploy replaces a refused stop', async () => {
    expect((await waits(backends, [short], 0, false)).waited[0]).toMatchObject({
      hint: expect.stringContaining('pause your loaders and run this again'),
      ways_out: expect.not.arrayContaining([expect.arrayContaining([{ run: 'deploy' }])]),
    });
  });

  it('are left to the step that blacklists a BE', async () => {
    const world = withBlacklists(after, meets(after, deployed(before)));
    const [, blacklisting] = makePlan(after, world, everything).waves;
    expect((await waits(blacklisting, [short], 50, false)).waited).toEqual([false, false]);
  });

  it('hold back the leader, which restarts in the end if they never pause, and says so', async () => {
    expect(await waits(leader, [short], 0, false)).toMatchObject({
      waited: [true, false],
      notes: [expect.stringContaining(TWO_LOADS)],
    });
  });

  it("do not delay a scheduled rollout before the leader's turn, nor count as interrupted then", async () => {
    expect(await waits(leader, [short], 0, false, 'waitBeforeRollout')).toMatchObject({
      waited: [false, false],
      notes: [],
    });
  });

  it('keep the leader running once one of them has become long', async () => {
    const answers = [short, new Map([['long load', 1]])];
    expect((await waits(leader, answers, 20, false)).waited).toMatchObject([
      true,
      { code: 'E_JOBS_RUNNING' },
    ]);
  });

  it('delay a run that may interrupt jobs only for a while', async () => {
    expect((await waits(backends, [short], 60_000)).waited).toEqual([true, false]);
  });
});
