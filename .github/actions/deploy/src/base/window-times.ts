/** When a `restart_window` is open. All times are milliseconds since 1970, and the caller reads the clock. */
import { FREEZE, parseWeeklyWindow, type WeeklyWindow } from '#compiler/contract/restart-window.ts';
import { DeployError } from './error.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** Two weeks hold each opening once more, in case a change of daylight saving time shortens the first. */
const DAYS_AHEAD = 15;

/** A time during which the window is open without a break. */
export interface Opening {
  readonly opensAtMs: number;
  readonly closesAtMs: number;
}

/** Returns null for a freeze. @throws DeployError E_GENERATED_BROKEN */
export function weeklyWindowOf(text: string): WeeklyWindow | null {
  if (text === FREEZE) return null;

  const parsed = parseWeeklyWindow(text);
  if ('window' in parsed) return parsed.window;
  throw new DeployError({
    code: 'E_GENERATED_BROKEN',
    message: `The restart window in generated/ cannot be read. ${parsed.mistake}`,
    hint: 'Compile again. If the time zone is new, use a newer Node.',
  });
}

/** Returns the present opening, if there is one, and those of the next two weeks; [] for a freeze. */
export function openingsFrom(text: string, nowMs: number): Opening[] {
  const window = weeklyWindowOf(text);
  if (window === null) return [];

  const wallClockAt = wallClockOf(window.timeZone);
  const today = Math.floor(wallClockAt(nowMs) / DAY_MS);
  const openings: Opening[] = [];

  // Whole days that follow each other are one opening, which may have begun a week ago.
  for (let day = today - 7; day <= today + DAYS_AHEAD; day++) {
    if (!window.days.has(new Date(day * DAY_MS).getUTCDay())) continue;

    const timeOf = (minute: number): number =>
      firstTimeThatShows(day * DAY_MS + minute * MINUTE_MS, wallClockAt);
    const opensAtMs = timeOf(window.opensAtMinute);
    const continued = openings.at(-1)?.closesAtMs === opensAtMs ? openings.pop() : undefined;
    openings.push({
      opensAtMs: continued?.opensAtMs ?? opensAtMs,
      closesAtMs: timeOf(window.closesAtMinute),
    });
  }

  return openings.filter(
    ({ opensAtMs, closesAtMs }) => closesAtMs > nowMs && closesAtMs > opensAtMs,
  );
}

/** Returns null while the window is closed. */
export const presentOpening = (text: string, nowMs: number): Opening | null =>
  openingsFrom(text, nowMs).find(({ opensAtMs }) => opensAtMs <= nowMs) ?? null;

/**
 * Returns the first opening in which a rollout may begin, at `nowMs` or later; null for a freeze. The rollout must be
 * able to end there, unless no opening is that long.
 */
export function openingForRollout(text: string, nowMs: number, rolloutMs: number): Opening | null {
  const openings = openingsFrom(text, nowMs);
  const hasRoom = ({ opensAtMs, closesAtMs }: Opening): boolean =>
    Math.max(opensAtMs, nowMs) + rolloutMs <= closesAtMs;
  return openings.find(hasRoom) ?? openings[0] ?? null;
}

/** Scheduled runs follow each other so closely that one arrives in the first half of a window, however late they all are. */
export const minutesBetweenScheduledRuns = (windowMinutes: number): number =>
  [60, 30].find(minutes => 2 * minutes <= windowMinutes) ?? 15;

/** Returns such as `Tue 2027-01-05 02:00 Europe/Berlin`. */
export function localTimeText(timeMs: number, timeZone: string): string {
  const wallClock = new Date(wallClockOf(timeZone)(timeMs));
  return `${wallClock.toUTCString().slice(0, 3)} ${wallClock.toISOString().slice(0, 16).replace('T', ' ')} ${timeZone}`;
}

/** Returns how far the clocks of a time zone are ahead of UTC. */
export const utcOffsetMinutes = (timeZone: string, timeMs: number): number =>
  Math.round((wallClockOf(timeZone)(timeMs) - timeMs) / MINUTE_MS);

/** Returns what the clocks of a time zone show, to the second, as if that were a time in UTC. */
type WallClock = (timeMs: number) => number;

function wallClockOf(timeZone: string): WallClock {
  const format = new Intl.DateTimeFormat('en-US', {
    timeZone,
    hourCycle: 'h23',
    year: 'numeric',
    month: 'numeric',
    day: 'numeric',
    hour: 'numeric',
    minute: 'numeric',
    second: 'numeric',
  });

  return timeMs => {
    const parts = format.formatToParts(timeMs);
    const part = (name: string): number => Number(parts.find(({ type }) => type === name)?.value);
    return Date.UTC(
      part('year'),
      part('month') - 1,
      part('day'),
      part('hour'),
      part('minute'),
      part('second'),
    );
  };
}

/** Returns when the clocks first show this time or a later one. Daylight saving time skips some times, and repeats others. */
function firstTimeThatShows(shownMs: number, wallClockAt: WallClock): number {
  const offsetsMs = [shownMs - DAY_MS, shownMs + DAY_MS].map(
    timeMs => wallClockAt(timeMs) - timeMs,
  );

  let timeMs = shownMs - Math.max(...offsetsMs);
  while (wallClockAt(timeMs) < shownMs) timeMs += MINUTE_MS;
  return timeMs;
}
