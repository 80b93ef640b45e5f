/** Converts between cron times, such as `2 18,19 * * 0,1`, and minutes of the week. Minute 0 begins Sunday. */
import { MINUTES_PER_DAY } from '#compiler/contract/restart-window.ts';

export const MINUTES_PER_WEEK = 7 * MINUTES_PER_DAY;

/** Returns a few cron times that start at exactly these minutes, each once. */
export function cronTimesAt(minutesOfWeek: readonly number[]): string[] {
  const sorted = [...new Set(minutesOfWeek)].sort((a, b) => a - b);
  const timesOfDay = [...Map.groupBy(sorted, minute => String(minute % MINUTES_PER_DAY)).values()]
    .map(starts => ({
      minute: starts[0] % 60,
      hour: Math.floor(starts[0] / 60) % 24,
      days:
        starts.length === 7 ? '*' : starts.map(start => Math.floor(start / MINUTES_PER_DAY)).join(),
    }))
    .sort((a, b) => a.hour - b.hour || a.minute - b.minute);

  return [...Map.groupBy(timesOfDay, ({ minute, days }) => `${minute} ${days}`).values()].map(
    times => `${times[0].minute} ${times.map(({ hour }) => hour).join()} * * ${times[0].days}`,
  );
}

/** Returns the minutes at which a cron time starts in every week; [] for one that names dates, or names days in words. */
export function minutesOfCronTime(time: string): number[] {
  const [minutes = '', hours = '', dates, months, days = ''] = time.trim().split(/ +/);
  if (dates !== '*' || months !== '*') return [];

  return valuesOfField(days, 7).flatMap(day =>
    valuesOfField(hours, 24).flatMap(hour =>
      valuesOfField(minutes, 60).map(minute => day * MINUTES_PER_DAY + hour * 60 + minute),
    ),
  );
}

/** Reads a list of values, ranges and steps. @param count the field's values are 0 to `count - 1` */
function valuesOfField(field: string, count: number): number[] {
  return field.split(',').flatMap(part => {
    const [range = '', step] = part.split('/');
    const [first = 0, last = step === undefined ? first : count] =
      range === '*' ? [0, count] : range.split('-').map(Number);
    const isInPart = (value: number): boolean =>
      value >= first && value <= last && (value - first) % Number(step ?? 1) === 0;
    return Array.from({ length: count }, (_, value) => value).filter(isInPart);
  });
}
