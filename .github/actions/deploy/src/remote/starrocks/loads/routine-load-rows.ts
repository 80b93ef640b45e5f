/** Reads the rows of information_schema.routine_load_jobs. */

import { plural } from '#compiler/base/message-text.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { StoppedLoad } from '#compiler/health/health-check.ts';
import { STALLED_LOAD_MINUTES } from '#compiler/health/load-check.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { LoadJob } from '../../../planner/world/loads/load-jobs.ts';
import type { SqlRow } from '../session/rows.ts';

/**
 * Lists the jobs of all databases as the leader knows them, whatever rights the user has. It needs a BE, and names no
 * columns because older releases lack the last three. OTHER_MSG begins with a time in the zone of the FE's process.
 */
export const LIST_ROUTINE_LOADS =
  'SELECT *, @@system_time_zone AS FE_TIME_ZONE FROM information_schema.routine_load_jobs';

/** Parses a column that holds a flat JSON object, such as the offsets by partition. */
export function parseJobColumn(text = ''): Record<string, string> {
  const parsed = parseJson(text);
  const entries = Object.entries(parsed instanceof Object ? parsed : {});
  return Object.fromEntries(entries.map(([key, value]) => [key, `${value}`]));
}

/**
 * By InternalErrorCode.java: no BE could ask for the offsets (2) or the partitions (4), a tablet lacks replicas (3), a
 * node is dead (9), no transaction could begin (103), and PAUSE ROUTINE LOAD (100).
 */
const PAUSES_BY_CODE: Readonly<Record<string, LoadJob['state']>> = {
  2: 'outage',
  3: 'outage',
  4: 'outage',
  9: 'outage',
  103: 'outage',
  100: 'by-hand',
};

function stateOf({
  STATE: state,
  REASONS_OF_STATE_CHANGED: reason = '',
}: SqlRow): LoadJob['state'] {
  if (state === 'STOPPED' || state === 'CANCELLED') return 'ended';
  if (state !== 'PAUSED') return state === 'NEED_SCHEDULE' ? 'starting' : 'running';
  if (reason === '') return 'unknown-reason';

  const [, code = ''] = /errCode = (\d+)/.exec(reason) ?? [];
  return PAUSES_BY_CODE[code] ?? 'failed';
}

const MAX_REASON_LENGTH = 200;

/** Returns the first sentence of an error, without the wrappers around its cause, and without the login of a URL. */
export function causeIn(text = ''): string {
  const bare = text.replace(/^ErrorReason\{.*?msg='(.*)'\}$/s, '$1').replace(/^(\[[^\]]*\] )+/, '');
  const cause = bare.replace(/^.*\berr: /s, '').replace(/(?<=:\/\/)\S+@/g, '');
  return (cause.split(/\.\s|\n|, event: |[.\]]+$/)[0] ?? '').slice(0, MAX_REASON_LENGTH);
}

const nameOf = (row: SqlRow): string => `${row['DB_NAME']}.${row['NAME']}`;

/** RoutineLoadTaskScheduler.java writes this, and every other message is an error. No success clears a message. */
const wasIdle = (row: SqlRow): boolean =>
  row['OTHER_MSG']?.includes('there is no new data in') === true;

/** A job that reads Pulsar shows a backlog as its progress, and neither a lag nor the times of its messages. */
const hasOffsets = (row: SqlRow): boolean => row['DATA_SOURCE_TYPE'] !== 'PULSAR';

export function parseRoutineLoad(row: SqlRow): LoadJob {
  const {
    ID: id = '',
    DB_NAME: database = '',
    NAME: job = '',
    TABLE_NAME: table = '',
    PROGRESS: progress = '',
  } = row;
  return {
    kind: 'routine load',
    id,
    name: nameOf(row),
    state: stateOf(row),
    reason: causeIn(row['REASONS_OF_STATE_CHANGED']),
    resume_statement: `RESUME ROUTINE LOAD FOR ${sqlName(database, job)}`,
    source: {
      database,
      table,
      pause_statement: `PAUSE ROUTINE LOAD FOR ${sqlName(database, job)}`,
      group: parseJobColumn(row['CUSTOM_PROPERTIES'])['group.id'] ?? '',
      progress,
      has_offsets: hasOffsets(row),
      was_idle: wasIdle(row),
    },
  };
}

const DAY_MS = 86_400_000;

