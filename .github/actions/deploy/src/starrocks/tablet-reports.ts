import type { BackendRow } from '../world/world.ts';
import { rowsInUtc, zoneOffsetOf } from './utc.ts';

const REPORT_TIME = /"lastSuccessReportTabletsTime":"(\d[^"]+)"/;

/**
 * Adds when the leader last got the list of each BE's tablets, in UTC. Up to 4.0, that text has the time zone of the
 * leader's machine and not that of the session (ReportHandler). A living BE reports every minute.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function withTabletReportTimes(rows: readonly BackendRow[], now: number): BackendRow[] {
  // Shape the times as heartbeats, so that the functions for time zones can convert them.
  const reports = rows.map(({ raw, alive }) => {
    const [, time = 'NULL'] = REPORT_TIME.exec(raw['Status'] ?? '') ?? [];
    return { Alive: String(alive), LastHeartbeat: time };
  });
  const zone = zoneOffsetOf(reports, now);
  const times = zone === null ? [] : rowsInUtc(reports, zone);
  return rows.map((row, at) => {
    const reported = times[at]?.['LastHeartbeat'] ?? 'NULL';
    return reported === 'NULL' ? row : { ...row, reported };
  });
}
