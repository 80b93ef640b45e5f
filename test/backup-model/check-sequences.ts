import { setImmediate } from 'node:timers/promises';
import { play } from './play.ts';
import { randomSequence } from './random-sequence.ts';
import { SITUATIONS } from './situations.ts';
import { isCommand, type Sequence, type Step } from './steps.ts';

export interface Outcome {
  /** How many runs were in each situation. */
  readonly counts: Readonly<Record<string, number>>;
  /** For each rule that was broken: the story of the first such sequence, without the steps that it does not need. */
  readonly failures: readonly string[];
}

interface Search {
  /** The seed of the first sequence. Each further one has the next number. */
  readonly seed: number;
  readonly runs: number;
  /** The search ends when this many rules are broken. */
  readonly mostFailures: number;
  /** Is called after each sequence, with the number of those played and the failures so far. */
  readonly onProgress?: (played: number, failures: readonly string[]) => void;
}

/** Plays and judges random sequences. */
export async function checkSequences({
  seed,
  runs,
  mostFailures,
  onProgress,
}: Search): Promise<Outcome> {
  const counts = Object.fromEntries(Object.keys(SITUATIONS).map(name => [name, 0]));
  const failures = new Map<string, string>();
  for (let at = seed; at < seed + runs && failures.size < mostFailures; at++) {
    const { complaint, situations } = await play(randomSequence(at));
    for (const name of situations) counts[name] = (counts[name] ?? 0) + 1;
    if (complaint !== null && !failures.has(complaint.rule))
      failures.set(complaint.rule, await failureText(at, complaint.rule));
    onProgress?.(at + 1 - seed, [...failures.values()]);
    // A sequence never waits, so nothing else in the process would get its turn.
    await setImmediate();
  }
  return { counts, failures: [...failures.values()] };
}

async function failureText(seed: number, rule: string): Promise<string> {
  const sequence = await shrunk(randomSequence(seed), rule);
  const { complaint, story } = await play(sequence);
  return [
    `${rule}: ${complaint?.what}.`,
    ...story,
    `As data: ${JSON.stringify(sequence)}`,
    `To repeat it: npm run backup-model -- --seed ${seed} --runs 1`,
  ].join('\n');
}

/** Leaves out steps and troubles for as long as the sequence breaks the same rule. */
async function shrunk(sequence: Sequence, rule: string): Promise<Sequence> {
  const { keep, steps } = sequence;
  const simpler = steps.flatMap((step, at) => [
    steps.toSpliced(at, 1),
    ...calm(step).map(one => steps.with(at, one)),
  ]);
  for (const fewer of simpler.toReversed()) {
    const { complaint } = await play({ keep, steps: fewer });
    if (complaint?.rule === rule) return shrunk({ keep, steps: fewer }, rule);
  }
  return sequence;
}

function calm(step: Step): Step[] {
  if (!isCommand(step)) return [];
  const { trouble, ...rest } = step;
  return trouble === undefined ? [] : [rest];
}
