// Reads how the stories on real StarRocks have ended. Its input is a folder that has, for each job of the nightly run, a
// folder that `npm run test:real -- --report` has written.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const MAX_CAUSE_LENGTH = 300;

const sorted = all => [...new Set(all)].sort((left, right) => left.localeCompare(right, 'en', { numeric: true }));

const escaped = text => text.replace(/[&<>`|*_~[\]#@\\]/g, character => `&#${character.charCodeAt(0)};`);

/**
 * @typedef {object} StoryResult
 * @property {string} release
 * @property {string} story
 * @property {boolean} isRequired whether a version of this program may be published only if it has passed
 * @property {boolean} isUnproven whether it has never passed on real nodes
 * @property {'passed' | 'failed' | 'left out' | 'no result'} state
 * @property {string} markdown its time, its first cause, or why it did not run
 */

/** @param {string} top @returns {StoryResult[]} one for each story of each release that has left a report */
export function readStoryResults(top) {
  const read = (...path) => (existsSync(join(top, ...path)) ? JSON.parse(readFileSync(join(top, ...path), 'utf8')) : null);
  const jobs = (existsSync(top) ? readdirSync(top) : []).flatMap(folder => {
    const about = read(folder, 'about.json');
    return about === null ? [] : [{ ...about, tested: read(folder, 'tested.json') ?? [] }];
  });
  return sorted(jobs.map(({ release }) => release)).flatMap(release => {
    const own = jobs.filter(job => job.release === release);
    return sorted(jobs.flatMap(({ stories }) => stories)).map(story => ({
      release,
      story,
      isRequired: own.some(({ required }) => required.includes(story)),
      isUnproven: jobs.some(({ unproven = [] }) => unproven.includes(story)),
      ...outcomeOf(story, own),
    }));
  });
}

function outcomeOf(story, jobs) {
  const isOwn = ({ name }) => basename(name) === `${story}.lab.test.ts`;
  const files = jobs.find(({ tested }) => tested.some(isOwn))?.tested ?? [];
  const file = files.find(isOwn);
  if (file === undefined) {
    const why = jobs.find(({ leftOut }) => leftOut.includes(story))?.why;
    return why === undefined
      ? { state: 'no result', markdown: '❓ no result: see the log of its job' }
      : { state: 'left out', markdown: `➖ ${why}` };
  }
  // An error outside of tests has no file, and may come from any story of its job.
  const [cause] = [file, ...files.filter(({ name }) => name === '')].flatMap(({ complaints }) => complaints);
  if (cause === undefined) return { state: 'passed', markdown: `✅ ${Math.ceil(file.seconds / 60)} min` };
  // A complaint begins with the names of its test, and may end with a long answer.
  const text = cause.replace(/^failed: ([^:]* > )?/, '');
  const short = text.length > MAX_CAUSE_LENGTH ? `${text.slice(0, MAX_CAUSE_LENGTH)}…` : text;
  return { state: 'failed', markdown: `❌ ${escaped(short)}` };
}
