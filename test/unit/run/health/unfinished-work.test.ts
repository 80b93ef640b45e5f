import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makeProblem } from '#deploy/base/error.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { type Step, type StepAction, stepTitle } from '#deploy/planner/world/step.ts';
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

interface InterruptedRun {
  readonly desired: ClusterJson;
  readonly request: RunRequest;
  readonly worldBefore: World;
  readonly world: World;
  readonly doneSteps: readonly Step[];
}

/** Returns the state of a run right after its first wave with a step of this kind. */
function runAfter(action: StepAction, request: RunRequest, desired = three): InterruptedRun {
  const worldBefore = withBlacklists(desired, meets(desired, deployed(three)));
  const { waves, worldAfter } = makePlan(desired, worldBefore, request);

  const lastWave = waves.findIndex(({ steps }) => steps.some(step => step.action === action));
  if (lastWave < 0) throw new Error(`the plan has no step "${action}"`);

  const doneSteps = waves.slice(0, lastWave + 1).flatMap(({ steps }) => steps);
  const world = waves[lastWave + 1]?.worldBefore ?? worldAfter;
  return { desired, request, worldBefore, world, doneSteps };
}

const withSilentMachine = (run: InterruptedRun): InterruptedRun => ({
  ...run,
  world: { ...run.world, hosts: { ...run.world.hosts, [HOST]: unknownWithReason('cut') } },
});

function endWith(code: 'E_LOCK_LOST' | 'E_CANCELLED', run: InterruptedRun) {
  const { desired, request, worldBefore, world, doneSteps } = run;
  const records = doneSteps.map(step => ({
    title: stepTitle(step),
    step,
    outcome: 'done' as const,
    startedAtMs: 0,
    endedAtMs: 1,
  }));
  const problems = [makeProblem({ code, message: '', hint: '' })];

  return withUnfinishedWork(
    runOptions(desired, { request }),
    { ...newRunState(), worldBefore, world, records, problems },
    new Set([HOST]),
  );
}

describe.each([
  ['is cancelled', (run: InterruptedRun) => endWith('E_CANCELLED', run).notes.join()],
  [
    'loses its lock',
    (run: InterruptedRun) => endWith('E_LOCK_LOST', run).problems[0]?.message.trim(),
  ],
])('a run that %s', (_, warningOf) => {
  it('in a reboot lists the stopped nodes and the blacklist', () => {
    const run = runAfter('reboot', onOneHost('reboot'));

    expect(warningOf(run)).toContain(
      `Stopped: starrocks-fe on ${HOST} and starrocks-be on ${HOST}. On the blacklist: starrocks-be on ${HOST}.`,
    );
  });

  it('calls the nodes of a machine that no longer answers only possibly stopped', () => {
    const run = withSilentMachine(runAfter('reboot', onOneHost('reboot')));

    expect(warningOf(run)).toContain('Possibly stopped: starrocks-fe');
  });

  it('in an upgrade says that tablet repair may be off', () => {
    const newer = cluster([{}, {}, {}], { version: three.version.replace(/\d+$/, '99') });
    const run = runAfter('hold', everything, newer);

    expect(warningOf(run)).toContain('Tablet repair and balancing may be off.');
  });

  it('lists no node that it has started again', () => {
    const run = withSilentMachine(runAfter('readmit', onOneHost('reboot')));

    expect(warningOf(run)).toBe('');
  });

  it('lists no node that it has stopped on request', () => {
    expect(warningOf(runAfter('stop', onOneHost('stop')))).toBe('');
  });
});

it('a run that loses its lock has the same warning in its error that a cancelled run has as a note', () => {
  const run = runAfter('reboot', onOneHost('reboot'));

  const [problem] = endWith('E_LOCK_LOST', run).problems;
  expect([problem?.message.trim()]).toEqual(endWith('E_CANCELLED', run).notes);
});
