/**
 * `npm run backup-model -- --runs 100000 --seed N`: random sequences of backups, mishaps and restores. Exits with 1 if a
 * run breaks a rule, or if one of the situations was too rare.
 */
import { parseArgs } from 'node:util';
import { checkSequences } from './check-sequences.ts';

const { values } = parseArgs({ options: { runs: { type: 'string' }, seed: { type: 'string' } } });
const runs = Number(values.runs ?? 5000);
const seed = Number(values.seed ?? Date.now() % 2 ** 31);
if (!Number.isSafeInteger(runs) || runs < 1 || !Number.isSafeInteger(seed)) {
  throw new Error('--runs and --seed take whole numbers');
}

process.stdout.write(`${runs} sequences, seed ${seed}\n`);
let printed = 0;
const onProgress = (played: number, found: readonly string[]): void => {
  for (; printed < found.length; printed++) process.stdout.write(`WRONG: ${found[printed]}\n\n`);
  if (played % 5000 === 0) process.stderr.write(`${played} sequences\n`);
};
const { counts, failures } = await checkSequences({
  seed,
  runs,
  mostFailures: Number.POSITIVE_INFINITY,
  onProgress,
});
const { user, system } = process.cpuUsage();
const rare = Object.entries(counts).filter(([, count]) => count < Math.floor(runs / 1000));
const lines = [
  `${((user + system) / 1000 / runs).toFixed(1)} ms of CPU for each sequence`,
  ...Object.entries(counts).map(([name, count]) => `${String(count).padStart(9)}  ${name}`),
  ...rare.map(([name, count]) => `too rare: ${name} (${count})`),
  `${failures.length} rules broken`,
];
process.stdout.write(`${lines.join('\n')}\n`);
process.exitCode = rare.length + failures.length > 0 ? 1 : 0;
