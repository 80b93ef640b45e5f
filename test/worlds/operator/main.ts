/** `npm run worlds:ways-out -- --runs 20000 --seed N` plays that many bad days. `--day JSON` tells the story of one. */

import { parseArgs } from 'node:util';
import { type BadDay, drawDaysWithCanaries } from './bad-days.ts';
import { HARMS } from './harm.ts';
import { endOf, liveThrough } from './model/simulated-day.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string' },
    seed: { type: 'string' },
    day: { type: 'string' },
    'canary-every': { type: 'string' },
  },
});
const [wanted, seed] = [Number(values.runs ?? 10_000), Number(values.seed ?? Date.now() % 2 ** 31)];
const canaryPeriod = Number(values['canary-every'] ?? 4);
if (![wanted, seed, canaryPeriod].every(Number.isSafeInteger) || wanted < 1 || canaryPeriod < 1)
  throw new Error('--runs, --seed and --canary-every take whole numbers');

/** Small enough that a person can repeat one slice. */
const SLICE = 1000;

const ENDS = [
  'healthy',
  'loss',
  'general way out',
  'dead-end',
  'bug',
  ...HARMS.map(harm => `harm: ${harm}`),
];
const counts = new Map(ENDS.map(end => [end, 0]));
const count = (what: string) => counts.set(what, (counts.get(what) ?? 0) + 1);

async function play(day: BadDay, name: string): Promise<void> {
  const outcome = await liveThrough(day);
  count(endOf(outcome));
  if ('madeMistake' in outcome && outcome.madeMistake) count('(days with a mistake)');
  if ('why' in outcome) process.exitCode = 1;
  else if (values.day === undefined) return;
  const title = `${name}: ${endOf(outcome)}${'why' in outcome ? `: ${outcome.why}` : ''}`;
  process.stdout.write(`${[title, JSON.stringify(day), ...outcome.story].join('\n')}\n\n`);
}

if (values.day !== undefined) await play(JSON.parse(values.day), 'This day');
else {
  for (let at = 0; at * SLICE < wanted; at += 1)
    for (const [index, day] of (
      await drawDaysWithCanaries(seed + at, Math.min(SLICE, wanted - at * SLICE), canaryPeriod)
    ).entries())
      await play(day, `Seed ${seed + at}, day ${index + 1}`);
  process.stdout.write(`${wanted} days from seed ${seed}:\n`);
  for (const [end, days] of counts) process.stdout.write(`${String(days).padStart(7)} ${end}\n`);
}
