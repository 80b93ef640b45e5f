/** A healthy cluster, its workload and one ordinary change, as plain data. Times are seconds. */
import * as fc from 'fast-check';

export const SHAPES = [
  'three machines',
  'one machine',
  'two machines',
  'four BEs',
  'FEs apart',
  'an observer',
] as const;

const CHANGES = [
  'BE setting',
  'FE setting',
  'upgrade',
  'restart',
  'reboot',
  'new machine',
  'drain',
] as const;

/** Every cluster has `orders`, `events` and `totals`, with the default replicas. These tables need every BE. */
export const THIN_TABLES = {
  scratch: { replicas: 1, hasRows: true, needsAllReplicas: false },
  empty: { replicas: 1, hasRows: false, needsAllReplicas: false },
  staging: { replicas: 1, hasRows: true, needsAllReplicas: false },
  visits: { replicas: 2, hasRows: true, needsAllReplicas: false },
  ledger: { replicas: 3, hasRows: true, needsAllReplicas: true },
} as const;

export type ThinTable = keyof typeof THIN_TABLES;

export type JobKind =
  ('stream load' | 'insert' | 'routine load' | 'rebuild') | ('schema change' | 'backup' | 'query');

export interface Job {
  readonly kind: JobKind;
  /** If the cluster lacks it, a rebuild takes `totals`, and every other job `orders`. */
  readonly table: 'orders' | 'events' | 'totals' | ThinTable;
  /** When it first begins, counted from the start of the change. */
  readonly firstAt: number;
  readonly lasts: number;
  /** The time until it begins again; null if it runs once. */
  readonly pause: number | null;
  /** A load with two phases stays prepared for this long, while the next one is open already. */
  readonly prepared?: number;
}

export interface Day {
  readonly shape: (typeof SHAPES)[number];
  readonly change: (typeof CHANGES)[number];
  readonly thinTables: readonly ThinTable[];
  readonly jobs: readonly Job[];
  /** Of so many commits, one reaches a replica some seconds late; null if none does. */
  readonly lateEvery: number | null;
  /** `sparse` skips most polls of a long wait, which would take nine tenths of a day's time. */
  readonly polls: 'all' | 'sparse';
}

export const IDLE_DAY: Day = {
  shape: 'three machines',
  change: 'BE setting',
  thinTables: [],
  jobs: [],
  lateEvery: null,
  polls: 'all',
};

const THIN_NAMES = Object.keys(THIN_TABLES) as ThinTable[];

const between = (min: number, max: number) => fc.integer({ min, max });
const always = <const T>(value: T) => fc.constant(value);
/** Only the job that rebuilds `totals` or `staging` writes there. */
const anyTable = fc.constantFrom(
  'orders',
  'events',
  'events',
  'scratch',
  'empty',
  'visits',
  'ledger',
);

/** A job that repeats is somewhere in its round when the change starts. */
const underWay = (job: fc.Arbitrary<Omit<Job, 'firstAt'>>): fc.Arbitrary<Job> =>
  fc.tuple(job, between(0, 99)).map(([one, percent]) => ({
    ...one,
    firstAt: -Math.round(((one.lasts + (one.pause ?? 0)) * percent) / 100),
  }));

/** Flink opens its next transaction at each checkpoint, so two such jobs never pause together. */
const flink = underWay(
  fc.record({
    kind: always('stream load'),
    table: anyTable,
    lasts: fc.oneof(between(5, 60), between(60, 300), between(300, 600)),
    pause: always(0),
    prepared: fc.oneof(between(1, 10), between(1, 60)),
  }),
);

const batches = underWay(
  fc.record({
    kind: fc.constantFrom('stream load', 'insert'),
    table: anyTable,
    lasts: fc.oneof(between(1, 15), between(15, 600)),
    pause: between(0, 120),
  }),
);

const kafka = underWay(
  fc.record({
    kind: always('routine load'),
    table: anyTable,
    lasts: between(3, 15),
    pause: between(1, 10),
  }),
);

const dbt = underWay(
  fc.record({
    kind: always('rebuild'),
    table: fc.constantFrom('totals', 'staging'),
    lasts: between(2, 240),
    pause: between(1, 300),
  }),
);

const queries = underWay(
  fc.record({
    kind: always('query'),
    table: always('orders'),
    lasts: fc.oneof(between(5, 45), between(45, 900)),
    pause: between(0, 60),
  }),
);

const once = (kind: JobKind, lasts: fc.Arbitrary<number>): fc.Arbitrary<Job> =>
  fc.record({
    kind: always(kind),
    table: anyTable,
    firstAt: fc.oneof(between(-300, 300), between(0, 1500)),
    lasts,
    pause: always(null),
  });

const some = (job: fc.Arbitrary<Job>, maxLength: number) => fc.array(job, { maxLength });
const rarely = (job: fc.Arbitrary<Job>) => fc.oneof(always([]), some(job, 1));

const workloads: fc.Arbitrary<Job[]> = fc
  .tuple(
    some(flink, 2),
    some(batches, 1),
    some(kafka, 1),
    some(dbt, 1),
    some(queries, 1),
    some(once('backup', fc.oneof(between(30, 600), between(600, 3600))), 1),
    rarely(once('schema change', between(10, 600))),
    rarely(once('insert', between(600, 2400))),
  )
  .map(jobs => jobs.flat());

export const days: fc.Arbitrary<Day> = fc.record({
  shape: fc.constantFrom('three machines', 'three machines', ...SHAPES),
  change: fc.constantFrom('BE setting', ...CHANGES),
  thinTables: fc.oneof(always([]), fc.subarray(THIN_NAMES, { maxLength: 2 })),
  jobs: workloads,
  lateEvery: fc.option(between(5, 50), { freq: 2 }),
  polls: fc.oneof({ weight: 99, arbitrary: always('sparse') }, always('all')),
});
