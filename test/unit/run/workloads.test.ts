import { beforeAll, describe, expect, it } from 'vitest';
import { importGraph } from '../../check/import-graph.ts';
import { drawValues } from '../../draw.ts';
import { hasRelease } from '../../old-release.ts';
import { SEED } from '../../seed.ts';
import { type Day, days, IDLE_DAY, type Job } from '../../worlds/workloads/day.ts';
import { judgeDay } from '../../worlds/workloads/judge.ts';
import {
  type DayPlayer,
  loadDayPlayer,
  offencesOf,
  replayCommand,
} from '../../worlds/workloads/search.ts';
import type { Run, Trace, Work } from '../../worlds/workloads/trace.ts';

const day = (more: Partial<Day>): Day => ({ ...IDLE_DAY, polls: 'sparse', ...more });

const loader = (lasts: number, firstAt: number): Job => ({
  kind: 'stream load',
  table: 'orders',
  firstAt,
  lasts,
  pause: 0,
});

const FAULTS_OF_0_12: [string, string, Day][] = [
  ['two loaders overlap', 'starved', day({ jobs: [loader(270, -10), loader(270, -145)] })],
  [
    'an empty table has one replica',
    'needless-refusal',
    day({ change: 'upgrade', thinTables: ['empty'] }),
  ],
  ['a table with rows has one replica', 'broad-consent', day({ thinTables: ['scratch'] })],
];

const once = (kind: Job['kind'], firstAt: number, lasts: number): Job => ({
  ...loader(lasts, firstAt),
  kind,
  pause: null,
});

const HARD_DAYS: [string, Day][] = [
  [
    'a backup begins while a BE waits some seconds for a load',
    day({ jobs: [once('insert', -1, 10), once('backup', 5, 300)] }),
  ],
  [
    'a schema change begins shortly before a long load ends',
    day({ jobs: [once('insert', -130, 590), once('schema change', 450, 580)] }),
  ],
  [
    'a backup begins while the FE of a rebooting machine exits',
    day({ change: 'reboot', jobs: [once('backup', 8, 300)] }),
  ],
  [
    'such a backup outlasts the limit for jobs',
    day({ change: 'reboot', jobs: [once('backup', 8, 2100)] }),
  ],
];

let player: DayPlayer;
beforeAll(async () => {
  player = await loadDayPlayer();
});

it('beside random workloads, each ordinary change finishes and breaks no job', async () => {
  for (const one of await drawValues(days, SEED, 15))
    expect(await offencesOf(player, one), replayCommand(one)).toEqual([]);
});

it.each(FAULTS_OF_0_12)('a change finishes if %s', async (_name, _kind, hardDay) => {
  expect(await offencesOf(player, hardDay)).toEqual([]);
});

it.each(HARD_DAYS)('a change finishes and breaks no job if %s', async (_name, hardDay) => {
  expect(await offencesOf(player, hardDay)).toEqual([]);
});

it('a patch upgrade of six nodes beside steady INSERTs sends at most 125 statements for each', async () => {
  const inserts: Job = { kind: 'insert', table: 'orders', firstAt: -5, lasts: 0.1, pause: 0.2 };
  const { runs } = await player.playDay({ ...IDLE_DAY, change: 'upgrade', jobs: [inserts] });

  expect(runs.map(({ exitCode }) => exitCode)).toEqual([0]);
  expect(runs[0]?.statementCount).toBeLessThanOrEqual(6 * 125);
});

describe.skipIf(!hasRelease('0.12.0'))('on the code of 0.12.0, the judge objects', () => {
  let oldPlayer: DayPlayer;
  beforeAll(async () => {
    oldPlayer = await loadDayPlayer('0.12.0');
  });

  it.each(FAULTS_OF_0_12)('if %s', async (_name, kind, hardDay) => {
    expect((await offencesOf(oldPlayer, hardDay)).map(offence => offence.kind)).toContain(kind);
  });
});

describe('the judge of workloads', () => {
  const run: Run = {
    beganMs: 0,
    endedMs: 900_000,
    options: [],
    accepted: [],
    exitCode: 0,
    statementCount: 0,
    leavesDrain: false,
    complaint: '',
    firstWay: null,
    screen: '',
  };
  const kindsIn = (more: Partial<Trace>): string[] =>
    judgeDay({
      followers: 3,
      defaultReplicas: 3,
      tables: [],
      runs: [run],
      work: [],
      stopsMs: [50_000],
      leftToDo: [],
      ...more,
    }).map(({ kind }) => kind);
  const broken = (kind: Work['kind'], beganMs: number, role: 'BE' | 'leader'): Work => ({
    kind,
    label: 'job',
    table: 'orders',
    beganMs,
    dueMs: beganMs + 300_000,
    brokenBy: { role, node: 'node', atMs: 100_000 },
  });

  it.each<[string, Partial<Trace>, string[]]>([
    ['good news beside a BE that lacks the change', { leftToDo: ['a BE'] }, ['unfinished']],
    ['a failed gate', { runs: [{ ...run, exitCode: 1, complaint: 'E_GATE' }] }, ['failed']],
    ['a new load that a BE breaks', { work: [broken('insert', 99_500, 'BE')] }, ['broken-job']],
    ['a backup that a BE breaks', { work: [broken('backup', 95_000, 'BE')] }, ['broken-job']],
    [
      'an old load that the leader breaks',
      { work: [broken('insert', 9, 'leader')] },
      ['broken-job'],
    ],
    ["a load that began in the leader's turn", { work: [broken('insert', 60_000, 'leader')] }, []],
  ])('judges %s', (_name, trace, kinds) => {
    expect(kindsIn(trace)).toEqual(kinds);
  });

  it('imports nothing of the program', async () => {
    const graph = await importGraph(['test/worlds/workloads/judge.ts']);
    const foreign = [...graph.keys()].filter(file => !file.startsWith('test/worlds/workloads/'));
    expect(foreign).toEqual([]);
  });
});
