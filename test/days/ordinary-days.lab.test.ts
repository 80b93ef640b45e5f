import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { describeWith } from '../e2e/with-programs.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { isReal, patience, releasesOfRun } from '../lab/real-images.ts';
import { PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { drawOrdinaryDays, type OrdinaryDay } from './ordinary-days.ts';
import { isAsReviewed, type OrdinaryResult, playOrdinaryDay } from './play-ordinary-day.ts';
import { DAYS_VARIABLE, SUMMARY_FILE, type WantedDays } from './wanted-days.ts';

/** Each wait of a day has its own limit. This one is for a command that hangs. */
const LONGEST_DAY = { timeout: patience(20 * 60_000) };

/** Without `npm run test:real`, these days are played. */
const FEW_DAYS = { seed: 1, runs: 3, day: null, folder: null };

const releases = releasesOfRun('4.1.8', '4.1.9');
const wanted: WantedDays | typeof FEW_DAYS = JSON.parse(process.env[DAYS_VARIABLE] ?? 'null') ?? FEW_DAYS;

function summaryOf(results: readonly OrdinaryResult[]): string {
  const ends = results.map(({ end }) => end).sort();
  return [...new Set(ends)]
    .map(end => `${String(ends.filter(one => one === end).length).padStart(7)} ${end}\n`)
    .join('');
}

function playDays({ seed, runs, day, folder }: typeof wanted): void {
  const offer = { hasNextRelease: releases.length > 1, hasObjectStorage: !isReal };
  const days: readonly OrdinaryDay[] = day === null ? drawOrdinaryDays(seed, runs, offer) : [JSON.parse(day)];
  const results: OrdinaryResult[] = [];
  const lines: string[] = [];

  for (const [index, one] of days.entries()) {
    const name = day === null ? `Seed ${seed}, day ${index + 1}` : 'This day';
    it(name, LONGEST_DAY, async () => {
      const own =
        folder === null ? mkdtempSync(join(tmpdir(), 'starrocks-ha-days-')) : join(folder, `day-${index + 1}`);
      const result = await playOrdinaryDay(one, releases, own);
      const change = [one.edits.map(({ kind }) => kind), one.features].map(names => names.join(', ')).join('; ');
      results.push(result);
      lines.push(`${name}: ${result.end} (${change}), ${result.seconds} s`);
      // After each day, because a job may reach its time limit.
      if (folder !== null) writeFileSync(join(folder, SUMMARY_FILE), `${lines.join('\n')}\n\n${summaryOf(results)}`);
      writeFileSync(join(own, 'end.txt'), `${result.end}: ${result.why}\n`);
      if (!isAsReviewed(result))
        expect.fail([lines.at(-1), result.why, JSON.stringify(one), `Logs: ${own}`].join('\n'));
      if (folder === null) rmSync(own, { recursive: true });
    });
  }
}

describeInLab('ordinary days on real machines', () =>
  describeWith([...PROXY_PROGRAMS, 'openssl'], 'a deploy does what its review has said', () => playDays(wanted)),
);
