/** The transactions of Stream Loads that still get their rows. Only the leader's memory has them, so its successor commits none. */

import { now } from '../process/clock.ts';
import type { LoadRequest } from '../wire/load-request.ts';
import type { ClusterState } from './cluster-state.ts';
import type { PreparedTransaction } from './held-drains.ts';

const openLoads = new Set<PreparedTransaction>();
/** Above the ids of the journal, and different in each process. */
let lastId = 1_000_000 * (1 + (Date.now() % 1_000_000));

/** @returns a function that ends the transaction */
export function beginLoad({ database, table }: LoadRequest): () => void {
  const id = ++lastId;
  const load = { id, label: `load-${id}`, database, table, time: now(), is_loading: true } as const;
  openLoads.add(load);
  return () => void openLoads.delete(load);
}

export const runningTransactions = (state: ClusterState): PreparedTransaction[] => [
  ...(state.prepared ?? []),
  ...openLoads,
];

/** Returns the state as a new leader finds it in the journal (DatabaseTransactionMgr.persistTxnStateInTxnLevelLock). */
export const withoutUnpreparedTransactions = (state: ClusterState): ClusterState => ({
  ...state,
  ...(state.prepared && { prepared: state.prepared.filter(({ is_loading }) => !is_loading) }),
});
