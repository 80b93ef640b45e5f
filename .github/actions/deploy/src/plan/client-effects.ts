import { SINCE } from '#compiler/releases/release-table.ts';
import { whyNotBlacklisted } from '../rules/blacklist.ts';
import { blacklistOf } from '../world/blacklists.ts';
import { takers } from '../world/gates.ts';
import { runsAtLeast } from '../world/graceful-exit.ts';
import type { Operation } from '../world/operation.ts';
import { type BeNode, down, holders, members, up, type View } from '../world/situation.ts';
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
    ...new Set(holders(v).flatMap(node => (stopped.has(node.key) && up(node, v.memory) ? cutOffWrites(v, node) : []))),
    ...(frontends.some(node => cut.has(node.key)) ? ['Queries that run on an FE are cut off when it stops.'] : []),
    ...(frontends.length > 0 ? [LABELS] : []),
  ];
}

/** Returns a sentence for each reason why clients may notice the stop of this BE. */
function cutOffWrites(v: View, node: BeNode): string[] {
  const why = whyNotBlacklisted(v, node);
  if (why !== null) return [`Writes can fail when a BE stops. It does not leave first, because ${why}.`];
  if (v.world.blacklists === undefined) return [];
  const unread = members(v).filter(
    fe => fe.row?.alive === true && fe.answers !== false && blacklistOf(v.world, fe.host.address) === null,
  );
  return [
    ...unread.map(
      ({ host }) => `Writes through the FE ${host.address} can fail when a BE stops: this run cannot ask that FE.`,
    ),
    ...(runsAtLeast(node, SINCE.beAwaitsHeartbeat)
      ? []
      : [
          `Before StarRocks ${SINCE.beAwaitsHeartbeat}, a BE stops before the leader knows: writes can pause or fail then.`,
        ]),
  ];
}

/** StarRocks puts the replicas of a tablet on different machines (NodeSelector.chooseNodesNoLocReq). */
const machines = (backends: readonly BeNode[]): number => new Set(backends.map(node => node.host.address)).size;

/** An FE that starts forgets older load labels (label_keep_max_num, DatabaseTransactionMgr.removeExpiredTxns). */
const LABELS =
  'After its restart, an FE may know only the last 1,000 load labels of a database: a load that is sent again later can be stored twice.';
