import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { presentOpening } from '#deploy/base/window-times.ts';
import { bundledReleaseFiles } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import { cronTimesOf, readScheduleGap, WINDOW_WORKFLOW_PATH } from '#deploy/features/install/window-schedule.ts';
import { program } from '../../../program.ts';

const NIGHTS = 'Mon-Fri 02:00-05:00 Europe/Berlin';

it('the workflow starts twice in a window, in summer and in winter', () => {
  expect(cronTimesOf([NIGHTS], 2027)).toEqual(['2 0 * * *', '2 1 * * *', '2 2 * * *']);
});

it('without a window that opens, it starts once a year', () => {
  expect([cronTimesOf([], 2027), cronTimesOf(['never'], 2027)]).toEqual([['2 0 1 1 *'], ['2 0 1 1 *']]);
});

it.each(['23:45-00:15 America/Los_Angeles', '00:10-00:30 Australia/Lord_Howe', '01:00-01:20 Asia/Kathmandu'])(
  'one of its times is inside %s in each season',
  window => {
    const times = cronTimesOf([window], 2027).map(time => time.split(' ').map(Number));
    for (const month of [1, 7]) {
      const starts = times.map(([minute, hour]) => Date.UTC(2027, month, 10, hour, minute));
      expect(starts.filter(start => presentOpening(window, start) !== null)).toHaveLength(1);
    }
  },
);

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
  expect([own.match(/cron: .*/g), readScheduleGap(top)]).toEqual([["cron: '2 2 * * *'", "cron: '2 3 * * *'"], null]);

  const old = bundledReleaseFiles('');
  const released = `${old.workflows[WINDOW_WORKFLOW_PATH]}# newer\n`;
  const next = { ...old, workflows: { [WINDOW_WORKFLOW_PATH]: released } };
  const { filesToWrite } = planUpdate(old, next, new Map([[WINDOW_WORKFLOW_PATH, own]]), { mayWriteWorkflows: true });
  expect(filesToWrite.get(WINDOW_WORKFLOW_PATH)).toBe(`${own}# newer\n`);
});
