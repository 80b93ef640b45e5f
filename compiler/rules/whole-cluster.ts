import type { DiagnosticCode } from '../diagnostics/code.ts';
import type { SourceFinding } from '../diagnostics/finding.ts';

/** Findings that count machines or add up memory. */
const CLUSTER_WIDE_CODES: ReadonlySet<DiagnosticCode> = new Set<DiagnosticCode>([
  ...(['E_REPLICATION', 'W_REPLICATION_HOSTS', 'E_NO_BE'] as const),
  ...(['W_FOLLOWERS_EVEN', 'W_FOLLOWERS_MANY', 'E_MEMORY', 'W_MEMORY_SHARED'] as const),
]);

/** Errors that leave open what a line means. */
const UNREADABLE_LINE_CODES: ReadonlySet<DiagnosticCode> = new Set<DiagnosticCode>([
  ...(['E_YAML_SYNTAX', 'E_UNKNOWN_KEY', 'E_MISSING_KEY', 'E_TYPE', 'E_VALUE', 'E_FORMAT', 'E_ADDRESS'] as const),
]);

/**
 * Drops findings about the whole cluster while any line is not understood. A user who followed them would lower the
 * replicas or the memory because of a typo.
 */
export const dropPrematureAdvice = (findings: readonly SourceFinding[]): readonly SourceFinding[] =>
  findings.some(({ code }) => UNREADABLE_LINE_CODES.has(code))
    ? findings.filter(({ code }) => !CLUSTER_WIDE_CODES.has(code))
    : findings;
