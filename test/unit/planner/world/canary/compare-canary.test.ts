import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { NodeFigures, ProcessFigures } from '#deploy/planner/world/canary/canary-types.ts';
import { compareWithOthers } from '#deploy/planner/world/canary/compare-canary.ts';

const HOUR = 3600;
const of = (failed: number, total: number) => ({ failed, total });

const BUSY: ProcessFigures = {
  up_seconds: HOUR,
  queries: of(0, 1000),
  loads: of(0, 1000),
  compactions: of(0, 100),
  tablet_versions: 10,
  memory_percent: 10,
};

type Sketch = Partial<ProcessFigures> & { readonly crashes?: number; readonly unread?: true };

const node = ({ crashes = 0, unread, ...figures }: Sketch): NodeFigures => ({
  node: 'a node',
  crashes,
  process: unread ? unknownWithReason('no answer') : knownValue({ ...BUSY, ...figures }),
});

const verdictsOf = (canary: Sketch, others: readonly Sketch[]): string =>
  [
    ...new Set(compareWithOthers(node(canary), others.map(node), 3).map(({ verdict }) => verdict)),
  ].join();

const twice = (other: Sketch): Sketch[] => [other, other];
const IDLE = { queries: of(0, 20), loads: of(0, 5) };
const UNDECIDED = 'too-little-work';

describe('a canary', () => {
  it.each<[string, Sketch, Sketch[], string]>([
    ['is like the others', {}, twice({}), ''],
    ['is idle', IDLE, twice({}), UNDECIDED],
    [
      'has only done the chores of StarRocks for a week',
      { up_seconds: 168 * HOUR, queries: of(0, 20_000), loads: of(0, 10_000) },
      twice({}),
      UNDECIDED,
    ],
    ['has no other node of its kind', {}, [], UNDECIDED],
    ['cannot be read', { unread: true }, twice({}), 'unknown'],
    ['has only others that cannot be read', {}, twice({ unread: true }), 'unknown'],
    ['has one other that cannot be read', {}, [{}, { unread: true }], ''],

    ['has crashed once', { crashes: 1 }, twice({}), UNDECIDED],
    ['has crashed twice', { crashes: 2 }, twice({}), 'worse'],
    ['has lost its counters in a crash', { crashes: 2, ...IDLE }, twice({}), `worse,${UNDECIDED}`],
    ['is down after its crashes', { crashes: 5, unread: true }, twice({}), 'worse,unknown'],
    ['crashes as the only node of its kind', { crashes: 2 }, [], `worse,${UNDECIDED}`],
    ['crashes as another node does', { crashes: 4 }, [{}, { crashes: 4 }], ''],
    ['crashes a little more', { crashes: 4 }, [{}, { crashes: 2 }], UNDECIDED],

    ['fails a tenth of its queries', { queries: of(100, 1000) }, twice({}), 'worse'],
    ['fails a tenth of its loads', { loads: of(100, 1000) }, twice({}), 'worse'],
    ['fails a third of its compactions', { compactions: of(33, 100) }, twice({}), 'worse'],
    ['has had a short burst of failures', { loads: of(19, 200) }, twice({}), UNDECIDED],
    ['has had a burst long ago', { loads: of(500, 100_000) }, twice({}), ''],
    ['fails as all nodes do', { loads: of(120, 1000) }, twice({ loads: of(80, 1000) }), ''],
    [
      'fails thrice as often, in few cases',
      { loads: of(21, 1000) },
      twice({ loads: of(7, 1000) }),
      UNDECIDED,
    ],
    [
      'shares a broken tablet with two of nine others',
      { compactions: of(60, 100) },
      [...twice({ compactions: of(55, 100) }), ...Array(7).fill({})],
      '',
    ],
    [
      'shares a new trouble with two of nine older others',
      { compactions: of(60, 100) },
      [...twice({ compactions: of(55, 100_000) }), ...Array(7).fill({})],
      UNDECIDED,
    ],
    [
      'meets a trouble that is as new to the much older others',
      { loads: of(200, 1000) },
      twice({ loads: of(200, 1_000_000) }),
      UNDECIDED,
    ],
    [
      'has failed more often than the much older others ever have',
      { loads: of(900, 1000) },
      twice({ loads: of(200, 1_000_000) }),
      'worse',
    ],
    [
      'fails beside others that have only just restarted',
      { loads: of(200, 1000) },
      twice({ loads: of(0, 3) }),
      UNDECIDED,
    ],

    ['falls behind with compaction', { tablet_versions: 400 }, twice({}), 'worse'],
    [
      'compacts what it has missed during its start',
      { tablet_versions: 400, up_seconds: 120 },
      twice({}),
      UNDECIDED,
    ],
    ['is as far behind as another', { tablet_versions: 400 }, [{}, { tablet_versions: 300 }], ''],
    ['has more versions, but few', { tablet_versions: 90 }, twice({}), ''],
    ['leaks memory', { memory_percent: 60 }, twice({}), 'worse'],
    ['is as full as the others', { memory_percent: 70 }, twice({ memory_percent: 40 }), ''],
    ['takes more memory, but little', { memory_percent: 30 }, twice({}), ''],
  ])('that %s', (_, canary, others, verdicts) => {
    expect(verdictsOf(canary, others)).toBe(verdicts);
  });
});

describe('in 3,000 random clusters', () => {
  let draws = 0;
  const random = (): number =>
    createHash('md5').update(String(draws++)).digest().readUInt32BE() / 2 ** 32;
  const between = (least: number, most: number): number => least * (most / least) ** random();

  /** Draws the number of rare events with this mean. */
  function poisson(mean: number): number {
    if (mean > 50) {
      const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
      return Math.round(mean + normal * Math.sqrt(mean));
    }
    let count = 0;
    for (let product = random(); product > Math.exp(-mean); product *= random()) count += 1;
    return count;
  }

  /** Nodes get uneven shares of the work, and may have been running for far longer, in quieter times. */
  function isWorse(factor: number, work: number, failureRate: number): boolean {
    const during = (rate: number) => {
      const total = Math.round(work * between(0.8, 1.25));
      return of(Math.min(total, poisson(total * rate)), total);
    };
    const others = Array.from({ length: Math.floor(between(1, 12)) }, () => {
      const { failed, total } = during(failureRate);
      return { loads: of(failed, Math.round(total * between(1, 1000))) };
    });
    return verdictsOf({ loads: during(factor * failureRate) }, others).includes('worse');
  }

  const count = (isHit: () => boolean): number =>
    Array.from({ length: 3000 }, isHit).filter(Boolean).length;

  it('an equal canary is never worse', () => {
    expect(count(() => isWorse(1, between(50, 100_000), between(0.001, 0.5)))).toBe(0);
  });

  it('one that fails ten times as often in thousands of loads always is', () => {
    expect(count(() => isWorse(10, between(3000, 100_000), between(0.005, 0.05)))).toBe(3000);
  });
});

it('a canary with too little work needs the same number at each look', () => {
  const sentenceAfter = (minutes: number, ofClients: number) => {
    const figures = { up_seconds: 60 * minutes, queries: of(0, 20 * minutes + ofClients) };
    return compareWithOthers(node({ ...figures, loads: of(0, 0) }), [node({})], 3)[0]?.predicate;
  };

  expect([sentenceAfter(3, -59), sentenceAfter(30, 40), sentenceAfter(30, 100)]).toEqual([
    'has run about 0 of the 100 queries and loads of clients that a verdict needs',
    'has run about 40 of the 100 queries and loads of clients that a verdict needs',
    undefined,
  ]);
});
