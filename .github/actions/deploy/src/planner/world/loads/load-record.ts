/** The record of the loads that ran before a run stopped nodes. Each FE machine has a copy in `state/fe/loads`. */

import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { jobsOfLoadRecord } from '../../../stored/machine-records.ts';
import type { FeState } from '../disks/node-data.ts';
import { memoize } from '../memoize.ts';
import { qualifiedTableName } from '../replicas/replica-map.ts';
import { reachedMachines, type World } from '../world.ts';
import {
  canListLoads,
  isLoadKindListed,
  LOAD_KINDS,
  type LoadIdentity,
  type LoadJob,
  listedLoads,
  withLoadListings,
  withLoadState,
} from './load-jobs.ts';

/**
 * The evidence that a run has caused a pause, for the time when StarRocks no longer shows that.
 * - `shutdown`: a run has stopped BEs and then the leader, and could not list the job in between.
 * - `outage`: a run has seen the job paused by an outage at this `progress`, and then stopped the leader.
 * - `backup`: a backup has paused the job at this `progress`, which is absent until the backup has seen the pause.
 */
interface PauseEvidence {
  readonly cause: 'shutdown' | 'outage' | 'backup';
  readonly progress?: string | undefined;
}

export interface RecordedLoad extends LoadIdentity {
  readonly pause?: PauseEvidence;
}

export interface LoadRecord {
  /** Rises with each change, so that the copy on a machine that was away counts for nothing. */
  readonly revision: number;
  readonly jobs: readonly RecordedLoad[];
  /** During a recovery: the tables, as `sales.orders`, that have writes which the metadata had missed. */
  readonly raised_tables: readonly string[];
}

export interface StoredLoadRecord extends LoadRecord {
  readonly format: 1 | 2;
  readonly cluster_id: string;
  /** The name that the machine's FE had in SHOW FRONTENDS. Format 1 lacks it. */
  readonly fe_name?: string | undefined;
}

/** Returns one line of ASCII, so that no name can pass for another line of an observation. */
export const loadRecordText = (record: StoredLoadRecord): string =>
  JSON.stringify(record).replace(
    /[^ -~]/g,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

const parseCopy = memoize(({ load_record = '' }: FeState): StoredLoadRecord[] => {
  const record = parseJson(load_record) as StoredLoadRecord | null | undefined;
  if (record?.format !== 1 && record?.format !== 2) return [];

  const hasJobs =
    Array.isArray(record.jobs) && record.jobs.every(job => LOAD_KINDS.includes(job?.kind));
  return hasJobs && Array.isArray(record.raised_tables) && Number.isInteger(record.revision)
    ? [record]
    : [];
});

/**
 * Returns the newest record of this cluster. A copy counts only while its FE is a member under the same name: a machine
 * that returns after a recovery may have the highest revision, and jobs that must not be resumed any more.
 */
export function loadRecordOf({
  hosts,
  cluster,
  loads,
}: Pick<World, 'hosts' | 'cluster' | 'loads'>): LoadRecord {
  const copies = [...reachedMachines(hosts).values()].flatMap(({ fe }) => {
    const belongsToMember = ({ cluster_id, fe_name = fe.node_name }: StoredLoadRecord): boolean =>
      cluster.known
        ? cluster.value.frontends.some(
            row => row.cluster_id === cluster_id && row.name === (fe_name ?? row.name),
          )
        : fe.cluster_id === cluster_id;
    return fe.state.load_record === undefined ? [] : parseCopy(fe.state).filter(belongsToMember);
  });

  const [newest] = copies.toSorted((a, b) => b.format - a.format || b.revision - a.revision);
  if (newest === undefined) return { revision: 0, jobs: [], raised_tables: [] };

  const jobs = jobsOfLoadRecord(newest, { isColdStart: loads?.is_cold_start === true });
  return { revision: newest.revision, jobs, raised_tables: newest.raised_tables };
}

/**
 * Says who has halted a recorded job that does not run. `others` means a person, or bad data in a routine load: neither
 * concerns a run. A run resumes a job only after `run`.
 */
export function whoHalted(
  { kind, state, source }: LoadJob,
  { pause }: RecordedLoad,
): 'run' | 'others' | 'unknown' {
  // If the job has loaded more since, somebody has resumed it, and this pause is another one.
  const isSamePause = pause?.progress !== undefined && pause.progress === source?.progress;

  switch (state) {
    case 'outage':
      return 'run';
    case 'unknown-reason':
      return isSamePause || pause?.cause === 'shutdown' ? 'run' : 'unknown';
    case 'by-hand':
      if (pause?.cause !== 'backup') return 'others';
      if (isSamePause) return 'run';
      return pause.progress === undefined ? 'unknown' : 'others';
    case 'failed':
      return kind === 'routine load' ? 'others' : 'unknown';
    default:
      return 'others';
  }
}

/** Whether the job would load rows twice, because a recovery has found writes that its offsets do not include. */
export const hasOutdatedOffsets = (
  { source, state }: LoadJob,
  raisedTables: readonly string[],
): boolean =>
  state !== 'ended' &&
  source?.has_offsets === true &&
  raisedTables.includes(qualifiedTableName(source));

/** Predicts the end of a wait: StarRocks schedules the jobs, and an outage has paused the routine loads that nobody could list. */
export function withLoadsAfterWait(world: World): World {
  if (world.loads === undefined || !canListLoads(world)) return world;

  const { jobs } = loadRecordOf(world);
  const expectedJob = ({ kind, id, name }: RecordedLoad): LoadJob => {
    const state = kind === 'routine load' ? 'outage' : 'running';
    return { kind, id, name, state, reason: '', resume_statement: '' };
  };

  const unlistedKinds = LOAD_KINDS.filter(
    kind => !isLoadKindListed(world, kind) && jobs.some(job => job.kind === kind),
  );
  const listings = unlistedKinds.map(kind => [
    kind,
    knownValue(jobs.filter(job => job.kind === kind).map(expectedJob)),
  ]);

  const listed = withLoadListings(world, Object.fromEntries(listings));
  const starting = listedLoads(world).filter(({ state }) => state === 'starting');
  return starting.length === 0 ? listed : withLoadState(listed, starting, 'running');
}
