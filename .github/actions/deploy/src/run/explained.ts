import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { causeInLog } from '../diagnose/diagnose.ts';
import { LOG_EXCERPT_MARKER, logExcerpt } from '../diagnose/excerpt.ts';
import type { Problem } from '../error.ts';
import { isTool } from '../world/place.ts';
import type { ClusterNode, ClusterView } from '../world/situation.ts';
import type { PlannerDecision } from '../world/step.ts';
import type { Fleet } from './contract.ts';

const kindOf = (service: ServiceName): 'fe' | 'be' | null =>
  isTool(service) ? null : service === 'starrocks-fe' ? 'fe' : 'be';

/** Returns the nodes that a wait is for; none if it concerns the cluster as a whole. */
export const awaitedNodes = (
  { hosts, service }: Extract<PlannerDecision, { kind: 'wait' }>,
  v: ClusterView,
): ClusterNode[] =>
  [...v.frontends, ...v.backends].filter(
    node => hosts.includes(node.host.address) && (service === null || node.service.kind === kindOf(service)),
  );

/** The advice for a node that does not come up, until a cause is known. */
export const DIAGNOSE_HINT = 'Find the cause with `npm run repair -- diagnose` and `logs`, fix it, and deploy again.';

/** Number of nodes whose log is shown. */
const MAX_NODES_SHOWN = 3;

/** Adds the rows, containers, log lines and likely causes of these nodes to a problem. */
export async function withNodeDiagnosis(
  fleet: Pick<Fleet, 'logs'>,
  problem: Problem,
  nodes: readonly ClusterNode[],
  v: ClusterView,
): Promise<Problem> {
  const detail: string[] = [];
  const causes: string[] = [];
  for (const node of nodes.slice(0, MAX_NODES_SHOWN)) {
    const row = node.row === null ? 'no row' : `Alive=${node.row.alive} ${node.row.err_msg}`.trimEnd();
    const state = node.container === null ? 'no container' : `${node.container.state}, ${node.container.health}`;
    const log = await fleet.logs(node.host.address, node.service.name).catch(() => '');
    const found = causeInLog(v, node, log);
    if (found !== null) causes.push(`${node.key}: ${found.cause} ${found.todo}`);
    const lines = logExcerpt(log);
    detail.push(`${node.key}: ${row}; container ${state}${lines.length > 0 ? LOG_EXCERPT_MARKER : ''}`, ...lines);
  }
  const why = v.world.cluster.known ? '' : ` ${v.world.cluster.reason}.`;
  const hint = causes.length === 0 ? problem.hint : [...causes, 'Then deploy again.'].join(' ');
  return { ...problem, message: `${problem.message}${why}`, hint, detail };
}
