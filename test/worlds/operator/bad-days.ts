/** Draws bad days. A day is plain data, and says nothing of how a cluster behaves. */

import * as fc from 'fast-check';
import { drawValues } from '../../draw.ts';
import { type Edit, type Recipe, recipe } from '../recipe.ts';

/** All that can happen to a cluster while nobody looks, each with how often it is drawn. None of it ends by itself. */
const FAULT_WEIGHTS = {
  'machine-dies': 3,
  'machine-dies-and-gets-maintenance': 1,
  /** The machines of all followers die, but for one FE: the lagging one, if there is one. */
  'majority-dies': 1,
  'machine-off': 1,
  /** SSH does not reach the machine. Its nodes work. */
  'machine-unreachable': 1,
  /** SSH reaches only one FE's machine, which is cut off from the leader. The other FEs keep their quorum. */
  'leader-cut-off': 1,
  'machine-reinstalled': 1,
  'node-stopped': 1,
  'all-stopped': 2,
  'container-removed': 1,
  'data-lost': 1,
  'disk-unmounted': 2,
  'old-snapshot': 1,
  'older-copy-below-mount': 1,
  'data-of-other-cluster': 1,
  'data-damaged': 1,
  'data-lost-under-running-be': 1,
  'no-room': 1,
  'wrong-clock': 1,
  'leader-moves': 1,
  /** Somebody drops an FE by SQL. Its process runs on. */
  'frontend-dropped': 1,
  /** An FE answers each login with an error. It still votes. */
  'frontend-refuses-sql': 1,
  decommissioned: 1,
  blacklisted: 1,
};

export type LastingFault = keyof typeof FAULT_WEIGHTS;

const MISTAKES = [
  /** Begins with `recover`, and calls all FE machines but one lost. */
  'needless-recovery',
  /** Takes machines that are only away for lost. */
  'gives-up-early',
  /** Names another machine than the advice does, in a command or in cluster.yaml. */
  'wrong-machine',
  'mistyped-address',
  'repeated-command',
] as const;

/** The operator's one mistake of a day. `at` chooses among the machines. */
export interface Mistake {
  readonly kind: (typeof MISTAKES)[number];
  readonly at: number;
}

/** A change that is interrupted, the faults that strike before anybody looks, and the mistake that follows. */
export interface BadDay
  extends Pick<
    Recipe,
    | 'hosts'
    | 'replication'
    | 'allow_outage'
    | 'password'
    | 'shared_data'
    | 'release'
    | 'fresh'
    | 'edits'
    | 'canary'
    | 'killed'
  > {
  /** A person has made the containers, without Docker's health check, and `adopt` has taken them over. */
  readonly adopted?: true;
  /** Docker has restarted each FE once, long ago. */
  readonly restarted?: true;
  /** Chooses an FE that misses the writes of this day, as long as the others can spare it. */
  readonly lagging?: number;
  /** The nodes of this kind crash with the new release or the new settings. It counts as one of the two faults. */
  readonly crashing: 'fe' | 'be' | null;
  readonly faults: readonly { readonly kind: LastingFault; readonly at: number }[];
  readonly mistake?: Mistake;
}

export const THREE_MACHINES: Recipe['hosts'] = [0, 0, 0].map(rack => ({
  fe: 'follower',
  be: 1,
  rack,
}));

/** Three machines on which nothing happens. */
export const CALM_DAY: BadDay = {
  hosts: THREE_MACHINES,
  replication: 3,
  allow_outage: false,
  password: false,
  shared_data: false,
  release: 4,
  fresh: false,
  edits: [],
  killed: null,
  crashing: null,
  faults: [],
};

const at = fc.nat({ max: 59 });
const oneIn = (days: number) => fc.nat({ max: days - 1 }).map(number => number === 0);

const fault = fc.record({
  kind: fc.constantFrom(
    ...Object.entries(FAULT_WEIGHTS).flatMap(([kind, weight]) =>
      Array<LastingFault>(weight).fill(kind as LastingFault),
    ),
  ),
  at,
});

/** Edits that no deploy may carry out. */
const recklessEdit = fc.constantFrom<Edit>(
  { kind: 'query-port-moved' },
  { kind: 'machines-replaced' },
);

const badDay: fc.Arbitrary<BadDay> = fc
  .record({
    recipe,
    isUsual: oneIn(2),
    isAdopted: oneIn(5),
    isRestarted: oneIn(2),
    isLagging: oneIn(2),
    /** The day that needs `recover`: the majority dies, the survivor lags, and one more fault follows. */
    isDisaster: oneIn(8),
    isReckless: oneIn(15),
    isMistaken: oneIn(2),
    recklessEdit,
    operations: fc.nat({ max: 60 }),
    crashing: fc.constantFrom(null, null, null, null, 'fe', 'be'),
    faults: fc.array(fault, { minLength: 2, maxLength: 2 }),
    faultCount: fc.constantFrom(2, 2, 2, 1, 1, 0),
    mistake: fc.constantFrom(...MISTAKES),
    /** One number for the lagging FE and for the mistake, so that a needless recovery keeps the worst metadata. */
    at,
  })
  .map(
    ({
      recipe: { before: _, after: __, live: ___, monitoring: ____, ...drawn },
      crashing,
      at,
      ...day
    }) => ({
      ...drawn,
      ...(day.isUsual && { hosts: [...THREE_MACHINES, ...drawn.hosts.slice(3)], replication: 3 }),
      ...(day.isReckless && { edits: [...drawn.edits.slice(1), day.recklessEdit] }),
      ...(day.isAdopted && { adopted: true }),
      ...(day.isRestarted && { restarted: true }),
      ...(day.isLagging && { lagging: at }),
      killed: drawn.killed ?? { operations: day.operations, torn: 0, reverted: false },
      crashing,
      faults: day.faults.slice(crashing === null ? 0 : 1, day.faultCount),
      ...(day.isDisaster && {
        lagging: at,
        crashing: null,
        faults: [{ kind: 'majority-dies' as const, at }, ...day.faults.slice(1)],
      }),
      ...(day.isMistaken && { mistake: { kind: day.mistake, at } }),
    }),
  );

/** The compiler accepts a canary of the next release beside 3.3.18, 3.4.10 and 3.5.5. */
const canaryDay = fc.record({
  release: fc.constantFrom(1, 2, 3),
  canary: fc.record({
    turn: fc.constantFrom('rests', 'starts', 'is-promoted', 'is-taken-back'),
    at: fc.array(at, { minLength: 1, maxLength: 2 }),
  }),
});

/** The same seed gives the same days. */
export const drawBadDays = (seed: number, count: number): Promise<BadDay[]> =>
  drawValues(badDay, seed, count);

/** The days of `drawBadDays`, of which one in `period` has a canary too. */
export async function drawDaysWithCanaries(
  seed: number,
  count: number,
  period: number,
): Promise<BadDay[]> {
  const canaries = await drawValues(canaryDay, ~seed, count);
  return (await drawBadDays(seed, count)).map((day, index) =>
    index % period === 0 ? { ...day, ...canaries[index] } : day,
  );
}
