import type { BackendRow } from '../world/world.ts';
import { inUtc, zoneOf } from './utc.ts';

const REPORT = /"lastSuccessReportTabletsTime":"(\d[^"]+)"/;

/**
 * Adds when the leader last got the list of each BE's tablets, in UTC. Up to 4.0, that text has the time zone of the
 * leader's machine and not that of the session (ReportHandler). A living BE reports every minute.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function withReports(rows: readonly BackendRow[], now: number): BackendRow[] {
  // Shape the times as heartbeats, so that the functions for time zones can convert them.
  const reports = rows.map(({ raw, alive }) => {
    const [, time = 'NULL'] = REPORT.exec(raw['Status'] ?? '') ?? [];
    return { Alive: String(alive), LastHeartbeat: time };
  });
  const zone = zoneOf(reports, now);
  const times = zone === null ? [] : inUtc(reports, zone);
  return rows.map((row, at) => {
    const reported = times[at]?.['LastHeartbeat'] ?? 'NULL';
    return reported === 'NULL' ? row : { ...row, reported };
  });
}
