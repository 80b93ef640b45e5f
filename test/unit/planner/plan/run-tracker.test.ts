import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { type RunEnding, RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import { machineStep } from '#deploy/planner/rules/step-builders.ts';
import { obstaclesToRaise } from '#deploy/planner/world/by-sql/table-replicas.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { dueReplicaRaise } from '#deploy/planner/world/replicas/replica-counts.ts';
import { type Step, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { withOpenRuns } from '#deploy/run/records/open-run-recorder.ts';
import { cluster, deployed, everything, tableWith, withTables } from './worlds.ts';

const NOW = '2027-01-09T10:00:00.000Z';
const desired = cluster([{}, {}, {}]);
const healthy = deployed(desired);

function track(mode: 'restart' | 'deploy', world: World) {
  const request = { ...everything, intent: mode === 'deploy' ? 'converge' : mode } as const;
  const steps = makePlan(desired, world, request).waves.flatMap(wave => wave.steps);
  const origin = { mode, run: 'ada@laptop', actor: 'ada', commit: '', started: NOW };
  return { steps, tracker: new RunTracker({ desired, request, world, steps, origin }) };
}

describe('a rolling restart that fails', () => {
  const [first, second] = track('restart', healthy).steps as [Step, Step];
  const watch = machineStep(null, 'watch', 'nodes stop', []);
  const jobsAt = (step: string) => ({ host: null, code: 'E_JOBS_RUNNING', step }) as const;

  function staysOpen(begun: readonly Step[], faults: RunEnding['faults']): boolean {
    const { tracker } = track('restart', healthy);
    for (const step of begun) tracker.beginWave([step], healthy, NOW);
    return tracker.end({ isComplete: false, faults }, NOW).runs.length > 0;
  }

  it('leaves nothing to finish if jobs kept it from its first node', () => {
    expect(staysOpen([watch], [jobsAt('wait')])).toBe(false);
    expect(staysOpen([watch, first], [jobsAt(stepTitle(first))])).toBe(false);
  });

  it('stays open after its first node', () => {
    expect(staysOpen([first], [jobsAt('wait')])).toBe(true);
    expect(staysOpen([first, second], [jobsAt(stepTitle(second))])).toBe(true);
  });

  it('stays open if its BE may still be on a blacklist', () => {
    const noFrontend = { host: null, code: 'E_NO_FE', step: 'take it off' } as const;
    expect(staysOpen([first], [jobsAt(stepTitle(first)), noFrontend])).toBe(true);
  });
});

describe('a raise of replicas', () => {
  const thin = withTables(healthy, tableWith('shop.notes', 1));
  const raiseIn = (world: World) =>
    dueReplicaRaise(desired, world, () => 'DEFAULT_REPLICATION_NUM=3\n');
  const isDue = (world: World) => raiseIn(world) !== null;

  /** Returns the cluster with a table of one replica, after a run that began in `before` and ended in `world`. */
  function thinAfter(mode: 'restart' | 'deploy', before: World, world = before): World {
    const { tracker } = track(mode, before);
    return withOpenRuns(thin, tracker.end({ isComplete: true, faults: [], world }, NOW));
  }

  const growing: World = { ...thin, replica_raise: 'due' };
  const left = thinAfter('deploy', growing);

  it('stays due after a deploy that has left a table, and after other commands', () => {
    expect([isDue(thin), isDue(left), isDue(thinAfter('restart', left))]).toEqual([
      false,
      true,
      true,
    ]);
  });

  it('never reaches a later table, although one is still left', () => {
    const scratch = tableWith('shop.scratch', 2);
    const later = withTables(left, tableWith('shop.notes', 2), scratch);
    const continuing = { ...later, ...raiseIn(later) };

    expect(obstaclesToRaise(readOnlyView(desired, continuing)).map(([{ table }]) => table)).toEqual(
      ['notes'],
    );
    expect(raiseIn(thinAfter('deploy', continuing))?.tables_left_to_raise).toEqual(['shop.notes']);
    expect(isDue(withTables(left, tableWith('shop.notes', 3), scratch))).toBe(false);
  });

  it('keeps its tables on record while they are unread', () => {
    const unread: World = {
      ...left,
      ...raiseIn(left),
      table_replication: unknownWithReason('late'),
    };
    expect(isDue(thinAfter('deploy', unread))).toBe(true);
  });

  it('ends when the tables have their replicas, so that a later table may have fewer', () => {
    const raised = withTables(left, tableWith('shop.notes', 3));
    expect(isDue(raised)).toBe(false);
    expect(isDue(thinAfter('deploy', raised))).toBe(false);
    expect(isDue(thinAfter('deploy', growing, { ...raised, replica_raise: 'sent' }))).toBe(false);
  });
});
