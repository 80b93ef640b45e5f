import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type BeNode, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import {
  failedQueriesCommand,
  parseFailedQueries,
} from '#deploy/remote/machine/nodes/failed-queries.ts';
import { cluster, deployed } from '../../../planner/plan/worlds.ts';

const root = mkdtempSync(join(tmpdir(), 'failed-queries-'));
afterAll(() => rmSync(root, { recursive: true }));

// The container is eight hours ahead of UTC.
writeFileSync(
  join(root, 'docker'),
  '#!/bin/sh\n[ "$1 $2" = "exec starrocks-be" ] && shift 2 && TZ=CST-8 "$@"\n',
  { mode: 0o755 },
);
const env = { ...process.env, PATH: `${root}:${process.env['PATH']}` };

const STARTED = '2026-12-01T08:00:00.500Z';
const CANARY_START = Date.parse('2026-12-20T08:00:00Z');
const [BEFORE_START, NOW] = [new Date('2026-12-01T08:00:00.100Z'), new Date('2026-12-21T00:00Z')];

const failure = (
  query: string,
  { day = '20261220', time = '16:00:00', status = 'Runtime error' } = {},
): string =>
  `W${day} ${time}.123456 1402 pipeline_driver_executor.cpp:193] [Driver] Process error, query_id=${query}, instance_id=${query}-1, status=${status}: no: BE:10001\n`;

type Files = Readonly<Record<string, readonly [text: string, written: Date]>>;
const START_LINE = 'I20261201 08:00:01.1 1 daemon.cpp:366] version 4.1.8\n';
const INFO: Files = { 'be.INFO': [START_LINE, NOW] };

/** Runs the command on a log folder with these files. `be.WARNING` links to the last one, as it does on a real BE. */
function countIn(files: Files | null, started = STARTED): number | null {
  const folder = join(mkdtempSync(join(root, 'be-')), "it's a $(log)");
  if (files !== null) mkdirSync(folder);
  for (const [name, [text, written]] of Object.entries(files ?? {})) {
    writeFileSync(join(folder, name), text);
    utimesSync(join(folder, name), written, written);
  }
  const newest = Object.keys(files ?? {}).findLast(name => name.startsWith('be.WARNING.'));
  if (newest !== undefined) symlinkSync(newest, join(folder, 'be.WARNING'));

  const desired = cluster([{}, {}, {}]);
  const [backend] = readOnlyView(desired, deployed(desired)).backends;
  const node = {
    ...backend,
    service: { ...backend?.service, folders: [{ use: 'log', host: folder, container: '/log' }] },
    container: { ...backend?.container, started_at: started },
  } as BeNode;
  const command = failedQueriesCommand(node, CANARY_START);
  return parseFailedQueries(spawnSync('sh', ['-c', command], { encoding: 'utf8', env }).stdout);
}

it('counts each failed query once, in all files of the running process', () => {
  expect(
    countIn({
      ...INFO,
      'be.WARNING.log.1': [failure('of-the-last-process'), BEFORE_START],
      'be.WARNING.log.2': [failure('a') + failure('a') + failure('b'), NOW],
      'be.WARNING.log.3': [
        `${failure('b')}${failure('c')}W20261220 09:00:01.1 1 x.cpp:1] other\n`,
        NOW,
      ],
    }),
  ).toBe(3);
});

it("counts neither cancelled fragments nor the time before the canary's, in the container's zone", () => {
  const lines = [
    failure('cancelled', { status: 'Cancelled' }),
    failure('old', { day: '20261218' }),
    failure('just-before', { time: '15:59:59' }),
    failure('just-after'),
    failure('without-a-year', { day: '1220' }),
  ];
  expect(countIn({ ...INFO, 'be.WARNING.log.1': [lines.join(''), NOW] })).toBe(2);
});

it('leaves out what the last process has written into the same file', () => {
  const lines =
    failure('of-the-last-process', { time: '17:59:59' }) + failure('own', { time: '18:00:05' });
  expect(countIn({ ...INFO, 'be.WARNING.log.1': [lines, NOW] }, '2026-12-20T10:00:00.500Z')).toBe(
    1,
  );
});

it('finds 0 for a node without warnings', () => {
  expect(countIn(INFO)).toBe(0);
});

it("reads a node that has not flushed its log since the canary's start", () => {
  expect(countIn({ 'be.INFO': [START_LINE, new Date(CANARY_START - 20_000)] })).toBe(0);
});

it.each<[string, Files | null]>([
  ['no log folder', null],
  ['no log files', {}],
  ['only the files of an earlier process', { 'be.INFO': [START_LINE, new Date('2026-11-30')] }],
  ['a log of errors alone', { 'be.INFO': ['E20261220 09:00:01.1 1 x.cpp:1] other\n', NOW] }],
])('does not take %s for 0', (_, files) => {
  expect(countIn(files)).toBeNull();
});
