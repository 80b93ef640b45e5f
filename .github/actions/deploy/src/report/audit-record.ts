import type { World } from '../world/world.ts';
import { placedMessage, postponedNotes } from './note.ts';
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
    repository,
    commit: report.commit,
    ...(report.uncommitted === true ? { uncommitted: true } : {}),
    why: report.why,
    plan_digest: report.plan_digest,
    steps: report.steps.map(({ title, outcome, started, ended }) => ({ title, outcome, started, ended })),
    problems: report.problems.map(({ code, message }) => `${code}: ${message}`),
    notes: [...report.dangers, ...postponedNotes(report.waiting).map(note => `Left for later: ${placedMessage(note)}`)],
    ...(report.interruption === undefined ? {} : { interruption: report.interruption }),
    before: {
      frontends: rows?.frontends.map(row => row.raw) ?? [],
      backends: rows?.backends.filter(({ computes }) => computes !== true).map(row => row.raw) ?? [],
    },
    after: { frontends: report.frontends, backends: report.backends },
  };
}
