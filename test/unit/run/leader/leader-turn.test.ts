import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { DeployError, type Problem } from '#deploy/base/error.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { newFrontendRow } from '#deploy/planner/world/build-world.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import type { OpenTransaction } from '#deploy/planner/world/replicas/drain-facts.ts';
import type { DelayedWrites } from '#deploy/remote/machine/proxies/write-delay.ts';
import type { FleetOperations } from '#deploy/run/converge-types.ts';
import { LeaderTurn, type LeaderTurnOptions } from '#deploy/run/leader/leader-turn.ts';
import { RunningJobWaiter } from '#deploy/run/waits/job-waits.ts';
import { Clock } from '../../../backup-model/clock.ts';
import {
  cluster,
  deployed,
  everything,
  type HostSketch,
  withBlacklists,
} from '../../planner/plan/worlds.ts';

const [SECOND, MINUTE] = [1000, 60_000];
const PROXIED: HostSketch[] = [{ proxy: 'a' }, { proxy: 'a' }, {}];
const [OLD_LEADER, NEW_LEADER] = ['10.0.0.1', '10.0.0.2'];
const ELECTION_MS = 2500;
/** A BE hears of the new leader so much later than the FEs. */
const HEARTBEAT_MS = 2000;

/** Begins the next write as soon as one has ended, and the proxy lets it. */
interface Writer {
  readonly table: string;
  readonly lastsMs: number;
  /** When its first write begins, from the start of the run. */
  readonly beginsAtMs: number;
  readonly kind?: 'INSERT' | 'direct';
}

/** A cluster whose leader breaks the writes that are open at its end, and those that begin before all nodes know the next one. */
class Warehouse {
  readonly #startedAtMs = Date.now();
  readonly #states;
  #delayed: DelayedWrites = [];
  #nowMs = -10 * MINUTE;
  #leaderEndedAtMs = Number.POSITIVE_INFINITY;
  #exitsAtMs = Number.POSITIVE_INFINITY;
  #postponedExit: PromiseWithResolvers<void> | null = null;
  readonly broken = new Set<string>();
  readonly waitedMs: Record<string, number> = {};
  readonly operations: string[] = [];
  refusesTransfer = false;
  hasOldProxies = false;
  /** The time that a graceful exit has left once its last client is gone. */
  exitsInMs = 45 * SECOND;

  constructor(writers: readonly Writer[]) {
    this.#states = writers.map(writer => ({ ...writer, beganAtMs: null as number | null }));
  }

  get elapsedMs(): number {
    return Date.now() - this.#startedAtMs;
  }

  get isDelaying(): boolean {
    return this.#delayed.length > 0;
  }

