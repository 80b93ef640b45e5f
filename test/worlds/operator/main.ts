/** `npm run worlds:ways-out -- --runs 100000 --seed N`: lets the simulated operator live through that many bad days. */

import { parseArgs } from 'node:util';
import { drawBadDays, liveThrough } from './bad-days.ts';

const { values } = parseArgs({ options: { runs: { type: 'string' }, seed: { type: 'string' } } });
const [wanted, seed] = [Number(values.runs ?? 10_000), Number(values.seed ?? Date.now() % 2 ** 31)];
if (!Number.isSafeInteger(wanted) || wanted < 1 || !Number.isSafeInteger(seed))
  throw new Error('--runs and --seed take whole numbers');

/** Small enough that a person can repeat one slice. */
const SLICE = 1000;

const counts = { healthy: 0, loss: 0, failure: 0 };
for (let at = 0; at * SLICE < wanted; at += 1) {
  for (const day of drawBadDays(seed + at, Math.min(SLICE, wanted - at * SLICE))) {
    const outcome = liveThrough(day);
    counts[outcome.kind] += 1;
    if (outcome.kind === 'failure')
      process.stdout.write(
        `WRONG: seed ${seed + at}: ${[outcome.why, JSON.stringify(day), ...outcome.story].join('\n')}\n\n`,
      );
  }
}
process.stdout.write(
  `from seed ${seed}: ${counts.healthy} healthy, ${counts.loss} with a named loss, ${counts.failure} without a way out\n`,
);
process.exitCode = Number(counts.failure > 0);
