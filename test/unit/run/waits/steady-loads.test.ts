import { describe, expect, it, vi } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { Problem } from '#deploy/base/error.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { OpenTransaction } from '#deploy/planner/world/replicas/drain-facts.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { isLongLoad, RunningLoadsWaiter } from '#deploy/remote/starrocks/loads/running-jobs.ts';
import type { ConvergeOptions, ObservationScope } from '#deploy/run/converge-types.ts';
import { confirmStop } from '#deploy/run/waits/confirm-stop.ts';
import { RunningJobWaiter } from '#deploy/run/waits/job-waits.ts';
import { runWave } from '#deploy/run/wave.ts';
import { Clock } from '../../../backup-model/clock.ts';
import {
  cluster,
  deployed,
  everything,
  tabletOn,
  tableWith,
  withBlacklists,
  withLateReplicas,
  withRows,
  withTables,
  withTablets,
} from '../../planner/plan/worlds.ts';

const MINUTE = 60_000;
const three = cluster([{}, {}, {}]);
const one = { ...cluster([{}], { default_replication_num: 1 }), allow_outage: true };

/** Returns the first or the last wave of a rolling restart, with its view: a BE's turn, or the leader's. */
function turnOf(desired: typeof three, node: 'BE' | 'leader') {
  const request = { ...everything, intent: 'restart' } as const;
  const { waves } = makePlan(desired, withBlacklists(desired, deployed(desired)), request);
  const restarts = waves.filter(({ steps }) => steps.some(({ action }) => action === 'restart'));
  const wave = restarts.at(node === 'BE' ? 0 : -1);
  if (wave === undefined) throw new Error('nothing restarts');

  const world = wave.worldBefore;
  const progress = initialRunProgress(world);
  return { steps: wave.steps, progress, view: buildView({ desired, world, request, progress }) };
}

/** Two loaders commit at this interval and begin again at once, half an interval apart. */
const overlappingLoads = (intervalMs: number, elapsedMs: number): OpenTransaction[] =>
  [0.2, 0.7].map(lead => {
    const sinceFirstMs = elapsedMs + lead * intervalMs;
    const id = `${lead}-${Math.floor(sinceFirstMs / intervalMs)}`;
    return {
      id,
      database: { id: '1', name: 'shop' },
      label: id,
      is_prepared: false,
      age_seconds: (sinceFirstMs % intervalMs) / 1000,
      seconds_until_timeout: null,
    };
  });

/** Asks as the deploy loop does, until the steps may begin or are refused. */
async function waitBeside(
  { steps, view }: ReturnType<typeof turnOf>,
  intervalMs: number,
  isBackupRunning: (elapsedMs: number) => boolean = () => false,
) {
  return new Clock().rule(async () => {
    const startedAtMs = Date.now();
    const waiter = new RunningJobWaiter({
      waitLimitMs: 15 * MINUTE,
      mayInterruptJobs: false,
      signal: new AbortController().signal,
      onProgress: () => undefined,
      readRunningJobs: async (_, counted) => {
        const loads = overlappingLoads(intervalMs, Date.now() - startedAtMs);
        return knownValue({
          counts: new Map(isBackupRunning(Date.now() - startedAtMs) ? [['backup', 1]] : []),
          loads: counted === 'all' ? loads : loads.filter(isLongLoad),
        });
      },
    });

    let answer: boolean | Problem = true;
    while (answer === true) answer = await waiter.waitBeforeSteps(steps, view);
    const minutes = Math.round((Date.now() - startedAtMs) / MINUTE);
    return { code: answer === false ? null : answer.code, minutes, notes: waiter.notes };
  });
}

describe('two loaders that never pause together', () => {
  it('delay a BE only until the loads that were long already have ended', async () => {
    expect(await waitBeside(turnOf(three, 'BE'), 10 * MINUTE)).toEqual({
      code: null,
      minutes: 3,
      notes: [],
    });
  });

  it.each([
    ['the leader', turnOf(three, 'leader')],
    ['the only BE', turnOf(one, 'BE')],
  ])(
    'delay %s until their open loads have ended, and the report names the new ones',
    async (_, turn) => {
      expect(await waitBeside(turn, 10 * MINUTE)).toEqual({
        code: null,
        minutes: 8,
        notes: [expect.stringContaining('the load 0.2-1 in shop, the load 0.7-1 in shop')],
      });
      expect(await waitBeside(turn, 8000)).toMatchObject({ code: null, minutes: 2 });
    },
  );

  it('delay the leader for the loads that began while it waited for a backup', async () => {
    const waited = await waitBeside(turnOf(three, 'leader'), 10 * MINUTE, ms => ms < 14 * MINUTE);
    expect(waited).toMatchObject({ code: null, minutes: 23 });
  });

  it('do not keep the leader waiting beside short jobs that come again and again', async () => {
    const waited = await waitBeside(turnOf(three, 'leader'), 10 * MINUTE, ms => ms % MINUTE < 5000);
    expect(waited).toMatchObject({ code: null, minutes: 8 });
  });

  it.each([
    ['a BE', turnOf(three, 'BE')],
    ['the leader', turnOf(three, 'leader')],
    ['the only BE', turnOf(one, 'BE')],
  ])('keep %s running if an open load outlasts the limit', async (_, turn) => {
    expect(await waitBeside(turn, 600 * MINUTE)).toMatchObject({ code: 'E_JOBS_RUNNING' });
  });
});

