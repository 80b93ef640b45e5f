import { setTimeout as sleep } from 'node:timers/promises';
import { type KnownOrUnknown, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { abbreviateList, joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import type { Problem } from '../base/error.ts';
import { groupBy } from '../base/group-by.ts';
import { countBackendsAcceptingTablets } from '../planner/world/cluster-model.ts';
import { buildView, type ClusterView, initialRunProgress, isComputeNode } from '../planner/world/cluster-view.ts';
import { type Step, stoppedNodes } from '../planner/world/step.ts';
import { tabletsLosingMajority, type UnhealthyTablet } from '../planner/world/unhealthy-tablets.ts';
import type { World } from '../planner/world/world.ts';
import type { ConvergeOptions } from './converge-types.ts';

interface Options extends Pick<ConvergeOptions, 'onProgress'> {
  readonly readUnhealthyTablets: (leader: string) => Promise<KnownOrUnknown<readonly UnhealthyTablet[]>>;
  /** Returns why StarRocks does not copy tablets, in its own words; null if it does not say. */
  readonly readCloneError: (leader: string) => Promise<string | null>;
  /** How long the stop of a BE may be delayed while no further tablet becomes healthy. */
  readonly noProgressLimitMs: number;
  readonly pollMs?: number;
  /** How long `describe` reuses its last text before it queries the leader FE again. */
  readonly describeEveryMs?: number;
}

const TABLES_SHOWN = 2;

/**
 * Queries which tablets are unhealthy while a run waits for their repair. The planner knows only how many there are.
 */
export class UnhealthyTabletMonitor {
  readonly #options: Options;
  #lastReading: {
    readonly readAtMs: number;
    readonly tablets: readonly UnhealthyTablet[];
    readonly description: string;
  } | null = null;
  #currentDelay: { readonly lastProgressAtMs: number; readonly fewestTabletsSeen: number } | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Describes the unhealthy tablets by table, such as `shop.orders lags by 12 versions (shrinking)` or
   * `shop.orders waits for new replicas`. Returns '' if the leader FE does not answer.
   */
  async describe(v: ClusterView): Promise<string> {
    const { describeEveryMs = 5000 } = this.#options;
    if (this.#lastReading === null || performance.now() - this.#lastReading.readAtMs >= describeEveryMs) {
      const found = await this.#read(v);
      this.#remember(found.known ? found.value : []);
    }
    return this.#lastReading?.description ?? '';
  }

  /** Extends the problem of a timed-out wait for tablets: names the affected tables, and says what to do. */
  async explain(problem: Problem, v: ClusterView): Promise<Problem> {
    const { tablets = [], description = '' } = this.#lastReading ?? {};
    const error = v.rows?.leader == null ? null : await this.#options.readCloneError(v.rows.leader);
    const lagging = [...new Set(tablets.filter(one => one.versions_behind > 0).map(({ table }) => table))];
    const help =
      lagging.length > 0
        ? `New writes can leave a repaired replica behind again. Pause the loads into ${abbreviateList(lagging, TABLES_SHOWN)} until \`SHOW PROC '/statistic'\` shows no unhealthy tablet, then deploy again.`
        : problem.hint;
    return {
      ...problem,
      message: description === '' ? problem.message : `${problem.message} Of the tables, ${description}.`,
      hint: error === null ? help : `StarRocks' tablet scheduler says: "${error}". ${help}`,
    };
  }

  /**
   * Delays steps that would leave a tablet without a majority of its replicas. That includes tablets that were already
   * unhealthy before this run.
   * @returns true if it has waited, so that the caller observes the cluster again; a problem if the steps must not
   * start
   */
  readonly waitBeforeSteps = async (steps: readonly Step[], v: ClusterView): Promise<boolean | Problem> => {
    const { onProgress, noProgressLimitMs, pollMs = 1000 } = this.#options;
    const keys = [
      ...new Set(
        steps.flatMap(({ gates }) => gates.flatMap(gate => (gate.kind === 'replicas-without' ? gate.nodes : []))),
      ),
    ];
    if (keys.length === 0) return false;
    const found = v.desired.allow_outage || (v.rows?.unhealthy_tablets ?? 0) === 0 ? null : await this.#read(v);
    const losing = found?.known === true ? tabletsLosingMajority(v, keys, found.value) : [];
    if (found?.known !== false && losing.length === 0) {
      this.#currentDelay = null;
      this.#lastReading = null;
      return false;
    }
    const count = found?.known === true ? losing.length : Number.POSITIVE_INFINITY;
    if (this.#currentDelay === null || count < this.#currentDelay.fewestTabletsSeen)
      this.#currentDelay = { lastProgressAtMs: performance.now(), fewestTabletsSeen: count };
    this.#remember(losing);
    const why =
      found?.known === false
        ? `the leader has not shown the unhealthy tablets (${found.reason})`
        : `${plural(count, 'tablet')} would lose the majority of their replicas`;
    if (performance.now() - this.#currentDelay.lastProgressAtMs >= noProgressLimitMs)
      return this.explain(notStopped(keys, why, noProgressLimitMs / 1000), v);
    onProgress({
      host: null,
      service: null,
      activity: `waiting until ${joinWithAnd(keys)} may stop: ${this.#lastReading?.description || why}`,
    });
    await sleep(pollMs);
    return true;
  };

  async #read({ rows }: ClusterView): Promise<KnownOrUnknown<readonly UnhealthyTablet[]>> {
    return rows?.leader == null
      ? unknownWithReason('no leader answers')
      : this.#options.readUnhealthyTablets(rows.leader);
  }

  #remember(tablets: readonly UnhealthyTablet[]): void {
    this.#lastReading = {
      readAtMs: performance.now(),
      tablets,
      description: lagText(tablets, this.#lastReading?.tablets ?? []),
    };
  }
}

/** Maps each table to the number of versions by which its most outdated replica lags behind. */
const lagsOf = (tablets: readonly UnhealthyTablet[]): ReadonlyMap<string, number> =>
  new Map(
    [...groupBy(tablets, ({ table }) => table)].map(([table, its]) => [
      table,
      its.reduce((most, one) => Math.max(most, one.versions_behind), 0),
    ]),
  );

function lagText(now: readonly UnhealthyTablet[], before: readonly UnhealthyTablet[]): string {
  const earlier = lagsOf(before);
  const tables = [...lagsOf(now)].sort(([, a], [, b]) => b - a);
  const clauses = tables.map(([table, lag]) => {
    if (lag === 0) return `${table} waits for new replicas`;
    const was = earlier.get(table) || null;
    const trend = was === null ? '' : ` (${lag < was ? 'shrinking' : lag > was ? 'growing' : 'unchanged'})`;
    return `${table} lags by ${plural(lag, 'version')}${trend}`;
  });
  return abbreviateList(clauses, TABLES_SHOWN);
}

const notStopped = (keys: readonly string[], why: string, seconds: number): Problem => ({
  code: 'E_NOT_READY',
  host: null,
  step: 'wait',
  message: `Timed out after ${seconds} s waiting until ${joinWithAnd(keys)} may stop: ${why}.`,
  hint: 'Give these tables as many working BEs as they have replicas, or write `allow_outage: true` into cluster.yaml if their writes may fail for now.',
});

interface RepairWaitOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal' | 'tabletDetails'> {
  readonly steps: readonly Step[];
  readonly observe: (before: World) => Promise<World>;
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
    const lag = (await tabletDetails?.describe(v)) ?? '';
    onProgress({
      host: null,
      service: null,
      activity: `waiting while StarRocks repairs ${plural(left, 'tablet')}${lag && `: ${lag}`}`,
    });
    await sleep(pollMs);
    world = await observe(world);
    left = repairable(buildView({ ...v, world, progress: initialRunProgress(world) }));
    if (left < fewest) since = performance.now();
    fewest = Math.min(fewest, left);
  }
  return world;
}

/** Number of unhealthy tablets that StarRocks can repair now. */
function repairable({ desired, progress, rows, frontends }: ClusterView): number {
  // Tablet repair is switched off during an upgrade or downgrade. An unhealthy-tablet count that is saved on an FE's
  // machine shows that one is in progress.
  const isHeld = frontends.some(node => node.machine?.fe.state.unhealthy_tablets_before !== undefined);
  const isShort =
    countBackendsAcceptingTablets(rows?.backends ?? []) < desired.default_replication_num ||
    (progress.initially_dead_backend_ids?.size ?? 0) > 0;
  return isHeld || isShort ? 0 : (progress.unhealthy_tablets_before ?? 0);
}
