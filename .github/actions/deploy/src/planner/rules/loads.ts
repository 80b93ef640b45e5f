import { acceptedLoadNames } from '#compiler/health/load-check.ts';
import { allBackends, allFrontends, type ClusterView } from '../world/cluster-view.ts';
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
} from '../world/load-jobs.ts';
import {
  hasOutdatedOffsets,
  type LoadRecord,
  loadRecordOf,
  type RecordedLoad,
  whoHalted,
} from '../world/load-record.ts';
import { isShownAlive } from '../world/member-state.ts';
import { isDown } from '../world/node-state.ts';
import { type Operation, serviceStoppedBy } from '../world/operation.ts';
import { isProxyOrMonitoringService } from '../world/placement.ts';
import { qualifiedTableName } from '../world/replica-map.ts';
import { LOAD_ACTIONS, type PlannerDecision, type Step, type StepAction, stepTitle } from '../world/step.ts';
import { machineStep } from './step-builders.ts';
import { stopsWholeCluster } from './stop-gates.ts';

/*
 * StarRocks pauses a routine load that lacks its nodes, mostly for good, and a new leader does not know why a job is
 * paused. So a run records the running loads before it stops a node. At its end, this run or the next one resumes the
 * jobs that a run has provably halted, and closes the record. verify/loads.ts names the jobs that still do not run.
 */

/** A BE that has just started may fail a first try. */
const MAX_TRIES = 3;

/** StarRocks schedules jobs every 10 s, and a first task ends 25 s later. It tries to activate a view once a minute. */
export const WAIT_FOR_LOADS = {
  kind: 'wait',
  reason: 'the loads run again',
  hosts_to_observe: [],
  service: null,
  limit_seconds: 90,
  limit_key: null,
  optional: true,
} as const satisfies PlannerDecision;

/** Returns the work on loads that must come before `next`, which the other rules have decided; null if there is none. */
export function loadsRule(v: ClusterView, next: PlannerDecision): PlannerDecision | null {
  const { intent, databasesToPause } = v.request;
  if (v.world.loads === undefined || v.rows === null) return null;
  if (intent === 'recover') return pauseForRecovery(v, next);
  if (databasesToPause !== undefined) return pauseForBackup(v, databasesToPause);
  if (next.kind === 'wave') return next.steps.some(mayHaltLoads) ? recordBeforeStop(v, next.steps) : null;
  return next.kind === 'done' && resumesLoads(intent) ? resumeAndClose(v) : null;
}

/** Returns the kinds that a run must list anew, and decide again, before it acts on this decision. */
export function loadKindsToList(v: ClusterView, decision: PlannerDecision): readonly LoadKind[] {
  const { world, request } = v;
  if (world.loads === undefined) return [];
  const steps = decision.kind === 'wave' ? decision.steps : [];
  const routineLoadsAnd = (isWanted: (kind: LoadKind) => boolean) =>
    LOAD_KINDS.filter(kind => kind === 'routine load' || isWanted(kind));
  const isEnd = decision.kind === 'done';
  if (isEnd && request.intent === 'recover') return LOAD_KINDS;
  if (steps.some(step => mayHaltLoads(step) || step.action === 'raise'))
    return routineLoadsAnd(kind => !isLoadKindListed(world, kind));
  const isAboutLoads = decision === WAIT_FOR_LOADS || steps.some(({ action }) => LOAD_ACTIONS.has(action));
  if (!isAboutLoads && !(isEnd && resumesLoads(request.intent))) return [];
  return routineLoadsAnd(kind => currentRecord(v).jobs.some(job => job.kind === kind));
}

export const mayHaltLoads = ({ action, operations }: Step): boolean =>
  ['drain', 'drop', 'forget', 'reboot', 'command'].includes(action) ||
  (!['found', 'join', 'add', 'start'].includes(action) &&
    operations.map(serviceStoppedBy).some(node => node !== null && !isProxyOrMonitoringService(node.service)));

/** A run goes by what it has written, even if no machine took that: a full disk must not keep it from a repair. */
const currentRecord = ({ progress, world }: ClusterView): LoadRecord => progress.load_record ?? loadRecordOf(world);

