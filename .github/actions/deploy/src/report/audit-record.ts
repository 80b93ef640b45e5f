import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { progressText, type UnfinishedRun, workName } from '../planner/verify/unfinished-runs.ts';
import type { OpenRun } from '../planner/world/runs/open-runs.ts';
import { REQUESTED_REASON, RESTART_ACTIONS } from '../planner/world/step.ts';
import { reachedMachines, type World } from '../planner/world/world.ts';
import type { RunProvenance } from '../remote/repository/provenance.ts';
import { addressRangeText } from './addresses.ts';
import { interruptionText } from './interruption-text.ts';
import { messageWithHostPrefix, postponedChangeNotes } from './note.ts';
import type { AuditRecord, RunReport } from './run-report.ts';

/** The record of a run whose end was not seen. `ended` is the time at which it began its last steps. */
interface RecordWithoutEnd extends AuditRecord {
  /** How far it has come, such as `stopped at node 3 of 6`. */
  readonly progress?: string;
}

/** A record with the machines of its run. */
export type StoredRecord = RecordWithoutEnd & { readonly hosts: readonly string[] };

/** Returns a key that is the same for all copies of a run's record. */
export const runKey = ({ started, run }: AuditRecord): string => `${started} ${run}`;

/** Whether the run did not use the planner. */
export const isTaskRecord = ({ plan_digest }: AuditRecord): boolean => plan_digest === null;

export const unwrittenRecordWarnings = (addresses: readonly string[]): string[] =>
  addresses.length === 0
    ? []
    : [`The record of this run could not be written on ${addresses.join(', ')}.`];

export function auditRecord(
  report: RunReport,
  repository: string,
  before: World | null,
): AuditRecord {
  const rows = before?.cluster.known === true ? before.cluster.value : null;
  const reasons = report.waves
    .flatMap(wave => wave.steps)
    .flatMap(({ action, reason }) =>
      RESTART_ACTIONS.has(action) && reason !== REQUESTED_REASON ? reason : [],
    );

  return {
    format: 1,
    cluster: report.cluster,
    mode: report.mode,
    outcome: report.outcome,
    ...(report.headline ? { headline: report.headline } : {}),
    ...(reasons.length > 0 && { restart_reasons: [...new Set(reasons)] }),
    started: report.started,
    ended: report.ended,
    run: report.run,
    actor: report.actor,
    ...(report.authorization !== undefined && { authorization: report.authorization }),
    repository,
    commit: report.commit,
    ...(report.uncommitted === true ? { uncommitted: true } : {}),
    why: report.why,
    plan_digest: report.plan_digest,
    steps: report.steps.map(({ title, outcome, started, ended }) => ({
      title,
      outcome,
      started,
      ended,
    })),
    problems: report.problems.map(({ code, message }) => `${code}: ${message}`),
    notes: [
      ...report.dangers,
      ...crashNotes(before),
      ...postponedChangeNotes(report.waiting).map(
        note => `Left for later: ${messageWithHostPrefix(note)}`,
      ),
    ],
    ...(report.interruption === undefined ? {} : { interruption: report.interruption }),
    before: {
      frontends: rows?.frontends.map(row => row.raw_columns) ?? [],
      backends:
        rows?.backends
          .filter(({ is_compute_node }) => is_compute_node !== true)
          .map(row => row.raw_columns) ?? [],
    },
    after: { frontends: report.frontends, backends: report.backends },
  };
}

/** A restart resets Docker's count, and a reboot clears the kernel's log. So only the record keeps them. */
const crashNotes = (before: World | null): string[] =>
  [...reachedMachines(before?.hosts ?? {})].flatMap(([address, { containers, recent_exits }]) =>
    containers.flatMap(({ service, restarts }) => {
      const exit = recent_exits?.[service];
      if (exit === undefined) return [];

      const sentence = `Before this run, Docker had restarted ${service} on ${address} ${plural(restarts, 'time')}.`;
      return `${sentence} ${exit.kernel_line ?? ''}`.trimEnd();
    }),
  );

/** Returns the record of a command that has no report. */
export const commandRecord = (
  fields: Pick<AuditRecord, 'cluster' | 'mode' | 'outcome' | 'started' | 'ended' | 'steps'>,
  { run, actor, repository, commit }: RunProvenance,
): AuditRecord => ({
  format: 1,
  ...fields,
  run,
  actor: actor || null,
  repository,
  commit: commit || null,
  why: null,
  plan_digest: null,
  problems: [],
  before: { frontends: [], backends: [] },
  after: { frontends: [], backends: [] },
});

