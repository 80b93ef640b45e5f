import * as fc from 'fast-check';
import { drawValues } from '../../draw.ts';
import type { OldRelease } from '../../old-release.ts';
import { loadAtSite } from '../words/bundle.ts';
import { judgeEvent, type Ledger, ledgerAfter, newLedger, type Offence } from './judge.ts';
import type * as player from './player.ts';
import type { TraceEntry } from './trace.ts';
import { happenings, WEEK_SHAPES, type Week, type WeekEvent } from './week.ts';

export type WeekPlayer = typeof player;

/** The functions of the program that this folder's wire.ts replaces, by their file. */
const REPLACED = {
  'base/safe-text/secret-hash.ts': ['slowHash'],
  'remote/machine/session/session.ts': ['openMachineSession'],
  'remote/machine/settings/node-secrets.ts': ['readSecretsFiles'],
  'remote/repository/declared-state.ts': ['readDeclaredState'],
  'run/prepare-run.ts': ['prepareRunWithoutSql'],
};

export const loadWeekPlayer = (version?: OldRelease): Promise<WeekPlayer> =>
  loadAtSite({ folder: import.meta.dirname, replaced: REPLACED }, version);

/** A week as far as it has been played. */
interface Progress extends Week {
  readonly state: player.WeekState;
  readonly ledger: Ledger;
  readonly entries: readonly TraceEntry[];
  /** Of the last event. The week ends at its first offence. */
  readonly offences: readonly Offence[];
}

async function begin({ beginWeek, commitOf }: WeekPlayer, shape: Week['shape']): Promise<Progress> {
  const state = await beginWeek(shape);
  return {
    shape,
    events: [],
    state,
    ledger: newLedger(commitOf(state)),
    entries: [],
    offences: [],
  };
}

async function goOn(
  { playEvent }: WeekPlayer,
  start: Progress,
  events: readonly WeekEvent[],
  screens?: 'with screens',
): Promise<Progress> {
  let week = start;
  for (const event of events) {
    if (week.offences.length > 0) break;

    const soFar = { shape: week.shape, events: [...week.events, event] };
    const { state, entry } = await playEvent(week.state, event, screens).catch(error => {
      throw new Error(`in ${JSON.stringify(soFar)}`, { cause: error });
    });
    const judged = {
      offences: judgeEvent(week.ledger, entry),
      ledger: ledgerAfter(week.ledger, entry),
    };
    week = { ...soFar, state, entries: [...week.entries, entry], ...judged };
  }
  return week;
}

export const playWeek = async (
  weekPlayer: WeekPlayer,
  { shape, events }: Week,
  screens?: 'with screens',
) => goOn(weekPlayer, await begin(weekPlayer, shape), events, screens);

/** A week ends after so many events, and a new one begins. */
const MAX_EVENTS = 14;
/** A week goes on from one of the last few, so that the weeks are long, and each costs only its last events. */
const RECENT_WEEKS = 3;

/** Most nights of a random week would have nothing to do, and most machines would stay dead. */
function matters(event: WeekEvent, { entries }: Progress): boolean {
  const last = entries.at(-1);
  const nodes = Object.entries(last?.after.nodes ?? {});
  const isDown = nodes.some(([, { isRunning }]) => !isRunning);
  const waits = nodes.some(
    ([node, { digest }]) => digest !== last?.commit.definitions[node]?.digest,
  );
  const isDead = nodes.some(([, { isMachineDead }]) => isMachineDead);

  if (event.kind === 'commit')
    return !waits || last?.event.kind !== 'deploy' || last.end === 'cut' || event.at === 0;
  if (event.kind === 'machine-returns') return isDead;
  if (event.kind === 'start') return isDown;
  return waits && !(event.kind === 'machine-dies' && isDead);
}

/** Plays weeks, each of which adds an event or two to an earlier one, and yields each. */
export async function* randomWeeks(
  weekPlayer: WeekPlayer,
  count: number,
  seed: number,
): AsyncGenerator<Progress> {
  const draw = fc.record({
    choices: fc.tuple(happenings, happenings, happenings),
    parent: fc.nat({ max: 59 }),
    shape: fc.constantFrom(...WEEK_SHAPES),
  });
  let recent: Progress[] = [];

  for (const { choices, parent, shape } of await drawValues(draw, seed, count)) {
    const start = recent[parent % recent.length] ?? (await begin(weekPlayer, shape));
    const events =
      choices.find(([event]) => event !== undefined && matters(event, start)) ?? choices[0];
    const week = await goOn(weekPlayer, start, events);
    yield week;

    if (week.events.length >= MAX_EVENTS) recent = [];
    else if (week.offences.length === 0) recent = [week, ...recent].slice(0, RECENT_WEEKS);
  }
}

/** Takes away from a week each event that an offence of this kind does not need. */
export async function shrinkWeek(
  weekPlayer: WeekPlayer,
  week: Week,
  kind: Offence['kind'],
): Promise<Week> {
  for (const index of week.events.keys()) {
    const { shape, events, offences } = await playWeek(weekPlayer, {
      ...week,
      events: week.events.toSpliced(index, 1),
    });
    if (offences.some(offence => offence.kind === kind))
      return shrinkWeek(weekPlayer, { shape, events }, kind);
  }
  return { shape: week.shape, events: week.events };
}

export const replayCommand = (week: Week): string =>
  `npm run worlds:weeks -- --week '${JSON.stringify(week)}'`;
