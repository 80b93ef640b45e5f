import { readdirSync, readFileSync } from 'node:fs';

const FOLDER = 'test/e2e';
const ENDING = '.lab.test.ts';

/** Files of the lab that start no StarRocks. */
const WITHOUT_STARROCKS: ReadonlySet<string> = new Set(['as-user', 'docker', 'lab', 'real-run']);

/** Stories that have never passed on real nodes. They are reported apart, and block no release. Remove one when it has passed. */
export const UNPROVEN: readonly string[] = ['object-storage'];

/** The names of all stories of the lab that have a cluster. */
export const stories = (): string[] =>
  readdirSync(FOLDER)
    .filter(file => file.endsWith(ENDING))
    .map(file => file.slice(0, -ENDING.length))
    .filter(name => !WITHOUT_STARROCKS.has(name));

export const fileOf = (story: string): string => `${FOLDER}/${story}${ENDING}`;

/** Stories that change the release, and so need the images of two. Each of them asks `storyReleases` for the two. */
export const CHANGE_THE_RELEASE: ReadonlySet<string> = new Set(
  stories().filter(story => readFileSync(fileOf(story), 'utf8').includes('storyReleases(')),
);
