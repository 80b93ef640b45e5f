import { judgeHealth } from '#compiler/health/health-checks.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { frontendFactsOf, machineFactsOf } from './health-facts.ts';
import { findingsFor, type HealthFinding } from './health-finding.ts';

/**
 * A check whose facts are unread counts as failed here, because these findings decide about stops. Facts that nobody
 * could ask for are left to the gates, which have their own rules for an unreachable machine and for a missing leader.
 */
const failuresOfFrontend = (view: ClusterView, node: FeNode): HealthFinding[] =>
  [
    ...findingsFor(node.key, judgeHealth('fe', frontendFactsOf(view, node))),
    ...findingsFor(node.host.address, judgeHealth('machine', machineFactsOf(view, node.host))),
  ].filter(({ level, wasNotAsked }) => level !== 'warn' && !wasNotAsked);

/** The planner asks again for each gate, and the proof for thousands of views. */
const failuresByFrontend = memoize((_: ClusterView) => new Map<FeNode, HealthFinding[]>());

/** Returns why this FE does not count for the majority although it answers; null if its health is no reason. */
export function whyNodeDoesNotCount(view: ClusterView, node: FeNode): HealthFinding | null {
  const cache = failuresByFrontend(view);
  const failures = cache.get(node) ?? failuresOfFrontend(view, node);
  cache.set(node, failures);
  return failures.find(({ check }) => check.frontendLoses !== undefined) ?? null;
}

/**
 * Returns why this FE could not start again; null if its health is no reason. A new container would have the folders
 * of cluster.yaml, so their disks count, and not those that the FE uses now.
 */
export const whyNodeCouldNotStart = (view: ClusterView, node: FeNode): HealthFinding | null =>
  failuresOfFrontend(view, { ...node, container: null }).find(
    ({ check }) => check.frontendLoses === 'start',
  ) ?? null;
