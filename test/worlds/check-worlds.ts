import * as fc from 'fast-check';
import { judged } from './judged.ts';
import { type Recipe, recipe } from './recipe.ts';
import { SITUATIONS } from './situations.ts';

export interface Outcome {
  readonly runs: number;
  /** How many plans were for each situation. */
  readonly counts: Readonly<Record<string, number>>;
  readonly waves: number;
  readonly searched: number;
  /** The smallest recipe that fails, with its error; null if none fails. */
  readonly failure: {
    readonly seed: number;
    readonly path: string;
    readonly what: string;
    readonly recipe: Recipe;
  } | null;
}

/** Plans and judges this many random worlds; the same seed gives the same worlds. */
export async function checkWorlds(seed: number, numRuns: number): Promise<Outcome> {
  const counts = Object.fromEntries(Object.keys(SITUATIONS).map(name => [name, 0]));
  let [runs, waves, searched] = [0, 0, 0];
  const property = fc.property(recipe, one => {
    const verdict = judged(one);
    for (const name of verdict.situations) counts[name] = (counts[name] ?? 0) + 1;
    runs += 1;
    waves += verdict.waves;
    searched += Number(verdict.searched);
    if (verdict.complaint !== null) throw new Error(verdict.complaint);
  });
  let failure: Outcome['failure'] = null;
  const keepFailure: fc.Plugin<[Recipe]> = () => ({
    onAllRunsComplete({ counterexample, counterexamplePath, errorInstance }) {
      if (counterexample === null) return;
      const [shrunk] = counterexample;
      failure = { seed, path: counterexamplePath, what: String(errorInstance), recipe: shrunk };
    },
  });
  await fc.assert(property, { seed, numRuns, plugins: [keepFailure] }).catch(error => {
    if (failure === null) throw error;
  });
  return { runs, counts, waves, searched, failure };
}
