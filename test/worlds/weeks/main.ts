/**
 * `npm run worlds:weeks -- --runs 20000 --seed N`: judges random weeks, and shrinks one for each kind of offence.
 * `--version 0.11.0` judges an earlier version, and `--week JSON` prints the screens of one week.
 */
import { parseArgs } from 'node:util';
import type { OldRelease } from '../../old-release.ts';
import type { Offence } from './judge.ts';
import { loadWeekPlayer, playWeek, randomWeeks, replayCommand, shrinkWeek } from './search.ts';
import type { Week } from './week.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { runs: text, seed: text, version: text, week: text } });
const runs = Number(values.runs ?? 1000);
const seed = Number(values.seed ?? Date.now() % 2 ** 31);
if (!Number.isSafeInteger(runs) || runs < 1 || !Number.isSafeInteger(seed))
  throw new Error('--runs and --seed take whole numbers');

const print = (line: string) => process.stdout.write(`${line}\n`);
const player = await loadWeekPlayer(values.version as OldRelease | undefined);

/** @returns the number of offences */
async function show(week: Week): Promise<number> {
  const { entries, offences } = await playWeek(player, week, 'with screens');
  for (const { event, end, touches, screen } of entries)
    print(
      `=== ${JSON.stringify(event)}: ${end}, touches ${touches.map(({ node }) => node).join(' ') || 'no node'}\n${screen}`,
    );
  for (const { kind, why } of offences) print(`WRONG: ${kind}: ${why}`);
  return offences.length;
}

/** @returns the number of kinds of offences */
async function search(): Promise<number> {
  const began = performance.now();
  const weeksByKind = new Map<Offence['kind'], Week[]>();
  const tally = { events: 0, 'scheduled runs that changed a node': 0, 'runs that were cut off': 0 };

  for await (const { shape, events, entries, offences } of randomWeeks(player, runs, seed)) {
    const last = entries.at(-1);
    tally.events += events.length;
    if (last?.event.kind === 'night' && last.touches.length > 0)
      tally['scheduled runs that changed a node']++;
    if (last?.end === 'cut') tally['runs that were cut off']++;

    for (const kind of new Set(offences.map(offence => offence.kind)))
      weeksByKind.set(kind, [...(weeksByKind.get(kind) ?? []), { shape, events }]);
  }

  print(
    `${runs} weeks from seed ${seed} in ${Math.round((performance.now() - began) / 1000)} s: ${JSON.stringify(tally)}`,
  );
  for (const [kind, weeks] of weeksByKind) {
    const [shortest] = weeks.toSorted((a, b) => a.events.length - b.events.length);
    if (shortest !== undefined)
      print(
        `\nWRONG in ${weeks.length} weeks: ${kind}\n${replayCommand(await shrinkWeek(player, shortest, kind))}`,
      );
  }
  return weeksByKind.size;
}

const wrong = await (values.week === undefined ? search() : show(JSON.parse(values.week)));
process.exitCode = wrong > 0 ? 1 : 0;
