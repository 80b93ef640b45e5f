/** The jobs that write into tables by themselves, and the record of those that a run must leave running. */
import { parseJson } from '#compiler/contract/read-cluster-json.ts';

export const LOAD_KINDS = ['routine load', 'pipe', 'materialized view'] as const;

export type LoadKind = (typeof LOAD_KINDS)[number];

export interface LoadJob {
  readonly kind: LoadKind;
  /** A job that is created again under its name gets another id. */
  readonly id: string;
  /** `database.job` */
  readonly name: string;
  /**
   * - `starting`: StarRocks has yet to schedule it, and may pause it then.
   * - `outage`: it has halted for lack of nodes, or of its source.
   * - `forgotten`: it is paused, and the reason has gone with an earlier leader.
   * - `by-hand`: a statement has paused it.
   * - `failed`: it has halted for another reason, such as bad data, or for one that StarRocks does not tell.
   * - `ended`: it can never run again.
   */
  readonly state: 'running' | 'starting' | 'outage' | 'forgotten' | 'by-hand' | 'failed' | 'ended';
  /** StarRocks' words for why it has halted; '' if there are none. */
  readonly reason: string;
  readonly resume_statement: string;
  /** Only for a routine load. */
  readonly source?: {
    readonly database: string;
    readonly table: string;
    readonly pause_statement: string;
    /** Its consumer group in Kafka; '' for another source. */
    readonly group: string;
    /** Its offsets, as StarRocks prints them. */
    readonly progress: string;
    /** Its last task has found no new message. */
    readonly is_idle: boolean;
  };
}

export const isLoading = ({ state }: LoadJob): boolean => state === 'running' || state === 'starting';

/** A job that ran before a run disturbed it. */
export interface OwedLoad extends Pick<LoadJob, 'kind' | 'id' | 'name'> {
  /** Set if a backup pauses the job: its `progress` since then, or '' until the backup has seen it paused. */
  readonly paused_at?: string;
}

export const isSameLoad = (one: OwedLoad, other: OwedLoad): boolean => one.kind === other.kind && one.id === other.id;

/** A majority of the FE machines has the newest version in `state/fe/loads`. */
export interface LoadRecord {
  readonly format: 1;
  readonly cluster_id: string;
  /** Rises with each change, so that the copy on a machine that was away counts for nothing. */
  readonly revision: number;
  readonly jobs: readonly OwedLoad[];
  /** During a recovery: the tables, as `sales.orders`, that have writes which the metadata had missed. */
  readonly raised_tables: readonly string[];
}

/** @param texts the file of each machine; it may be broken, or left from an earlier cluster */
export function newestLoadRecord(texts: readonly string[], clusterId: string): LoadRecord {
  let newest: LoadRecord = { format: 1, cluster_id: clusterId, revision: 0, jobs: [], raised_tables: [] };
  for (const text of texts) {
    const found = parseJson(text) as LoadRecord | null | undefined;
    const isWhole = found?.format === 1 && Array.isArray(found.jobs) && Array.isArray(found.raised_tables);
    if (isWhole && found.cluster_id === clusterId && found.revision > newest.revision) newest = found;
  }
  return newest;
}

/** Returns one line of ASCII, so that no name can pass for another line of an observation. */
export const loadRecordText = (record: LoadRecord): string =>
  JSON.stringify(record).replace(/[^ -~]/g, one => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** Whether a run has halted this job, and neither a person nor bad data. */
export function isHaltedByRun({ state, source }: LoadJob, { paused_at }: OwedLoad): boolean {
  if (paused_at === undefined || state === 'outage') return state === 'outage' || state === 'forgotten';
  // If the job has loaded more since the backup paused it, somebody has resumed it, and this pause is another one.
  return (state === 'by-hand' || state === 'forgotten') && (paused_at === '' || paused_at === source?.progress);
}

/**
 * Returns the jobs that must run after the run: those that run now, and those that a run has halted. A failed pipe or
 * view stays among them, because an outage may be its cause.
 * @param jobs all jobs of the kinds in `owed`
 */
export const loadsToKeepRunning = (jobs: readonly LoadJob[], owed: readonly OwedLoad[]): OwedLoad[] =>
  jobs.flatMap(job => {
    const { kind, id, name, state } = job;
    if (isLoading(job)) return { kind, id, name };
    const mayBeOutage = kind !== 'routine load' && state === 'failed';
    return owed.filter(one => isSameLoad(one, job) && (mayBeOutage || isHaltedByRun(job, one)));
  });