const asUtc = (time = ''): number => Date.parse(`${time.replace(' ', 'T')}Z`);

/** The zone of END_TIME differs by release, so the day is only rough. A dropped database shows its id as its name. */
function isRecentlyCancelled(row: SqlRow, allRows: readonly SqlRow[], nowMs: number): boolean {
  const isSuccessor = (later: SqlRow): boolean =>
    Number(later['ID']) > Number(row['ID']) &&
    later['NAME'] === row['NAME'] &&
    (later['DB_NAME'] === row['DB_NAME'] || /^\d+$/.test(row['DB_NAME'] ?? ''));

  return (
    row['STATE'] === 'CANCELLED' &&
    nowMs - asUtc(row['END_TIME']) < DAY_MS &&
    !allRows.some(isSuccessor)
  );
}

/** Returns how far a zone of Java, such as `Asia/Shanghai` or `GMT+08:00`, is ahead of UTC; null for an unknown zone. */
function zoneOffsetMs(timeZone: string | undefined, nowMs: number): number | null {
  if (timeZone === undefined) return null;

  const [, offset] = /^(?:GMT|UTC|UT)?([+-]\d\d:\d\d)$/.exec(timeZone) ?? [];
  if (offset !== undefined) return -Date.parse(`1970-01-01T00:00:00${offset}`);

  try {
    return asUtc(new Date(nowMs).toLocaleString('sv-SE', { timeZone })) - nowMs;
  } catch {
    return null;
  }
}

/** From UTC-12 to UTC+14, in quarters of an hour. */
const ALL_ZONE_OFFSETS_MS = Array.from({ length: 105 }, (_, index) => (index - 48) * 900_000);

/**
 * A message stays until the next one, but a job renews it for as long as it is true. If its time or its zone is unknown,
 * an error counts when it could be recent, and good news only when it is recent in UTC, the zone of the images.
 */
function hasRecentMessage(row: SqlRow, nowMs: number, limitMs: number): boolean {
  const { OTHER_MSG: message = '', FE_TIME_ZONE: zone } = row;
  const [, time] = /^\[([\d :-]{19})\]/.exec(message) ?? [];
  if (time === undefined) return message !== '' && !wasIdle(row);

  const offset = zoneOffsetMs(zone, nowMs);
  const offsets = offset !== null || wasIdle(row) ? [offset ?? 0] : ALL_ZONE_OFFSETS_MS;
  return offsets
    .map(offsetMs => nowMs + offsetMs - asUtc(time))
    .some(ageMs => Math.abs(ageMs) < limitMs);
}

/** Returns why a running job loads no new messages; null if it does, or if there are none. */
function whyStalled(row: SqlRow, nowMs: number): string | null {
  const intervalSeconds = Number(parseJobColumn(row['JOB_PROPERTIES'])['maxBatchIntervalS'] ?? 0);
  const limitMs = 1000 * (60 * STALLED_LOAD_MINUTES + intervalSeconds);
  const loadedAt = Object.values(parseJobColumn(row['TIMESTAMP_PROGRESS']))
    .map(Number)
    .filter(ms => ms > 0);

  if (loadedAt.some(ms => nowMs - ms < limitMs)) return null;
  if (hasRecentMessage(row, nowMs, limitMs)) return wasIdle(row) ? null : causeIn(row['OTHER_MSG']);
  if (loadedAt.length === 0 || !hasOffsets(row)) return null;

  // A job that has loaded everything shows a lag of 1.
  const partitionLags = Object.values(parseJobColumn(row['OFFSET_LAG'])).map(Number);
  const lag = partitionLags.reduce((sum, partitionLag) => sum + Math.max(0, partitionLag - 1), 0);
  return lag > 0 ? `${plural(lag, 'message waits', 'messages wait')} in its source` : null;
}

/** Returns the jobs that load nothing, by name. */
export const parseStoppedLoads = (rows: readonly SqlRow[], nowMs: number): StoppedLoad[] =>
  rows
    .flatMap((row): StoppedLoad[] => {
      const { name, state, reason } = parseRoutineLoad(row);
      if (row['STATE'] === 'PAUSED') return [{ name, state: 'paused', reason }];
      if (state === 'ended')
        return isRecentlyCancelled(row, rows, nowMs) ? [{ name, state: 'cancelled', reason }] : [];

      const why = whyStalled(row, nowMs);
      return why === null ? [] : [{ name, state: 'stalled', reason: why }];
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
