/** The jobs that write into tables by themselves. "Load" means any of them. */
import { type KnownOrUnknown, knownValue, mapKnown } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import type { PlannerIntent } from '../../../base/verbs.ts';
import type { ClusterStatusRows } from '../nodes/status-rows.ts';

export const LOAD_KINDS = ['routine load', 'pipe', 'materialized view'] as const;

export type LoadKind = (typeof LOAD_KINDS)[number];

export interface LoadIdentity {
  readonly kind: LoadKind;
  /** A job that is created again under its name gets another id. */
  readonly id: string;
  /** `database.job` */
  readonly name: string;
}

export interface LoadJob extends LoadIdentity {
  /**
   * - `starting`: StarRocks has yet to schedule the job, and may pause it then.
   * - `outage`: the job is paused for lack of nodes, or of its source.
   * - `by-hand`: a statement has paused the job.
   * - `unknown-reason`: the job is paused, and only the memory of an earlier leader had the reason.
   * - `failed`: the job has halted for any other reason, such as bad data.
   * - `ended`: the job can never run again.
   */
  readonly state:
    | 'running'
    | 'starting'
    | 'outage'
    | 'by-hand'
    | 'unknown-reason'
    | 'failed'
    | 'ended';
  /** StarRocks' words for why it has halted; '' if there are none. */
  readonly reason: string;
  readonly resume_statement: string;
  /** Why this run's last PAUSE or RESUME of the job has failed. */
  readonly statement_error?: { readonly text: string; readonly is_permanent: boolean };
  /** Only for a routine load. */
  readonly source?: {
    readonly database: string;
    readonly table: string;
    readonly pause_statement: string;
    /** False for Pulsar, which keeps the job's position in the subscription. */
    readonly has_offsets: boolean;
    /** Its consumer group in Kafka; '' if StarRocks shows none. */
    readonly group: string;
    /** Its offsets or its backlog, as StarRocks prints them. */
    readonly progress: string;
    /** A task has found no new message since the job was last resumed. */
    readonly was_idle: boolean;
  };
}

export interface LoadFacts {
  /** The last listing of each kind that the run has asked for. */
  readonly jobs_by_kind: Readonly<Partial<Record<LoadKind, KnownOrUnknown<readonly LoadJob[]>>>>;
  /** The cluster had no leader when the run began, so every reason of a pause arose during the run. */
  readonly is_cold_start: boolean;
}

/** The part of `World` that this file reads. */
interface LoadWorld {
  readonly cluster: KnownOrUnknown<ClusterStatusRows>;
  readonly loads?: LoadFacts;
}

export const resumesLoads = (intent: PlannerIntent): boolean =>
  ['converge', 'restart', 'reboot', 'rejoin', 'start', 'drop', 'loads'].includes(intent);

export const isLoading = ({ state }: LoadJob): boolean =>
  state === 'running' || state === 'starting';

export const isSameLoad = (first: LoadIdentity, second: LoadIdentity): boolean =>
  first.kind === second.kind && first.id === second.id;

export const isLoadKindListed = ({ loads }: LoadWorld, kind: LoadKind): boolean =>
  loads?.jobs_by_kind[kind]?.known === true;

export const listedLoads = ({ loads }: LoadWorld): LoadJob[] =>
  LOAD_KINDS.flatMap(kind => {
    const listing = loads?.jobs_by_kind[kind];
    return listing?.known === true ? listing.value : [];
  });

/** A listing is a query, so it needs a leader and a BE. */
export const canListLoads = ({ cluster }: LoadWorld): boolean =>
  cluster.known &&
  cluster.value.leader !== null &&
  cluster.value.backends.some(({ alive }) => alive);

export const loadNames = (jobs: readonly LoadIdentity[], most = 5): string =>
  abbreviateList(
    jobs.map(({ name }) => name),
    most,
  );

/** Returns the world with these listings in place of the earlier ones. A run's first call notes whether it has a leader. */
export const withLoadListings = <W extends LoadWorld>(
  world: W,
  listings: LoadFacts['jobs_by_kind'],
): W => ({
  ...world,
  loads: {
    jobs_by_kind: { ...world.loads?.jobs_by_kind, ...listings },
    is_cold_start: world.loads?.is_cold_start ?? !world.cluster.known,
  },
});

/** Predicts that these routine loads reach this state, and that the first task of a running job succeeds. */
export function withLoadState<W extends LoadWorld>(
  world: W,
  jobs: readonly LoadIdentity[],
  state: 'running' | 'by-hand',
): W {
  const change = (job: LoadJob): LoadJob =>
    jobs.some(changed => isSameLoad(changed, job))
      ? {
          ...job,
          state,
          reason: '',
          ...(job.source && { source: { ...job.source, was_idle: true } }),
        }
      : job;
  const listing = world.loads?.jobs_by_kind['routine load'] ?? knownValue([]);
  return withLoadListings(world, {
    'routine load': mapKnown(listing, listedJobs => listedJobs.map(change)),
  });
}