describe('a prepared load that is open when a BE is back', () => {
  const prepared = overlappingLoads(MINUTE, 0).map(load => ({ ...load, is_prepared: true }));

  /** Returns the answers that the next node gets, if the load commits after this time. */
  async function answersTo(node: 'BE' | 'leader', commitsAfterMs: number, isOlder = false) {
    const { steps, view } = turnOf(three, node);
    const loads = new RunningLoadsWaiter({ limitMs: 0, minimumWaitMs: 0, pollMs: 0 });
    await loads.wait(async () => (isOlder ? prepared : []));
    await loads.waitAfterReturn(async () => prepared);

    return new Clock().rule(async () => {
      const commitsAtMs = Date.now() + commitsAfterMs;
      const waiter = new RunningJobWaiter({
        waitLimitMs: MINUTE,
        mayInterruptJobs: false,
        signal: new AbortController().signal,
        onProgress: () => undefined,
        readRunningJobs: async () => knownValue({ counts: new Map(), loads: [] }),
        readLoadsWithoutBackend: () =>
          loads.loadsWithoutBackend(async () => (Date.now() < commitsAtMs ? prepared : [])),
      });

      const answers = [await waiter.waitBeforeSteps(steps, view)];
      while (answers.at(-1) === true) answers.push(await waiter.waitBeforeSteps(steps, view));
      return answers;
    });
  }

  it('keeps the next BE running for as long as it is open', async () => {
    expect(await answersTo('BE', 60 * MINUTE)).toMatchObject([true, { code: 'E_JOBS_RUNNING' }]);
  });

  it.each([0, 30_000])('has the replicas read again if it commits after %i ms', async ms => {
    expect(await answersTo('BE', ms)).toEqual([true, false]);
  });

  it('delays no leader, and no BE if it began before the blacklisting', async () => {
    expect(await answersTo('leader', 60 * MINUTE)).toEqual([false]);
    expect(await answersTo('BE', 60 * MINUTE, true)).toEqual([false]);
  });
});

describe('a blacklisted BE that has waited long for its loads', () => {
  const { steps, view, progress } = turnOf(three, 'BE');

  /** Runs the step, during whose wait the world becomes `later` for so many readings, and an ALTER job may begin and never end. */
  async function runStep(later: World, counts = new Map<string, number>(), readings = Infinity) {
    let readingsLeft = readings;
    const signal = new AbortController().signal;
    const clock = new Clock();
    const run = vi.fn(async ({ kind }: { kind: string }) => {
      if (kind === 'sql') clock.pass(5 * MINUTE);
    });
    const fleet = {
      run,
      observe: async (_: World, { replicas }: ObservationScope) => {
        const world = readingsLeft-- > 0 ? later : view.world;
        return replicas === 'read' ? world : { ...world, replicas: NOT_READ };
      },
      lockedHosts: new Set(Object.keys(later.hosts)),
    };
    const waiter = new RunningJobWaiter({
      waitLimitMs: MINUTE,
      mayInterruptJobs: false,
      signal,
      onProgress: () => undefined,
      readRunningJobs: async () => knownValue({ counts, loads: overlappingLoads(60 * MINUTE, 0) }),
    });
    const options = {
      approved: null,
      signal,
      onProgress: () => undefined,
      stopGuard: {
        hasMetLoadSince: () => true,
        confirm: (...stop) => confirmStop(...stop, { fleet, jobWaiter: waiter, signal }),
      },
    } satisfies ConvergeOptions;

    const problems = await clock.rule(() =>
      runWave({ steps, view, fleet: fleet as never, progress, records: [], options }),
    );
    const hasRestarted = run.mock.calls.some(([{ kind }]) => kind === 'restart');
    return [problems.map(({ code }) => code), hasRestarted];
  }

  it('restarts beside the loads that began after its blacklisting', async () => {
    expect(await runStep(view.world)).toEqual([[], true]);
  });

  it('keeps running if another BE has died meanwhile', async () => {
    const later = withRows(view.world, rows => ({
      ...rows,
      backends: rows.backends.map((row, at) => ({ ...row, alive: at !== 2 })),
    }));
    expect(await runStep(later)).toEqual([['E_GATE'], false]);
  });

  it('restarts although the writes since its blacklisting have outdated its own replicas', async () => {
    expect(await runStep(withTablets(view.world, tabletOn([2, 3])))).toEqual([[], true]);
  });

  it.each([
    ['a commit has outdated a replica on another BE', withTablets(view.world, tabletOn([1, 2]))],
    ['the replicas cannot be read again', withLateReplicas(view.world)],
  ])('keeps running if %s', async (_, later) => {
    expect(await runStep(later)).toEqual([['E_GATE'], false]);
  });

  it('restarts when a replica on another BE has only been late', async () => {
    const later = withTablets(view.world, tabletOn([1, 2]));
    expect(await runStep(later, new Map(), 3)).toEqual([[], true]);
  });

  it('keeps running if a table with one replica has got its first rows meanwhile', async () => {
    const later = (more = {}) => withTables(view.world, tableWith('scratch.try', 1, more));
    expect(await runStep(later({ is_empty: true }))).toEqual([[], true]);
    expect(await runStep(later())).toEqual([['E_OUTAGE'], false]);
  });

  it('keeps running under a schema change that has begun meanwhile', async () => {
    const counts = new Map([['schema change', 1]]);
    expect(await runStep(view.world, counts)).toEqual([['E_JOBS_RUNNING'], false]);
  });
});
