/** Names the loads that a run leaves halted, with the statements that resume them. */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  acceptedLoadNames,
  acceptedViewNames,
  UNKNOWN_PAUSE_REASON,
} from '#compiler/health/load-check.ts';
import { makeProblem, type Problem } from '../../base/error.ts';
import type { PlannerIntent } from '../../base/verbs.ts';
import { readOnlyView } from '../world/cluster-view.ts';
import {
  isLoading,
  isLoadKindListed,
  isSameLoad,
  LOAD_KINDS,
  type LoadJob,
  type LoadKind,
  listedLoads,
  loadNames,
  resumesLoads,
} from '../world/loads/load-jobs.ts';
import {
  hasOutdatedOffsets,
  type LoadRecord,
  loadRecordOf,
  type RecordedLoad,
  whoHalted,
} from '../world/loads/load-record.ts';
import { frontendsAtOtherQueryPort } from '../world/nodes/node-state.ts';
import type { Step } from '../world/step.ts';
import { reachedMachines, type World } from '../world/world.ts';

export interface LoadReport {
  readonly problems: readonly Problem[];
  readonly notes: readonly string[];
  readonly statements: readonly string[];
  /** The jobs that this report names as halted. */
  readonly names: readonly string[];
}

interface FinishedRun {
  readonly desired: ClusterJson;
  readonly before: World;
  readonly after: World;
  readonly steps: readonly Step[];
}

/** Returns the function that reports on a run which has reached its end, with or without a failure. */
export function loadReporterOf(intent: PlannerIntent): (run: FinishedRun) => LoadReport {
  if (intent === 'recover') return reportRecoveredLoads;
  return resumesLoads(intent) ? reportHaltedLoads : reportOpenLoads;
}

const EMPTY_REPORT: LoadReport = { problems: [], notes: [], statements: [], names: [] };

/** Returns the record as it was before the run closed it. */
function recordDuring({ before, after, steps }: FinishedRun): LoadRecord {
  const lastWrite = steps
    .flatMap(({ action, operations }) => (action === 'watch' ? operations : []))
    .findLast(operation => operation.kind === 'writeLoads');
  if (lastWrite !== undefined) return lastWrite.record;

  return loadRecordOf(before.cluster.known ? before : { ...before, cluster: after.cluster });
}

/** Returns the error of the last listing; null if it worked, or if the run could not ask. */
function listingError({ loads }: World, kind: LoadKind): string | null {
  const listing = loads?.jobs_by_kind[kind];
  return listing?.known === false && listing !== NOT_READ ? listing.reason : null;
}

const whyUnlisted = (world: World, kind: LoadKind): string =>
  listingError(world, kind) ?? 'that needs a leader, and BEs that answer';

/** FEs that have started with their old query port elect a leader, although the run cannot ask them. */
const mayHaveLeader = ({ desired, after }: FinishedRun): boolean =>
  after.cluster.known ||
  frontendsAtOtherQueryPort(readOnlyView(desired, after).frontends, desired.fe_ports).length > 0;

/** Warns of the kinds that a run has disturbed without recording them. A leader pauses the routine loads that find no BE. */
function unrecordedNotes(run: FinishedRun, { jobs }: LoadRecord): string[] {
  const { before, after, steps } = run;
  const hasStartedLeader =
    !before.cluster.known && mayHaveLeader(run) && steps.every(({ action }) => action !== 'found');
  const mayHaveHalted = (kind: LoadKind): boolean =>
    listingError(before, kind) !== null ||
    listedLoads(before).some(job => job.kind === kind && isLoading(job)) ||
    (hasStartedLeader && kind === 'routine load');

  const unseen = LOAD_KINDS.filter(
    kind =>
      mayHaveHalted(kind) && !isLoadKindListed(after, kind) && jobs.every(job => job.kind !== kind),
  );
  if (unseen[0] === undefined || steps.length === 0) return [];

  const why = listingError(before, unseen[0]) ?? whyUnlisted(after, unseen[0]);
  return [
    `This run could not list the ${unseen.join('s or ')}s, so check that they run afterwards: ${why}.`,
  ];
}

const statementsOf = (jobs: readonly LoadJob[]): string[] =>
  jobs.map(({ resume_statement }) => `${resume_statement};`);

/** For a run that leaves the loads to the next one: `stop`, or a run that was cancelled or has lost its locks. */
export function reportOpenLoads(run: FinishedRun): LoadReport {
  const record = recordDuring(run);

  const isRecordOnMachines = loadRecordOf(run.after).revision >= record.revision;
  const next = isRecordOnMachines
    ? `${quoteCommand('start')} or a deploy resumes or names them.`
    : 'Check that they run afterwards, because no machine shows the record of them.';

  const note = `These loads may halt while nodes are down: ${loadNames(record.jobs)}. ${next}`;
  return {
    ...EMPTY_REPORT,
    notes: [...unrecordedNotes(run, record), ...(record.jobs.length === 0 ? [] : [note])],
  };
}

