import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { openingsFrom } from '#deploy/base/window-times.ts';
import { bundledReleaseFiles } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import {
  readScheduleGap,
  WINDOW_WORKFLOW_PATH,
  workflowForWindows,
} from '#deploy/features/install/window-schedule.ts';
import { program } from '../../../program.ts';

const NIGHTS = 'Mon-Fri 02:00-05:00 Europe/Berlin';

const NOW = Date.UTC(2027, 0, 5);
const MINUTE_MS = 60_000;
const DAY_MS = 1440 * MINUTE_MS;

const RELEASED = readFileSync(WINDOW_WORKFLOW_PATH, 'utf8');
const compiled = (windows: readonly string[], workflow = RELEASED): string =>
  workflowForWindows(workflow, windows, NOW) ?? workflow;
const timesIn = (workflow: string): string[] =>
  parse(workflow).on.schedule.map(({ cron }: { cron: string }) => cron);

/** Returns the times at which GitHub is to start the workflow, in so many days from NOW. */
function startsOf(workflow: string, dayCount: number): number[] {
  return timesIn(workflow).flatMap(time => {
    const [minute = '', hours = '', , , days = ''] = time.split(' ');
    return Array.from({ length: dayCount }, (_, day) => NOW + day * DAY_MS)
      .filter(
        dayMs => days === '*' || days.split(',').includes(String(new Date(dayMs).getUTCDay())),
      )
      .flatMap(dayMs =>
        hours.split(',').map(hour => dayMs + (Number(hour) * 60 + Number(minute)) * MINUTE_MS),
      );
  });
}

it("the manual's window starts the workflow nine times a night, and not at the weekend", () => {
  expect(timesIn(compiled([NIGHTS]))).toEqual([
    '2 0,1,2 * * 1,2,3,4,5',
    '2 18,19,20,21,22,23 * * 0,1,2,3,4',
  ]);
});

it('without a window that opens, it starts once a year', () => {
  const before = compiled([NIGHTS]);
  expect([compiled([], before), compiled(['never'], before)]).toEqual([RELEASED, RELEASED]);
});

it.each([
  '02:00-04:00 Europe/Berlin',
  'Sun 01:30-03:30 America/New_York',
  '02:00-03:00 Africa/Casablanca',
  'Mon 00:00-02:00 Pacific/Kiritimati',
  'Sat 23:00-01:00 America/Santiago',
  'Sat 23:45-00:15 America/Los_Angeles',
  'Fri,Sun 00:10-00:40 Australia/Lord_Howe',
  'Tue 01:00-03:00 Asia/Kathmandu',
])('each opening of %s in a year gets a run, with each delay up to six hours', window => {
  const starts = startsOf(compiled([window]), 380);
  const openings = Array.from({ length: 26 }, (_, index) =>
    openingsFrom(window, NOW + (1 + 14 * index) * DAY_MS),
  ).flat();
  const delaysMs = Array.from({ length: 37 }, (_, index) => index * 10 * MINUTE_MS);

  const missed = openings.filter(({ opensAtMs, closesAtMs }) => {
    const near = starts.filter(start => Math.abs(start - opensAtMs) < DAY_MS);
    const latestMs = Math.min(closesAtMs, opensAtMs + 60 * MINUTE_MS);
    return delaysMs.some(
      delayMs => !near.some(start => start + delayMs >= opensAtMs && start + delayMs < latestMs),
    );
  });
  expect([openings.length > 50, missed]).toEqual([true, []]);
});

describe('a Node with other rules for the time zone', () => {
  const WINDOW = 'Sun 02:00-05:00 UTC';
  /** The file of a Node that takes the window to open at this time. */
  const ofOtherNode = (opens: string): string =>
    compiled([`Sun ${opens}-07:00 UTC`]).replaceAll(`Sun ${opens}-07:00 UTC`, WINDOW);

  it.each(['01:00', '03:00'])('writes times for %s that this one accepts', opens => {
    expect(workflowForWindows(ofOtherNode(opens), [WINDOW], NOW)).toBeNull();
  });

  it('keeps its times if this one needs others too, so the file changes only once', () => {
    const theirs = ofOtherNode('02:30');
    const both = compiled([WINDOW], theirs);
    expect(timesIn(both)).toEqual([...timesIn(compiled([WINDOW])), ...timesIn(theirs)]);
    expect(workflowForWindows(both, [WINDOW], NOW)).toBeNull();
  });
});

it('the times of a former window go, and those that a person has added or written otherwise stay', () => {
  expect(compiled([NIGHTS], compiled([NIGHTS, 'Sat 12:00-14:00 UTC']))).toBe(compiled([NIGHTS]));

  const added = compiled([NIGHTS]).replace(
    '  schedule:\n',
    "$&    - cron: '32 1 * * *' # once more\n",
  );
  const byHand = RELEASED.replace("'2 0 1 1 *'", '"2 0-2,18-23/1 * * *"');
  for (const workflow of [added, byHand, compiled([NIGHTS]).replaceAll('\n', '\r\n')])
    expect(workflowForWindows(workflow, [NIGHTS], NOW)).toBeNull();
});

it('a window that only closes later needs no new times, but those of version 0.11.0 are too few', () => {
  expect(
    workflowForWindows(compiled([NIGHTS]), [NIGHTS.replace('05:00', '06:00')], NOW),
  ).toBeNull();
  expect(compiled([NIGHTS], RELEASED.replace('2 0 1 1 *', '2 0,1,2 * * *'))).toBe(
    compiled([NIGHTS]),
  );
});

it('`compile` writes the times, and an update keeps them', () => {
  const top = mkdtempSync(join(tmpdir(), 'starrocks-ha-window-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const run = (...words: string[]) =>
    execFileSync(process.execPath, [...program(), ...words], { cwd: top, stdio: 'pipe' });
  run('init', '.', '--name', 'lab', '--hosts', '192.0.2.1,192.0.2.2,192.0.2.3');
  expect(readScheduleGap(top)).toBeNull();

  appendFileSync(join(top, 'cluster.yaml'), 'restart_window: 02:00-05:00 UTC\n');
  run('compile');
  const own = readFileSync(join(top, WINDOW_WORKFLOW_PATH), 'utf8');
  expect([timesIn(own), readScheduleGap(top)]).toEqual([['2 0,1,2,3,20,21,22,23 * * *'], null]);

  const old = bundledReleaseFiles('');
  const released = `${old.workflows[WINDOW_WORKFLOW_PATH]}# newer\n`;
  const next = { ...old, workflows: { [WINDOW_WORKFLOW_PATH]: released } };
  const { filesToWrite } = planUpdate(old, next, new Map([[WINDOW_WORKFLOW_PATH, own]]), {
    mayWriteWorkflows: true,
  });
  expect(filesToWrite.get(WINDOW_WORKFLOW_PATH)).toBe(`${own}# newer\n`);
});
