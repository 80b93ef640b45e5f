/** The workflow `window` starts only around a restart window, so its times follow from the clusters' files. */
import { join } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { type ClusterLocation, findClusters } from '#compiler/command/find-clusters.ts';
import { jsonField, parseJson, readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { MINUTES_PER_DAY } from '#compiler/contract/restart-window.ts';
import {
  minutesBetweenScheduledRuns,
  utcOffsetMinutes,
  weeklyWindowOf,
} from '../../base/window-times.ts';
import { cronTimesAt, MINUTES_PER_WEEK, minutesOfCronTime } from './cron-times.ts';
import { readBytesIfExists } from './read-if-exists.ts';

export const WINDOW_WORKFLOW_PATH = '.github/workflows/window.yml';

const ONCE_A_YEAR = '2 0 1 1 *';

/** The first and the last start, in minutes after the window opens. GitHub drops most runs at the full hour. */
type StartRange = readonly [first: number, last: number];

/** GitHub starts runs up to six hours late. With each such delay, two of these starts arrive in the window's first hours. */
const WRITTEN_STARTS: StartRange = [-358, 62];

/**
 * A file that has these is left alone. The hour of slack on each side is for another version of Node, whose rules for
 * a time zone may differ by that much.
 */
const NEEDED_STARTS: StartRange = [-298, 2];

const CRON_LINES = /(?:^ +- cron: .*\r?\n)+/m;

/** A formatter may have changed the quotes. */
const CRON_LINE = /- cron: ['"]?([^'"#\r\n]*?)['"]? *(?:# for (.*?) *|#.*)?\r?$/gm;

interface CronLine {
  readonly time: string;
  /** The window for which `compile` has written the line; undefined if a person has added it. */
  readonly window: string | undefined;
}

/** Returns undefined if the cluster has no window, or is not compiled. */
export function compiledWindowOf({
  generatedFolder,
}: Pick<ClusterLocation, 'generatedFolder'>): string | undefined {
  const text = readBytesIfExists(join(generatedFolder, 'cluster.json'))?.toString() ?? '';
  // Every compile asks, and need not validate a file without a window.
  const hasWindow = jsonField(parseJson(text), 'restart_window') !== undefined;
  return hasWindow ? readClusterJson(text).cluster?.restart_window : undefined;
}

/** Returns minutes of the week in UTC, for each offset that the time zone has in the coming year; [] for a freeze. */
function startsOf(text: string, [first, last]: StartRange, nowMs: number): number[] {
  const window = weeklyWindowOf(text);
  if (window === null) return [];

  // Summer time is not the only season: Morocco changes its clocks for the weeks of Ramadan.
  const weeks = Array.from({ length: 54 }, (_, week) => nowMs + week * MINUTES_PER_WEEK * 60_000);
  const offsets = [...new Set(weeks.map(timeMs => utcOffsetMinutes(window.timeZone, timeMs)))];
  const openings = [...window.days].flatMap(day =>
    offsets.map(offset => day * MINUTES_PER_DAY + window.opensAtMinute - offset),
  );

  const step = minutesBetweenScheduledRuns(window.closesAtMinute - window.opensAtMinute);
  const delays = Array.from(
    { length: (last - first) / step + 1 },
    (_, index) => first + index * step,
  );
  return openings.flatMap(opening =>
    delays.map(delay => (opening + delay + MINUTES_PER_WEEK) % MINUTES_PER_WEEK),
  );
}

/**
 * Returns the workflow with the times that these windows need; null if it has them. A person may have added others.
 * @param windows the values of `restart_window` in the repository
 */
export function workflowForWindows(
  workflow: string,
  windows: readonly string[],
  nowMs: number,
): string | null {
  const lines = cronLinesOf(workflow);
  const wanted = [...new Set(windows)].flatMap(window =>
    cronTimesAt(startsOf(window, WRITTEN_STARTS, nowMs)).map(time => ({ time, window })),
  );
  if (wanted.length === 0)
    return lines.map(({ time }) => time).join() === ONCE_A_YEAR
      ? null
      : withCronLines(workflow, [{ time: ONCE_A_YEAR, window: undefined }]);

  const minutesOf = (some: readonly CronLine[]) =>
    new Set(some.flatMap(({ time }) => minutesOfCronTime(time)));
  const isCurrent = ({ window }: CronLine): boolean =>
    window !== undefined && windows.includes(window);
  const presentMinutes = minutesOf(lines);
  const neededMinutes = new Set(windows.flatMap(window => startsOf(window, NEEDED_STARTS, nowMs)));
  const formerMinutes = minutesOf(
    lines.filter(line => line.window !== undefined && !isCurrent(line)),
  );
  if (presentMinutes.isSupersetOf(neededMinutes) && minutesOf(wanted).isSupersetOf(formerMinutes))
    return null;

  // Another Node has written such a line, and would write it again.
  const ofOtherRules = lines.filter(
    line => isCurrent(line) && wanted.every(({ time }) => time !== line.time),
  );
  return withCronLines(workflow, [...wanted, ...ofOtherRules]);
}

const cronLinesOf = (workflow: string): CronLine[] =>
  [...(CRON_LINES.exec(workflow)?.[0] ?? '').matchAll(CRON_LINE)].map(([, time = '', window]) => ({
    time,
    window,
  }));

function withCronLines(workflow: string, lines: readonly CronLine[]): string {
  const lineEnd = workflow.includes('\r\n') ? '\r\n' : '\n';
  const texts = lines.map(
    ({ time, window }) => `    - cron: '${time}'${window === undefined ? '' : ` # for ${window}`}`,
  );
  return workflow.replace(CRON_LINES, () => texts.join(lineEnd) + lineEnd);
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

/** Returns null if the workflow starts around the windows of the repository's clusters, and not for former ones. */
export function readScheduleGap(top: string): ScheduleGap | null {
  const windows = findClusters(top).flatMap(cluster => compiledWindowOf(cluster) ?? []);
  const hasWindow = windows.some(window => weeklyWindowOf(window) !== null);
  const workflow = readBytesIfExists(join(top, WINDOW_WORKFLOW_PATH))?.toString();

  if (workflow === undefined) {
    const sentence = `${WINDOW_WORKFLOW_PATH} is missing, so no scheduled run takes the steps that wait for restart_window. Run ${quoteCommand('update')}.`;
    return hasWindow ? { text: null, sentence } : null;
  }

  const text = workflowForWindows(workflow, windows, Date.now());
  if (text === null) return null;

  const times = cronLinesOf(text).map(({ time }) => `\`${time}\``);
  const fix = `Run ${quoteCommand('compile')} in a clone, or replace its times with these: ${times.join(', ')}.`;
  const sentence = hasWindow
    ? `${WINDOW_WORKFLOW_PATH} has other times than the windows, so its runs may miss a window, or start in vain. ${fix}`
    : `${WINDOW_WORKFLOW_PATH} starts although no window opens. ${fix}`;
  return { text, sentence };
}
