import { type JudgedCheck, judgeHealth, judgeLoads, judgeViews } from '#compiler/health/health-checks.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import {
  clusterFactsOf,
  frontendFactsOf,
  machineFactsOf,
  mountsOn,
  nodeFactsOf,
  olderCopiesOn,
} from './health-facts.ts';

/** The result of one health check for one node, one machine or the cluster. */
export interface HealthFinding extends JudgedCheck {
  /** `address/service`, the address of a machine, or null for the whole cluster. */
  readonly node: string | null;
}

const at = (node: string | null, found: readonly JudgedCheck[]): HealthFinding[] =>
  found.map(one => ({ ...one, node }));

/** Runs every health check on the declared nodes and machines. Leaves out the warnings that cluster.yaml accepts. */
export function healthFindingsOf(v: ClusterView): HealthFinding[] {
  const { bucket, tablet_health, stopped_loads, stopped_views } = v.world;
  const accepted = v.desired.accept_warnings ?? [];
  return [
    ...v.frontends.flatMap(node => at(node.key, judgeHealth('fe', frontendFactsOf(v, node), v.desired))),
    ...v.backends.flatMap(node => at(node.key, judgeHealth('be', nodeFactsOf(v, node), v.desired))),
    ...v.desired.hosts.flatMap(host =>
      at(
        host.address,
        judgeHealth(
          'machine',
          {
            ...machineFactsOf(v, host),
            olderCopyMessages: olderCopiesOn(v, host),
            mounts: mountsOn(v, host),
          },
          v.desired,
        ),
      ),
    ),
    ...at(null, tablet_health === undefined ? [] : judgeHealth('cluster', clusterFactsOf(v, tablet_health), v.desired)),
    ...at(null, bucket === undefined ? [] : judgeHealth('bucket', bucket, v.desired)),
    ...at(null, stopped_loads === undefined ? [] : judgeLoads(stopped_loads, accepted)),
    ...at(null, stopped_views === undefined ? [] : judgeViews(stopped_views, accepted)),
  ].filter(({ check, level, wasNotAsked }) => !wasNotAsked && (level === 'fail' || !accepted.includes(check.name)));
}

/**
 * A check whose facts are unread counts as failed here, because these findings decide about stops. Facts that nobody
 * could ask for are left to the gates, which have their own rules for an unreachable machine and for a missing leader.
 */
const failuresOfFrontend = (v: ClusterView, node: FeNode): HealthFinding[] =>
  [
    ...at(node.key, judgeHealth('fe', frontendFactsOf(v, node))),
    ...at(node.host.address, judgeHealth('machine', machineFactsOf(v, node.host))),
  ].filter(({ level, wasNotAsked }) => level !== 'warn' && !wasNotAsked);

/** The planner asks again for each gate, and the proof for thousands of views. */
const failuresByFrontend = memoize((_: ClusterView) => new Map<FeNode, HealthFinding[]>());

/** Returns why this FE does not count for the majority although it answers; null if its health is no reason. */
export function whyNodeDoesNotCount(v: ClusterView, node: FeNode): HealthFinding | null {
  const known = failuresByFrontend(v);
  const failures = known.get(node) ?? failuresOfFrontend(v, node);
  known.set(node, failures);
  return failures.find(({ check }) => check.frontendLoses !== undefined) ?? null;
}

/**
 * Returns why this FE could not start again; null if its health is no reason. A new container would have the folders
 * of cluster.yaml, so their disks count, and not those that the FE uses now.
 */
export const whyNodeCouldNotStart = (v: ClusterView, node: FeNode): HealthFinding | null =>
  failuresOfFrontend(v, { ...node, container: null }).find(({ check }) => check.frontendLoses === 'start') ?? null;
