/** A week at a cluster with a restart window, as plain data. `at` chooses among the machines or the states of a run. */
import * as fc from 'fast-check';

export const WEEK_SHAPES = ['one machine', 'two machines', 'three machines'] as const;

export const EDITS = [
  'all BEs',
  'one BE',
  'all FEs',
  'keys',
  'upgrade',
  'revert',
  'freeze',
  'thaw',
] as const;

/** A run is cut off in the state with this number, if it has that many. */
export type Cut = { readonly by: 'cancel' | 'kill'; readonly at: number } | null;

export type WeekEvent =
  | { readonly kind: 'commit'; readonly edit: (typeof EDITS)[number]; readonly at: number }
  /** `host` is null for all machines. */
  | {
      readonly kind: 'deploy';
      readonly host: number | null;
      readonly when: 'noon' | 'urgent' | 'night';
      readonly cut: Cut;
    }
  /** For the BE of one machine, or for all nodes. */
  | { readonly kind: 'restart' | 'stop' | 'start'; readonly host: number | null; readonly cut: Cut }
  /** A person asks `status` at noon. The scheduled run starts so long after the window has opened. */
  | { readonly kind: 'night'; readonly lateMinutes: number; readonly cut: Cut }
  | { readonly kind: 'machine-dies' | 'machine-returns' | 'be-crashes'; readonly at: number };

export interface Week {
  readonly shape: (typeof WEEK_SHAPES)[number];
  readonly events: readonly WeekEvent[];
}

const at = fc.nat({ max: 2 });
const host = fc.option(at, { freq: 2 });

// Most runs have few states, and the first ones decide whether a change has begun.
const cutOff = fc.record({
  by: fc.constantFrom('cancel', 'kill'),
  at: fc.oneof(fc.nat({ max: 4 }), fc.nat({ max: 12 }), fc.nat({ max: 40 })),
});
const cut: fc.Arbitrary<Cut> = fc.oneof(fc.constant(null), cutOff);

const commit = fc.record({
  kind: fc.constant('commit'),
  edit: fc.constantFrom(...EDITS, 'keys', 'upgrade', 'upgrade', 'freeze', 'thaw'),
  at,
});

const DEPLOY_AT_NOON: WeekEvent = { kind: 'deploy', host: null, when: 'noon', cut: null };

const deploy = fc.record({
  kind: fc.constant('deploy'),
  host,
  when: fc.constantFrom('noon', 'urgent', 'night'),
  cut,
});

const single = (event: fc.Arbitrary<WeekEvent>): fc.Arbitrary<WeekEvent[]> =>
  event.map(only => [only]);

/** One event, or a commit with its deploy. */
export const happenings: fc.Arbitrary<readonly WeekEvent[]> = fc.oneof(
  { weight: 4, arbitrary: commit.map(event => [event, DEPLOY_AT_NOON]) },
  { weight: 3, arbitrary: fc.tuple(commit, deploy) },
  { weight: 1, arbitrary: single(commit) },
  { weight: 2, arbitrary: single(deploy) },
  {
    weight: 3,
    arbitrary: single(fc.record({ kind: fc.constantFrom('restart', 'stop', 'start'), host, cut })),
  },
  {
    weight: 6,
    arbitrary: single(
      fc.record({
        kind: fc.constant('night'),
        lateMinutes: fc.constantFrom(2, 2, 62, 100, 172, 270),
        cut,
      }),
    ),
  },
  {
    weight: 2,
    arbitrary: single(
      fc.record({ kind: fc.constantFrom('machine-dies', 'machine-returns', 'be-crashes'), at }),
    ),
  },
);
