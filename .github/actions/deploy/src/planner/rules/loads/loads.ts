import { acceptedLoadNames } from '#compiler/health/load-check.ts';
import { allBackends, allFrontends, type ClusterView } from '../../world/cluster-view.ts';
import {
  canListLoads,
  isLoading,
  isLoadKindListed,
  isSameLoad,
  LOAD_KINDS,
  type LoadIdentity,
  type LoadJob,
  type LoadKind,
  listedLoads,
  loadNames,
  resumesLoads,
} from '../../world/loads/load-jobs.ts';
import {
  hasOutdatedOffsets,
  type LoadRecord,
  loadRecordOf,
  type RecordedLoad,
  whoHalted,
} from '../../world/loads/load-record.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { isProxyOrMonitoringService } from '../../world/nodes/placement.ts';
import { type Operation, serviceStoppedBy } from '../../world/operation.ts';
import { qualifiedTableName } from '../../world/replicas/replica-map.ts';
import {
  LOAD_ACTIONS,
  optionalWait,
  type PlannerDecision,
  type Step,
  type StepAction,
  stepTitle,
} from '../../world/step.ts';
import { machineStep } from '../step-builders.ts';
import { stopsWholeCluster } from '../stop-gates.ts';

/*
 * StarRocks pauses a routine load that lacks its nodes, mostly for good, and a new leader does not know why a job is
 * paused. So a run records the running loads before it stops a node. At its end, this run or the next one resumes the
 * jobs that a run has provably halted, and closes the record. verify/loads.ts names the jobs that still do not run.
 */

/** A BE that has just started may fail a first try. */
const MAX_TRIES = 3;

const FE_SERVICE = 'starrocks-fe';

/** StarRocks schedules jobs every 10 s, and a first task ends 25 s later. It tries to activate a view once a minute. */
export const WAIT_FOR_LOADS = optionalWait('the loads run again', 90);

/** Returns the work on loads that must come before `next`, which the other rules have decided; null if there is none. */
export function loadsRule(view: ClusterView, next: PlannerDecision): PlannerDecision | null {
  if (view.world.loads === undefined || view.rows === null) return null;

  const { intent, databasesToPause } = view.request;
  if (intent === 'recover') return pauseForRecovery(view, next);
  if (databasesToPause !== undefined) return pauseForBackup(view, databasesToPause);

  if (next.kind === 'wave' && next.steps.some(mayHaltLoads))
    return recordBeforeStop(view, next.steps);
  if (next.kind === 'done' && resumesLoads(intent)) return resumeAndCloseRecord(view);
  return null;
}

/** Returns the kinds that a run must list anew, and decide again, before it acts on this decision. */
export function loadKindsToList(view: ClusterView, decision: PlannerDecision): readonly LoadKind[] {
  const { world, request } = view;
  if (world.loads === undefined) return [];

  const isEndOfRun = decision.kind === 'done';
  if (isEndOfRun && request.intent === 'recover') return LOAD_KINDS;

  const steps = decision.kind === 'wave' ? decision.steps : [];
  const endangersLoads = steps.some(step => mayHaltLoads(step) || step.action === 'raise');
  if (endangersLoads) return routineLoadsAnd(kind => !isLoadKindListed(world, kind));

  const isAboutLoads =
    decision === WAIT_FOR_LOADS || steps.some(({ action }) => LOAD_ACTIONS.has(action));
  const mayResumeNext = isEndOfRun && resumesLoads(request.intent);
  if (!isAboutLoads && !mayResumeNext) return [];

  return routineLoadsAnd(kind => currentRecord(view).jobs.some(job => job.kind === kind));
}

const routineLoadsAnd = (isWanted: (kind: LoadKind) => boolean): LoadKind[] =>
  LOAD_KINDS.filter(kind => kind === 'routine load' || isWanted(kind));

export function mayHaltLoads({ action, operations }: Step): boolean {
  if (['drain', 'drop', 'forget', 'reboot', 'command'].includes(action)) return true;
  if (['found', 'join', 'add', 'start'].includes(action)) return false;

  return operations
    .map(serviceStoppedBy)
    .some(stopped => stopped !== null && !isProxyOrMonitoringService(stopped.service));
}

