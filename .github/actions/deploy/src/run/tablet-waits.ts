import { setTimeout as sleep } from 'node:timers/promises';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import type { Problem } from '../base/error.ts';
import { countBackendsAcceptingTablets } from '../planner/world/cluster-model.ts';
import { buildView, type ClusterView, initialRunProgress, isComputeNode } from '../planner/world/cluster-view.ts';
import { type ReplicaMap, tablesOfGroups } from '../planner/world/replica-map.ts';
import { type Step, stoppedNodes } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import type { ConvergeOptions } from './converge-types.ts';

const TABLES_SHOWN = 2;

/** Tells people about the unhealthy tablets while a run waits for their repair. */
export class UnhealthyTabletMonitor {
  readonly #readCloneError: (leader: string) => Promise<string | null>;
  readonly #describeEveryMs: number;
  #last: { readonly atMs: number; readonly map: ReplicaMap; readonly description: string } | null = null;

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
    const [atMs, map] = [performance.now(), replicas.value];
    if (this.#last === null || (this.#last.map !== map && atMs - this.#last.atMs >= this.#describeEveryMs))
      this.#last = { atMs, map, description: lagText(map, this.#last?.map.versions_behind_by_table ?? {}) };
    return this.#last.description;
  }

  /** Extends the problem of a timed-out wait for tablets: names the affected tables, and quotes the scheduler. */
  async explain(problem: Problem, v: ClusterView): Promise<Problem> {
    const { replicas } = v.world;
    if (!replicas.known) return problem;
    const error = v.rows?.leader == null ? null : await this.#readCloneError(v.rows.leader);
    const says = error === null ? '' : `StarRocks' tablet scheduler says: "${error}". `;
    return {
      ...problem,
      message: `${problem.message} Of the tables, ${this.describe(v.world)}.`,
      hint: `${says}${problem.hint}`,
    };
  }
}

function lagText(
  { unhealthy, versions_behind_by_table }: ReplicaMap,
  earlier: ReplicaMap['versions_behind_by_table'],
): string {
  const lags = Object.entries(versions_behind_by_table).sort(([, a], [, b]) => b - a);
  const lagging = lags.map(([table, lag]) => {
    const was = earlier[table];
    const trend = was === undefined ? '' : ` (${lag < was ? 'shrinking' : lag > was ? 'growing' : 'unchanged'})`;
    return `${table} lags by ${plural(lag, 'version')}${trend}`;
  });
  const lacking = tablesOfGroups(unhealthy).filter(table => !(table in versions_behind_by_table));
  return abbreviateList([...lagging, ...lacking.map(table => `${table} waits for new replicas`)], TABLES_SHOWN);
}

interface RepairWaitOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal' | 'tabletDetails'> {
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
export async function waitForTabletRepairs(v: ClusterView, options: RepairWaitOptions): Promise<World> {
  const { steps, observe, onProgress, signal, tabletDetails, noRepairLimitMs = 60_000, pollMs = 2000 } = options;
  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  if (!v.backends.some(node => stops.has(node.key) && !isComputeNode(node))) return v.world;
  let { world } = v;
  let left = repairable(v);
  // Measure progress against the lowest count so far, because loads make tablets unhealthy for a moment.
  let fewest = left;
  for (let since = performance.now(); left > 0 && performance.now() - since < noRepairLimitMs && !signal.aborted; ) {
    const lag = tabletDetails?.describe(world) ?? '';
    onProgress({
      host: null,
      service: null,
      activity: `waiting while StarRocks repairs ${plural(left, 'tablet')}${lag && `: ${lag}`}`,
    });
    await sleep(pollMs);
    world = await observe(world, 'poll');
    left = repairable(buildView({ ...v, world, progress: initialRunProgress(world) }));
    if (left < fewest) since = performance.now();
    fewest = Math.min(fewest, left);
  }
  // The first step may start from this world, so it must cover all tables.
  return world === v.world || signal.aborted ? world : observe(world, 'read');
}

/** Number of unhealthy tablets that StarRocks can repair now. */
function repairable({ desired, progress, rows, frontends }: ClusterView): number {
  // Tablet repair is switched off during an upgrade or downgrade. An unhealthy-tablet count that is saved on an FE's
  // machine shows that one is in progress.
  const isHeld = frontends.some(node => node.machine?.fe.state.unhealthy_tablets_before !== undefined);
  const isShort =
    countBackendsAcceptingTablets(rows?.backends ?? []) < desired.default_replication_num ||
    (progress.initially_dead_backend_ids?.size ?? 0) > 0;
  return isHeld || isShort ? 0 : progress.unhealthy_tablets_before;
}
