import { expect, it } from 'vitest';
import { newBackendRow } from '#deploy/planner/world/build-world.ts';
import { addLastTabletReportTime } from '#deploy/remote/starrocks/session/rows.ts';

const now = Date.parse('2026-01-01T12:00:30Z');
const row = (host: string, time: string) => ({
  ...newBackendRow(host, 9050),
  alive: true,
  raw_columns: { Status: JSON.stringify({ lastSuccessReportTabletsTime: time, isActive: true }) },
});

it.each([
  ['UTC', '12:00:02', '11:59:20'],
  ['a leader’s machine in Shanghai', '20:00:02', '19:59:20'],
  ['a leader’s machine in Kolkata', '17:30:02', '17:29:20'],
])(
  "the time of each BE's last tablet report is converted to UTC from the time zone of %s",
  (_, newest, older) => {
    const rows = [
      row('a', `2026-01-01 ${newest}`),
      row('b', `2026-01-01 ${older}`),
      row('c', 'N/A'),
    ];
    expect(
      addLastTabletReportTime(rows, now).map(({ last_tablet_report }) => last_tablet_report),
    ).toEqual(['2026-01-01 12:00:02', '2026-01-01 11:59:20', undefined]);
  },
);
