import { setTimeout as sleep } from 'node:timers/promises';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import type { Problem } from '../../base/error.ts';
import { countBackendsAcceptingTablets } from '../../planner/world/cluster-model.ts';
import {
  buildView,
  type ClusterView,
  initialRunProgress,
  isComputeNode,
} from '../../planner/world/cluster-view.ts';
import { type ReplicaMap, tablesOfGroups } from '../../planner/world/replicas/replica-map.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import type { ConvergeOptions } from '../converge-types.ts';

const TABLES_SHOWN = 2;

/** Tells people about the unhealthy tablets while a run waits for their repair. */
export class UnhealthyTabletMonitor {
  readonly #readCloneError: (leader: string) => Promise<string | null>;
  readonly #describeEveryMs: number;
  #last: { readonly atMs: number; readonly map: ReplicaMap; readonly description: string } | null =
    null;

  /**
   * @param readCloneError returns why StarRocks does not copy tablets, in its own words; null if it does not say
   * @param describeEveryMs how long a description stays, so that a log does not get a line for each poll
   */
  constructor(readCloneError: (leader: string) => Promise<string | null>, describeEveryMs = 5000) {
    this.#readCloneError = readCloneError;
    this.#describeEveryMs = describeEveryMs;
  }

  /** Describes the unhealthy tablets, such as `shop.orders lags by 12 versions (shrinking)`, or why they are unknown. */
  describe({ replicas }: World): string {
    if (!replicas.known) return replicas.reason;

    const atMs = performance.now();
    const map = replicas.value;
    const last = this.#last;
    const isStillFresh =
      last !== null && (last.map === map || atMs - last.atMs < this.#describeEveryMs);
    if (isStillFresh) return last.description;

    this.#last = { atMs, map, description: lagText(map, last?.map.versions_behind_by_table ?? {}) };
    return this.#last.description;
  }

  /** Extends the problem of a timed-out wait for tablets: names the affected tables, and quotes the scheduler. */
  async explain(problem: Problem, view: ClusterView): Promise<Problem> {
    const { replicas } = view.world;
    if (!replicas.known) return problem;

    const error = view.rows?.leader == null ? null : await this.#readCloneError(view.rows.leader);
    const schedulerQuote = error === null ? '' : `StarRocks' tablet scheduler says: "${error}". `;
    return {
      ...problem,
      message: `${problem.message} Of the tables, ${this.describe(view.world)}.`,
      hint: `${schedulerQuote}${problem.hint}`,
    };
  }
}

function lagText(
  { unhealthy, versions_behind_by_table }: ReplicaMap,
  earlier: ReplicaMap['versions_behind_by_table'],
): string {
  const lags = Object.entries(versions_behind_by_table).sort(([, a], [, b]) => b - a);
  const lagging = lags.map(([table, lag]) => {
    const earlierLag = earlier[table];
    const trend = earlierLag === undefined ? '' : ` (${trendOfLag(lag, earlierLag)})`;
    return `${table} lags by ${plural(lag, 'version')}${trend}`;
  });

  const lacking = tablesOfGroups(unhealthy).filter(table => !(table in versions_behind_by_table));
  return abbreviateList(
    [...lagging, ...lacking.map(table => `${table} waits for new replicas`)],
    TABLES_SHOWN,
  );
}

function trendOfLag(lag: number, earlierLag: number): string {
  if (lag < earlierLag) return 'shrinking';
  return lag > earlierLag ? 'growing' : 'unchanged';
}

interface RepairWaitOptions
  extends Pick<ConvergeOptions, 'onProgress' | 'signal' | 'tabletDetails'> {
  readonly steps: readonly Step[];
  readonly observe: (before: World, replicas: 'read' | 'poll') => Promise<World>;
  /** If StarRocks repairs no tablet for this long, the remaining ones count as permanently unhealthy. */
  readonly noRepairLimitMs?: number;
  readonly pollMs?: number;
}

/**
 * If the run will stop BEs, waits while StarRocks repairs tablets. Another run may have just restarted a BE, and this
 * run would otherwise treat the tablets that still lack a replica as permanently unhealthy.
 * @returns the world after the wait
 */
export async function waitForTabletRepairs(
  view: ClusterView,
  options: RepairWaitOptions,
): Promise<World> {
  const {
    steps,
    observe,
    onProgress,
    signal,
    tabletDetails,
    noRepairLimitMs = 60_000,
    pollMs = 2000,
  } = options;

  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  const stopsBackendWithTablets = view.backends.some(
    node => stops.has(node.key) && !isComputeNode(node),
  );
  if (!stopsBackendWithTablets) return view.world;

  let { world } = view;
  let tabletsLeft = countRepairableTablets(view);
  // Measure progress against the lowest count so far, because loads make tablets unhealthy for a moment.
  let fewestTablets = tabletsLeft;
  let lastRepairAtMs = performance.now();
  while (
    tabletsLeft > 0 &&
    performance.now() - lastRepairAtMs < noRepairLimitMs &&
    !signal.aborted
  ) {
    const lag = tabletDetails?.describe(world) ?? '';
    onProgress({
      host: null,
      service: null,
      activity: `waiting while StarRocks repairs ${plural(tabletsLeft, 'tablet')}${lag && `: ${lag}`}`,
    });

    await sleep(pollMs);
    world = await observe(world, 'poll');
    tabletsLeft = countRepairableTablets(
      buildView({ ...view, world, progress: initialRunProgress(world) }),
    );

    if (tabletsLeft < fewestTablets) lastRepairAtMs = performance.now();
    fewestTablets = Math.min(fewestTablets, tabletsLeft);
  }

  // The first step may start from this world, so it must cover all tables.
  return world === view.world || signal.aborted ? world : observe(world, 'read');
}

/** Number of unhealthy tablets that StarRocks can repair now. */
function countRepairableTablets({ desired, progress, rows, frontends }: ClusterView): number {
  // Tablet repair is switched off during an upgrade or downgrade. An unhealthy-tablet count that is saved on an FE's
  // machine shows that one is in progress.
  const isRepairOff = frontends.some(
    node => node.machine?.fe.state.unhealthy_tablets_before !== undefined,
  );
  const lacksBackends =
    countBackendsAcceptingTablets(rows?.backends ?? []) < desired.default_replication_num ||
    (progress.initially_dead_backend_ids?.size ?? 0) > 0;
  return isRepairOff || lacksBackends ? 0 : progress.unhealthy_tablets_before;
}