/** Returns the record of a run that is still running, or was killed. It has only the last steps. */
export function recordOfOpenRun(
  cluster: string,
  open: OpenRun,
  state: UnfinishedRun['state'],
): RecordWithoutEnd {
  const { mode, started, updated, subject, authorization, changed_hosts } = open;
  const steps = open.last_steps.map(title => ({
    title,
    outcome: 'running',
    started: updated,
    ended: null,
  }));

  return {
    ...commandRecord(
      { cluster, mode, outcome: 'started', started, ended: updated, steps },
      { repository: '', ...open },
    ),
    progress: progressText(open, state),
    headline: open.headline ?? workName(open),
    why: open.why ?? null,
    plan_digest: open.plan_digest ?? '',
    ...(subject !== undefined && { subject }),
    ...(authorization !== undefined && { authorization }),
    ...(open.uncommitted === true && { uncommitted: true }),
    ...(changed_hosts.length > 0 && { changed_hosts }),
  };
}

/** Returns the record with which a task begins. The record of its end replaces it. */
export function recordOfBegunTask(
  fields: Pick<AuditRecord, 'cluster' | 'mode' | 'started'>,
  firstStep: string,
  provenance: RunProvenance,
): AuditRecord {
  const steps = [{ title: firstStep, outcome: 'running', started: fields.started, ended: null }];

  return commandRecord({ ...fields, outcome: 'started', ended: fields.started, steps }, provenance);
}

/** Returns how a run has ended, or how far it has come. */
export const outcomeOfRun = ({ outcome, progress }: StoredRecord): string => progress ?? outcome;

/** Returns GitHub's actor, or `user@machine` for a run in a terminal. */
export const personOfRun = ({ actor, run }: AuditRecord): string =>
  run?.startsWith(`${actor}@`) === true ? run : (actor ?? run ?? 'somebody');

/** Says in one clause what a run was to change. Without a headline, its rows and its steps tell that. */
export function changeOfRun({ headline, mode, steps, before, after, hosts }: StoredRecord): string {
  if (headline !== undefined) return headline;

  const from = releasesInRows(before);
  const to = releasesInRows(after);
  if (from && to && from !== to) return `StarRocks ${from} → ${to}`;

  const titles = [
    ...new Set(steps.flatMap(({ title, started }) => (started === null ? [] : title))),
  ];
  // The first steps of a deploy only prepare it.
  const text =
    titles.length > 2 ? `${titles.length} steps, the last: ${titles.at(-1)}` : titles.join(', ');
  const needsHosts = text === '' || mode === 'exec' || mode === 'doctor';
  return needsHosts ? `${abbreviateList(titles, 2) || mode} on ${addressRangeText(hosts)}` : text;
}

/** Returns the releases that the rows show, such as `3.3.18 and 3.4.9`; '' if they show none. */
function releasesInRows({ frontends, backends }: AuditRecord['before']): string {
  const releases = [...frontends, ...backends].flatMap(
    row => row['Version']?.match(/^\d+\.\d+\.\d+/) ?? [],
  );
  return [...new Set(releases)].sort().join(' and ');
}

/** Formats the audit record of one run for a terminal: who did what and why, and which machines store the record. */
export function auditRecordText(run: StoredRecord): string {
  const {
    started,
    mode,
    actor,
    commit,
    why,
    steps,
    hosts,
    problems,
    notes = [],
    interruption,
  } = run;

  // For a run that was started in a terminal, `place` is `user@machine`, so do not print the user twice.
  const place = run.run;
  const origin = place?.startsWith(`${actor}@`) === true ? [place] : [actor, place].filter(Boolean);
  const changes = run.uncommitted === true ? ' and changes that were not committed' : '';
  const commitText = commit === null ? '' : `, commit ${commit.slice(0, 12)}${changes}`;

  const lines = [
    `${started.slice(0, 19).replace('T', ' ')} UTC  ${mode}: ${outcomeOfRun(run)}`,
    `  by ${origin.join(', ') || 'somebody'}${commitText}`,
    ...(run.authorization === undefined ? [] : [`  ${run.authorization}`]),
    ...(why === null ? [] : [`  why: ${why}`]),
    ...(run.subject === undefined ? [] : [`  commit: ${run.subject}`]),
    ...(run.headline === undefined ? [] : [`  what: ${run.headline}`]),
    ...(run.restart_reasons ?? []).map(reason => `  restart for: ${reason}`),
    ...steps.filter(step => step.started !== null).map(step => `  ${step.outcome}: ${step.title}`),
    ...(interruption === undefined ? [] : [`  ${interruptionText(interruption)}`]),
    ...[...notes, ...problems].map(line => `  ${line}`),
    `  kept on ${hosts.join(', ')}${run.changed_hosts === undefined ? '' : ' and the FE machines'}`,
  ];
  return lines.map(escapeControlCharacters).join('\n');
}
