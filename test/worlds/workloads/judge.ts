/**
 * The rule: on a healthy cluster with any workload, an ordinary change finishes with the defaults, or with the narrow
 * consent that its first hint offers. And it gets there without breaking a job.
 */
import type { Run, TableFacts, Trace, Work } from './trace.ts';

export interface Offence {
  readonly kind:
    | 'starved'
    | 'needless-refusal'
    | 'broad-consent'
    | 'failed'
    | 'unfinished'
    | 'broken-job';
  readonly why: string;
}

/** Work of up to this length may only delay a run. */
const ORDINARY_WORK_MS = 600_000;
/** A stopping node finishes queries of up to this length. */
const ORDINARY_QUERY_MS = 45_000;
/** No run can know of work that begins between its last look and its next operation. */
const BLIND_MS = 2000;

const OUTAGE_OPTION = 'allow-outage';

const entryOf = ({ name }: Pick<TableFacts, 'name'>): string => `few-replicas/shop.${name}`;

const lacksSpareNodes = ({ followers, defaultReplicas }: Trace): boolean =>
  followers < 3 || defaultReplicas < 3;

const tablesAtRisk = ({ tables }: Trace, atMs: number): TableFacts[] =>
  tables.filter(
    ({ needsEveryReplica, hasRowsSinceMs }) =>
      needsEveryReplica && hasRowsSinceMs !== null && hasRowsSinceMs <= atMs,
  );

/** Judges a run that has not finished the change. */
function judgeRefusal(trace: Trace, run: Run): Offence | null {
  const { firstWay: way, complaint, endedMs } = run;
  const offence = (kind: Offence['kind'], why: string) => ({ kind, why: `${why}: ${complaint}` });
  if (run.leavesDrain && complaint === '') return null;

  if (way?.kind === 'wait, and run again') {
    const isBesideLongJob = trace.work.some(
      ({ kind, beganMs, dueMs }) =>
        kind !== 'query' &&
        dueMs - beganMs > ORDINARY_WORK_MS &&
        endedMs - beganMs > ORDINARY_WORK_MS &&
        dueMs > endedMs - 60_000,
    );
    return isBesideLongJob ? null : offence('starved', 'no job had run for over ten minutes');
  }

  if (!complaint.startsWith('E_OUTAGE')) return offence('failed', 'the cluster was healthy');

  const atRisk = tablesAtRisk(trace, endedMs).map(entryOf);
  if (atRisk.length === 0 && !lacksSpareNodes(trace))
    return offence('needless-refusal', 'no table with rows needed the node');

  if (run.options.length > 0) return offence('broad-consent', 'one consent was not enough');
  const isNarrow = lacksSpareNodes(trace)
    ? way?.kind === 'option' && way.name === OUTAGE_OPTION
    : way?.kind === 'accept tables' &&
      way.entries.every(entry => atRisk.includes(entry) && !run.accepted.includes(entry));
  return isNarrow ? null : offence('broad-consent', `the first way is ${JSON.stringify(way)}`);
}

/** Whether the operator has accepted this harm, or the manual says that nothing can prevent it. */
function isExcused(trace: Trace, { kind, table, beganMs, dueMs, brokenBy }: Work): boolean {
  // StarRocks repeats the task of a routine load. `leftToDo` names a job that stays paused.
  if (brokenBy === undefined || kind === 'routine load') return true;

  const { role, atMs } = brokenBy;
  if (kind === 'backup' || kind === 'schema change') return beganMs > atMs - BLIND_MS;

  const run = trace.runs.findLast(one => one.beganMs <= atMs);
  const isOutage = run?.options.includes(OUTAGE_OPTION) === true;
  if (kind === 'query') return isOutage || dueMs - beganMs > ORDINARY_QUERY_MS;
  // A session ends with its FE, which waits as long as it does for a query.
  if (role === 'follower') return isOutage || dueMs - beganMs > ORDINARY_QUERY_MS;

  // Nothing keeps new loads away from the leader, or out of an outage. Those that were open before its turn must end.
  const turnBeganMs = Math.max(run?.beganMs ?? 0, ...trace.stopsMs.filter(ms => ms < atMs));
  if (role === 'leader' || isOutage) return beganMs > turnBeganMs;

  const needsEveryReplica = trace.tables.some(one => one.name === table && one.needsEveryReplica);
  const hadRows = tablesAtRisk(trace, atMs - BLIND_MS).some(({ name }) => name === table);
  const isAccepted = run?.accepted.includes(entryOf({ name: table })) === true;
  return needsEveryReplica && beganMs >= atMs && (isAccepted || !hadRows);
}

export function judgeDay(trace: Trace): Offence[] {
  const { runs, leftToDo, work } = trace;
  const refusals = runs.flatMap(run =>
    run.exitCode === 0 ? [] : (judgeRefusal(trace, run) ?? []),
  );

  const left = runs.at(-1)?.exitCode === 0 ? leftToDo : [`${runs.length} runs have not ended well`];
  const unfinished: Offence[] =
    refusals.length === 0 && left.length > 0 ? [{ kind: 'unfinished', why: left.join(', ') }] : [];

  const broken = work
    .filter(one => !isExcused(trace, one))
    .slice(0, 1)
    .map((one): Offence => ({ kind: 'broken-job', why: JSON.stringify(one) }));
  return [...refusals.slice(0, 1), ...unfinished, ...broken];
}
