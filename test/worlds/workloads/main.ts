/**
 * `npm run worlds:workloads -- --runs 20000 --seed N`: judges random days, and shrinks one for each topic of offences.
 * `--version 0.12.0` judges an earlier version, and `--day JSON` prints the screens of one day.
 * `--seconds N` begins no day after that time.
 */
import { parseArgs } from 'node:util';
import { drawValues } from '../../draw.ts';
import type { OldRelease } from '../../old-release.ts';
import { type Day, days, IDLE_DAY } from './day.ts';
import { judgeDay, type Offence } from './judge.ts';
import { loadDayPlayer, offencesOf, replayCommand, shrinkDay } from './search.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { runs: text, seed: text, seconds: text, version: text, day: text },
});
const runs = Number(values.runs ?? 1000);
const seed = Number(values.seed ?? Date.now() % 2 ** 31);
const seconds = Number(values.seconds ?? Number.MAX_SAFE_INTEGER);
if (![runs, seed, seconds].every(Number.isSafeInteger) || runs < 1)
  throw new Error('--runs, --seed and --seconds take whole numbers');

const print = (line: string) => process.stdout.write(`${line}\n`);
const player = await loadDayPlayer(values.version as OldRelease | undefined);

/** @returns the number of offences */
async function show(day: Day): Promise<number> {
  const trace = await player.playDay(day, 'with screens');
  for (const { options, accepted, exitCode, statementCount, screen } of trace.runs)
    print(
      `=== A run with [${[...options, ...accepted]}] ends with ${exitCode} after ${statementCount} statements\n${screen}`,
    );

  const offences = judgeDay(trace);
  for (const { kind, why } of offences) print(`WRONG: ${kind}: ${why}`);
  return offences.length;
}

/** Offences with the same topic usually have the same cause. */
const topicOf = ({ kind, why }: Offence): string =>
  [kind, ...(why.match(/E_\w+|(?<="(?:kind|role)":")[^"]+/g) ?? [])].join(', ');

/** @returns the number of topics with offences */
async function search(): Promise<number> {
  const byTopic = new Map<string, { count: number; day: Day; kind: Offence['kind'] }>();
  const ends = new Map<string, number>();
  let played = 0;

  for (const day of await drawValues(days, seed, runs)) {
    if (process.uptime() > seconds) break;
    played += 1;

    const trace = await player.playDay(day).catch(error => {
      throw new Error(`in ${replayCommand(day)}`, { cause: error });
    });
    const ways = trace.runs.flatMap(({ firstWay, leavesDrain }) =>
      leavesDrain ? 'wait for the drain' : (firstWay?.kind ?? []),
    );
    for (const end of new Set(ways.length === 0 ? ['the defaults'] : ways))
      ends.set(end, (ends.get(end) ?? 0) + 1);

    for (const offence of judgeDay(trace)) {
      const found = byTopic.get(topicOf(offence)) ?? { count: 0, day, kind: offence.kind };
      byTopic.set(topicOf(offence), { ...found, count: found.count + 1 });
    }
  }

  print(
    `${played} days from seed ${seed} in ${Math.round(process.cpuUsage().user / 1e6)} s of CPU`,
  );
  for (const [end, count] of ends) print(`${String(count).padStart(7)} with: ${end}`);
  for (const [topic, { count, day, kind }] of byTopic) {
    const shrunk = await shrinkDay(player, day, kind);
    const offence = (await offencesOf(player, shrunk)).find(one => one.kind === kind);
    print(`\nWRONG in ${count} days: ${topic}\n${offence?.why}\n${replayCommand(shrunk)}`);
  }
  return byTopic.size;
}

const wrong = await (values.day === undefined
  ? search()
  : show({ ...IDLE_DAY, ...JSON.parse(values.day) }));
process.exitCode = wrong > 0 ? 1 : 0;
