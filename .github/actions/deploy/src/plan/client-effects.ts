import { FIRST_RELEASE_WITH } from '#compiler/releases/release-table.ts';
import { whyCannotBlacklist } from '../rules/blacklist.ts';
import { blacklistOf } from '../world/blacklists.ts';
import { tabletTargets } from '../world/gates.ts';
import { runsReleaseAtLeast } from '../world/graceful-exit.ts';
import type { Operation } from '../world/operation.ts';
import { allBackends, allFrontends, type BeNode, type ClusterView, isNodeDown, isNodeUp } from '../world/situation.ts';
import { stoppedNodes } from '../world/step.ts';

/** Returns one sentence for each thing that clients notice during these operations, or after them. */
export function clientEffects(v: ClusterView, operations: readonly Operation[]): string[] {
  const stopped = stoppedNodes(operations);
  const cut = stoppedNodes(operations.filter(operation => !('graceful' in operation)));
  const frontends = allFrontends(v).filter(node => stopped.has(node.key) && !isNodeDown(node));
  const backends = tabletTargets(v, []);
  const all = countMachines(backends);
  const left = countMachines(backends.filter(node => !stopped.has(node.key)));
  const needed = v.desired.default_replication_num;
  return [
    ...(left < needed && left < all
      ? [`CREATE TABLE fails while only ${left} of ${all} machines have a running BE: a table needs ${needed}.`]
      : []),
    ...new Set(
      allBackends(v).flatMap(node => (stopped.has(node.key) && isNodeUp(node, v.memory) ? cutOffWrites(v, node) : [])),
    ),
    ...(frontends.some(node => cut.has(node.key)) ? ['Queries that run on an FE are cut off when it stops.'] : []),
    ...(frontends.length > 0 ? [LOAD_LABELS_WARNING] : []),
  ];
}

/** Returns a sentence for each reason why clients may notice the stop of this BE. */
function cutOffWrites(v: ClusterView, node: BeNode): string[] {
  const why = whyCannotBlacklist(v, node);
  if (why !== null) return [`Writes can fail when a BE stops. It does not leave first, because ${why}.`];
  if (v.world.blacklists === undefined) return [];
  const unread = allFrontends(v).filter(
    fe => fe.row?.alive === true && fe.answers !== false && blacklistOf(v.world, fe.host.address) === null,
  );
  return [
    ...unread.map(
      ({ host }) => `Writes through the FE ${host.address} can fail when a BE stops: this run cannot ask that FE.`,
    ),
    ...(runsReleaseAtLeast(node, FIRST_RELEASE_WITH.beAwaitsHeartbeat)
      ? []
      : [
          `Before StarRocks ${FIRST_RELEASE_WITH.beAwaitsHeartbeat}, a BE stops before the leader knows: writes can pause or fail then.`,
        ]),
  ];
}

/** StarRocks puts the replicas of a tablet on different machines (NodeSelector.chooseNodesNoLocReq). */
const countMachines = (backends: readonly BeNode[]): number => new Set(backends.map(node => node.host.address)).size;

/** An FE that starts forgets older load labels (label_keep_max_num, DatabaseTransactionMgr.removeExpiredTxns). */
const LOAD_LABELS_WARNING =
  'After its restart, an FE may know only the last 1,000 load labels of a database: a load that is sent again later can be stored twice.';
