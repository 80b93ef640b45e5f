import { describe, expect, it } from 'vitest';
import {
  localTimeText,
  type Opening,
  openingForRollout,
  openingsFrom,
  presentOpening,
} from '#deploy/base/window-times.ts';

const NIGHTS = 'Mon-Fri 02:00-05:00 Europe/Berlin';
const HOUR_MS = 3_600_000;

const utc = (text: string): number => Date.parse(`${text}Z`);
const shown = (opening: Opening | null | undefined): string | null =>
  opening == null
    ? null
    : [opening.opensAtMs, opening.closesAtMs]
        .map(ms => new Date(ms).toISOString().slice(5, 16))
        .join(' ');

it.each([
  ['at noon, it opens in the next night', NIGHTS, '2027-01-04T11:00', '01-05T01:00 01-05T04:00'],
  ['on Friday, it opens after the weekend', NIGHTS, '2027-01-08T04:00', '01-11T01:00 01-11T04:00'],
  [
    'in summer, it opens an hour earlier in UTC',
    NIGHTS,
    '2027-07-05T11:00',
    '07-06T00:00 07-06T03:00',
  ],
  [
    'across midnight, it belongs to its first day',
    'Fri 22:00-04:00 UTC',
    '2027-01-09T03:00',
    '01-08T22:00 01-09T04:00',
  ],
  [
    'its days are those of its zone',
    'Mon 02:00-03:00 Pacific/Auckland',
    '2027-01-09T00:00',
    '01-10T13:00 01-10T14:00',
  ],
  [
    'a zone may be half an hour off',
    '00:00-01:00 Asia/Kolkata',
    '2027-01-04T12:00',
    '01-04T18:30 01-04T19:30',
  ],
  [
    'whole days are one opening',
    'Fri-Mon 00:00-24:00 UTC',
    '2027-01-10T12:00',
    '01-08T00:00 01-12T00:00',
  ],
  [
    'a skipped time counts when the clocks jump',
    'Sun 02:30-05:00 Europe/Berlin',
    '2027-03-27T12:00',
    '03-28T01:00 03-28T03:00',
  ],
  [
    'a skipped hour is no opening',
    'Sun 02:00-03:00 Europe/Berlin',
    '2027-03-27T12:00',
    '04-04T00:00 04-04T01:00',
  ],
  [
    'a repeated hour makes it longer',
    'Sun 02:00-05:00 Europe/Berlin',
    '2027-10-30T12:00',
    '10-31T00:00 10-31T04:00',
  ],
  [
    'the clocks may change after midnight',
    'Sat 22:00-04:00 America/New_York',
    '2027-03-13T12:00',
    '03-14T03:00 03-14T08:00',
  ],
])('%s', (_name, window, now, opening) => {
  expect(shown(openingsFrom(window, utc(now))[0])).toBe(opening);
});

it('a window is open from its first moment, and closed at its last', () => {
  const times = ['00:59:59.999', '01:00', '03:59:59.999', '04:00'];
  expect(times.map(time => presentOpening(NIGHTS, utc(`2027-01-05T${time}`)) !== null)).toEqual([
    false,
    true,
    true,
    false,
  ]);
});

it('a freeze never opens', () => {
  expect(openingsFrom('never', utc('2027-01-05T02:00'))).toEqual([]);
});

describe('a rollout', () => {
  it.each([
    ['begins if it ends in time', 2, '01-05T01:00 01-05T04:00'],
    ['waits for the next opening if too little is left', 2.5, '01-06T01:00 01-06T04:00'],
    ['begins if no opening is long enough', 3.5, '01-05T01:00 01-05T04:00'],
  ])('%s', (_name, hours, opening) => {
    expect(shown(openingForRollout(NIGHTS, utc('2027-01-05T02:00'), hours * HOUR_MS))).toBe(
      opening,
    );
  });

  it('leaves out the opening that daylight saving time has shortened', () => {
    const opening = openingForRollout(
      'Sun 02:00-05:00 Europe/Berlin',
      utc('2027-03-27T12:00'),
      2.5 * HOUR_MS,
    );
    expect(shown(opening)).toBe('04-04T00:00 04-04T03:00');
  });
});

it('a time is shown as the clocks of the zone show it', () => {
  expect(localTimeText(utc('2027-01-04T23:30'), 'Europe/Berlin')).toBe(
    'Tue 2027-01-05 00:30 Europe/Berlin',
  );
});
