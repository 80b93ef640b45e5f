/** The grammar of `restart_window`, for the compiler and for the runs that obey it. */

/** The value that allows no restart at any time. */
export const FREEZE = 'never';

export const WINDOW_EXAMPLE = 'Mon-Fri 02:00-05:00 Europe/Berlin';

export const MINUTES_PER_DAY = 24 * 60;

/** Hours that return every week, by the clocks of one time zone. */
export interface WeeklyWindow {
  /** The days on which the window opens; 0 is Sunday. */
  readonly days: ReadonlySet<number>;
  /** Minutes after the midnight that begins such a day. The window may close on the next day, after more than 1440. */
  readonly opensAtMinute: number;
  readonly closesAtMinute: number;
  readonly timeZone: string;
}

/** `mistake` is one sentence. */
export type WindowOrMistake = { readonly window: WeeklyWindow } | { readonly mistake: string };

const DAY_NAMES = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

const WINDOW = /^(?:(\S+) +)?(\d\d?:\d\d)-(\d\d?:\d\d)(?: +(\S+))?$/;

/** Reads any value but `FREEZE`. Without days, the window opens every day. */
export function parseWeeklyWindow(text: string): WindowOrMistake {
  const match = WINDOW.exec(text);
  if (match === null)
    return {
      mistake: 'It must have days, hours and a time zone, with a space between these only.',
    };
  const [, daysText = 'Sun-Sat', opens = '', closes = '', timeZone] = match;

  const days = parseDays(daysText);
  if (days === null)
    return {
      mistake: `\`${daysText}\` names no days such as \`Sun\`, \`Mon-Fri\` or \`Tue,Thu\`.`,
    };

  const opensAtMinute = minuteOfDay(opens);
  const closingMinute = minuteOfDay(closes);
  if (opensAtMinute === null || opensAtMinute === MINUTES_PER_DAY || closingMinute === null)
    return { mistake: 'It must open between 00:00 and 23:59, and close between 00:00 and 24:00.' };
  if (opensAtMinute === closingMinute)
    return { mistake: 'It opens and closes at the same time. A whole day is `00:00-24:00`.' };

  if (timeZone === undefined) return { mistake: 'It has no time zone.' };
  if (!isTimeZone(timeZone))
    return { mistake: `\`${timeZone}\` is no time zone such as \`UTC\` or \`Asia/Tokyo\`.` };

  const closesAtMinute =
    closingMinute > opensAtMinute ? closingMinute : closingMinute + MINUTES_PER_DAY;
  return { window: { days, opensAtMinute, closesAtMinute, timeZone } };
}

/** A range may run across the end of the week, as `Fri-Mon` does. */
function parseDays(text: string): Set<number> | null {
  const days = new Set<number>();
  for (const range of text.toLowerCase().split(',')) {
    const ends = range.split('-').map(name => DAY_NAMES.indexOf(name));
    const [first = -1, last = first] = ends;
    if (ends.length > 2 || ends.includes(-1)) return null;

    const laterDayCount = (last - first + 7) % 7;
    for (let offset = 0; offset <= laterDayCount; offset++) days.add((first + offset) % 7);
  }
  return days;
}

function minuteOfDay(time: string): number | null {
  const [hours = 0, minutes = 0] = time.split(':').map(Number);
  const minute = hours * 60 + minutes;
  return minutes < 60 && minute <= MINUTES_PER_DAY ? minute : null;
}

/** Node also takes abbreviations, but they mislead: `BST` is in Bangladesh, and `EST` has no summer time. */
function isTimeZone(name: string): boolean {
  if (name !== 'UTC' && !name.includes('/')) return false;
  try {
    new Intl.DateTimeFormat('en-US', { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
