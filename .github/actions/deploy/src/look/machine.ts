import { inOrder } from '#compiler/contract/address.ts';
import type { NodeState } from '../report/machine-table.ts';
import type { ClusterSeen } from '../starrocks/cluster-seen.ts';
import type { BackendRow, FrontendRow } from '../world/world.ts';

/** The members of a cluster, and what is known of the replicas of its tables. */
export interface Members
  extends Pick<ClusterSeen, 'led' | 'frontends' | 'backends' | 'compute_nodes' | 'tablets' | 'thin_tables'> {
  /** Nodes that did not answer in time, and that no leader shows dead. They are `alive` only if a leader says so. */
  readonly silent?: ReadonlySet<Row>;
}

export type Row = FrontendRow | BackendRow;

export function stateOf(row: Row, { silent }: Pick<Members, 'silent'>): NodeState {
  if (silent?.has(row) === true) return row.alive ? 'slow' : 'unknown';
  return row.alive ? 'up' : 'down';
}

/** The nodes with one address. */
export interface Machine {
  readonly address: string;
  readonly frontend: FrontendRow | null;
  readonly backends: readonly BackendRow[];
  readonly compute_nodes: readonly BackendRow[];
}

/** Groups the members by address: first those with an FE, then by address. */
export function machinesOf({
  frontends,
  backends,
  compute_nodes,
}: Pick<Members, 'frontends' | 'backends' | 'compute_nodes'>): Machine[] {
  const all = [...frontends, ...backends, ...compute_nodes].map(({ host }) => host);
  const machines = [...new Set(all)].map(address => ({
    address,
    frontend: frontends.find(({ host }) => host === address) ?? null,
    backends: backends.filter(({ host }) => host === address),
    compute_nodes: compute_nodes.filter(({ host }) => host === address),
  }));
  const rank = ({ frontend }: Machine): number => (frontend === null ? 1 : 0);
  return machines.sort((a, b) => rank(a) - rank(b) || inOrder(a.address, b.address));
}
