/** `npm run test:real`: plays stories, days or benchmarks on real StarRocks. */

import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readFile, rm, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { plural } from '#compiler/base/message-text.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import {
  DAYS_FILE,
  DAYS_VARIABLE,
  namedDays,
  ORDINARY_DAYS_FILE,
  SUMMARY_FILE,
  type WantedDays,
} from '../days/wanted-days.ts';
import { labAvailable, labRoot } from '../lab/available.ts';
import { CAUSE_FILE, EVIDENCE_VARIABLE } from '../lab/evidence.ts';
import type { Variables } from '../lab/host.ts';
import { fetchKafka } from '../lab/kafka.ts';
import { REAL_RUN_VARIABLE, type RealRun } from '../lab/real-images.ts';
import { imageOf, KINDS } from '../lab/starrocks-images.ts';
import { runConfined } from './confined-run.ts';
import { playStories } from './play-stories.ts';
import { storiesOfShard } from './shards.ts';
import { CHANGE_THE_RELEASE, fileOf, stories, UNPROVEN } from './stories.ts';
import {
  previousPatchOf,
  resultLines,
  TRIAL_STORY,
  versionLines,
  whyDiskIsTooSmall,
} from './trial.ts';
import { type ImageOrigin, isPublished, unpack } from './unpack.ts';

const RESULTS_FILE = 'tested.json';

const USAGE = `npm run test:real -- trial [--object-storage]
  One short story on the official images, with a result for an issue.
npm run test:real -- [STORY …] [--shard 1/3] [--one-machine] [--record]
  The stories of the lab. With --bench NAME, that benchmark instead.
npm run test:real -- days [--ordinary | --lives] [--seed N] [--runs N]
  Random days. Also --day NAME, --against VERSION and --stand-in.

  --release 4.1.10  the release of the images
  --next 4.2.2      the release to which stories change
  --later RELEASE   a further one for there-and-back; it may be repeated
  --images FOLDER   take the images from there, and download none
  --report FOLDER   keep the results there, and the logs of failed stories

It needs Linux, root and Docker. See test/docs/real-starrocks.md.`;

const text = { type: 'string' } as const;
const OPTIONS = {
  help: { type: 'boolean', short: 'h' },
  'object-storage': { type: 'boolean', default: false },
  release: text,
  next: text,
  later: { ...text, multiple: true },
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
} as const;

function readArguments() {
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true });
  } catch (error) {
    refuse(`${(error as Error).message}\n\n${USAGE}`);
  }
}

const { values, positionals } = readArguments();
if (values.help === true) {
  process.stdout.write(`${USAGE}\n`);
  process.exit(0);
}
const isTrial = positionals.join() === 'trial';
if (values['object-storage'] && !isTrial) refuse('--object-storage is only for `trial`.');
const trialStory = values['object-storage'] ? 'object-storage' : TRIAL_STORY;
if (isTrial && CHANGE_THE_RELEASE.has(trialStory) && values.release === undefined) {
  values.next ??= RECOMMENDED_RELEASE;
  values.release = previousPatchOf(values.next);
}
const release = values.release ?? RECOMMENDED_RELEASE;
const source = values.images === undefined ? null : resolve(values.images);

function refuse(why: string): never {
  process.stderr.write(`${why}\n`);
  process.exit(1);
}

const playsDays = positionals.join() === 'days';
if (
  !playsDays &&
  (values.seed ??
    values.runs ??
    values.day ??
    (values['stand-in'] || values.ordinary || values.lives)) !== false
)
  refuse('--seed, --runs, --day, --ordinary, --lives and --stand-in are only for `days`.');
if (values.later !== undefined && positionals.join() !== 'there-and-back')
  refuse('--later is only for `there-and-back`.');
if (values.against !== undefined && !values.lives) refuse('--against is only for `days --lives`.');

const report = values.report === undefined ? null : resolve(values.report);

/** A version of this program needs these stories. Those that change the release depend on another series too. */
const required =
  release === RECOMMENDED_RELEASE
    ? stories().filter(name => !CHANGE_THE_RELEASE.has(name) && !UNPROVEN.includes(name))
    : [];

