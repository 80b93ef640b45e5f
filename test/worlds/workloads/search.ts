import type { OldRelease } from '../../old-release.ts';
import { loadAtSite } from '../words/bundle.ts';
import { type Day, IDLE_DAY } from './day.ts';
import { judgeDay, type Offence } from './judge.ts';
import type * as player from './player.ts';

export type DayPlayer = typeof player;

/** The functions of the program that this folder's wire.ts replaces, by their file. */
const REPLACED = {
  'remote/machine/session/session.ts': ['openMachineSession'],
  'remote/repository/leaving-hosts.ts': ['findHostsAwaitingRemoval'],
  'remote/starrocks/nodes/node-http.ts': ['httpGet'],
  'remote/starrocks/session/client.ts': ['connectSql'],
};

export const loadDayPlayer = (version?: OldRelease): Promise<DayPlayer> =>
  loadAtSite({ folder: import.meta.dirname, replaced: REPLACED }, version);

export const offencesOf = ({ playDay }: DayPlayer, day: Day): Promise<Offence[]> =>
  playDay(day).then(judgeDay, error => {
    throw new Error(`in ${replayCommand(day)}`, { cause: error });
  });

const withoutEach = <T>(all: readonly T[]): T[][] => all.map((_, at) => all.toSpliced(at, 1));

/** Takes away from a day all that an offence of this kind does not need. */
export async function shrinkDay(
  dayPlayer: DayPlayer,
  day: Day,
  kind: Offence['kind'],
): Promise<Day> {
  const simpler: Partial<Day>[] = [
    ...withoutEach(day.jobs).map(jobs => ({ jobs })),
    ...withoutEach(day.thinTables).map(thinTables => ({ thinTables })),
    ...(['lateEvery', 'shape', 'change'] as const)
      .filter(key => day[key] !== IDLE_DAY[key])
      .map(key => ({ [key]: IDLE_DAY[key] })),
  ];
  for (const part of simpler) {
    const offences = await offencesOf(dayPlayer, { ...day, ...part });
    if (offences.some(offence => offence.kind === kind))
      return shrinkDay(dayPlayer, { ...day, ...part }, kind);
  }
  return day;
}

export const replayCommand = (day: Day): string =>
  `npm run worlds:workloads -- --day '${JSON.stringify(day)}'`;
