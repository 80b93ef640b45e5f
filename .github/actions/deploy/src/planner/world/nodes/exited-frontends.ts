import type { ClusterView, FeNode } from '../cluster-view.ts';

/**
 * Returns the FEs that Docker has had to start again.
 * @param led the last view in which an FE was the leader
 */
export const frontendsThatExited = (view: ClusterView, led: ClusterView): FeNode[] =>
  view.frontends.filter(({ key, container }) => {
    const before = led.frontends.find(node => node.key === key)?.container;
    const restartsBefore = before?.digest === container?.digest ? (before?.restarts ?? 0) : 0;
    return container !== null && container.restarts > restartsBefore;
  });
