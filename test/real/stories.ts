import { readdirSync } from 'node:fs';

const FOLDER = 'test/e2e';
const ENDING = '.lab.test.ts';

/** Files of the lab that start no StarRocks. */
const WITHOUT_STARROCKS: ReadonlySet<string> = new Set(['as-user', 'docker', 'lab', 'real-run']);

/** Stories that change the release, and so need the images of two. */
export const CHANGE_THE_RELEASE: ReadonlySet<string> = new Set([
  'by-name',
  'death-in-upgrade',
  'kafka',
  'killed-upgrade',
  'release',
  'short-life',
  'slow-since-yesterday',
  'there-and-back',
  'verdict',
  'way-back',
]);

/** Stories that have never passed on real nodes. They are reported apart, and block no release. Remove one when it has passed. */
export const UNPROVEN: readonly string[] = ['object-storage'];

/** The names of all stories of the lab that have a cluster. */
export const stories = (): string[] =>
  readdirSync(FOLDER)
    .filter(file => file.endsWith(ENDING))
    .map(file => file.slice(0, -ENDING.length))
    .filter(name => !WITHOUT_STARROCKS.has(name));

export const fileOf = (story: string): string => `${FOLDER}/${story}${ENDING}`;
