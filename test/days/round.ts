/** A round of lives or ordinary days. Its folder keeps each result, so that a later run plays only what is missing. */

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import type { OldRelease } from '../old-release.ts';
import type { Life } from './life.ts';
import {
  type CommitResult,
  commitsToCompare,
  countsOfEnds,
  isRight,
  lineOfCommit,
  regressionsOf,
} from './life-results.ts';
import { playLife } from './play-life.ts';
import { SUMMARY_FILE } from './wanted-days.ts';

const BUNDLE = '.github/actions/deploy/dist/index.cjs';
const CHANGES = '.github/actions/deploy/CHANGELOG.md';

const git = (...words: readonly string[]): Buffer =>
  execFileSync('git', words, { maxBuffer: 2 ** 28 });

/** @param version an earlier version, or any commit */
const fileOfVersion = (version: string, path: string): Buffer =>
  git('show', `${released.releases[version as OldRelease] ?? version}:${path}`);

interface KeptResult {
  readonly life: Life;
  /** The commit of this repository when the run began. */
  readonly commit: string;
  readonly results: readonly CommitResult[];
}

export class Round {
  readonly #folder: string;
  readonly #releases: readonly string[];
  readonly #commit = `${git('describe', '--always', '--dirty')}`.trim();
  readonly #lines: string[] = [];
  readonly #resultsByVersion = new Map<string, readonly CommitResult[]>();

  constructor(folder: string, releases: readonly string[]) {
    this.#folder = folder;
    this.#releases = releases;
  }

  /** Plays the life with this version and with the earlier ones. Returns a line for each fault. */
  async play(name: string, life: Life, earlier: readonly string[]): Promise<string[]> {
    const results = await this.#resultsOf(name, life);
    const faults = results.flatMap((result, index) =>
      isRight(result) ? [] : lineOfCommit(result, index),
    );
    const commits = life.commits.slice(0, commitsToCompare(results));
    for (const version of commits.length === 0 ? [] : earlier) {
      const old = await this.#resultsOf(`${name}-${version}`, { ...life, commits }, version);
      const regressions = regressionsOf(
        { results, changes: readFileSync(CHANGES, 'utf8') },
        { results: old, changes: `${fileOfVersion(version, CHANGES)}` },
      ).map(line => `Compared with ${version}, ${line}`);
      this.#report(regressions);
      faults.push(...regressions);
    }
    return faults;
  }

  async #resultsOf(name: string, life: Life, version?: string): Promise<readonly CommitResult[]> {
    const folder = join(this.#folder, name);
    const { commit, results } =
      keptResultIn(folder, life) ?? (await this.#playIn(folder, life, version));
    const player = version ?? 'This version';
    this.#resultsByVersion.set(player, [...(this.#resultsByVersion.get(player) ?? []), ...results]);
    this.#report([
      `${name} at ${commit}: ${results.length} of ${life.commits.length} commits (${life.first.features.join(', ')})`,
      ...results.map(lineOfCommit),
    ]);
    return results;
  }

  async #playIn(folder: string, life: Life, version: string | undefined): Promise<KeptResult> {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    const bundle = join(folder, 'index.cjs');
    if (version !== undefined) writeFileSync(bundle, fileOfVersion(version, BUNDLE));
    const results = await playLife(life, {
      releases: this.#releases,
      folder,
      ...(version !== undefined && { bundle }),
    });
    rmSync(bundle, { force: true });
    const kept = { life, commit: this.#commit, results };
    writeFileSync(join(folder, RESULT_FILE), `${JSON.stringify(kept)}\n`);
    return kept;
  }

  /** Writes the summary at once, because a job may reach its time limit. */
  #report(lines: readonly string[]): void {
    this.#lines.push(...lines);
    const counts = [...this.#resultsByVersion].map(
      ([player, results]) => `${player}: ${countsOfEnds(results)}`,
    );
    writeFileSync(join(this.#folder, SUMMARY_FILE), [...this.#lines, '', ...counts, ''].join('\n'));
  }
}

const RESULT_FILE = 'result.json';

/** @throws if the folder has the result of another life, which a new one must not replace unseen */
function keptResultIn(folder: string, life: Life): KeptResult | null {
  const file = join(folder, RESULT_FILE);
  if (!existsSync(file)) return null;
  const kept: KeptResult = JSON.parse(readFileSync(file, 'utf8'));
  if (JSON.stringify(kept.life) === JSON.stringify(life)) return kept;
  throw new Error(
    `${folder} has the result of another life. Delete it, or name another folder in --report.`,
  );
}
