import type { ClusterView, FeNode } from '../cluster-view.ts';
import type { LastLeader } from '../runs/open-runs.ts';

/** Returns the counts from which `frontendsThatExited` later tells an exit. */
export const restartCountsOf = ({ frontends }: ClusterView): LastLeader['containers'] =>
  Object.fromEntries(
    frontends.flatMap(({ key, container }) =>
      container === null ? [] : [[key, { digest: container.digest, restarts: container.restarts }]],
    ),
  );

/** Returns the FEs that Docker has had to start again since that leader was seen. */
export const frontendsThatExited = (view: ClusterView, { containers }: LastLeader): FeNode[] =>
  view.frontends.filter(({ key, container }) => {
    const before = containers[key];
    const restartsBefore = before?.digest === container?.digest ? (before?.restarts ?? 0) : 0;
    return container !== null && container.restarts > restartsBefore;
  });
