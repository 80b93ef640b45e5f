/**
 * `npm run test:real -- --release 4.1.8 [--next 4.2.0] [--images FOLDER] [--shard 1/3] [--record] [STORY …]`: the stories of the
 * lab on real StarRocks. With `--bench NAME`, which may be repeated, it runs these benchmarks instead. test/README.md has the
 * details.
 */
import { spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { RECOMMENDED_RELEASE, seriesOf } from '#compiler/releases/release-table.ts';
import { RECORDED_RELEASE } from '../contract/record.ts';
import { labAvailable, labRoot } from '../lab/available.ts';
import { REAL_RUN_VARIABLE, type RealRun } from '../lab/real-images.ts';
import { KINDS } from '../lab/starrocks-images.ts';
import { CHANGE_THE_RELEASE, fileOf, stories } from './stories.ts';
import { unpack } from './unpack.ts';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  options: {
    release: text,
    next: text,
    images: text,
    shard: text,
    bench: { ...text, multiple: true },
    record: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const release = values.release ?? RECOMMENDED_RELEASE;
const next = values.next || null;
const source = values.images === undefined ? null : resolve(values.images);

function refuse(why: string): never {
  process.stderr.write(`${why}\n`);
  process.exit(1);
}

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
const script =
  values.bench === undefined
    ? ['test:lab', '--', ...shard, ...chosenStories().map(fileOf)]
    : ['bench', '--', ...values.bench];
const lab = await labAvailable();
if (!lab.ok) refuse(`No lab can run here: ${lab.why}.`);

const run: RealRun = { folder: await mkdtemp(join(labRoot, 'images-')), release, next, record: values.record };
// These end vitest too, and this process then removes the images.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
try {
  for (const one of next === null ? [release] : [release, next])
    for (const kind of KINDS) await unpack({ kind, release: one, source }, run.folder);
  const { status } = spawnSync('npm', ['run', '--silent', ...script], {
    stdio: 'inherit',
    // One cluster at a time.
    env: { ...process.env, LAB: 'required', TEST_WORKERS: '1', [REAL_RUN_VARIABLE]: JSON.stringify(run) },
  });
  process.exitCode = status ?? 1;
} finally {
  await rm(run.folder, { recursive: true });
}