/** A run goes by what it has written, even if no machine took that: a full disk must not keep it from a repair. */
const currentRecord = ({ progress, world }: ClusterView): LoadRecord =>
  progress.load_record ?? loadRecordOf(world);

const entryOf = (
  { kind, id, name }: LoadIdentity,
  pause?: RecordedLoad['pause'],
): RecordedLoad => ({
  kind,
  id,
  name,
  ...(pause && { pause }),
});

/** A listed job that should run after the run. */
interface WatchedLoad {
  readonly job: LoadJob;
  readonly entry: RecordedLoad;
  readonly isRecorded: boolean;
}

const isColdStart = ({ world }: ClusterView): boolean => world.loads?.is_cold_start === true;

/** Returns the jobs that run, and the recorded jobs that a run may have halted. */
function watchedLoads(view: ClusterView): WatchedLoad[] {
  const recordedEntries = currentRecord(view).jobs;

  return listedLoads(view.world).flatMap(job => {
    const entry = recordedEntries.find(recorded => isSameLoad(recorded, job));
    const isRecorded = entry !== undefined;

    const isInOurOutage = job.state === 'outage' && (isRecorded || isColdStart(view));
    if (isLoading(job) || isInOurOutage) return { job, entry: entryOf(job), isRecorded };
    if (isRecorded && whoHalted(job, entry) !== 'others') return { job, entry, isRecorded };
    return [];
  });
}

/** Returns the entries of the record whose kind of load this run has not listed. */
const unlistedEntries = (view: ClusterView): RecordedLoad[] =>
  currentRecord(view).jobs.filter(({ kind }) => !isLoadKindListed(view.world, kind));

/** Records the watched jobs. If the steps end the leadership, also records the cause of each pause. */
function recordBeforeStop(view: ClusterView, steps: readonly Step[]): PlannerDecision | null {
  const operations = steps.flatMap(step => step.operations);
  const leaderStopIndex = operations.findIndex(operation => endsLeadership(view, operation));
  const stopsLeader = leaderStopIndex >= 0;

  const stopsOthersBeforeLeader =
    stopsLeader && operations.slice(0, leaderStopIndex).some(stopsOtherThanFrontend);
  const isShutdown = stopsWholeCluster(view.request) || stopsOthersBeforeLeader;
  const losesPauseReasons = isShutdown || stopsLeader;

  const listed = watchedLoads(view).map(({ job, entry }) => {
    const isInOutage = job.state === 'outage';
    const shouldBeLoading = job.kind === 'routine load' && (isLoading(job) || isInOutage);
    if (!shouldBeLoading) return entry;

    if (isShutdown) return entryOf(job, { cause: 'shutdown' });
    if (losesPauseReasons && isInOutage)
      return entryOf(job, { cause: 'outage', progress: job.source?.progress });
    return entry;
  });

  // Since an earlier run's shutdown, a person may have paused a job that this run cannot list.
  const hasOutdatedCause = ({ pause }: RecordedLoad) =>
    losesPauseReasons && pause?.cause === 'shutdown' && view.progress.has_stopped_node !== true;
  const unlisted = unlistedEntries(view).map(entry =>
    hasOutdatedCause(entry) ? entryOf(entry) : entry,
  );

  return recordJobs(view, [...listed, ...unlisted]);
}

function stopsOtherThanFrontend(operation: Operation): boolean {
  const stopped = serviceStoppedBy(operation);
  return stopped !== null && stopped.service !== FE_SERVICE;
}

function endsLeadership({ rows }: ClusterView, operation: Operation): boolean {
  if (operation.kind === 'sql')
    return ['transferLeader', 'replaceLeader'].includes(operation.statement.kind);
  return serviceStoppedBy(operation)?.service === FE_SERVICE && operation.host === rows?.leader;
}

