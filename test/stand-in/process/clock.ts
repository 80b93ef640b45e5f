import { readlinkSync } from 'node:fs';

const ahead = Number(process.env['STANDIN_CLOCK_AHEAD_MS'] ?? '0');

/** The clock of this machine in ms; STANDIN_CLOCK_AHEAD_MS makes it wrong. */
export const now = (): number => Date.now() + ahead;

/** The zone of this machine. To ask Intl for it would cost a third of the processor time in which a node starts. */
export const ownZone = process.env['TZ'] || zoneOfMachine();

function zoneOfMachine(): string {
  try {
    return readlinkSync('/etc/localtime').split('/zoneinfo/')[1] ?? 'UTC';
  } catch {
    return 'UTC';
  }
}

const formats = new Map<string, Intl.DateTimeFormat>();

/** Returns `2026-11-23 12:43:45`. Zones are names or offsets such as `+08:00`; throws RangeError for an invalid one. */
export function timeIn(zone: string, ms: number): string {
  const offset = offsetIn(zone, ms);
  if (offset !== null)
    return new Date(ms + offset * 60_000).toISOString().slice(0, 19).replace('T', ' ');
  const format =
    formats.get(zone) ??
    new Intl.DateTimeFormat('sv-SE', { timeZone: zone, dateStyle: 'short', timeStyle: 'medium' });
  formats.set(zone, format);
  return format.format(ms);
}

/** Minutes ahead of UTC; null for the name of another zone. */
function offsetIn(zone: string, ms: number): number | null {
  if (zone === ownZone) return -new Date(ms).getTimezoneOffset();
  const [, sign, hours, minutes] = /^([+-])(\d\d):(\d\d)$/.exec(zone) ?? [];
  return sign === undefined
    ? null
    : (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}