  /** Lets the writers catch up with the clock. Returns the time since the end of the old leader. */
  advance(): number {
    for (; this.#nowMs < this.elapsedMs; this.#nowMs += 100) {
      if (this.#nowMs >= this.#exitsAtMs)
        this.#leaderEndedAtMs = Math.min(this.#leaderEndedAtMs, this.#nowMs);
      const sinceEndMs = this.#nowMs - this.#leaderEndedAtMs;
      for (const state of this.#states) {
        if (this.#nowMs - (state.beganAtMs ?? this.#nowMs) >= state.lastsMs) state.beganAtMs = null;
        if (state.beganAtMs === null && this.#nowMs >= state.beginsAtMs) {
          if (this.#mustWait(state))
            this.waitedMs[state.table] = (this.waitedMs[state.table] ?? 0) + 100;
          else state.beganAtMs = this.#nowMs;
        }
        const isLeaderless = sinceEndMs >= 0 && sinceEndMs < ELECTION_MS + HEARTBEAT_MS;
        if (isLeaderless && state.beganAtMs !== null) this.broken.add(state.table);
      }
    }
    return this.#nowMs - this.#leaderEndedAtMs;
  }

  #mustWait({ table, kind }: Writer): boolean {
    const delayed = this.#delayed;
    if (kind !== undefined) return kind === 'INSERT' && delayed === 'writes';
    return typeof delayed === 'string' || delayed.some(target => target.table === table);
  }

  openWrites(): OpenTransaction[] {
    this.advance();
    return this.#states.flatMap(({ table, beganAtMs, kind }) =>
      beganAtMs === null
        ? []
        : {
            id: `${table} ${beganAtMs}`,
            database: { id: '1', name: 'shop' },
            label: table,
            is_prepared: false,
            ...(kind !== 'INSERT' && { is_streamed: true }),
            age_seconds: (this.#nowMs - beganAtMs) / 1000,
            seconds_until_timeout: null,
          },
    );
  }

  #endLeader(): void {
    this.advance();
    this.#leaderEndedAtMs = Math.min(this.#leaderEndedAtMs, this.#nowMs);
  }

  readonly run = async (operation: Operation): Promise<void> => {
    this.operations.push(
      `${operation.kind}${this.#delayed === 'writes' ? ' while writes wait' : ''}`,
    );
    const isRefused = operation.kind === 'sql' && this.refusesTransfer;
    if (this.#postponedExit !== null) await this.#postponedExit.promise;
    else if (!isRefused) this.#endLeader();
  };

  readonly delay: LeaderTurnOptions['delay'] = {
    failures: new Map(),
    set: async (_, delayed) => {
      this.advance();
      if (this.hasOldProxies) this.delay.failures.set(OLD_LEADER, 'it is old');
      else this.#delayed = delayed;
      return !this.hasOldProxies;
    },
    end: async () => {
      this.advance();
      this.#delayed = [];
    },
  };

  cluster(clock: Clock, deadFollower?: string): LeaderTurnOptions['cluster'] {
    return {
      tablesOfLoads: async () => load => [load.label],
      unfinishedTransactions: async () => this.openWrites(),
      frontends: async () => {
        const sinceEndMs = this.advance();
        if (sinceEndMs >= 0 && sinceEndMs < ELECTION_MS) return null;

        const leader = sinceEndMs < 0 ? OLD_LEADER : NEW_LEADER;
        return [OLD_LEADER, NEW_LEADER, '10.0.0.3'].map(host => ({
          ...newFrontendRow(host, 9010, host === leader ? 'LEADER' : 'FOLLOWER', '1'),
          alive: host !== deadFollower,
          last_heartbeat: '2027-01-04 01:00:00',
        }));
      },
      heartbeats: async () =>
        new Map([['1', this.advance() < ELECTION_MS + HEARTBEAT_MS ? 'old' : 'new']]),
      postponeExit: async () => {
        this.#postponedExit = Promise.withResolvers();
        return {
          awaitLastClient: async signal => {
            await Promise.resolve();
            if (!signal.aborted) clock.pass(15 * SECOND);
            this.#exitsAtMs = this.elapsedMs + this.exitsInMs;
            return this.exitsInMs;
          },
          release: () => {
            this.#endLeader();
            this.#postponedExit?.resolve();
          },
        };
      },
    };
  }
}

interface Circumstances {
  readonly version?: string;
  readonly hosts?: readonly HostSketch[];
  readonly backupEndsAtMs?: number;
  readonly run?: FleetOperations['run'];
  /** It dies after the gates of the step were checked. */
  readonly deadFollower?: string;
  readonly refusesTransfer?: boolean;
  /** They have the files of 0.12.0, and delay nothing. */
  readonly hasOldProxies?: boolean;
  readonly exitsInMs?: number;
}

/** Restarts the leader as the deploy loop does. */
function restartLeader(
  writers: readonly Writer[],
  {
    version = '4.1.10',
    hosts = PROXIED,
    backupEndsAtMs = 0,
    run,
    deadFollower,
    refusesTransfer = false,
    hasOldProxies = false,
    exitsInMs = 45 * SECOND,
  }: Circumstances = {},
) {
  const desired = { ...cluster(hosts, { version }), allow_outage: hosts.length < 3 };
  const request = {
    ...everything,
    intent: 'restart',
    hosts: new Set([OLD_LEADER]),
    service: 'starrocks-fe',
  } as const;
  const world = withBlacklists(desired, deployed(desired));
  const steps = makePlan(desired, world, request).waves.flatMap(wave => wave.steps);
  const view = buildView({ desired, world, request, progress: initialRunProgress(world) });

  const clock = new Clock();
  return clock.rule(async () => {
    const warehouse = Object.assign(new Warehouse(writers), {
      refusesTransfer,
      hasOldProxies,
      exitsInMs,
    });
    const { signal } = new AbortController();
    const leaderTurn = new LeaderTurn(
      {
        hosts: desired.hosts,
        cluster: warehouse.cluster(clock, deadFollower),
        delay: warehouse.delay,
        signal,
      },
      world,
    );
    const waiter = new RunningJobWaiter({
      waitLimitMs: 15 * MINUTE,
      mayInterruptJobs: false,
      signal,
      leaderTurn,
      onProgress: () => undefined,
      readRunningJobs: async () =>
        knownValue({
          counts: new Map(warehouse.elapsedMs < backupEndsAtMs ? [['backup', 1]] : []),
          loads: warehouse.openWrites().filter(({ age_seconds }) => age_seconds > 1),
        }),
    });

    let answer: boolean | Problem = true;
    while (answer === true) answer = await waiter.waitBeforeSteps(steps, view);
    let code = answer === false ? null : answer.code;

    const fleet = leaderTurn.watch({ run: run ?? warehouse.run } as FleetOperations);
    for (const operation of code === null ? steps.flatMap(step => step.operations) : [])
      await fleet.run(operation, 'more').catch((error: DeployError) => {
        code = error.problem.code;
      });

    const minutes = Math.round(warehouse.elapsedMs / MINUTE);
    clock.pass(MINUTE);
    warehouse.advance();
    const { waitedMs, operations, isDelaying } = warehouse;
    const notes = [...waiter.notes, ...leaderTurn.notes];
    return {
      code,
      minutes,
      broken: [...warehouse.broken],
      notes,
      waitedMs,
      operations,
      isDelaying,
    };
  });
}

const BRIEF: Writer[] = [
  { table: 'clicks', lastsMs: 700, beginsAtMs: -MINUTE },
  { table: 'batches', lastsMs: 8 * SECOND, beginsAtMs: -MINUTE },
  { table: 'orders', lastsMs: 3 * SECOND, beginsAtMs: -MINUTE, kind: 'INSERT' },
];
const OVERLAPPING: Writer[] = [
  { table: 'first', lastsMs: 10 * MINUTE, beginsAtMs: -7 * MINUTE },
  { table: 'second', lastsMs: 10 * MINUTE, beginsAtMs: -2 * MINUTE },
];
const UNHARMED = { code: null, broken: [], notes: [], isDelaying: false };

describe('a change of the leader behind proxies', () => {
  it.each([
    ['3.5.21', ['restart while writes wait']],
    ['4.1.10', ['restart']],
    ['4.2.2', ['sql while writes wait', 'restart']],
  ])('breaks no brief write on %s, and delays each for seconds', async (version, operations) => {
    const result = await restartLeader(BRIEF, { version });
    expect(result).toMatchObject({ ...UNHARMED, operations });
    expect(Math.max(...Object.values(result.waitedMs))).toBeLessThan(18 * SECOND);
  });

  it('lets writes go on during the graceful exit', async () => {
    const { waitedMs } = await restartLeader(BRIEF.slice(0, 1));
    expect(waitedMs['clicks']).toBeLessThan(8 * SECOND);
  });

  it('brings ten-minute loaders to a common pause, and other loaders wait only for loads of their own length', async () => {
    const minutely = { table: 'minutely', lastsMs: MINUTE, beginsAtMs: -90 * SECOND };
    const result = await restartLeader([...OVERLAPPING, minutely, ...BRIEF]);
    expect(result).toMatchObject({ ...UNHARMED, minutes: 9 });
    expect(result.waitedMs['minutely']).toBeLessThan(MINUTE);
    expect(result.waitedMs['clicks']).toBeLessThan(18 * SECOND);
  });

  it('also waits for a loader that begins just before the others end, beyond the limit for jobs', async () => {
    const late = { table: 'late', lastsMs: 10 * MINUTE, beginsAtMs: 7.5 * MINUTE };
    expect(await restartLeader([...OVERLAPPING, late])).toMatchObject({ ...UNHARMED, minutes: 18 });
  });

  it('delays no loader during a backup', async () => {
    const result = await restartLeader(OVERLAPPING, { backupEndsAtMs: 14 * MINUTE });
    expect(result).toMatchObject({ ...UNHARMED, minutes: 23 });
    expect(result.waitedMs['second']).toBeLessThan(6 * MINUTE);
  });

  it('is not starved by loaders that go past the proxies, and names their loads', async () => {
    const direct = OVERLAPPING.map(writer => ({ ...writer, kind: 'direct' as const }));
    expect(await restartLeader(direct)).toMatchObject({
      code: null,
      minutes: 11,
      broken: ['first', 'second'],
      notes: [expect.stringContaining('the load first in shop, the load second in shop')],
    });
  });

  it.each([
    { version: '3.5.21', beginsAtMs: -500 },
    { version: '4.1.10', beginsAtMs: 10 * SECOND },
    { version: '4.1.10', beginsAtMs: 10 * SECOND, exitsInMs: 18 * SECOND },
    { version: '4.2.2', beginsAtMs: -500 },
  ])('waits for the INSERTs after it has given up a load: %o', async ({ beginsAtMs, ...more }) => {
    const direct: Writer = { table: 'direct', lastsMs: 5 * MINUTE, beginsAtMs, kind: 'direct' };
    // At every moment, one of them has more than a second to go.
    const inserts = [0, 1200].map(
      (at): Writer => ({ table: `t${at}`, lastsMs: 2400, beginsAtMs: at, kind: 'INSERT' }),
    );
    expect(await restartLeader([direct, ...inserts], more)).toMatchObject({
      code: null,
      broken: ['direct'],
      notes: [expect.stringMatching(/must retry: the load direct in shop\.$/)],
    });
  });

  it('does not name a load that has ended during the wait for the INSERTs', async () => {
    const slow: Writer = { table: 'slow', lastsMs: 37 * SECOND, beginsAtMs: 10 * SECOND };
    const insert: Writer = { ...slow, table: 'rows', beginsAtMs: 42 * SECOND, kind: 'INSERT' };
    const result = await restartLeader([slow, { ...insert, lastsMs: 7 * SECOND }]);
    expect(result).toMatchObject(UNHARMED);
  });

  it('keeps clients waiting for only half a minute for a long INSERT that has just begun, and names it', async () => {
    const late: Writer = {
      table: 'rebuild',
      lastsMs: 5 * MINUTE,
      beginsAtMs: 10 * SECOND,
      kind: 'INSERT',
    };
    const result = await restartLeader([...BRIEF.slice(0, 1), late]);
    expect(result).toMatchObject({
      broken: ['rebuild'],
      notes: [expect.stringContaining('the load rebuild in shop')],
    });
    expect(result.waitedMs['clicks']).toBeLessThan(40 * SECOND);
  });

  it('keeps long loaders waiting for the stop if the leader refuses the transfer', async () => {
    const result = await restartLeader(OVERLAPPING, { version: '4.2.2', refusesTransfer: true });
    expect(result).toMatchObject(UNHARMED);
  });

  it('does not stop the leader if a follower has died during a long wait for writes', async () => {
    const slow: Writer = { table: 'slow', lastsMs: 20 * SECOND, beginsAtMs: -500, kind: 'INSERT' };
    const result = await restartLeader([slow], { version: '3.5.21', deadFollower: '10.0.0.3' });
    expect(result).toMatchObject({ code: 'E_GATE', operations: [], isDelaying: false });
  });

  it.each(['3.5.21', '4.1.10'])('ends the delay if the stop fails, on %s', async version => {
    const run = () => Promise.reject(new DeployError({ code: 'E_SWAP', message: 'No.', hint: '' }));
    const result = await restartLeader(BRIEF.slice(0, 1), { version, run });
    expect(result).toMatchObject({ code: 'E_SWAP', isDelaying: false });
    expect(result.waitedMs['clicks'] ?? 0).toBeLessThan(3 * SECOND);
  });
});

describe('behind proxies that cannot delay writes', () => {
  it('the run waits for a pause between brief loads, and names the proxies', async () => {
    const { code, notes, minutes } = await restartLeader(BRIEF.slice(1, 2), {
      hasOldProxies: true,
    });
    expect([code, minutes > 1]).toEqual([null, true]);
    expect(notes).toContainEqual(expect.stringContaining(`the proxy on ${OLD_LEADER}`));
  });

  it('a run that never gets to the leader warns of no failed write', async () => {
    const endless = { table: 'endless', lastsMs: 600 * MINUTE, beginsAtMs: -5 * MINUTE };
    expect(await restartLeader([endless], { hasOldProxies: true })).toMatchObject({
      code: 'E_JOBS_RUNNING',
      notes: [],
    });
  });
});

it.each([
  ['without a proxy', [{}, {}, {}]],
  ['if no other FE can lead', PROXIED.slice(0, 2)],
])('no write is delayed %s', async (_, hosts) => {
  const { code, waitedMs } = await restartLeader(OVERLAPPING, { hosts });
  expect([code, waitedMs]).toEqual([null, {}]);
});
