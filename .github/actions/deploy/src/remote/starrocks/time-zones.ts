import { parseStarRocksTime } from '../../planner/world/liveness.ts';
import type { BackendRow } from '../../planner/world/world.ts';
import { parseBackendRows, parseComputeNodeRows, parseFrontendRows, type SqlRow } from './rows.ts';

/** Makes SHOW print times in UTC. This works up to StarRocks 4.0; 4.1 always prints UTC+8 (observed). */
export const SET_TIME_ZONE_UTC_SQL = "SET time_zone = '+00:00'";

/** Time zones differ by multiples of a quarter of an hour. */
const QUARTER_MS = 15 * 60_000;

/**
 * The greatest age that a cluster's newest heartbeat is assumed to have when the time zone is derived from it. The
 * other five minutes of a quarter of an hour allow for a leader whose clock is ahead.
 */
const OLDEST_MS = 10 * 60_000;

/**
 * Returns how far the times of one answer to SHOW are ahead of UTC, in milliseconds. Derives it from the newest
 * heartbeat of a living node, which is only seconds old.
 * @param now milliseconds since the epoch, by the cluster's clocks
 * @returns null if no living node has a heartbeat
 */
export function zoneOffsetOf(rows: readonly SqlRow[], now: number): number | null {
  const beats = rows
    .map(row => Object.fromEntries(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value])))
    .map(row => (row['alive']?.toLowerCase() === 'true' ? parseStarRocksTime(row['lastheartbeat'] ?? '') : Number.NaN))
    .filter(beat => !Number.isNaN(beat));
  if (beats.length === 0) return null;
  return Math.floor((Math.max(...beats) - now + OLDEST_MS) / QUARTER_MS) * QUARTER_MS;
}

/** Converts the times of the rows to UTC, so that rows from another leader, release or time zone can be compared. */
export const rowsInUtc = (rows: readonly SqlRow[], zone: number): SqlRow[] =>
  rows.map(row =>
    Object.fromEntries(
      Object.entries(row).map(([name, value]) => {
        const time = /^(?:LastHeartbeat|(?:Last)?StartTime)$/i.test(name) ? parseStarRocksTime(value) : Number.NaN;
        return [name, Number.isNaN(time) ? value : formatTime(time - zone)];
      }),
    ),
  );

/**
 * Reads the answers to SHOW FRONTENDS, SHOW BACKENDS and SHOW COMPUTE NODES, with their times in UTC. Each answer has
 * its own zone, because another FE, of another release, may have become leader between them.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function parseMembersInUtc(fes: readonly SqlRow[], bes: readonly SqlRow[], cns: readonly SqlRow[], now: number) {
  const zone = zoneOffsetOf(fes, now) ?? 0;
  return {
    frontends: parseFrontendRows(rowsInUtc(fes, zone)),
    backends: parseBackendRows(rowsInUtc(bes, zoneOffsetOf(bes, now) ?? zone)),
    compute_nodes: parseComputeNodeRows(rowsInUtc(cns, zoneOffsetOf(cns, now) ?? zone)),
  };
}

const formatTime = (time: number): string => new Date(time).toISOString().slice(0, 19).replace('T', ' ');

const REPORT_TIME = /"lastSuccessReportTabletsTime":"(\d[^"]+)"/;

/**
 * Adds to each BE's row the time, in UTC, at which the BE last reported its tablets to the leader. Up to StarRocks 4.0,
 * that time is shown in the zone of the leader's machine and not of the session (ReportHandler). The zone can be
 * derived, because a living BE reports every minute.
 * @param now milliseconds since the epoch, by the cluster's clocks
 */
export function addLastTabletReportTime(rows: readonly BackendRow[], now: number): BackendRow[] {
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
