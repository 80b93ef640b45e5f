import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { type Operation, serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { ConvergeOptions, FleetOperations } from '#deploy/run/converge-types.ts';
import { confirmStop } from '#deploy/run/waits/confirm-stop.ts';
import { RunningJobWaiter } from '#deploy/run/waits/job-waits.ts';
import { runWave } from '#deploy/run/wave.ts';
import { Clock } from '../../../backup-model/clock.ts';
import {
  cluster,
  deployed,
  everything,
  withBlacklists,
  withRows,
} from '../../planner/plan/worlds.ts';

const [SECOND, MINUTE] = [1000, 60_000];
const [LEADER, FOLLOWER, THIRD] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const EXIT_MS = 15 * SECOND;

/** Times count from the beginning of the step. */
interface Circumstances {
  readonly desired?: ClusterJson;
  readonly host?: string;
  /** How long apt blocks the reboot. */
  readonly inhibitedMs?: number;
  /** How long each observation takes. */
  readonly readingMs?: number;
  readonly backup?: readonly [fromMs: number, toMs: number];
  readonly worldAt?: (world: World, elapsedMs: number) => World;
}

/** Runs the wave that reboots a machine, and returns its codes, and its stops and starts with their minute. */
async function reboot({
  desired = cluster([{}, {}, {}]),
  host = FOLLOWER,
  inhibitedMs = 0,
  readingMs = 0,
  backup: [fromMs, toMs] = [0, 0],
  worldAt = world => world,
}: Circumstances) {
  const request = { ...everything, intent: 'reboot', hosts: new Set([host]) } as const;
  const { waves } = makePlan(desired, withBlacklists(desired, deployed(desired)), request);
  const wave = waves.find(({ steps }) => steps.some(({ action }) => action === 'reboot'));
  if (wave === undefined) throw new Error('nothing reboots');

  const { steps, worldBefore: world } = wave;
  const progress = initialRunProgress(world);
  const view = buildView({ desired, world, request, progress });

  const clock = new Clock();
  const beganAtMs = clock.now;
  const elapsedMs = () => clock.now - beganAtMs;
  const changes: string[] = [];
  const fleet = {
    lockedHosts: new Set(Object.keys(world.hosts)),
    observe: async () => {
      clock.pass(readingMs);
      return worldAt(world, elapsedMs());
    },
    run: async (operation: Operation) => {
      if (operation.kind === 'awaitInhibitors') clock.pass(inhibitedMs);
      const stopped = serviceStoppedBy(operation);
      if (stopped === null) return;
      changes.push(`${operation.kind} ${stopped.service} at ${Math.floor(elapsedMs() / MINUTE)}`);
      clock.pass(EXIT_MS);
    },
  } as unknown as FleetOperations;

  const common = { signal: new AbortController().signal, onProgress: () => undefined };
  const jobWaiter = new RunningJobWaiter({
    ...common,
    waitLimitMs: 15 * MINUTE,
    mayInterruptJobs: false,
    readRunningJobs: async leader => {
      const { cluster: rows } = worldAt(world, elapsedMs());
      if (!rows.known || rows.value.leader !== leader) return unknownWithReason('it does not lead');
      const isRunning = elapsedMs() >= fromMs && elapsedMs() < toMs;
      return knownValue({ counts: new Map(isRunning ? [['backup', 1]] : []), loads: [] });
    },
  });
  const options: ConvergeOptions = {
    ...common,
    approved: null,
    stopGuard: {
      hasMetLoadSince: () => false,
      confirm: (...stop) => confirmStop(...stop, { fleet, jobWaiter, signal: common.signal }),
    },
  };

  const problems = await clock.rule(() =>
    runWave({ steps, view, fleet, progress, records: [], options }),
  );
  return [problems.map(({ code }) => code), changes];
}

const withDead = (world: World, kind: 'frontends' | 'backends'): World =>
  withRows(world, rows => ({
    ...rows,
    [kind]: rows[kind].map(row => ({ ...row, alive: row.host !== THIRD })),
  }));

const withoutLeader = (world: World): World => ({
  ...world,
  cluster: unknownWithReason('no FE leads'),
});

describe('after the FE of a rebooting machine has stopped', () => {
  it('its BE waits for a backup that has begun meanwhile', async () => {
    expect(await reboot({ backup: [5 * SECOND, 5 * MINUTE] })).toEqual([
      [],
      ['stop starrocks-fe at 0', 'stop starrocks-be at 5'],
    ]);
  });

  it('its BE waits for the next leader, and for the jobs that this one shows', async () => {
    const worldAt = (world: World, ms: number) =>
      ms < EXIT_MS + 10 * SECOND
        ? withoutLeader(world)
        : withRows(world, rows => ({ ...rows, leader: FOLLOWER }));
    expect(await reboot({ host: LEADER, worldAt, backup: [0, 3 * MINUTE] })).toEqual([
      [],
      ['stop starrocks-fe at 0', 'stop starrocks-be at 3'],
    ]);
  });

  it.each<[string, Circumstances, string, number]>([
    ['a backup outlasts the limit', { backup: [5 * SECOND, 60 * MINUTE] }, 'E_JOBS_RUNNING', 15],
    ['another BE has died', { worldAt: world => withDead(world, 'backends') }, 'E_GATE', 1],
    ['the other FEs have no leader', { worldAt: withoutLeader }, 'E_GATE', 1],
  ])('its BE keeps running and the FE starts again if %s', async (_, day, code, minute) => {
    expect(await reboot(day)).toEqual([
      [code],
      ['stop starrocks-fe at 0', `restart starrocks-fe at ${minute}`],
    ]);
  });
});

describe('after apt has blocked a reboot for minutes', () => {
  const inhibitedMs = 8 * MINUTE;

  it('no node stops if another FE has died meanwhile', async () => {
    const worldAt = (world: World) => withDead(world, 'frontends');
    expect(await reboot({ inhibitedMs, worldAt })).toEqual([['E_GATE'], []]);
  });

  it('the only machine waits for a backup that has begun meanwhile', async () => {
    const desired = { ...cluster([{}], { default_replication_num: 1 }), allow_outage: true };
    expect(
      await reboot({ desired, host: LEADER, inhibitedMs, backup: [MINUTE, 12 * MINUTE] }),
    ).toEqual([[], ['stop starrocks-be at 12', 'stop starrocks-fe at 12']]);
  });

  it('no node stops under a backup that has begun while the replicas were read again', async () => {
    const backup = [inhibitedMs + 5 * SECOND, 12 * MINUTE] as const;
    expect(await reboot({ inhibitedMs, readingMs: 10 * SECOND, backup })).toEqual([
      [],
      ['stop starrocks-fe at 12', 'stop starrocks-be at 12'],
    ]);
  });

  it('a follower without a BE waits for no backup', async () => {
    const desired = cluster([{}, { be: 0 }, {}, { fe: null }]);
    expect(await reboot({ desired, inhibitedMs, backup: [MINUTE, 60 * MINUTE] })).toEqual([
      [],
      ['stop starrocks-fe at 8'],
    ]);
  });
});

it('the second BE of a machine waits for no job, which may need the first one', async () => {
  const desired = { ...cluster([{}, { be: 2 }, {}]), allow_outage: true };
  const [codes, changes] = await reboot({ desired, backup: [20 * SECOND, 60 * MINUTE] });
  expect([codes, changes?.length]).toEqual([[], 3]);
});
