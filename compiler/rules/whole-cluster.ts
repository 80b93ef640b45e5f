import type { Code } from '../diagnostics/code.ts';
import type { Finding } from '../diagnostics/finding.ts';

/** Findings that count machines or add up memory. */
const counting: ReadonlySet<Code> = new Set<Code>([
  ...(['E_REPLICATION', 'W_REPLICATION_HOSTS', 'E_NO_BE'] as const),
  ...(['W_FOLLOWERS_EVEN', 'W_FOLLOWERS_MANY', 'E_MEMORY', 'W_MEMORY_SHARED'] as const),
]);

/** Errors that leave open what a line means. */
const open: ReadonlySet<Code> = new Set<Code>([
  ...(['E_YAML_SYNTAX', 'E_UNKNOWN_KEY', 'E_MISSING_KEY', 'E_TYPE', 'E_VALUE', 'E_FORMAT', 'E_ADDRESS'] as const),
]);

/**
 * Drops findings about the whole cluster while any line is not understood. A user who followed them would lower the
 * replicas or the memory because of a typo.
 */
export const withoutHaste = (findings: readonly Finding[]): readonly Finding[] =>
  findings.some(({ code }) => open.has(code)) ? findings.filter(({ code }) => !counting.has(code)) : findings;
