/**
 * `npm run test:real -- --release 4.1.8 [--next 4.2.0] [--images FOLDER] [--shard 1/3] [--record] [STORY …]`: the stories of the
 * lab on real StarRocks. With `--one-machine`, their epilogues switch off only the first machine, instead of each in turn.
 * With `--bench NAME`, which may be repeated, it runs these benchmarks instead. `--report FOLDER` is for
 * the nightly run, and writes what `.ci/story-results.mjs` reads. test/docs/real-starrocks.md has the details.
 * `npm run test:real -- days --seed N --runs M` plays random bad days instead: see test/docs/real-days.md.
 */
import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { RECOMMENDED_RELEASE, seriesOf } from '#compiler/releases/release-table.ts';
import { RECORDED_RELEASE } from '../contract/record.ts';
import {
  DAYS_FILE,
  DAYS_VARIABLE,
  namedDays,
  ORDINARY_DAYS_FILE,
  SUMMARY_FILE,
  type WantedDays,
} from '../days/wanted-days.ts';
import { labAvailable, labRoot } from '../lab/available.ts';
import { REAL_RUN_VARIABLE, type RealRun } from '../lab/real-images.ts';
import { KINDS } from '../lab/starrocks-images.ts';
import { CHANGE_THE_RELEASE, fileOf, stories } from './stories.ts';
import { isPublished, unpack } from './unpack.ts';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  options: {
    release: text,
    next: text,
    images: text,
    shard: text,
    report: text,
    seed: text,
    runs: text,
    day: text,
    'stand-in': { type: 'boolean', default: false },
    ordinary: { type: 'boolean', default: false },
    lives: { type: 'boolean', default: false },
    against: { ...text, multiple: true },
    bench: { ...text, multiple: true },
    record: { type: 'boolean', default: false },
    'one-machine': { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const release = values.release ?? RECOMMENDED_RELEASE;
const source = values.images === undefined ? null : resolve(values.images);

function refuse(why: string): never {
  process.stderr.write(`${why}\n`);
  process.exit(1);
}

const playsDays = positionals.join() === 'days';
if (
  !playsDays &&
  (values.seed ?? values.runs ?? values.day ?? (values['stand-in'] || values.ordinary || values.lives)) !== false
)
  refuse('--seed, --runs, --day, --ordinary, --lives and --stand-in are only for `days`.');
if (values.against !== undefined && !values.lives) refuse('--against is only for `days --lives`.');

const report = values.report === undefined ? null : resolve(values.report);

/** A version of this program needs these stories. Those that change the release depend on another series too. */
const required = release === RECOMMENDED_RELEASE ? stories().filter(name => !CHANGE_THE_RELEASE.has(name)) : [];

/** Says which stories this run is about, and why some do not run. */
async function writeAbout(leftOut: Iterable<string>, why: string): Promise<void> {
  if (report === null || playsDays) return;
  await mkdir(report, { recursive: true });
  await writeFile(
    join(report, 'about.json'),
    JSON.stringify({ release, stories: stories(), required, leftOut: [...leftOut], why }),
  );
}

/** StarRocks announces a release before its images are there. The nightly run goes on without, unless people get it by default. */
const isAwaited = (one: string): boolean =>
  report !== null && source === null && one !== RECOMMENDED_RELEASE && !isPublished(one);

await writeAbout([], '');
if (isAwaited(release)) {
  await writeAbout(stories(), `no image of ${release} yet`);
  process.stdout.write(`::warning::The images of ${release} are not published yet, so no story has run.\n`);
  process.exit(0);
}
const next = values.next && !isAwaited(values.next) ? values.next : null;
if (next === null)
  await writeAbout(CHANGE_THE_RELEASE, values.next ? `no image of ${values.next} yet` : 'no next release');

function chosenStories(): readonly string[] {
  const unknown = positionals.find(name => !stories().includes(name));
  if (unknown !== undefined) refuse(`No story is called ${unknown}. There are: ${stories().join(', ')}.`);
  const wanted = positionals.length > 0 ? positionals : stories();
  const leftOut = next === null ? wanted.filter(name => CHANGE_THE_RELEASE.has(name)) : [];
  if (leftOut.length > 0) {
    const why = `These stories need a second release in --next: ${leftOut.join(', ')}.`;
    if (positionals.length > 0) refuse(why);
    process.stdout.write(`${why} They are left out.\n`);
  }
  return wanted.filter(name => !leftOut.includes(name));
}

if (values.record && seriesOf(release) !== seriesOf(RECORDED_RELEASE))
  refuse(
    `The recorded answers are those of ${seriesOf(RECORDED_RELEASE)}, so --record needs a release of that series.`,
  );
const shard = values.shard === undefined ? [] : [`--shard=${values.shard}`];

async function wantedDays(): Promise<WantedDays> {
  const [seed, runs] = [Number(values.seed ?? Date.now() % 2 ** 31), Number(values.runs ?? 1)];
  if (!Number.isSafeInteger(seed) || !Number.isSafeInteger(runs) || runs < 1)
    refuse('--seed and --runs take whole numbers.');
  const day = values.day === undefined ? null : dayFrom(values.day);
  const folder = report ?? (await mkdtemp(join(tmpdir(), 'starrocks-ha-days-')));
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, SUMMARY_FILE), 'No day was played.\n');
  const count = values.lives ? `Lives 1 to ${runs}` : plural(runs, 'day');
  const what = values.day === undefined ? `${count} from seed ${seed}` : 'A replay';
  process.stdout.write(`${what}. Stories and logs go to ${folder}.\n`);
  return { seed, runs, day, folder, ...(values.lives && { livesAgainst: values.against ?? [] }) };
}

function dayFrom(nameOrJson: string): string {
  const day = nameOrJson.startsWith('{') ? nameOrJson : namedDays().get(nameOrJson);
  return day ?? refuse(`No day is called ${nameOrJson}. There are: ${[...namedDays().keys()].join(', ')}.`);
}

const days = playsDays ? await wantedDays() : null;
const daysFile = values.ordinary || values.lives ? ORDINARY_DAYS_FILE : DAYS_FILE;
const script =
  values.bench === undefined
    ? ['test:lab', '--', ...(days === null ? [...shard, ...chosenStories().map(fileOf)] : [daysFile])]
    : ['bench', '--', ...values.bench];
const lab = await labAvailable();
if (!lab.ok) refuse(`No lab can run here: ${lab.why}.`);

const run: RealRun = { folder: await mkdtemp(join(labRoot, 'images-')), release, next, record: values.record };
// These end vitest too, and this process then removes the images.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
try {
  for (const one of values['stand-in'] ? [] : next === null ? [release] : [release, next])
    for (const kind of KINDS) await unpack({ kind, release: one, source }, run.folder);
  spawnSync('df', ['-h', run.folder], { stdio: 'inherit' });
  const { status } = spawnSync('npm', ['run', '--silent', ...script], {
    stdio: 'inherit',
    // One cluster at a time.
    env: {
      ...process.env,
      ...(report !== null && { TEST_REPORT: join(report, 'tested.json') }),
      ...(values['one-machine'] && { EPILOGUE_MACHINES: '1' }),
      TEST_WORKERS: '1',
      ...(!values['stand-in'] && { [REAL_RUN_VARIABLE]: JSON.stringify(run) }),
      ...(days !== null && { [DAYS_VARIABLE]: JSON.stringify(days) }),
    },
  });
  process.exitCode = status ?? 1;
  if (days !== null) process.stdout.write(await readFile(join(days.folder, SUMMARY_FILE), 'utf8'));
} finally {
  await rm(run.folder, { recursive: true });
}