/** Ends a run, one decision at a time: completes the record, resumes the jobs, waits for them, and closes the record. */
function resumeAndCloseRecord(view: ClusterView): PlannerDecision | null {
  const watched = watchedLoads(view).filter(
    ({ job, isRecorded }) => isRecorded || (isColdStart(view) && isPending(view, job)),
  );
  const unlisted = unlistedEntries(view);

  const isRecordComplete = watched.every(({ isRecorded }) => isRecorded);
  if (!isRecordComplete)
    return recordJobs(view, [...watched.map(({ entry }) => entry), ...unlisted]);

  const haltedJobs = watched
    .filter(({ job, entry }) => whoHalted(job, entry) === 'run' && !isAcceptedAsHalted(view, job))
    .map(({ job }) => job);
  const jobsToResume = haltedJobs.filter(job => mayTryStatement(view, job));
  if (jobsToResume.length > 0) {
    return loadWave('unpause', `an outage or a backup has paused ${loadNames(jobsToResume)}`, [
      { kind: 'sql', statement: { kind: 'resumeLoads', jobs: jobsToResume } },
    ]);
  }

  const isWorthWaiting = watched.some(({ job }) => mayRunSoon(view, job)) || unlisted.length > 0;
  if (isWorthWaiting && mayWaitForLoads(view)) return WAIT_FOR_LOADS;

  // A load may still halt for as long as a BE is down, so the run that starts this BE needs the record.
  const stillWatched = areAllBackendsUp(view)
    ? []
    : watched.filter(({ job }) => isLoading(job) || haltedJobs.includes(job));
  const idleJobs = watched.map(({ job }) => job).filter(job => !isLoading(job));
  const reason =
    idleJobs.length === 0
      ? 'no load is left to resume'
      : `a person must decide on ${loadNames(idleJobs)}`;
  return writeRecord(view, 'unwatch', reason, {
    jobs: [...stillWatched.map(({ entry }) => entry), ...unlisted],
  });
}

function areAllBackendsUp(view: ClusterView): boolean {
  if (view.rows === null || !view.rows.backends.every(isShownAlive)) return false;
  return !allBackends(view).some(node => node.row !== null && isDown(node));
}

/** Whether the run has yet to resume this job, or to wait for it. */
function isPending(view: ClusterView, job: LoadJob): boolean {
  if (job.state === 'outage') return mayTryStatement(view, job) && !isAcceptedAsHalted(view, job);
  return job.state === 'starting' && mayWaitForLoads(view);
}

function mayRunSoon({ progress }: ClusterView, { id, kind, state, source }: LoadJob): boolean {
  if (kind === 'materialized view')
    return state === 'failed' && Object.keys(progress.started_nodes).length > 0;

  // StarRocks shows a resumed job as running before its first task, which may pause it again.
  const awaitsFirstTask =
    source?.was_idle === false && progress.load_statements?.[id]?.progress === source.progress;
  return state === 'starting' || (state === 'running' && awaitsFirstTask);
}

const mayWaitForLoads = ({ world, progress }: ClusterView): boolean =>
  canListLoads(world) &&
  progress.abandoned_waits_and_tools?.includes(WAIT_FOR_LOADS.reason) !== true;

const triesOf = ({ progress }: ClusterView, { id }: LoadJob): number =>
  progress.load_statements?.[id]?.tries ?? 0;

/** Whether the run may send another statement that pauses or resumes the job. */
const mayTryStatement = (view: ClusterView, job: LoadJob): boolean =>
  triesOf(view, job) < MAX_TRIES && job.statement_error?.is_permanent !== true;

/** Whether `accept_warnings` of cluster.yaml names the job. */
const isAcceptedAsHalted = ({ desired }: ClusterView, { name }: LoadJob): boolean =>
  acceptedLoadNames(desired.accept_warnings ?? []).includes(name);

/** Records the intention, pauses the jobs, and records where they have paused. No run would resume an accepted job. */
function pauseForBackup(view: ClusterView, databases: readonly string[]): PlannerDecision | null {
  const chosenJobs = listedLoads(view.world).filter(
    job => databases.includes(job.source?.database ?? '') && !isAcceptedAsHalted(view, job),
  );
  const jobsToPause = chosenJobs.filter(job => isLoading(job) && mayTryStatement(view, job));

  const entries = watchedLoads(view).map(({ job, entry }) => {
    if (jobsToPause.includes(job)) return entryOf(job, { cause: 'backup' });

    const wasPausedByThisRun =
      job.state === 'by-hand' && triesOf(view, job) > 0 && job.statement_error === undefined;
    return wasPausedByThisRun
      ? entryOf(job, { cause: 'backup', progress: job.source?.progress })
      : entry;
  });
  const recordUpdate = recordJobs(view, [...entries, ...unlistedEntries(view)]);
  if (recordUpdate !== null) return recordUpdate;

  const isRecordOnDisk = loadRecordOf(view.world).revision === currentRecord(view).revision;
  return isRecordOnDisk ? pauseJobs(jobsToPause, 'the backup needs the exact offsets of') : null;
}

