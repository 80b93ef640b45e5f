import { expect, test } from 'vitest';
import {
  parseBackendRows,
  parseFrontendRows,
  rowsInUtc,
  type SqlRow,
  zoneOffsetOf,
} from '#deploy/remote/starrocks/session/rows.ts';
import { transcript } from './transcript.ts';

const HOUR = 3_600_000;
const beat = (LastHeartbeat: string, Alive = 'true'): SqlRow => ({ Alive, LastHeartbeat });

test('node times that 4.1 prints in UTC+8 are converted to UTC', () => {
  const fes = transcript('4.1/show-frontends.tsv');
  const zone = zoneOffsetOf(fes, Date.parse('2026-12-17T19:54:33Z'));
  expect(zone).toBe(8 * HOUR);
  const rows = parseFrontendRows(rowsInUtc(fes, 8 * HOUR));
  expect(rows.find(row => row.role === 'LEADER')).toMatchObject({
    // The FE's name has the milliseconds of its founding: 2026-12-17 19:53:35.
    name: '10.88.0.11_9010_1797537215440',
    start_time: '2026-12-17 19:53:36',
    last_heartbeat: '2026-12-17 19:54:31',
    raw_columns: {
      StartTime: '2026-12-17 19:53:36',
      LastHeartbeat: '2026-12-17 19:54:31',
      Role: 'LEADER',
    },
  });
  const [be] = parseBackendRows(rowsInUtc(transcript('4.1/show-backends.tsv'), 8 * HOUR));
  expect(be).toMatchObject({
    last_start_time: '2026-12-17 19:54:24',
    last_heartbeat: '2026-12-17 19:54:31',
  });
});

test.each([
  ['UTC', '2026-12-17 20:00:00', 0],
  ['UTC+8, tomorrow', '2026-12-18 04:00:00', 8],
  ['New York', '2026-12-17 15:00:00', -5],
  ['India', '2026-12-18 01:30:00', 5.5],
  ['Nepal', '2026-12-18 01:45:00', 5.75],
])('the time zone offset is derived from a recent heartbeat: %s', (_, printed, hours) => {
  const at = (time: string) => zoneOffsetOf([beat(printed)], Date.parse(`2026-12-17T${time}Z`));
  expect(at('20:00:03')).toBe(hours * HOUR);
  // The new leader of a large cluster has not asked anybody for minutes; or the clocks differ.
  expect(at('20:09:00')).toBe(hours * HOUR);
  expect(at('19:56:00')).toBe(hours * HOUR);
});

test('the old heartbeat of a dead node is not used to derive the time zone', () => {
  const now = Date.parse('2026-12-17T20:00:03Z');
  expect(
    zoneOffsetOf([beat('2026-12-17 22:00:00', 'false'), beat('2026-12-17 20:00:00')], now),
  ).toBe(0);
  expect(zoneOffsetOf([beat('2026-12-16 20:00:00', 'false'), beat('NULL')], now)).toBeNull();
  expect(rowsInUtc([beat('NULL', 'false')], 8 * HOUR)).toEqual([beat('NULL', 'false')]);
});
