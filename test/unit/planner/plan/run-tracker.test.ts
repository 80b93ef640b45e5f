import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { type RunEnding, RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import { machineStep } from '#deploy/planner/rules/step-builders.ts';
import { type Step, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything } from './worlds.ts';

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
