import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type JudgedCheck,
  judgeHealth,
  judgeLoads,
  judgeViews,
} from '#compiler/health/health-checks.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { judgeAgeOfMetadata } from '../recovery/older-metadata.ts';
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

const findingsFor = (node: string | null, checks: readonly JudgedCheck[]): HealthFinding[] =>
  checks.map(judged => ({ ...judged, node }));

/** Runs every health check on the declared nodes and machines. Leaves out the warnings that cluster.yaml accepts. */
export function healthFindingsOf(view: ClusterView): HealthFinding[] {
  const { desired } = view;
  const { bucket, tablet_health, stopped_loads, stopped_views } = view.world;
  const accepted = desired.accept_warnings ?? [];

  const findings = [
    ...view.frontends.flatMap(node =>
      findingsFor(node.key, judgeHealth('fe', frontendFactsOf(view, node), desired)),
    ),
    ...view.backends.flatMap(node =>
      findingsFor(node.key, judgeHealth('be', nodeFactsOf(view, node), desired)),
    ),
    ...desired.hosts.flatMap(host => findingsFor(host.address, judgeMachine(view, host))),
    ...findingsFor(null, [
      ...(tablet_health === undefined
        ? []
        : judgeHealth('cluster', clusterFactsOf(view, tablet_health), desired)),
      ...(bucket === undefined ? [] : judgeHealth('bucket', bucket, desired)),
      ...judgeAgeOfMetadata(view),
      ...judgeCanary(view),
      ...(stopped_loads === undefined ? [] : judgeLoads(stopped_loads, accepted)),
      ...(stopped_views === undefined ? [] : judgeViews(stopped_views, accepted)),
    ]),
  ];

  return findings.filter(
    ({ check, level, wasNotAsked }) =>
      !wasNotAsked && (level === 'fail' || !accepted.includes(check.name)),
  );
}

function judgeCanary({ desired, world: { canary_comparison } }: ClusterView): JudgedCheck[] {
  if (canary_comparison === undefined || canary_comparison.accepted) return [];

  // The refusal of a promotion has the same words, unless that promotion waits for a restart window.
  const isRefusedNow =
    desired.version === canary_comparison.version && desired.restart_window === undefined;
  return isRefusedNow ? [] : judgeHealth('canary', canary_comparison, desired);
}

function judgeMachine(view: ClusterView, host: CompiledHost): readonly JudgedCheck[] {
  const facts = {
    ...machineFactsOf(view, host),
    olderCopyMessages: olderCopiesOn(view, host),
    mounts: mountsOn(view, host),
  };
  return judgeHealth('machine', facts, view.desired);
}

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
