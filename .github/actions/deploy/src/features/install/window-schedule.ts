/** The workflow `window` starts only when a restart window is open, so its times follow from the clusters' files. */
import { join } from 'node:path';
import { type ClusterLocation, findClusters } from '#compiler/command/find-clusters.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { MINUTES_PER_DAY } from '#compiler/contract/restart-window.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { utcOffsetMinutes, weeklyWindowOf } from '../../base/window-times.ts';
import { readBytesIfExists } from './read-if-exists.ts';

export const WINDOW_WORKFLOW_PATH = '.github/workflows/window.yml';

const ONCE_A_YEAR = '2 0 1 1 *';

/** Minutes after the window opens. GitHub drops some scheduled runs, most of all at the full hour, so there are two. */
const STARTS_AFTER_MINUTES = [2, 62];

const CRON_LINES = /(?:^ +- cron: .*\r?\n)+/m;

/** Returns undefined if the cluster has no window, or is not compiled. */
export function compiledWindowOf({ generatedFolder }: Pick<ClusterLocation, 'generatedFolder'>): string | undefined {
  const text = readBytesIfExists(join(generatedFolder, 'cluster.json'))?.toString();
  return text === undefined ? undefined : readClusterJson(text).cluster?.restart_window;
}

/**
 * Returns cron times in UTC, for summer and for winter. They ignore the days of the week, which a time zone may shift: a
 * run outside the window ends with its first job.
 */
export function cronTimesOf(windows: readonly string[], year: number): string[] {
  const minutesOfDay = windows.flatMap(text => {
    const window = weeklyWindowOf(text);
    if (window === null) return [];

    const { opensAtMinute, closesAtMinute, timeZone } = window;
    const starts = STARTS_AFTER_MINUTES.map(delay => opensAtMinute + delay).filter(start => start < closesAtMinute);
    const offsets = [Date.UTC(year, 0, 15), Date.UTC(year, 6, 15)].map(time => utcOffsetMinutes(timeZone, time));
    return offsets.flatMap(offset => starts.map(start => (start - offset + MINUTES_PER_DAY) % MINUTES_PER_DAY));
  });

  const times = [...new Set(minutesOfDay)].sort((a, b) => a - b);
  return times.length === 0 ? [ONCE_A_YEAR] : times.map(minute => `${minute % 60} ${Math.floor(minute / 60)} * * *`);
}

/** Gives a released workflow the times that the repository's copy has, so that these do not count as an edit. */
export function withScheduleOfCopy(path: string, released: string, copy: string): string {
  const ownLines = path === WINDOW_WORKFLOW_PATH ? CRON_LINES.exec(copy)?.[0] : undefined;
  return ownLines === undefined ? released : released.replace(CRON_LINES, () => ownLines);
}

export interface ScheduleGap {
  /** The workflow with the right times; null if the repository lacks it. */
  readonly text: string | null;
  readonly sentence: string;
}

/** Returns null if the workflow starts when the windows of the repository's clusters open. */
export function readScheduleGap(top: string): ScheduleGap | null {
  const windows = findClusters(top).flatMap(cluster => compiledWindowOf(cluster) ?? []);
  const times = cronTimesOf(windows, new Date().getUTCFullYear());
  const workflow = readBytesIfExists(join(top, WINDOW_WORKFLOW_PATH))?.toString();
  const consequence = 'so no scheduled run takes the steps that wait for restart_window.';

  if (workflow === undefined) {
    const sentence = `${WINDOW_WORKFLOW_PATH} is missing, ${consequence} Run ${quoteCommand('update')}.`;
    return times.includes(ONCE_A_YEAR) ? null : { text: null, sentence };
  }

  const lineEnd = workflow.includes('\r\n') ? '\r\n' : '\n';
  const lines = times.map(time => `    - cron: '${time}'${lineEnd}`).join('');
  // A formatter may have changed the quotes.
  if (CRON_LINES.exec(workflow)?.[0].replaceAll('"', "'") === lines) return null;

  const fix = `Run ${quoteCommand('compile')} in a clone, or write these times there: ${times.map(time => `\`${time}\``).join(', ')}.`;
  const sentence = times.includes(ONCE_A_YEAR)
    ? `${WINDOW_WORKFLOW_PATH} starts although no window opens. ${fix}`
    : `${WINDOW_WORKFLOW_PATH} has other times than the windows, ${consequence} ${fix}`;
  return { text: workflow.replace(CRON_LINES, lines), sentence };
}
