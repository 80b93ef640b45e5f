import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { seriesOf } from '#compiler/releases/release-table.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { patience, releasesOfRun } from '../lab/real-images.ts';
import { THREE_MACHINES } from '../worlds/operator/bad-days.ts';
import { drawLabDays, type LabDay } from './lab-days.ts';
import { playDay } from './play-day.ts';
import { type DayResult, isFailure, lineOf, summaryOf } from './summary.ts';
import { DAYS_VARIABLE, SUMMARY_FILE, type WantedDays } from './wanted-days.ts';

/** Each wait of a day has its own limit. This one is for a command that hangs. */
const LONGEST_DAY = { timeout: patience(20 * 60_000) };

const SHORT_DAY: LabDay = {
  past: 'bootstrapped',
  hosts: THREE_MACHINES,
  replication: 3,
  allow_outage: false,
  password: false,
  shared_data: false,
  release: 3,
  fresh: false,
  edits: [{ kind: 'conf', of: 'be', at: 0, everywhere: true }],
  killed: { operations: 8, torn: 0, reverted: false },
  crashing: null,
  faults: [{ kind: 'disk-unmounted', at: 5 }],
};

const releases = releasesOfRun('4.1.8', '4.1.9');
const wanted: WantedDays | null = JSON.parse(process.env[DAYS_VARIABLE] ?? 'null');

function playShortDay(): void {
  it(
    'a killed change and an unmounted disk end healthy, as the simulator predicts',
    LONGEST_DAY,
    async () => {
      const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-days-'));
      const { end, why, predicted, story } = await playDay(SHORT_DAY, releases, folder);
      expect([end, predicted], [why, ...story, `Logs: ${folder}`].join('\n')).toEqual([
        'healthy',
        'healthy',
      ]);
      expect(story.join('\n')).toMatch(
        /the runner is killed.*! disk-unmounted.*"fix":"mount".*the epilogue/s,
      );
      rmSync(folder, { recursive: true });
    },
  );
}

async function playDays({ seed, runs, day, folder }: WantedDays): Promise<void> {
  const [release = '', next] = releases;
  const step =
    next === undefined ? 'none' : seriesOf(next) === seriesOf(release) ? 'patch' : 'series';
  const days: readonly LabDay[] =
    day === null ? await drawLabDays(seed, runs, step) : [JSON.parse(day)];
  const results: DayResult[] = [];
  const lines: string[] = [];

  for (const [index, one] of days.entries()) {
    const name = day === null ? `Seed ${seed}, day ${index + 1}` : 'This day';
    it(name, LONGEST_DAY, async () => {
      const own = join(folder, `day-${index + 1}`);
      const result = await playDay(one, releases, own);
      results.push(result);
      lines.push(lineOf(name, result));
      // After each day, because a job may reach its time limit.
      writeFileSync(
        join(folder, SUMMARY_FILE),
        `${lines.join('\n')}\n\n${summaryOf(results, days.length)}`,
      );
      const story = [
        lineOf(name, result),
        result.why,
        JSON.stringify(one),
        ...result.story,
        `Logs: ${own}`,
      ];
      if (isFailure(result)) expect.fail(story.join('\n'));
    });
  }
}

describeInLab('bad days on real machines', () =>
  wanted === null ? playShortDay() : playDays(wanted),
);
