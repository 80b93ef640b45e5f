import { expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makeProblem } from '#deploy/base/error.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { type StepAction, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { withUnfinishedWork } from '#deploy/run/health/unfinished-work.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import { cluster, deployed, everything, meets, withBlacklists } from '../../planner/plan/worlds.ts';
import { runOptions } from '../run-options.ts';

const three = cluster([{}, {}, {}]);
const HOST = '10.0.0.2';
const onOneHost = (intent: RunRequest['intent']): RunRequest => ({
  hosts: new Set([HOST]),
  service: null,
  intent,
});
const unseen = (world: World): World => ({
  ...world,
  hosts: { ...world.hosts, [HOST]: unknownWithReason('cut') },
});

/** Returns the warning of a run that fails right after its first step of this kind. */
function warningAfter(
  action: StepAction,
  request: RunRequest,
  { desired = three, see = (world: World) => world } = {},
) {
  const worldBefore = withBlacklists(desired, meets(desired, deployed(three)));
  const { waves, worldAfter } = makePlan(desired, worldBefore, request);
  const count = waves.findIndex(({ steps }) => steps.some(step => step.action === action)) + 1;
  expect(count).toBeGreaterThan(0);
  const records = waves
    .slice(0, count)
    .flatMap(({ steps }) => steps)
    .map(step => ({
      title: stepTitle(step),
      step,
      outcome: 'done' as const,
      startedAtMs: 0,
      endedAtMs: 1,
    }));
  const state = { worldBefore, world: see(waves[count]?.worldBefore ?? worldAfter), records };
  const end = (code: 'E_LOCK_LOST' | 'E_CANCELLED') => {
    const problems = [makeProblem({ code, message: '', hint: '' })];
    return withUnfinishedWork(
      runOptions(desired, { request }),
      { ...newRunState(), ...state, problems },
      new Set([HOST]),
    );
  };
  const warning = end('E_CANCELLED').notes.join();
  expect(end('E_LOCK_LOST').problems[0]?.message.trim()).toBe(warning);
  return warning;
}

it('a run that fails in a reboot lists the stopped nodes and the blacklist', () => {
  expect(warningAfter('reboot', onOneHost('reboot'))).toContain(
    `Stopped: starrocks-fe on ${HOST} and starrocks-be on ${HOST}. On the blacklist: starrocks-be on ${HOST}.`,
  );
});

it('nodes on a machine that no longer answers are only possibly stopped', () => {
  expect(warningAfter('reboot', onOneHost('reboot'), { see: unseen })).toContain(
    'Possibly stopped: starrocks-fe',
  );
});

it('a run that fails in an upgrade says that tablet repair may be off', () => {
  const desired = cluster([{}, {}, {}], { version: three.version.replace(/\d+$/, '99') });
  expect(warningAfter('hold', everything, { desired })).toContain(
    'Tablet repair and balancing may be off.',
  );
});

it('nodes that were started again, or stopped on request, are not listed', () => {
  expect(warningAfter('readmit', onOneHost('reboot'), { see: unseen })).toBe('');
  expect(warningAfter('stop', onOneHost('stop'))).toBe('');
});