/** Says which stories this run is about, and why some do not run. */
async function writeAbout(leftOut: Iterable<string>, why: string): Promise<void> {
  if (report === null || playsDays) return;
  await mkdir(report, { recursive: true });
  await writeFile(
    join(report, 'about.json'),
    JSON.stringify({
      release,
      stories: stories(),
      required,
      unproven: UNPROVEN,
      leftOut: [...leftOut],
      why,
    }),
  );
}

/** StarRocks announces a release before its images are there. The nightly run goes on without, unless people get it by default. */
const isAwaited = (one: string): boolean =>
  report !== null &&
  source === null &&
  one !== RECOMMENDED_RELEASE &&
  !KINDS.every(kind => isPublished(imageOf(kind, one)));

await writeAbout([], '');
if (isAwaited(release)) {
  await writeAbout(stories(), `no image of ${release} yet`);
  process.stdout.write(
    `::warning::The images of ${release} are not published yet, so no story has run.\n`,
  );
  process.exit(0);
}
const next = values.next && !isAwaited(values.next) ? values.next : null;
if (next === null)
  await writeAbout(
    CHANGE_THE_RELEASE,
    values.next ? `no image of ${values.next} yet` : 'no next release',
  );

function chosenStories(): readonly string[] {
  const named = isTrial ? [trialStory] : positionals;
  const unknown = named.find(name => !stories().includes(name));
  if (unknown !== undefined)
    refuse(`No story is called ${unknown}. There are: ${stories().join(', ')}.`);
  const wanted = named.length > 0 ? named : stories();
  const leftOut = next === null ? wanted.filter(name => CHANGE_THE_RELEASE.has(name)) : [];
  if (leftOut.length > 0) {
    const why = `These stories need a second release in --next: ${leftOut.join(', ')}.`;
    if (named.length > 0) refuse(why);
    process.stdout.write(`${why} They are left out.\n`);
  }
  // The jobs of a night may disagree on whether the next release is published, and must still divide the stories alike.
  const own =
    storiesOfShard(wanted, values.shard ?? '1/1') ??
    refuse('--shard takes a part of a whole, such as 2/3.');
  return own.filter(name => !leftOut.includes(name));
}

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
  return (
    day ??
    refuse(`No day is called ${nameOrJson}. There are: ${[...namedDays().keys()].join(', ')}.`)
  );
}

const days = playsDays ? await wantedDays() : null;
const chosen = playsDays || values.bench !== undefined ? [] : chosenStories();

if (!existsSync(labRoot))
  process.once('exit', () => {
    if (existsSync(labRoot) && readdirSync(labRoot).length === 0) rmdirSync(labRoot);
  });
const lab = await labAvailable();
if (!lab.ok) refuse(`No lab can run here: ${lab.why}.`);

const interruption = new AbortController();
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(name, () => interruption.abort(new Error('Interrupted.')));
const { signal } = interruption;

const run: RealRun = {
  folder: await mkdtemp(join(labRoot, 'images-')),
  releases: next === null ? [release] : [release, next, ...(values.later ?? [])],
  record: values.record,
};
const env: Variables = {
  // One cluster at a time.
  TEST_WORKERS: '1',
  EPILOGUE_MACHINES: values['one-machine'] ? '1' : (process.env['EPILOGUE_MACHINES'] ?? 'roles'),
  ...(isTrial && { EPILOGUE_STORIES: 'none' }),
  ...(!values['stand-in'] && { [REAL_RUN_VARIABLE]: JSON.stringify(run) }),
};

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Root would leave caches in the clone that its owner cannot change. */
const WITHOUT_CACHES = ['--no-cache', '--configLoader=runner'];
const npmRun = (script: string, words: readonly string[]): string[] => [
  'npm',
  'run',
  '--silent',
  script,
  '--',
  ...words,
];
const vitestOn = (file: string): string[] => npmRun('test:lab', [...WITHOUT_CACHES, file]);

