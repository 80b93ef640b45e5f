import { mapKnown } from '#compiler/contract/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { type Advice, anyOf, DEPLOY, manualWay, singleWay, way, yamlLine } from '#compiler/health/way-out.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
} from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import { isOnlyComputeNode, maxBackendsDown } from '../world/gates/stopping-backends.ts';
import { memoize } from '../world/memoize.ts';
import { isDown } from '../world/node-state.ts';
import { canSpareOneOf, quorumOf } from '../world/quorum.ts';
import { stopProblem } from '../world/refusal.ts';
import { tablesWithAtMostReplicas } from '../world/replica-map.ts';
import { postponeChanges, type Rule } from './rule.ts';

/*
 * Some restarts cause an outage in any order, because no other node can take over. They need `allow_outage: true`,
 * unless the node is down anyway. Without it, they are postponed, and the run goes on with everything else.
 */

/** Describes what is unavailable while the node is down; null if other nodes take over. */
export function describeOutageOfRestart(v: ClusterView, node: FeNode | BeNode): string | null {
  if (isFrontend(node)) return node.service.role === 'follower' ? describeOutageIfFollowerStops(v) : null;
  if (isComputeNode(node)) return isOnlyComputeNode(v, node) ? 'all data: no other compute node can read it' : null;
  const replicas = v.desired.default_replication_num;
  return maxBackendsDown(replicas) === 0 && !holdsNoTablets(node) ? describeUnavailableData([node], replicas) : null;
}

/** A plan warns of tables with one replica, which are unavailable during a BE's restart. Names them if it could not. */
const unannouncedSingleReplicas = memoize(({ progress, world: { table_replication } }: ClusterView): string | null => {
  if (progress.was_planned_without_tables !== true || !table_replication.known) return null;
  const tables = tablesWithAtMostReplicas(table_replication.value, 1);
  return tables.length === 0 ? null : `tables with one replica: ${abbreviateList(tables, 3)}`;
});

export const OUTAGE_WITHOUT_MAJORITY = 'the whole cluster: without this FE no quorum of followers remains';

/** Names the outage while one voting follower is away; null if the others are a majority. */
export const describeOutageIfFollowerStops = (v: ClusterView): string | null =>
  canSpareOneOf(quorumOf(v).voters.length) ? null : OUTAGE_WITHOUT_MAJORITY;

export const describeUnavailableData = (nodes: readonly BeNode[], replicas: number): string =>
  `the data on ${nodes.map(node => node.key).join(', ')}: each tablet has only ${plural(replicas, 'replica')}`;

/**
 * Names the single-replica tables that are unavailable while this BE's data moves; null if there are none. The BE stays
 * down until the last files are copied, which takes much longer than a restart.
 */
function outageOfMove({ world }: ClusterView, { service, machine }: ClusterNode): string | null {
  if (service.kind !== 'be' || pendingDataMoves(service, machine).length === 0) return null;
  const outage = 'tables with one replica, while its data moves';
  const tables = mapKnown(world.table_replication, all => tablesWithAtMostReplicas(all, 1));
  if (!tables.known) return `${outage}: it is unknown whether there are any (${tables.reason})`;
  return tables.value.length === 0 ? null : `${outage}: ${abbreviateList(tables.value, 3)}`;
}

/** A restart waits because of this outage. `of` names what clients would lose, and `advice` tells a person how to go on. */
export interface ForbiddenOutage {
  readonly of: string;
  readonly advice: Advice;
}

/** Returns the outage of a node's restart if cluster.yaml does not allow it, or the plan has not announced it. */
function forbiddenOutage(v: ClusterView, node: FeNode | BeNode): ForbiddenOutage | null {
  const ofRestart = describeOutageOfRestart(v, node);
  const of = ofRestart ?? outageOfMove(v, node);
  if (of !== null)
    return v.desired.allow_outage ? null : { of, advice: ofRestart === null ? MOVE_ADVICE : OUTAGE_ADVICE };
  const unannounced = isFrontend(node) || holdsNoTablets(node) ? null : unannouncedSingleReplicas(v);
  return unannounced === null ? null : { of: unannounced, advice: PLAN_AGAIN };
}

/** Returns the nodes that must not restart, each with its outage. */
export const nodesWhoseRestartCausesOutage = memoize((v: ClusterView): ReadonlyMap<ClusterNode, ForbiddenOutage> => {
  if ((v.desired.allow_outage && unannouncedSingleReplicas(v) === null) || v.rows === null) return new Map();
  return new Map(
    [...v.frontends, ...v.backends].flatMap(node => {
      const outage = isDown(node) ? null : forbiddenOutage(v, node);
      return outage === null ? [] : [[node, outage] as const];
    }),
  );
});

/** Returns the rule that postpones each of these nodes whose restart would cause a forbidden outage. */
export const postponeRestartsCausingOutage =
  (nodes: readonly ClusterNode[]): Rule =>
  v => {
    const waiting = nodes.flatMap(node => {
      const outage = nodesWhoseRestartCausesOutage(v).get(node);
      if (outage === undefined) return [];
      const what = `Restarting ${node.service.name} on ${node.host.address} causes an outage of ${outage.of}.`;
      return stopProblem(node, 'E_OUTAGE', what, outage.advice);
    });
    return waiting.length === 0 ? null : postponeChanges(waiting);
  };

export const ALLOW_OUTAGE = yamlLine('allow_outage', true);

const ACCEPT_OUTAGE = way`Write ${ALLOW_OUTAGE} into cluster.yaml if that is acceptable now,`;

const PLAN_AGAIN = way`If that is acceptable, ${DEPLOY} again. This run began without a leader, so its plan could not warn of them.`;

const MOVE_ADVICE = anyOf(ACCEPT_OUTAGE, manualWay('or give these tables more replicas first.'));

export const OUTAGE_ADVICE = anyOf(ACCEPT_OUTAGE, singleWay({ edit: 'add-host' }, 'or add machines first.'));
