import type { ClusterState } from './cluster-state.ts';

/**
 * Gives each tablet on object storage to one node that is alive, as StarManager does. Nothing is copied, and no tablet is
 * lost with its node. `total` tablets exist from the first node on, and one for each table that clients have made.
 */
export function assignTablets(state: ClusterState, total: number): ClusterState {
  const alive = state.backends.filter(node => node.alive && !node.decommissioned);
  const written = Object.values(state.databases ?? {}).reduce(
    (sum, tables) => sum + Object.keys(tables).length,
    0,
  );
  const stored_tablets = alive.length === 0 ? state.stored_tablets : total + written;
  const backends = state.backends.map(node => {
    const at = alive.indexOf(node);
    return { ...node, tablets: at < 0 ? 0 : Math.ceil((stored_tablets - at) / alive.length) };
  });
  return { ...state, stored_tablets, backends };
}