async function checkRoomFor(images: number): Promise<void> {
  const why = whyDiskIsTooSmall(await statfs(labRoot), images);
  if (why !== null)
    throw new Error(
      `${labRoot} ${why}. Free some space, or name a folder on another disk in LAB_ROOT.`,
    );
}

/** Finds out before the downloads whether the trial can run here. */
async function checkThisComputer(): Promise<void> {
  await checkRoomFor(KINDS.length * run.releases.length);
  print('Booting one machine, to see whether a lab works here.');
  if (
    !(await runConfined(
      [process.execPath, 'compiler/run.mjs', 'test/real/boot-one.ts'],
      {},
      signal,
    ))
  )
    throw new Error(
      [
        'No machine of a lab boots here. Please paste this output into an issue.',
        ...versionLines(),
      ].join('\n'),
    );
}

async function unpackImages(): Promise<ImageOrigin[]> {
  const images: ImageOrigin[] = [];
  for (const one of values['stand-in'] ? [] : run.releases)
    for (const kind of KINDS) {
      signal.throwIfAborted();
      const { bavail, bsize } = await statfs(run.folder);
      print(
        `Getting ${imageOf(kind, one)}. ${labRoot} has ${Math.floor((bavail * bsize) / 2 ** 30)} GiB free.`,
      );
      images.push(await unpack({ kind, release: one, source }, run.folder));
    }
  return images;
}

async function playDays(wanted: WantedDays): Promise<boolean> {
  const file = values.ordinary || values.lives ? ORDINARY_DAYS_FILE : DAYS_FILE;
  const own = {
    [DAYS_VARIABLE]: JSON.stringify(wanted),
    TEST_REPORT: join(wanted.folder, RESULTS_FILE),
  };
  const succeeded = await runConfined(vitestOn(file), { ...env, ...own }, signal);
  process.stdout.write(await readFile(join(wanted.folder, SUMMARY_FILE), 'utf8'));
  return succeeded;
}

/** The evidence of the last failed story, for the text of an issue. */
let cause = '';

async function runStory(file: string, ownReport: string, ending: AbortSignal): Promise<boolean> {
  const needsKafka = ['kafka', 'working-day'].map(fileOf).includes(file);
  const kafka = needsKafka ? await fetchKafka(join(run.folder, 'kafka'), ending) : {};
  const evidence = await mkdtemp(
    join(report ?? tmpdir(), `starrocks-ha-${basename(file, '.lab.test.ts')}-`),
  );
  // Root has made the folder, and an ordinary user reads or uploads it.
  await chmod(evidence, 0o755);
  const hasPassed = await runConfined(
    vitestOn(file),
    { ...env, ...kafka, TEST_REPORT: ownReport, [EVIDENCE_VARIABLE]: evidence },
    ending,
  );

  if (hasPassed || readdirSync(evidence).length === 0) await rm(evidence, { recursive: true });
  else print(`The nodes' masked logs and the diagnosis are in ${evidence}.`);
  cause = await readFile(join(evidence, CAUSE_FILE), 'utf8').catch(() => '');
  return hasPassed;
}

/** Returns whether all has passed. */
async function play(): Promise<boolean> {
  if (isTrial) await checkThisComputer();
  const images = await unpackImages();
  if (isTrial) await checkRoomFor(0);
  if (values.bench !== undefined) return runConfined(npmRun('bench', values.bench), env, signal);
  if (days !== null) return playDays(days);
  const resultsFile = join(report ?? run.folder, RESULTS_FILE);
  const results = await playStories(chosen, { run: runStory, resultsFile, signal, print });
  const passed = results.filter(({ complaints }) => complaints.length === 0).length;
  if (isTrial) {
    const lines = [
      ...versionLines(),
      ...results.flatMap(result => resultLines(images, result)),
      ...(cause === '' ? [] : [cause]),
    ];
    print(
      ['', 'Please paste these lines into an issue:', '', '```text', ...lines, '```'].join('\n'),
    );
  } else print(`Stories that passed: ${passed} of ${chosen.length}.`);
  return passed === chosen.length;
}

try {
  process.exitCode = (await play()) ? 0 : 1;
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
} finally {
  await rm(run.folder, { recursive: true });
}
