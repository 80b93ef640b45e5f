import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { World } from '../planner/world/world.ts';
import { interruptionText } from './interruption-text.ts';
import { messageWithHostPrefix, postponedChangeNotes } from './note.ts';
import type { AuditRecord, RunReport } from './run-report.ts';

export function auditRecord(report: RunReport, repository: string, before: World | null): AuditRecord {
  const rows = before?.cluster.known === true ? before.cluster.value : null;
  return {
    format: 1,
    cluster: report.cluster,
    mode: report.mode,
    outcome: report.outcome,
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
    steps: report.steps.map(({ title, outcome, started, ended }) => ({ title, outcome, started, ended })),
    problems: report.problems.map(({ code, message }) => `${code}: ${message}`),
    notes: [
      ...report.dangers,
      ...postponedChangeNotes(report.waiting).map(note => `Left for later: ${messageWithHostPrefix(note)}`),
    ],
    ...(report.interruption === undefined ? {} : { interruption: report.interruption }),
    before: {
      frontends: rows?.frontends.map(row => row.raw_columns) ?? [],
      backends:
        rows?.backends.filter(({ is_compute_node }) => is_compute_node !== true).map(row => row.raw_columns) ?? [],
    },
    after: { frontends: report.frontends, backends: report.backends },
  };
}

/** Formats the audit record of one run for a terminal: who did what and why, and which machines store the record. */
export function auditRecordText(run: AuditRecord & { readonly hosts: readonly string[] }): string {
  const {
    started,
    mode,
    outcome,
    actor,
    run: where,
    commit,
    uncommitted,
    why,
    steps,
    hosts,
    problems,
    notes = [],
    interruption,
  } = run;
  // For a run that was started in a terminal, `where` is `user@machine`, so do not print the user twice.
  const from = where?.startsWith(`${actor}@`) === true ? [where] : [actor, where].filter(Boolean);
  const changes = uncommitted === true ? ' and changes that were not committed' : '';
  const lines = [
    `${started.slice(0, 19).replace('T', ' ')} UTC  ${mode}: ${outcome}`,
    `  by ${from.join(', ') || 'somebody'}${commit === null ? '' : `, commit ${commit.slice(0, 12)}${changes}`}`,
    ...(run.authorization === undefined ? [] : [`  ${run.authorization}`]),
    ...(why === null ? [] : [`  why: ${why}`]),
    ...steps.filter(step => step.started !== null).map(step => `  ${step.outcome}: ${step.title}`),
    ...(interruption === undefined ? [] : [`  ${interruptionText(interruption)}`]),
    ...[...notes, ...problems].map(line => `  ${line}`),
    `  kept on ${hosts.join(', ')}`,
  ];
  return lines.map(escapeControlCharacters).join('\n');
}
