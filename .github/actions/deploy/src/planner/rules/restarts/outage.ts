import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  DEPLOY,
  manualWay,
  singleWay,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { isTableAccepted, tableConsents } from '#compiler/health/accepted-tables.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
} from '../../world/cluster-view.ts';
import { adviceToAllowOutage } from '../../world/consent.ts';
import { pendingDataMoves } from '../../world/disks/data-moves.ts';
import { isOnlyComputeNode, maxBackendsDown } from '../../world/gates/stopping-backends.ts';
import { memoize } from '../../world/memoize.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { canSpareOneOf, quorumOf } from '../../world/nodes/quorum.ts';
import { stopProblem } from '../../world/refusal.ts';
import {
  qualifiedTableName,
  type TableReplication,
  tablesWithAtMostReplicas,
} from '../../world/replicas/replica-map.ts';
import { tablesWritingEveryReplica } from '../../world/replicas/write-rules.ts';
import { postponeChanges, type Rule } from '../rule.ts';

/*
 * Some restarts cause an outage in any order, because no other node can take over. They need `allow_outage: true`,
 * unless the node is down anyway. Without it, they are postponed, and the run goes on with everything else.
 */

/** Describes what is unavailable while the node is down; null if other nodes take over. */
export function describeOutageOfRestart(view: ClusterView, node: FeNode | BeNode): string | null {
  if (isFrontend(node))
    return node.service.role === 'follower' ? describeOutageIfFollowerStops(view) : null;
  if (isComputeNode(node))
    return isOnlyComputeNode(view, node) ? 'all data: no other compute node can read it' : null;

  const replicas = view.desired.default_replication_num;
  const isDataUnavailable = maxBackendsDown(replicas) === 0 && !holdsNoTablets(node);
  return isDataUnavailable ? describeUnavailableData([node], replicas) : null;
}

/** Returns the tables that clients would miss, and whose outage `accept_warnings` does not accept. */
const guardedTables = memoize(({ desired, world }: ClusterView): readonly TableReplication[] => {
  // No BE stops while the tables are unread, because its gate needs them too.
  const tables = world.table_replication.known ? world.table_replication.value : [];
  return tables.filter(
    table => table.is_empty !== true && !isTableAccepted(desired.accept_warnings ?? [], table),
  );
});

/** Names the guarded tables that need every BE; null if there are none. StarRocks may move a single replica to any BE. */
const findOutageOfTables = memoize((view: ClusterView): ForbiddenOutage | null => {
  const tables = guardedTables(view);
  const singleReplicas = tablesWithAtMostReplicas(tables, 1);
  const failingWrites = tablesWritingEveryReplica(tables, view.world.write_rules);

  // The advice covers both kinds, so that the next run does not stop at the other one.
  const names = new Set([...singleReplicas, ...failingWrites]);
  const affected = tables.filter(table => names.has(qualifiedTableName(table)));
  if (singleReplicas.length > 0)
    return {
      of: `tables with one replica: ${abbreviateList(singleReplicas, 3)}`,
      advice: adviceForTables(view, affected, 'more replicas'),
    };
  if (failingWrites.length === 0) return null;
  return {
    of: `writes into tables that need all their replicas: ${abbreviateList(failingWrites, 3)}`,
    advice: adviceForTables(view, affected, 'three replicas and the `write_quorum` MAJORITY'),
  };
});

/** Returns what tables lose while any BE is down, although cluster.yaml gives new tables enough replicas. */
export function outageOfTables(view: ClusterView): ForbiddenOutage | null {
  const outage = findOutageOfTables(view);
  if (outage !== null || view.world.write_rules?.are_quorums_unread !== true) return outage;

  return {
    of: 'writes into any table with `write_quorum` ALL, and the query for such tables has failed',
    advice: adviceForUnreadTables(view),
  };
}

/** With `allow_outage`, a plan warns of the tables that need every BE. Names them if it could not. */
function unannouncedOutageOfTables(view: ClusterView): ForbiddenOutage | null {
  if (view.progress.was_planned_without_tables !== true) return null;

  const outage = findOutageOfTables(view);
  return outage === null ? null : { ...outage, advice: PLAN_AGAIN };
}

export const OUTAGE_WITHOUT_MAJORITY =
  'the whole cluster: without this FE no quorum of followers remains';

/** Names the outage while one voting follower is away; null if the others are a majority. */
export const describeOutageIfFollowerStops = (view: ClusterView): string | null =>
  canSpareOneOf(quorumOf(view).voters.length) ? null : OUTAGE_WITHOUT_MAJORITY;

