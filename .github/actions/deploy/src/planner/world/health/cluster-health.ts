import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type JudgedCheck,
  judgeHealth,
  judgeLoads,
  judgeViews,
} from '#compiler/health/health-checks.ts';
import type { ClusterView } from '../cluster-view.ts';
import { judgeAgeOfMetadata } from '../recovery/older-metadata.ts';
import {
  clusterFactsOf,
  frontendFactsOf,
  machineFactsOf,
  mountsOn,
  nodeFactsOf,
  olderCopiesOn,
} from './health-facts.ts';
import { findingsFor, type HealthFinding } from './health-finding.ts';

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
