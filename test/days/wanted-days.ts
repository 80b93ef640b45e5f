import { readFileSync } from 'node:fs';

/** What `npm run test:real -- days` tells the test that plays the days. */
export interface WantedDays {
  readonly seed: number;
  readonly runs: number;
  /** The JSON of one day, which is played instead of the drawn ones. */
  readonly day: string | null;
  /** Gets the stories, the summary, and the logs of each day that fails. */
  readonly folder: string;
  /** Set if lives are played instead of ordinary days: the versions or commits with which each is compared. */
  readonly livesAgainst?: readonly string[];
}

export const DAYS_VARIABLE = 'LAB_DAYS';
export const DAYS_FILE = 'test/days/days.lab.test.ts';
export const ORDINARY_DAYS_FILE = 'test/days/ordinary-days.lab.test.ts';
export const SUMMARY_FILE = 'summary.txt';

/** Returns the JSON of each bad day that has once shown a fault of the program, by its name. */
export function namedDays(): ReadonlyMap<string, string> {
  const lines = readFileSync('test/days/named-days.jsonl', 'utf8').trimEnd().split('\n');
  return new Map(
    lines
      .map(line => JSON.parse(line) as [string, unknown])
      .map(([name, day]) => [name, JSON.stringify(day)]),
  );
}