export const describeUnavailableData = (nodes: readonly BeNode[], replicas: number): string =>
  `the data on ${nodes.map(node => node.key).join(', ')}: each tablet has only ${plural(replicas, 'replica')}`;

/**
 * Names the single-replica tables that are unavailable while this BE's data moves; null if there are none. The BE stays
 * down until the last files are copied, which takes much longer than a restart.
 */
function outageOfMove(
  view: ClusterView,
  { service, machine }: ClusterNode,
): ForbiddenOutage | null {
  if (service.kind !== 'be' || pendingDataMoves(service, machine).length === 0) return null;

  const outage = 'tables with one replica, while its data moves';
  const tables = view.world.table_replication;
  if (!tables.known)
    return {
      of: `${outage}: it is unknown whether there are any (${tables.reason})`,
      advice: adviceForUnreadTables(view),
    };

  const affected = guardedTables(view).filter(({ fewest_replicas }) => fewest_replicas <= 1);
  if (affected.length === 0) return null;
  return {
    of: `${outage}: ${abbreviateList(affected.map(qualifiedTableName), 3)}`,
    advice: adviceForTables(view, affected, 'more replicas'),
  };
}

/** A restart waits because of this outage. `of` names what clients would lose, and `advice` tells a person how to go on. */
export interface ForbiddenOutage {
  readonly of: string;
  readonly advice: Advice;
}

/** Returns the outage of a node's restart if cluster.yaml does not allow it, or the plan has not announced it. */
function forbiddenOutage(view: ClusterView, node: FeNode | BeNode): ForbiddenOutage | null {
  const { allow_outage } = view.desired;

  const restartOutage = describeOutageOfRestart(view, node);
  if (restartOutage !== null)
    return allow_outage ? null : { of: restartOutage, advice: adviceForOutage(view) };

  const moveOutage = outageOfMove(view, node);
  if (moveOutage !== null) return allow_outage ? null : moveOutage;

  if (isFrontend(node) || holdsNoTablets(node)) return null;
  return allow_outage ? unannouncedOutageOfTables(view) : outageOfTables(view);
}

/** Returns the nodes that must not restart, each with its outage. */
export const nodesWhoseRestartCausesOutage = memoize(
  (view: ClusterView): ReadonlyMap<ClusterNode, ForbiddenOutage> => {
    const isEveryOutageAllowed =
      view.desired.allow_outage && unannouncedOutageOfTables(view) === null;
    if (isEveryOutageAllowed || view.rows === null) return new Map();

    const outagesByNode = new Map<ClusterNode, ForbiddenOutage>();
    for (const node of [...view.frontends, ...view.backends]) {
      const outage = isDown(node) ? null : forbiddenOutage(view, node);
      if (outage !== null) outagesByNode.set(node, outage);
    }
    return outagesByNode;
  },
);

/** Returns the rule that postpones each of these nodes whose restart would cause a forbidden outage. */
export function postponeRestartsCausingOutage(nodes: readonly ClusterNode[]): Rule {
  return view => {
    const problems = nodes.flatMap(node => {
      const outage = nodesWhoseRestartCausesOutage(view).get(node);
      if (outage === undefined) return [];

      const message = `Restarting ${node.service.name} on ${node.host.address} causes an outage of ${outage.of}.`;
      return stopProblem(node, 'E_OUTAGE', message, outage.advice);
    });
    return problems.length === 0 ? null : postponeChanges(problems);
  };
}

const PLAN_AGAIN = way`If that is acceptable, ${DEPLOY} again. This run began without a leader, so its plan could not warn of them.`;

const ENTRIES_SHOWN = 12;

/** The narrowest way comes first. @param cure what the tables need to do without a BE */
function adviceForTables(
  view: ClusterView,
  tables: readonly TableReplication[],
  cure: string,
): Advice {
  const entries = tableConsents(tables);
  const acceptTables = worded(
    { edit: 'set', key: 'accept_warnings', value: entries.join(', ') },
    `add ${abbreviateList(
      entries.map(entry => `\`${entry}\``),
      ENTRIES_SHOWN,
    )} to \`accept_warnings\`${entries.length > ENTRIES_SHOWN ? ', where `*` stands for any characters' : ''}`,
  );
  return anyOf(
    way`If these tables may fail while a BE restarts, ${acceptTables}.`,
    manualWay(`Otherwise give them ${cure} first.`),
    adviceToAllowOutage(view),
  );
}

const adviceForUnreadTables = (view: ClusterView): Advice =>
  anyOf(way`${DEPLOY} again when queries work.`, adviceToAllowOutage(view));

export const adviceForOutage = (view: ClusterView): Advice =>
  anyOf(adviceToAllowOutage(view), singleWay({ edit: 'add-host' }, 'More machines avoid it.'));
