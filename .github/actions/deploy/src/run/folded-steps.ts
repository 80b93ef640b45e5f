import type { Step } from '../world/step.ts';
import { nodeKey } from '../world/world.ts';
import type { RunState } from './run-state.ts';

/**
 * Hides the steps that take a BE off the blacklist after this run stopped it: to the reader, they are part of that
 * stop. A failed step stays visible, and so does one that finishes the work of a killed run.
 */
export function withFoldedReadmissions(state: RunState): RunState {
  const { plan } = state;
  const [endsPlanned, endsDone] = [endsOfStops(), endsOfStops()];
  const waves = plan?.waves
    .map(wave => ({ ...wave, steps: wave.steps.filter(step => !endsPlanned(step)) }))
    .filter(({ steps }) => steps.length > 0);
  return {
    ...state,
    plan: plan && { ...plan, waves: waves ?? [] },
    records: state.records.filter(({ step, outcome }) => !endsDone(step) || outcome !== 'done'),
  };
}

/**
 * Returns a function to call with each step in order. It says whether the step readmits a BE that an earlier step
 * blacklisted.
 */
function endsOfStops(): (step: Step) => boolean {
  const takenOut = new Set<string>();
  return ({ action, operations }) => {
    const keys = operations.flatMap(one => (one.kind === 'writeBlacklisted' ? nodeKey(one.host, one.service) : []));
    if (action === 'readmit') return keys.every(key => takenOut.has(key));
    for (const key of keys) takenOut.add(key);
    return false;
  };
}
