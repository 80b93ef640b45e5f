import { type Advice, adviceAt, anyOf } from '#compiler/base/way-out.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { diagnoseFromLog } from '../../diagnose/diagnose.ts';
import { adviceOfDiagnosis } from '../../diagnose/diagnosis.ts';
import { exitMayBeTransient, LOG_EXCERPT_MARKER, logExcerpt } from '../../diagnose/logs.ts';
import { hasRefusedMetadata } from '../../diagnose/refused-metadata.ts';
import type { ClusterNode, ClusterView, FeNode } from '../../planner/world/cluster-view.ts';
import { DIAGNOSE } from '../../planner/world/nodes/node-advice.ts';
import { isDown } from '../../planner/world/nodes/node-state.ts';
import { isProxyOrMonitoringService } from '../../planner/world/nodes/placement.ts';
import { canElectLeaderWithout } from '../../planner/world/nodes/quorum.ts';
import { planProblem, type Refusal } from '../../planner/world/refusal.ts';
import type { PlannerDecision, Step } from '../../planner/world/step.ts';
import type { FleetOperations } from '../converge-types.ts';

/** Measures how long a wait has made no progress. */
export class WaitTimer {
  #waitReason = '';
  #tabletsLeft = 0;
  #lastProgressAtMs = 0;

  isOver({
    reason,
    limit_seconds,
    tablets_left: tabletsLeft = Number.POSITIVE_INFINITY,
  }: Extract<PlannerDecision, { kind: 'wait' }>): boolean {
    const now = performance.now();
    if (reason !== this.#waitReason || tabletsLeft < this.#tabletsLeft) {
      this.#waitReason = reason;
      this.#tabletsLeft = tabletsLeft;
      this.#lastProgressAtMs = now;
    }

    return now - this.#lastProgressAtMs >= limit_seconds * 1000;
  }

  end(): void {
    this.#waitReason = '';
  }
}

/** How many log lines to fetch. An FE prints 100 lines at each start, and the error may be several starts back. */
const LOG_LINES = 1000;

/** An FE that answers also logs each poll of this run, and tries a failed checkpoint only once a minute. */
const LOG_LINES_OF_ANSWERING_NODE = 5000;

const fetchLog = (
  fleet: Pick<FleetOperations, 'logs'>,
  { host, service, answersRequests }: ClusterNode,
): Promise<string> =>
  fleet.logs(
    host.address,
    service.name,
    answersRequests === true ? LOG_LINES_OF_ANSWERING_NODE : LOG_LINES,
  );

/** A container must restart at least this often before its node counts as being in a crash loop. */
const MIN_RESTARTS = 3;
/**
 * A node counts as crashing only after it has kept exiting for this share of the wait's timeout. Docker retries after
 * 0.1 s, 0.2 s, 0.4 s and so on, so three restarts may pass in a second while an old process holds the port.
 */
const MIN_SHARE_OF_TIMEOUT = 0.1;

interface RestartCountReading {
  readonly restarts: number;
  readonly readAtMs: number;
}

/** Detects nodes that exit after every start, so that a run does not wait for them until the timeout. */
export class CrashLoopDetector {
  readonly #firstReadings = new Map<string, RestartCountReading>();

  /** Returns the first of these nodes that keeps crashing for a permanent reason; null if there is none. */
  async findCrashingNode(
    fleet: FleetOperations,
    nodes: readonly ClusterNode[],
    limitSeconds: number,
  ): Promise<{ readonly node: ClusterNode; readonly problem: Problem } | null> {
    for (const node of nodes) {
      const exitCount = this.#countExits(node, limitSeconds);
      if (exitCount === 0) continue;

      const log = await fetchLog(fleet, node).catch(() => null);
      // Reset the count if the exit may be temporary. For example, an FE exits while it cannot reach the other FEs.
      if (log === null || exitMayBeTransient(log)) this.#firstReadings.delete(node.key);
      else return { node, problem: crashLoopProblem(node, exitCount) };
    }
    return null;
  }

  /** Returns how often the node has exited during this wait; 0 while that may still be a slow start. */
  #countExits({ key, container }: ClusterNode, limitSeconds: number): number {
    if (container === null) return 0;

    const now = performance.now();
    const firstReading = this.#firstReadings.get(key);
    // Start counting anew if Docker's restart count has dropped: the container was recreated or started by hand.
    if (firstReading === undefined || container.restarts < firstReading.restarts) {
      this.#firstReadings.set(key, { restarts: container.restarts, readAtMs: now });
      return 0;
    }

    const exitCount = container.restarts - firstReading.restarts;
    const hasLastedLongEnough =
      now - firstReading.readAtMs >= limitSeconds * 1000 * MIN_SHARE_OF_TIMEOUT;
    return exitCount >= MIN_RESTARTS && hasLastedLongEnough ? exitCount : 0;
  }
}

/**
 * Detects FEs that have refused their metadata. Every further start does the same, so one failure suffices. After a
 * failed join, the start script does not even exit again, but waits for a deploy.
 */
export class RefusedMetadataDetector {
  /** Each FE's log is read once after each of its exits. */
  readonly #logReadings = new Map<
    string,
    { readonly exit: string; readonly hasRefused: boolean }
  >();

