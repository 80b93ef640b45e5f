import type { JudgedCheck } from '#compiler/health/health-checks.ts';

/** The result of one health check for one node, one machine or the cluster. */
export interface HealthFinding extends JudgedCheck {
  /** `address/service`, the address of a machine, or null for the whole cluster. */
  readonly node: string | null;
}

export const findingsFor = (node: string | null, checks: readonly JudgedCheck[]): HealthFinding[] =>
  checks.map(judged => ({ ...judged, node }));
