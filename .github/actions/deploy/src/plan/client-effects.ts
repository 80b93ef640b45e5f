import { takers } from '../world/gates.ts';
import type { Operation } from '../world/operation.ts';
import { type BeNode, down, members, type View } from '../world/situation.ts';
import { stoppedNodes } from '../world/step.ts';

/** Returns one sentence for each thing that clients notice during these operations, or after them. */
export function clientEffects(v: View, operations: readonly Operation[]): string[] {
  const stopped = stoppedNodes(operations);
  const cut = stoppedNodes(operations.filter(operation => !('graceful' in operation)));
  const frontends = members(v).filter(node => stopped.has(node.key) && !down(node));
  const backends = takers(v, []);
  const all = machines(backends);
  const left = machines(backends.filter(node => !stopped.has(node.key)));
  const needed = v.desired.default_replication_num;
  return [
    ...(left < needed && left < all
      ? [`CREATE TABLE fails while only ${left} of ${all} machines have a running BE: a table needs ${needed}.`]
      : []),
    ...(frontends.some(node => cut.has(node.key)) ? ['Queries that run on an FE are cut off when it stops.'] : []),
    ...(frontends.length > 0 ? [LABELS] : []),
  ];
}

/** StarRocks puts the replicas of a tablet on different machines (NodeSelector.chooseNodesNoLocReq). */
const machines = (backends: readonly BeNode[]): number => new Set(backends.map(node => node.host.address)).size;

/** An FE that starts forgets the others (label_keep_max_num, DatabaseTransactionMgr.removeExpiredTxns). */
const LABELS =
  'After its restart, an FE may know only the last 1,000 load labels of a database: a load that is sent again later can be stored twice.';
