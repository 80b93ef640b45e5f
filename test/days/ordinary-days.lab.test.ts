import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { describeWith } from '../e2e/with-programs.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { isReal, patience, releasesOfRun } from '../lab/real-images.ts';
import { PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { PREVIOUS_VERSION } from '../old-release.ts';
import type { Life } from './life.ts';
import { drawLives } from './lives.ts';
import { drawOrdinaryDays, lifeOfDay } from './ordinary-days.ts';
import { Round } from './round.ts';
import { DAYS_VARIABLE, type WantedDays } from './wanted-days.ts';

/** Each wait has its own limit. This one is for a command that hangs. */
const LONGEST_COMMIT_MS = patience(20 * 60_000);

type Wanted = Omit<WantedDays, 'folder'> & { readonly folder: string | null };

/** Without `npm run test:real`, these are played. */
const FEW: readonly Wanted[] = [
  { seed: 1, runs: 3, day: null, folder: null },
  { seed: 1, runs: 1, day: null, folder: null, livesAgainst: [PREVIOUS_VERSION] },
];

const releases = releasesOfRun('4.1.8', '4.1.9');
const offer = { hasNextRelease: releases.length > 1, hasObjectStorage: !isReal };

async function livesOf({ seed, runs, day, livesAgainst }: Wanted): Promise<Life[]> {
  if (day !== null) return [JSON.parse(day)];
  return livesAgainst === undefined
    ? (await drawOrdinaryDays(seed, runs, offer)).map(lifeOfDay)
    : drawLives(seed, runs, offer);
}

async function playRound(wanted: Wanted): Promise<void> {
  const { seed, day, folder, livesAgainst } = wanted;
  const round = folder === null ? null : new Round(folder, releases);
  for (const [index, life] of (await livesOf(wanted)).entries()) {
    const name = `${livesAgainst === undefined ? 'day' : 'life'}-${index + 1}`;
    const timeout = life.commits.length * LONGEST_COMMIT_MS;
    it(day === null ? `Seed ${seed}, ${name}` : 'The replay', { timeout }, async () => {
      const own = folder ?? mkdtempSync(join(tmpdir(), 'starrocks-ha-days-'));
      const faults = await (round ?? new Round(own, releases)).play(name, life, livesAgainst ?? []);
      if (faults.length > 0)
        expect.fail([...faults, JSON.stringify(life), `Logs: ${join(own, name)}`].join('\n'));
      if (folder === null) rmSync(own, { recursive: true });
    });
  }
}

describeInLab('ordinary days and lives on real machines', () =>
  describeWith(
    [...PROXY_PROGRAMS, 'openssl', 'ss'],
    'each commit is deployed as its review has said',
    async () => {
      const given = process.env[DAYS_VARIABLE];
      for (const wanted of given === undefined ? FEW : [JSON.parse(given)]) await playRound(wanted);
    },
  ),
);