  /** Returns the first of these nodes that has refused its metadata; null if the wait can still end without them. */
  async findRefusingFrontend(
    fleet: Pick<FleetOperations, 'logs'>,
    nodes: readonly ClusterNode[],
    view: ClusterView,
  ): Promise<{ readonly node: ClusterNode; readonly problem: Problem } | null> {
    const refusing: FeNode[] = [];
    for (const node of view.frontends.filter(frontend => nodes.includes(frontend)))
      if (await this.#hasRefused(fleet, node)) refusing.push(node);

    const [node] = refusing;
    if (node === undefined || (view.rows === null && canElectLeaderWithout(view, refusing)))
      return null;

    const message = `${node.key} has refused its metadata, so this run does not wait for it.`;
    return {
      node,
      problem: {
        ...planProblem('E_NOT_READY', node.host.address, message, DIAGNOSE),
        step: 'wait',
      },
    };
  }

  async #hasRefused(fleet: Pick<FleetOperations, 'logs'>, node: FeNode): Promise<boolean> {
    const { key, container } = node;
    if (container === null || container.restarts === 0 || !isDown(node)) return false;

    const exit = `${container.digest} ${container.restarts} ${container.started_at}`;
    const lastReading = this.#logReadings.get(key);
    if (lastReading?.exit === exit) return lastReading.hasRefused;

    const log = await fetchLog(fleet, node).catch(() => null);
    if (log === null) return false;

    const hasRefused = hasRefusedMetadata(log);
    this.#logReadings.set(key, { exit, hasRefused });
    return hasRefused;
  }
}

function crashLoopProblem({ key, host, container }: ClusterNode, exitCount: number): Refusal {
  const lastExit =
    container?.exit === undefined ? '' : `, the last time with exit code ${container.exit.code}`;
  return {
    code: 'E_NOT_READY',
    host: host.address,
    step: 'wait',
    message: `${key} stops soon after each start: ${exitCount} times while this run waited for it${lastExit}.`,
    blocks: 'run',
    ...DIAGNOSE,
  };
}

function nodeKindOf(service: ServiceName): 'fe' | 'be' | null {
  if (isProxyOrMonitoringService(service)) return null;
  return service === 'starrocks-fe' ? 'fe' : 'be';
}

/** Returns the nodes that a wait is for; none if it concerns the cluster as a whole. */
export const nodesBeingWaitedFor = (
  { hosts_to_observe, service }: Extract<PlannerDecision, { kind: 'wait' }>,
  view: ClusterView,
): ClusterNode[] =>
  [...view.frontends, ...view.backends].filter(
    node =>
      hosts_to_observe.includes(node.host.address) &&
      (service === null || node.service.kind === nodeKindOf(service)),
  );

/** Whether a wait is for the service of this step. A step without a service concerns its whole machine. */
export const isWaitForStep = (
  wait: Extract<PlannerDecision, { kind: 'wait' }>,
  { host, service }: Step,
): boolean =>
  host !== null &&
  wait.hosts_to_observe.includes(host) &&
  (wait.service === null || service === null || nodeKindOf(service) === nodeKindOf(wait.service));

/** Number of nodes whose log is shown. */
const MAX_NODES_SHOWN = 3;

/** Adds details about these nodes to a problem: their state in StarRocks, containers, log lines and likely causes. */
export async function addNodeDiagnosisToProblem(
  fleet: Pick<FleetOperations, 'logs'>,
  problem: Problem,
  nodes: readonly ClusterNode[],
  view: ClusterView,
): Promise<Problem> {
  const detail: string[] = [];
  const causes: Advice[] = [];
  for (const node of nodes.slice(0, MAX_NODES_SHOWN)) {
    const row =
      node.row === null ? 'no row' : `Alive=${node.row.alive} ${node.row.err_msg}`.trimEnd();
    const state =
      node.container === null
        ? 'no container'
        : `${node.container.state}, ${node.container.health}`;

    const log = await fetchLog(fleet, node).catch(() => '');
    const diagnosis = diagnoseFromLog(view, node, log);
    if (diagnosis !== null)
      causes.push(
        anyOf(
          `${node.key}: ${diagnosis.cause}`,
          adviceAt(node.host.address, adviceOfDiagnosis(diagnosis)),
        ),
      );

    const lines = logExcerpt(log);
    detail.push(
      `${node.key}: ${row}; container ${state}${lines.length > 0 ? LOG_EXCERPT_MARKER : ''}`,
      ...lines,
    );
  }

  const clusterFailure = view.world.cluster.known ? '' : ` ${view.world.cluster.reason}.`;
  const advice = causes.length === 0 ? null : anyOf(...causes, 'Then deploy again.');
  return { ...problem, message: `${problem.message}${clusterFailure}`, ...advice, detail };
}

/** A cause from a log replaces the advice of a timeout. Adds the wait's own way on again, which any cause leaves open. */
export const withAdviceOfWait = (
  problem: Problem,
  { advice }: Extract<PlannerDecision, { kind: 'wait' }>,
): Problem =>
  advice === undefined || problem.hint?.includes(advice.hint) === true
    ? problem
    : { ...problem, hint: anyOf(problem.hint ?? null, advice).hint };
