/** How the commits of a life have ended, and how that compares with an earlier version. */

import { isSwitchedOn } from './cluster-file.ts';
import type { Transition } from './life.ts';
import type { Breach } from './ordinary-judge.ts';
import { NOT_PLAYED } from './summary.ts';

export interface CommitResult {
  readonly what: string;
  readonly end: 'deployed' | 'way out' | 'impossible' | Breach['kind'] | typeof NOT_PLAYED;
  readonly why: string;
  /** Of all that its deploys have refused, postponed or failed at. */
  readonly codes: readonly string[];
  readonly seconds: number;
  /** Acknowledged to the client meanwhile. */
  readonly rows: number;
}

/** One deploy is better than a way out, and that is better than any failure. */
const RANKS: Partial<Record<CommitResult['end'], number>> = {
  deployed: 2,
  impossible: 2,
  'way out': 1,
};
const rankOf = ({ end }: CommitResult): number => RANKS[end] ?? 0;

export const isRight = (result: CommitResult): boolean => rankOf(result) > 0;

/** Returns how many commits an earlier version has to play. After them, no version can do better than this one has. */
export const commitsToCompare = (results: readonly CommitResult[]): number =>
  results.findLastIndex(result => rankOf(result) !== RANKS.deployed) + 1;

/** A version may need a way out where an earlier one did not, if its list of changes says so. */
export interface WantedException {
  readonly code: string;
  /** A part of that line of CHANGELOG.md. */
  readonly line: string;
}

export const WANTED_EXCEPTIONS: readonly WantedException[] = [
  { code: 'E_SETTING_DRIFT', line: 'no longer restarts a node to undo a' },
  { code: 'E_CLONE', line: 'A cloned VM no longer takes the id of its stopped original' },
];

export interface PlayedVersion {
  readonly results: readonly CommitResult[];
  /** The text of its CHANGELOG.md. */
  readonly changes: string;
}

/** Returns a line for each commit that the earlier version has completed better, or that could not be compared. */
export function regressionsOf(
  now: PlayedVersion,
  earlier: PlayedVersion,
  exceptions = WANTED_EXCEPTIONS,
): string[] {
  const has = ({ changes }: PlayedVersion, line: string): boolean =>
    changes.replace(/\s+/g, ' ').includes(line);
  const wanted = exceptions.flatMap(({ code, line }) =>
    has(now, line) && !has(earlier, line) ? code : [],
  );
  return earlier.results.flatMap((old, index) => {
    const own = now.results[index];
    if (old.end === NOT_PLAYED) return `commit ${index + 1} was not played`;
    if (own === undefined || rankOf(own) >= rankOf(old)) return [];
    const isWanted = isRight(own) && own.codes.every(code => wanted.includes(code));
    return isWanted
      ? []
      : `commit ${index + 1} was "${old.end}", and is now "${own.end}" (${own.codes.join(', ')})`;
  });
}

export function describeCommit({ commit: { changes, reverts, mishap }, now }: Transition): string {
  const edits = changes.map(one =>
    one.kind === 'switch'
      ? `${one.feature} ${isSwitchedOn(now, one.feature) ? 'on' : 'off'}`
      : one.kind,
  );
  return [reverts === undefined ? [] : `revert of ${reverts}`, edits, mishap?.kind ?? []]
    .flat()
    .join(', ');
}

export const lineOfCommit = (
  { what, end, why, codes, seconds, rows }: CommitResult,
  index: number,
): string =>
  `${String(index + 1).padStart(4)}. ${what}: ${[end, ...codes].join(', ')}; ${seconds} s, ${rows} rows${why && `\n      ${why}`}`;

export function countsOfEnds(results: readonly CommitResult[]): string {
  const ends = results.map(({ end }) => end).sort();
  return [...new Set(ends)]
    .map(end => `${ends.filter(one => one === end).length} ${end}`)
    .join(', ');
}
