import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { catalogLoadSeconds } from '../world/replicas/catalog-size.ts';
import type { PlannerDecision, TimeoutKey } from '../world/step.ts';

/** An FE on an overloaded machine loads its catalog so many times more slowly. */
const OVERLOAD_FACTOR = 4;

/** Returns the wait until `reason` is true. Meanwhile the run observes the machines of `nodes` again. */
export function waitUntil(
  view: ClusterView,
  timeoutKey: TimeoutKey,
  reason: string,
  nodes: readonly {
    readonly host: { readonly address: string };
    readonly service: { readonly name: ServiceName };
  }[] = [],
): Extract<PlannerDecision, { kind: 'wait' }> {
  // An FE loads its catalog before it answers, so its limit grows with the catalog.
  const catalogSeconds =
    timeoutKey === 'fe_ready' ? OVERLOAD_FACTOR * catalogLoadSeconds(view.world) : 0;

  return {
    kind: 'wait',
    reason,
    hosts_to_observe: [...new Set(nodes.map(({ host }) => host.address))],
    service: nodes[0]?.service.name ?? null,
    limit_seconds: view.desired.timeouts[timeoutKey] + catalogSeconds,
    limit_key: timeoutKey,
  };
}
