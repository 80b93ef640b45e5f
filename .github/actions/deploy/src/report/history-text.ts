import { visibleText } from '../safe-text/visible.ts';
import { interruptionText } from './interruption-text.ts';
import type { AuditRecord } from './run-report.ts';

/** Returns one run for a terminal: who did what and why, and which machines keep the record. */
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
  // For a run from a terminal, `run` is `user@machine`, which already names the actor.
  const from = where?.startsWith(`${actor}@`) === true ? [where] : [actor, where].filter(Boolean);
  const changes = uncommitted === true ? ' and changes that were not committed' : '';
  const lines = [
    `${started.slice(0, 19).replace('T', ' ')} UTC  ${mode}: ${outcome}`,
    `  by ${from.join(', ') || 'somebody'}${commit === null ? '' : `, commit ${commit.slice(0, 12)}${changes}`}`,
    ...(why === null ? [] : [`  why: ${why}`]),
    ...steps.filter(step => step.started !== null).map(step => `  ${step.outcome}: ${step.title}`),
    ...(interruption === undefined ? [] : [`  ${interruptionText(interruption)}`]),
    ...[...notes, ...problems].map(line => `  ${line}`),
    `  kept on ${hosts.join(', ')}`,
  ];
  return lines.map(visibleText).join('\n');
}
