/**
 * `npm run releases`: each pair of neighbouring releases goes up and comes back. Then the runner is killed in every wave of
 * one change after the other, which the next runs finish; and in every wave again, after which the change is taken back.
 * `--pair 3.5.20` runs the pair that begins there; `--last 6` only takes back the last six waves of the way back.
 */
import { parseArgs } from 'node:util';
import { during, type Moment, momentsOf, PAIRS, ReleaseCluster } from './release-cluster.ts';

const { values } = parseArgs({ options: { pair: { type: 'string' }, last: { type: 'string' } } });
const write = (line: string) => void process.stdout.write(`${line}\n`);
const seconds = (since: number) => `${((performance.now() - since) / 1000).toFixed(1)} s`;

/** @returns how many trials failed */
async function tryPair(older: string, newer: string, network: string): Promise<number> {
  const cluster = await ReleaseCluster.start(older, network);
  let failed = 0;

  /** Waves that a change to `to` has done, with nobody in its way. */
  const change = async (from: string, to: string): Promise<Moment[]> => {
    const begun = performance.now();
    const moments = momentsOf(await cluster.become(to));
    write(`${from} → ${to}: ${moments.length} waves in ${seconds(begun)}`);
    return moments;
  };

  const attempt = async (what: string, trial: () => Promise<void>, then: string): Promise<void> => {
    const begun = performance.now();
    try {
      await trial();
      await cluster.become(then);
      write(`${what}: ${seconds(begun)}`);
    } catch (error) {
      failed += 1;
      write(`FAILED ${what}: ${error instanceof Error ? error.message : error}`);
      await cluster.become(then);
    }
  };

  /** Each run is killed in the first wave that none before it was killed in; the last one finishes the change. */
  const finished = async (from: string, to: string, moments: readonly Moment[]): Promise<void> => {
    const left = new Set(moments.map(({ title }) => title));
    const all = left.size;
    const firstOfLeft = (said: string): boolean => {
      const title = [...left].find(one => said.includes(one));
      return title !== undefined && left.delete(title);
    };
    const trial = async () => {
      while (await cluster.beginToBecome(to, { test: firstOfLeft }));
    };
    await attempt(`${from} → ${to}, killed in each wave and finished`, trial, to);
    write(`${from} → ${to}: killed in ${all - left.size} of ${all} different waves`);
  };

  const takenBack = async (from: string, to: string, moments: readonly Moment[]): Promise<void> => {
    for (const moment of moments) {
      const what = `${from} → ${to}, killed at “${moment.title}” (${moment.time}) and taken back`;
      await attempt(what, async () => void (await cluster.beginToBecome(to, during(moment))), from);
    }
  };

  try {
    const upwards = await change(older, newer);
    const downwards = await change(newer, older);
    if (values.last === undefined) {
      await finished(older, newer, upwards);
      await finished(newer, older, downwards);
      await takenBack(older, newer, upwards);
    }
    await cluster.become(newer);
    await takenBack(newer, older, downwards.slice(-Number(values.last ?? downwards.length)));
    write(`${older} ⇄ ${newer}: ${failed} failed`);
    return failed;
  } finally {
    await cluster.stop();
  }
}

const pairs = PAIRS.filter(([older]) => values.pair === undefined || older === values.pair);
if (pairs.length === 0)
  throw new Error(`--pair is one of ${PAIRS.map(([older]) => older).join(', ')}`);
let failures = 0;
for (const [at, [older, newer]] of pairs.entries())
  failures += await tryPair(older, newer, `127.9${at}.0`);
process.exitCode = failures > 0 ? 1 : 0;
