import * as fc from 'fast-check';

/** Releases of the generated clusters. StarRocks allows most changes between neighbours. */
export const RELEASES = ['3.2.11', '3.3.18', '3.4.10', '3.5.5', '3.5.6', '4.0.4'] as const;

export interface HostRecipe {
  readonly fe: 'follower' | 'observer' | null;
  readonly be: number;
  /** 0: no label. */
  readonly rack: number;
}

/** An edit of cluster.yaml by a person. `at` chooses among the possible places. */
export type Edit =
  | {
      readonly kind: 'conf';
      readonly of: 'fe' | 'be' | 'app' | 'program';
      readonly at: number;
      readonly everywhere: boolean;
    }
  | { readonly kind: 'host-added'; readonly host: HostRecipe }
  | { readonly kind: 'address-changed'; readonly at: number }
  | {
      readonly kind:
        | 'host-removed'
        | 'fe-added'
        | 'fe-removed'
        | 'be-added'
        | 'be-removed'
        | 'role-changed'
        | 'disk-added'
        | 'disk-removed'
        | 'data-moved'
        | 'metadata-moved'
        | 'master-moved'
        | 'maintenance'
        | 'be-port-moved';
      readonly at: number;
    }
  | { readonly kind: 'location'; readonly at: number; readonly rack: number }
  | { readonly kind: 'release'; readonly by: number }
  | { readonly kind: 'replication'; readonly to: number }
  | { readonly kind: 'fe-port-moved' }
  /** Only bad days draw these: the model of the other worlds cannot ask an FE at the wrong port, or a former machine. */
  | { readonly kind: 'query-port-moved' | 'machines-replaced' }
  /** Only ordinary days draw these. All FEs move to machines of their own, or a new machine replaces `master_host`. */
  | { readonly kind: 'frontends-moved' | 'master-replaced' };

/** Damage to the running cluster before anybody observes it. `at` chooses among the possible places. */
export interface Damage {
  readonly kind: (typeof DAMAGES)[number];
  readonly at: number;
}

export const DAMAGES = [
  'crash',
  'host-down',
  'leader-moves',
  'metadata-lost',
  'unreachable',
  'partial-metadata',
  'joins-just-now',
  'frontend-dropped',
  'frontend-added-again',
  'backend-dropped',
  'decommissioned',
  'switches-left-off',
  'unhealthy-tablets',
  'answer-lost',
  'power-cut',
  'storage-lost',
  'storage-replaced',
  'storage-lost-unnoticed',
  'container-removed',
  'row-late',
  'silent',
  'disks-vacant',
  'settings-declined',
  'compute-node-added',
  'volume-differs',
  'blacklisted',
  'reinstalled',
  'older-copy',
  'no-room',
  'far-behind',
  'wrong-clock',
] as const;

/**
 * A cluster, the edits of its cluster.yaml, and the state of its machines. It has only numbers, so that it shrinks
 * well.
 */
export interface Recipe {
  readonly hosts: readonly HostRecipe[];
  readonly replication: number;
  readonly allow_outage: boolean;
  readonly password: boolean;
  /** The data is on object storage, and each machine with BEs has a compute node instead. */
  readonly shared_data: boolean;
  /** Index into RELEASES. */
  readonly release: number;
  /** Nothing was ever deployed. */
  readonly fresh: boolean;
  readonly edits: readonly Edit[];
  /** Only bad days draw it: the BEs of one or two machines run the next release, and the edits come with this turn. */
  readonly canary?: {
    readonly turn: 'rests' | 'starts' | 'is-promoted' | 'is-taken-back';
    readonly at: readonly number[];
  };
  readonly before: readonly Damage[];
  /** A killed run: after how many operations, and in which of its half-done states; null if there is none. */
  readonly killed: {
    readonly operations: number;
    readonly torn: number;
    /** True if cluster.yaml then went back to its former text. */
    readonly reverted: boolean;
  } | null;
  readonly after: readonly Damage[];
  /** StarRocks takes the changes of conf files while it runs. */
  readonly live: boolean;
  /** Which machine watches the cluster before and after the edits, and whether its definition changes; null if none. */
  readonly monitoring: {
    readonly was: number;
    readonly now: number;
    readonly changes: boolean;
  } | null;
}

const at = fc.nat({ max: 11 });

const host: fc.Arbitrary<HostRecipe> = fc.record({
  fe: fc.constantFrom('follower' as const, 'follower' as const, null, 'observer' as const),
  be: fc.constantFrom(1, 0, 1, 1, 2, 3),
  rack: fc.constantFrom(0, 0, 1, 2, 3),
});

const moves = [
  ...([
    'host-removed',
    'fe-added',
    'fe-removed',
    'be-added',
    'be-removed',
    'role-changed',
    'disk-added',
  ] as const),
  ...(['disk-removed', 'master-moved', 'maintenance', 'be-port-moved'] as const),
  ...(['data-moved', 'metadata-moved'] as const),
];

const edit: fc.Arbitrary<Edit> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('conf' as const),
      of: fc.constantFrom('fe' as const, 'be' as const, 'app' as const, 'program' as const),
      at,
      everywhere: fc.boolean(),
    }),
  },
  { weight: 11, arbitrary: fc.record({ kind: fc.constantFrom(...moves), at }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('host-added' as const), host }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('address-changed' as const), at }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('location' as const), at, rack: fc.nat({ max: 3 }) }),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('release' as const),
      by: fc.constantFrom(1, -1, 1, -1, 2, -2),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('replication' as const),
      to: fc.integer({ min: 1, max: 5 }),
    }),
  },
  { weight: 1, arbitrary: fc.constant<Edit>({ kind: 'fe-port-moved' }) },
);

/** These matter only together with one kind of edit, so they are listed more often. */
const SELDOM = [
  'unhealthy-tablets',
  'unhealthy-tablets',
  'unhealthy-tablets',
  'disks-vacant',
] as const;

const damages = (...kinds: readonly Damage['kind'][]): fc.Arbitrary<Damage[]> =>
  fc.array(fc.record({ kind: fc.constantFrom(...kinds), at }), { maxLength: 2 });

export const recipe: fc.Arbitrary<Recipe> = fc.record({
  hosts: fc.array(host, { minLength: 1, maxLength: 7 }),
  replication: fc.constantFrom(3, 1, 2, 3, 5, 4, 3),
  allow_outage: fc.boolean(),
  password: fc.boolean(),
  shared_data: fc.integer({ min: 0, max: 7 }).map(number => number === 7),
  release: fc.nat({ max: RELEASES.length - 1 }),
  fresh: fc.integer({ min: 0, max: 19 }).map(number => number === 19),
  edits: fc.array(edit, { maxLength: 2 }),
  before: damages(...DAMAGES),
  killed: fc.option(
    fc.record({
      operations: fc.nat({ max: 40 }),
      torn: fc.nat({ max: 3 }),
      reverted: fc.boolean(),
    }),
    {
      freq: 2,
    },
  ),
  live: fc.boolean(),
  after: damages(...DAMAGES, ...SELDOM, ...SELDOM, ...SELDOM),
  monitoring: fc.option(fc.record({ was: at, now: at, changes: fc.boolean() }), { freq: 2 }),
});