/**
 * A recovery resumes nothing, and empties the record, so that no later run does. A job with outdated offsets would load
 * its messages again as soon as the FE takes writes, and overwrite the right offsets in Kafka.
 */
function pauseForRecovery(view: ClusterView, next: PlannerDecision): PlannerDecision | null {
  if (next.kind === 'done')
    return writeRecord(view, 'unwatch', 'the recovery has ended', { raised_tables: [] });
  if (next.kind !== 'wave') return null;

  const jobs = listedLoads(view.world);
  const mayHaveOutdatedJob = (table: string) =>
    !isLoadKindListed(view.world, 'routine load') ||
    jobs.some(job => hasOutdatedOffsets(job, [table]));
  const newlyRaised = tablesRaisedBy(next.steps).filter(mayHaveOutdatedJob);
  const raised_tables = [...new Set([...currentRecord(view).raised_tables, ...newlyRaised])];

  const reason = 'their offsets may be older than their rows';
  const recordUpdate = writeRecord(view, 'watch', reason, { jobs: [], raised_tables });
  if (recordUpdate !== null) return recordUpdate;

  const outdatedJobs = jobs.filter(
    job => isLoading(job) && hasOutdatedOffsets(job, raised_tables) && mayTryStatement(view, job),
  );
  return pauseJobs(outdatedJobs, 'rows would load twice through');
}

/** Names the table of each partition whose version these steps raise. */
function tablesRaisedBy(steps: readonly Step[]): string[] {
  const operations = steps.flatMap(step => step.operations);
  const partitions = operations.flatMap(operation =>
    operation.kind === 'sql' && operation.statement.kind === 'raiseVersions'
      ? operation.statement.partitions
      : [],
  );
  return partitions.map(qualifiedTableName);
}

/** @param reason a clause that the names of the jobs complete */
function pauseJobs(jobs: readonly LoadJob[], reason: string): PlannerDecision | null {
  if (jobs.length === 0) return null;
  return loadWave('pause', `${reason} ${loadNames(jobs)}`, [
    { kind: 'sql', statement: { kind: 'pauseLoads', jobs } },
  ]);
}

const recordJobs = (view: ClusterView, jobs: readonly RecordedLoad[]): PlannerDecision | null =>
  writeRecord(view, 'watch', `${loadNames(jobs) || 'no load'} must run afterwards`, { jobs });

/** Returns a text by which two records compare, whatever their revisions and the order of their jobs. */
const contentOf = ({ jobs, raised_tables }: LoadRecord): string =>
  JSON.stringify([jobs.map(job => JSON.stringify(job)).sort(), raised_tables]);

/** Returns the step that changes the record on every FE machine that answers; null if the record would stay the same. */
function writeRecord(
  view: ClusterView,
  action: 'watch' | 'unwatch',
  reason: string,
  change: Partial<LoadRecord>,
): PlannerDecision | null {
  const oldRecord = currentRecord(view);
  const newRecord = { ...oldRecord, ...change, revision: oldRecord.revision + 1 };
  if (contentOf(newRecord) === contentOf(oldRecord)) return null;

  const operations = allFrontends(view).flatMap(({ host, machine, row }): Operation[] => {
    if (machine === null || row === null) return [];

    const owner = { cluster_id: row.cluster_id, fe_name: row.name };
    return [
      { kind: 'writeLoads', host: host.address, record: { ...newRecord, format: 2, ...owner } },
    ];
  });
  return operations.length === 0 ? null : loadWave(action, reason, operations);
}

function loadWave(
  action: StepAction,
  reason: string,
  operations: readonly Operation[],
): PlannerDecision {
  const step = machineStep(null, action, reason, operations);
  return { kind: 'wave', title: stepTitle(step), steps: [step], isBestEffort: true };
}
