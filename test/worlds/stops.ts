/** `npm run worlds:stops -- --runs 1000000 --seed N`: tries both properties of refused stops in that many worlds each. */
import { parseArgs } from 'node:util';
import { checkRefusedStops } from './refused-stops.ts';

const { values } = parseArgs({ options: { runs: { type: 'string' }, seed: { type: 'string' } } });
const wanted = Number(values.runs ?? 100_000);
const first = Number(values.seed ?? Date.now() % 2 ** 31);
if (!Number.isSafeInteger(wanted) || wanted < 1 || !Number.isSafeInteger(first))
  throw new Error('--runs and --seed take whole numbers');

/** Small enough that a person can repeat one slice. */
const SLICE = 10_000;

for (const property of ['hidden fact', 'further fault'] as const) {
  let [worlds, refusals] = [0, 0];
  for (let at = 0; at * SLICE < wanted; at += 1) {
    const outcome = checkRefusedStops(property, first + at, Math.min(SLICE, wanted));
    worlds += outcome.worlds;
    refusals += outcome.refusals;
    if (outcome.failure === null) continue;
    process.stdout.write(`WRONG: ${outcome.failure}\n`);
    process.exitCode = 1;
  }
  process.stdout.write(`${property}: ${refusals} refused stops, asked again in ${worlds} worlds, from seed ${first}\n`);
}