/** For a run that has resumed what it could. */
export function reportHaltedLoads(run: FinishedRun): LoadReport {
  const { after, desired } = run;
  const record = recordDuring(run);
  const mayBeHaltedByRun = (job: LoadJob, entry: RecordedLoad): boolean =>
    job.state === 'starting' || whoHalted(job, entry) !== 'others';
  const halted = listedLoads(after).filter(job =>
    record.jobs.some(entry => isSameLoad(entry, job) && mayBeHaltedByRun(job, entry)),
  );

  const warnings = desired.accept_warnings ?? [];
  const acceptedNamesByKind = {
    'routine load': acceptedLoadNames(warnings),
    'materialized view': acceptedViewNames(warnings),
  };
  const accepted = halted.filter(
    ({ kind, name }) => kind !== 'pipe' && acceptedNamesByKind[kind].includes(name),
  );
  const note = `These loads ran before, and stay halted because \`accept_warnings\` names them: ${loadNames(accepted)}. The printed statements resume them.`;

  const unlisted = record.jobs.filter(({ kind }) => !isLoadKindListed(after, kind));
  return {
    problems: [
      ...haltedProblems(halted.filter(job => !accepted.includes(job))),
      ...unlistedProblems(after, unlisted),
    ],
    notes: [...unrecordedNotes(run, record), ...(accepted.length === 0 ? [] : [note])],
    statements: statementsOf(halted),
    names: halted.map(({ name }) => name),
  };
}

function haltedProblems(halted: readonly LoadJob[]): Problem[] {
  if (halted.length === 0) return [];

  const why = ({ state, reason, statement_error }: LoadJob): string =>
    statement_error?.text ??
    (state === 'starting' ? 'StarRocks has not scheduled it' : reason || UNKNOWN_PAUSE_REASON);
  const mayBeOnPurpose = halted.some(
    ({ state }) => state === 'unknown-reason' || state === 'by-hand',
  );

  return [
    makeProblem({
      code: 'E_LOADS',
      message: `${plural(halted.length, 'load ran before, and does', 'loads ran before, and do')} not run now.`,
      detail: halted.map(job => `${job.kind} ${job.name}: ${why(job)}`),
      hint: mayBeOnPurpose
        ? 'Unless somebody has paused a job on purpose, run its printed statement as root.'
        : 'Fix the cause, and run the printed statements as root.',
    }),
  ];
}

function unlistedProblems(world: World, unlisted: readonly RecordedLoad[]): Problem[] {
  if (unlisted[0] === undefined) return [];

  const message = `This run could not check that the loads ${loadNames(unlisted)} run: ${whyUnlisted(world, unlisted[0].kind)}.`;
  return [
    makeProblem({
      code: 'E_LOADS',
      message,
      hint: `Fix that, and run ${quoteCommand('start')}: it resumes them.`,
    }),
  ];
}

const MAY_HAVE_STOPPED = 'may have stopped while the cluster took no writes';

/** For `recover`, once the recovery has ended. */
function reportRecoveredLoads(run: FinishedRun): LoadReport {
  const { after, desired } = run;
  const isUnfinished = [...reachedMachines(after.hosts).values()].some(
    ({ fe }) => fe.recovery !== undefined,
  );
  if (isUnfinished || !after.cluster.known) return EMPTY_REPORT;

  const { raised_tables } = recordDuring(run);
  const outdated = listedLoads(after).filter(job => hasOutdatedOffsets(job, raised_tables));
  const halted = listedLoads(after).filter(
    job =>
      !isLoading(job) &&
      job.state !== 'by-hand' &&
      job.state !== 'ended' &&
      !outdated.includes(job),
  );
  const unlisted = LOAD_KINDS.find(kind => !isLoadKindListed(after, kind));

  const notes = outdated.map(outdatedOffsetsNote);
  if (halted.length > 0)
    notes.push(
      `These loads are halted, by the recovery or from before: ${loadNames(halted, 20)}. The printed statements resume them.`,
    );
  if (unlisted !== undefined) notes.push(unlistedNote(whyUnlisted(after, unlisted), raised_tables));
  if (desired.user !== undefined)
    notes.push(
      `Materialized views ${MAY_HAVE_STOPPED}. Check those that the user ${desired.user} may not see.`,
    );

  return { ...EMPTY_REPORT, notes, statements: statementsOf(halted) };
}

/** After each transaction, the BE commits the next offsets to the job's consumer group (routine_load_task_executor.cpp). */
function outdatedOffsetsNote(job: LoadJob): string {
  const { table, group } = job.source ?? {};
  const opening = `The offsets of the routine load ${job.name} are older than the rows of ${table}.`;
  if (isLoading(job))
    return `${opening} This run could not pause it, so look for rows that it has loaded twice.`;

  const where = group
    ? `the CURRENT-OFFSET that Kafka shows for the group ${group}`
    : "the position of the table's newest rows";
  return `${opening} Do not resume it: it would load rows twice. Stop it, and create it again at ${where}: see .github/actions/deploy/docs/restarts.md#kafka.`;
}

function unlistedNote(why: string, raisedTables: readonly string[]): string {
  const danger =
    raisedTables.length === 0
      ? ''
      : ` A routine load into ${abbreviateList(raisedTables, 20)} would load rows twice.`;
  return `Routine loads, pipes and materialized views ${MAY_HAVE_STOPPED}. They could not be listed: ${why}.${danger}`;
}

/** Returns a warning for each routine load of these databases that goes on although a backup should pause it. */
export const unpausedLoadNotes = (world: World, databases: readonly string[]): string[] =>
  listedLoads(world)
    .filter(job => isLoading(job) && databases.includes(job.source?.database ?? ''))
    .map(
      ({ name, statement_error }) =>
        `The backup did not pause the routine load ${name}: ${statement_error?.text ?? 'no run resumes a job that `accept_warnings` names, or that no machine has recorded'}.`,
    );