const entryOf = ({ kind, id, name }: LoadIdentity, pause?: RecordedLoad['pause']): RecordedLoad => ({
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

/** Returns the jobs that run, and the recorded jobs that a run may have halted. */
function watchedLoads(v: ClusterView): WatchedLoad[] {
  const { jobs } = currentRecord(v);
  return listedLoads(v.world).flatMap(job => {
    const entry = jobs.find(one => isSameLoad(one, job));
    const isRecorded = entry !== undefined;
    if (isLoading(job) || (job.state === 'outage' && (isRecorded || v.world.loads?.is_cold_start === true)))
      return { job, entry: entryOf(job), isRecorded };
    return isRecorded && whoHalted(job, entry) !== 'others' ? { job, entry, isRecorded } : [];
  });
}

const unlistedEntries = (v: ClusterView): RecordedLoad[] =>
  currentRecord(v).jobs.filter(({ kind }) => !isLoadKindListed(v.world, kind));

function recordBeforeStop(v: ClusterView, steps: readonly Step[]): PlannerDecision | null {
  const operations = steps.flatMap(step => step.operations);
  const leaderStopsAt = operations.findIndex(one => endsLeadership(v, one));
  const isShutdown =
    stopsWholeCluster(v.request) ||
    operations.some((one, at) => at < leaderStopsAt && (serviceStoppedBy(one)?.service ?? FE) !== FE);
  const losesReasons = isShutdown || leaderStopsAt >= 0;
  const entries = watchedLoads(v).map(({ job, entry }) => {
    if (job.kind !== 'routine load' || !(isLoading(job) || job.state === 'outage')) return entry;
    if (isShutdown) return entryOf(job, { cause: 'shutdown' });
    return losesReasons && job.state === 'outage'
      ? entryOf(job, { cause: 'outage', progress: job.source?.progress })
      : entry;
  });
  // Since an earlier run's shutdown, a person may have paused a job that this run cannot list.
  const isOutdated = ({ pause }: RecordedLoad) =>
    losesReasons && pause?.cause === 'shutdown' && v.progress.has_stopped_node !== true;
  return watch(v, [...entries, ...unlistedEntries(v).map(one => (isOutdated(one) ? entryOf(one) : one))]);
}

const FE = 'starrocks-fe';

function endsLeadership({ rows }: ClusterView, operation: Operation): boolean {
  if (operation.kind === 'sql') return ['transferLeader', 'replaceLeader'].includes(operation.statement.kind);
  return serviceStoppedBy(operation)?.service === FE && operation.host === rows?.leader;
}

function resumeAndClose(v: ClusterView): PlannerDecision | null {
  const watched = watchedLoads(v).filter(
    ({ job, isRecorded }) => isRecorded || (v.world.loads?.is_cold_start === true && isPending(v, job)),
  );
  const unlisted = unlistedEntries(v);
  if (watched.some(({ isRecorded }) => !isRecorded))
    return watch(v, [...watched.map(({ entry }) => entry), ...unlisted]);
  const halted = watched.flatMap(({ job, entry }) =>
    whoHalted(job, entry) === 'run' && !isAccepted(v, job) ? job : [],
  );
  const due = halted.filter(job => mayTry(v, job));
  if (due.length > 0)
    return loadWave('unpause', `an outage or a backup has paused ${loadNames(due)}`, [
      { kind: 'sql', statement: { kind: 'resumeLoads', jobs: due } },
    ]);
  if ((watched.some(({ job }) => mayRunSoon(v, job)) || unlisted.length > 0) && mayWait(v)) return WAIT_FOR_LOADS;
  // A load may still halt for as long as a BE is down, so the run that starts this BE needs the record.
  const isWhole =
    v.rows?.backends.every(isShownAlive) && !allBackends(v).some(node => node.row !== null && isDown(node));
  const open = isWhole ? [] : watched.filter(({ job }) => isLoading(job) || halted.includes(job));
  const left = watched.flatMap(({ job }) => (isLoading(job) ? [] : job));
  const reason = left.length === 0 ? 'no load is left to resume' : `a person must decide on ${loadNames(left)}`;
  return writeRecord(v, 'unwatch', reason, { jobs: [...open.map(({ entry }) => entry), ...unlisted] });
}

/** Whether the run has yet to resume this job, or to wait for it. */
const isPending = (v: ClusterView, job: LoadJob): boolean =>
  job.state === 'outage' ? mayTry(v, job) && !isAccepted(v, job) : job.state === 'starting' && mayWait(v);

function mayRunSoon({ progress }: ClusterView, { id, kind, state, source }: LoadJob): boolean {
  if (kind === 'materialized view') return state === 'failed' && Object.keys(progress.started_nodes).length > 0;
  // StarRocks shows a resumed job as running before its first task, which may pause it again.
  const awaitsFirstTask = source?.was_idle === false && progress.load_statements?.[id]?.progress === source.progress;
  return state === 'starting' || (state === 'running' && awaitsFirstTask);
}

const mayWait = ({ world, progress }: ClusterView): boolean =>
  canListLoads(world) && progress.abandoned_waits_and_tools?.includes(WAIT_FOR_LOADS.reason) !== true;

const triesOf = ({ progress }: ClusterView, { id }: LoadJob): number => progress.load_statements?.[id]?.tries ?? 0;

const mayTry = (v: ClusterView, job: LoadJob): boolean =>
  triesOf(v, job) < MAX_TRIES && job.statement_error?.is_permanent !== true;

const isAccepted = ({ desired }: ClusterView, { name }: LoadJob): boolean =>
  acceptedLoadNames(desired.accept_warnings ?? []).includes(name);

/** Records the intention, pauses the jobs, and records where they have paused. No run would resume an accepted job. */
function pauseForBackup(v: ClusterView, databases: readonly string[]): PlannerDecision | null {
  const chosen = listedLoads(v.world).filter(
    job => databases.includes(job.source?.database ?? '') && !isAccepted(v, job),
  );
  const due = chosen.filter(job => isLoading(job) && mayTry(v, job));
  const entries = watchedLoads(v).map(({ job, entry }) => {
    if (due.includes(job)) return entryOf(job, { cause: 'backup' });
    const isPausedNow = job.state === 'by-hand' && triesOf(v, job) > 0 && job.statement_error === undefined;
    return isPausedNow ? entryOf(job, { cause: 'backup', progress: job.source?.progress }) : entry;
  });
  const isOnDisk = loadRecordOf(v.world).revision === currentRecord(v).revision;
  return (
    watch(v, [...entries, ...unlistedEntries(v)]) ?? pause(isOnDisk ? due : [], 'the backup needs the exact offsets of')
  );
}

/**
 * A recovery resumes nothing, and empties the record, so that no later run does. A job with outdated offsets would load
 * its messages again as soon as the FE takes writes, and overwrite the right offsets in Kafka.
 */
function pauseForRecovery(v: ClusterView, next: PlannerDecision): PlannerDecision | null {
  if (next.kind === 'done') return writeRecord(v, 'unwatch', 'the recovery has ended', { raised_tables: [] });
  if (next.kind !== 'wave') return null;
  const jobs = listedLoads(v.world);
  const raised = next.steps
    .flatMap(({ operations }) => operations)
    .flatMap(one => (one.kind === 'sql' && one.statement.kind === 'raiseVersions' ? one.statement.partitions : []))
    .map(qualifiedTableName)
    .filter(table => !isLoadKindListed(v.world, 'routine load') || jobs.some(job => hasOutdatedOffsets(job, [table])));
  const raised_tables = [...new Set([...currentRecord(v).raised_tables, ...raised])];
  const due = jobs.filter(job => isLoading(job) && hasOutdatedOffsets(job, raised_tables) && mayTry(v, job));
  return (
    writeRecord(v, 'watch', 'their offsets may be older than their rows', { jobs: [], raised_tables }) ??
    pause(due, 'rows would load twice through')
  );
}

const pause = (jobs: readonly LoadJob[], reason: string): PlannerDecision | null =>
  jobs.length === 0
    ? null
    : loadWave('pause', `${reason} ${loadNames(jobs)}`, [{ kind: 'sql', statement: { kind: 'pauseLoads', jobs } }]);

const watch = (v: ClusterView, jobs: readonly RecordedLoad[]): PlannerDecision | null =>
  writeRecord(v, 'watch', `${loadNames(jobs) || 'no load'} must run afterwards`, { jobs });

const contentOf = ({ jobs, raised_tables }: LoadRecord): string =>
  JSON.stringify([jobs.map(job => JSON.stringify(job)).sort(), raised_tables]);

/** Returns the step that changes the record on every FE machine that answers; null if the record would stay the same. */
function writeRecord(
  v: ClusterView,
  action: 'watch' | 'unwatch',
  reason: string,
  change: Partial<LoadRecord>,
): PlannerDecision | null {
  const before = currentRecord(v);
  const record = { ...before, ...change, revision: before.revision + 1 };
  if (contentOf(record) === contentOf(before)) return null;
  const operations = allFrontends(v).flatMap(({ host, machine, row }): Operation[] => {
    if (machine === null || row === null) return [];
    const owner = { cluster_id: row.cluster_id, fe_name: row.name };
    return [{ kind: 'writeLoads', host: host.address, record: { ...record, format: 2, ...owner } }];
  });
  return operations.length === 0 ? null : loadWave(action, reason, operations);
}

function loadWave(action: StepAction, reason: string, operations: readonly Operation[]): PlannerDecision {
  const step = machineStep(null, action, reason, operations);
  return { kind: 'wave', title: stepTitle(step), steps: [step], isBestEffort: true };
}
