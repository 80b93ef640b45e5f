import { type KnownOrUnknown, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import type { MetricSample } from '#compiler/health/health-check.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { hasReleaseChangeBegun } from '../../planner/due/now/what-runs-now.ts';
import { isPromotionAhead } from '../../planner/rules/canary/canary-promotion.ts';
import { runningCanary } from '../../planner/world/canary/canary.ts';
import { compareCanary, nodesToCompare } from '../../planner/world/canary/canary-comparison.ts';
import {
  CANARY_METRIC_NAMES,
  processFiguresOf,
} from '../../planner/world/canary/canary-figures.ts';
import type { CanaryComparison, ProcessFigures } from '../../planner/world/canary/canary-types.ts';
import { type BeNode, type ClusterView, readOnlyView } from '../../planner/world/cluster-view.ts';
import { isAnswering } from '../../planner/world/nodes/node-state.ts';
import type { World } from '../../planner/world/world.ts';
import {
  failedQueriesCommand,
  parseFailedQueries,
} from '../../remote/machine/nodes/failed-queries.ts';
import {
  type BackendMetrics,
  MetricsNeedLogin,
  readNodeMetrics,
} from '../../remote/starrocks/nodes/read-metrics.ts';
import { errorMessageWithoutPeriod } from '../../remote/starrocks/session/sql-failure.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

type CanaryMachines = Pick<ClusterMachines, 'connections' | 'liveCluster'>;

/**
 * Compares a running canary with the other nodes, for the commands that watch the cluster, and before a promotion. No
 * other run depends on the rating, so a canary that is worse blocks no repair.
 */
export async function readCanaryComparison(
  { desired, mode, request }: Pick<RunOptions, 'desired' | 'mode' | 'request'>,
  machines: CanaryMachines,
  world: World,
): Promise<Pick<World, 'canary_comparison'>> {
  const view = readOnlyView(desired.cluster, world);
  const canary = runningCanary(view);
  if (canary === null || hasReleaseChangeBegun(view)) return {};

  const { kind, watchesDrift } = VERB_DESCRIPTIONS[mode];
  const promotes = request.intent === 'converge' && isPromotionAhead(view);
  if (kind !== 'observe' && watchesDrift !== true && !promotes) return {};

  return { canary_comparison: await compareRunningCanary(view, canary, machines) };
}

export async function compareRunningCanary(
  view: ClusterView,
  canary: Canary,
  machines: CanaryMachines,
): Promise<CanaryComparison> {
  const { own, others, sinceMs } = nodesToCompare(view, canary);
  let queried: Promise<KnownOrUnknown<BackendMetrics>> | undefined;
  const queryMetrics = () =>
    (queried ??= machines.liveCluster.vitals.queryBackendMetrics(view.world, CANARY_METRIC_NAMES));

  const readings = [...own, ...others].filter(isAnswering).map(async node => {
    const figures = await readProcess(view, machines, node, { sinceMs, queryMetrics }).catch(
      error => unknownWithReason(errorMessageWithoutPeriod(error)),
    );
    return [node.key, figures] as const;
  });
  return compareCanary(view, canary, new Map(await Promise.all(readings)));
}

interface Reading {
  readonly sinceMs: number;
  /** Sends one query about all BEs, however often it is called. */
  readonly queryMetrics: () => Promise<KnownOrUnknown<BackendMetrics>>;
}

/** Asks over HTTP where that needs no login, because a query about all BEs fails while the canary crashes. */
async function readProcess(
  view: ClusterView,
  { connections }: Pick<ClusterMachines, 'connections'>,
  node: BeNode,
  { sinceMs, queryMetrics }: Reading,
): Promise<KnownOrUnknown<ProcessFigures>> {
  const route = connections.findRoute(node.host.address);
  if (route === undefined) return unknownWithReason('its machine was not reached');

  const samplesBySql = async (error: unknown): Promise<readonly MetricSample[]> => {
    if (!(error instanceof MetricsNeedLogin)) throw error;

    const metrics = await queryMetrics();
    if (!metrics.known) throw new Error(metrics.reason);
    return metrics.value.get(node.row?.id ?? '') ?? [];
  };

  const timeoutMs = view.desired.timeouts.query * 1000;
  const http_port = node.row?.http_port || node.service.ports.be_http_port;
  const [samples, { stdout }] = await Promise.all([
    readNodeMetrics(route, CANARY_METRIC_NAMES, { timeoutMs, http_port }).catch(samplesBySql),
    connections.exec(node.host, failedQueriesCommand(node, sinceMs), timeoutMs),
  ]);
  const failedQueries = parseFailedQueries(stdout);
  return failedQueries === null
    ? unknownWithReason(
        'its log files are missing or unreadable, or `sys_log_level` hides warnings',
      )
    : processFiguresOf(view, node, { samples, failedQueries, nowMs: Date.now() });
}
