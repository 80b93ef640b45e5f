// Prints one Markdown table of stories by release, with the first cause of each failure. Its argument is a folder that has,
// for each job of the nightly run, a folder that `npm run test:real -- --report` has written.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const MAX_CAUSE_LENGTH = 300;

const [top] = process.argv.slice(2);
const read = (...path) => (existsSync(join(top, ...path)) ? JSON.parse(readFileSync(join(top, ...path), 'utf8')) : null);
const jobs = (existsSync(top) ? readdirSync(top) : []).flatMap(folder => {
  const about = read(folder, 'about.json');
  return about === null ? [] : [{ ...about, tested: read(folder, 'tested.json') ?? [] }];
});
const sorted = all => [...new Set(all)].sort((one, other) => one.localeCompare(other, 'en', { numeric: true }));
const releases = sorted(jobs.map(({ release }) => release));

const escaped = text => text.replace(/[&<>`|*_~[\]#@\\]/g, character => `&#${character.charCodeAt(0)};`);

function cell(story, release) {
  const own = jobs.filter(job => job.release === release);
  const file = own.flatMap(({ tested }) => tested).find(({ name }) => basename(name) === `${story}.lab.test.ts`);
  if (file === undefined) {
    const why = own.find(({ leftOut }) => leftOut.includes(story))?.why;
    return why === undefined ? '❓ no result: see the log of its job' : `➖ ${why}`;
  }
  const [cause] = file.complaints;
  if (cause === undefined) return `✅ ${Math.ceil(file.seconds / 60)} min`;
  // A complaint begins with the names of its test, and may end with a long answer.
  const text = cause.replace(/^failed: ([^:]* > )?/, '');
  return `❌ ${escaped(text.length > MAX_CAUSE_LENGTH ? `${text.slice(0, MAX_CAUSE_LENGTH)}…` : text)}`;
}

const row = cells => `| ${cells.join(' | ')} |`;
const table = [
  row(['story', ...releases]),
  row(['---', ...releases.map(() => '---')]),
  ...sorted(jobs.flatMap(({ stories }) => stories)).map(story => row([story, ...releases.map(one => cell(story, one))])),
];
console.log(['## Stories on real StarRocks', '', ...(jobs.length === 0 ? ['No job has left a report.'] : table)].join('\n'));
