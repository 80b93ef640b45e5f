import * as fc from 'fast-check';
import type { HostSketch } from '../../unit/planner/plan/worlds.ts';
import { COMMANDS, type Command } from './screen.ts';

const ONLY_BE = { fe: null } as const;
const ONLY_FE = { be: 0 } as const;

export const SHAPES = {
  'three machines': [{}, {}, {}],
  'one machine': [{}],
  'two machines': [{}, ONLY_BE],
  'one FE, three BEs': [{}, ONLY_BE, ONLY_BE],
  'four BEs': [{}, {}, {}, ONLY_BE],
  'FEs apart': [ONLY_FE, ONLY_FE, ONLY_FE, ONLY_BE, ONLY_BE, ONLY_BE],
  'an observer': [{}, {}, {}, { fe: 'observer', be: 0 }],
  'two BEs on a machine': [{ be: 2 }, {}, {}],
  'five machines': [{}, {}, {}, {}, {}],
} as const satisfies Record<string, readonly HostSketch[]>;

export const FAULTS = [
  'be-crashes',
  'fe-crashes',
  'machine-dies',
  'node-restarts',
  'blacklisted',
  'blacklisted-on-one-fe',
  'replicas-lag',
] as const;

export const HIDINGS = [
  'ssh',
  'docker',
  'every-docker',
  'answer',
  'tablets',
  'blacklists',
] as const;

/** A cluster with its trouble. `at` chooses among the possible places, so that a scene shrinks well. */
export interface Scene {
  readonly shape: keyof typeof SHAPES;
  /**
   * `mixed` adds a table with one replica and a table with two. `special` adds a table with `write_quorum` ALL, a colocated
   * table, a table with daily partitions, and a materialized view.
   */
  readonly tables: 'alike' | 'mixed' | 'special';
  /** A change of cluster.yaml, and what has become of its deploy after `at` states of its operations. */
  readonly change: {
    readonly kind: 'upgrade' | 'setting';
    readonly run: 'not-begun' | 'killed' | 'cancelled' | 'alive';
    readonly at: number;
  } | null;
  readonly faults: readonly { readonly kind: (typeof FAULTS)[number]; readonly at: number }[];
  /** The time since the last event. After `none`, the leader has not heard of it yet. */
  readonly since: 'a minute' | 'none' | 'an hour';
  readonly hidden: readonly { readonly kind: (typeof HIDINGS)[number]; readonly at: number }[];
  readonly commands: readonly Command[];
}

export const QUIET_DAY: Scene = {
  shape: 'three machines',
  tables: 'alike',
  change: null,
  faults: [],
  since: 'a minute',
  hidden: [],
  commands: ['status'],
};

const placed = <Kind>(kinds: readonly Kind[], maxLength: number) =>
  fc.array(fc.record({ kind: fc.constantFrom(...kinds), at: fc.nat({ max: 11 }) }), { maxLength });

const LOOKS = COMMANDS.filter(command => command !== 'deploy');

/** A deploy takes as long as ten other commands, so it is rare. Two commands can also disagree. */
const someCommands: fc.Arbitrary<readonly Command[]> = fc.oneof(
  { weight: 12, arbitrary: fc.subarray(LOOKS, { minLength: 1, maxLength: 1 }) },
  {
    weight: 7,
    arbitrary: fc.subarray(
      LOOKS.filter(command => command !== 'history'),
      { minLength: 2, maxLength: 2 },
    ),
  },
  { weight: 1, arbitrary: fc.constant(['deploy'] as const) },
);

export const scenes = (commands: 'all' | 'some'): fc.Arbitrary<Scene> =>
  fc.record({
    shape: fc.constantFrom(
      'three machines',
      'three machines',
      ...(Object.keys(SHAPES) as Scene['shape'][]),
    ),
    tables: fc.constantFrom('alike', 'mixed', 'special'),
    change: fc.option(
      fc.record({
        kind: fc.constantFrom('upgrade', 'upgrade', 'setting'),
        run: fc.constantFrom('not-begun', 'killed', 'killed', 'killed', 'cancelled', 'alive'),
        at: fc.noBias(fc.nat({ max: 199 })),
      }),
      { freq: 2 },
    ),
    faults: placed([...FAULTS, 'be-crashes', 'machine-dies'], 3),
    since: fc.constantFrom('a minute', 'none', 'an hour'),
    hidden: fc.oneof(fc.constant([]), placed(HIDINGS, 2)),
    commands: commands === 'all' ? fc.constant(COMMANDS) : someCommands,
  });
