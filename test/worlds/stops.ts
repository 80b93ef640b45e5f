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

const totals = (['hidden fact', 'further fault'] as const).map(property => ({
  property,
  worlds: 0,
  refusals: 0,
}));
for (let at = 0; at * SLICE < wanted; at += 1) {
  for (const total of totals) {
    const { worlds, refusals, failure } = await checkRefusedStops(
      total.property,
      first + at,
      Math.min(SLICE, wanted),
    );
    total.worlds += worlds;
    total.refusals += refusals;
    if (failure === null) continue;
    process.stdout.write(`WRONG: ${failure}\n`);
    process.exitCode = 1;
  }
  if (at % 10 === 9) process.stderr.write(`${(at + 1) * SLICE} worlds\n`);
}
for (const { property, worlds, refusals } of totals)
  process.stdout.write(
    `${property}: ${refusals} refused stops, asked again in ${worlds} worlds, from seed ${first}\n`,
  );
