import type { OpenTransaction } from '../../planner/world/replicas/drain-facts.ts';
import type { LoadTarget } from '../../remote/machine/proxies/write-delay.ts';
import { isLongLoad } from '../../remote/starrocks/loads/running-jobs.ts';

/** All clients can wait for a load that is younger than this. */
export const BRIEF_LOAD_SECONDS = 10;

interface Loader {
  readonly target: LoadTarget;
  isLong: boolean;
  readonly delayedSinceMs: number;
}

/**
 * Chooses the tables whose next Stream Loads wait, so that loaders that overlap come to a common pause. A loader is delayed
 * only for loads of about its own length: one that commits every minute goes on while a ten-minute load is open.
 */
export class LongLoaders {
  readonly #loadersByTarget = new Map<string, Loader>();
  readonly #targetsByLoadId = new Map<string, readonly LoadTarget[]>();

  get targets(): LoadTarget[] {
    return [...this.#loadersByTarget.values()].map(({ target }) => target);
  }

  /**
   * Updates `targets`, and returns the open loads that no other will follow.
   * @param readTables tells the tables of a load; none if they are unknown
   */
  async update(
    openLoads: readonly OpenTransaction[],
    readTables: () => Promise<(load: OpenTransaction) => readonly string[]>,
  ): Promise<OpenTransaction[]> {
    const loads = openLoads.filter(
      ({ is_streamed, age_seconds }) => is_streamed === true && age_seconds > BRIEF_LOAD_SECONDS,
    );
    await this.#findTargets(loads, readTables);

    const delayable = loads.filter(load => !this.#hasBypassedDelay(load));
    const hasLongLoad = delayable.some(isLongLoad);
    const lastLoads = hasLongLoad ? delayable.filter(isLongLoad) : delayable;
    for (const load of lastLoads) this.#delayLoaderOf(load);

    if (hasLongLoad)
      for (const [key, { isLong }] of this.#loadersByTarget)
        if (!isLong) this.#loadersByTarget.delete(key);
    return lastLoads;
  }

  async #findTargets(
    loads: readonly OpenTransaction[],
    readTables: () => Promise<(load: OpenTransaction) => readonly string[]>,
  ): Promise<void> {
    const newLoads = loads.filter(({ id }) => !this.#targetsByLoadId.has(id));
    if (newLoads.length === 0) return;

    const tablesOf = await readTables();
    for (const load of newLoads) {
      const database = load.database.name;
      const targets = tablesOf(load).map(table => ({ database, table }));
      this.#targetsByLoadId.set(load.id, targets.length === 0 ? [{ database }] : targets);
    }
  }

  /** A load that has begun during the delay of its table does not come through a proxy, and others may follow it. */
  #hasBypassedDelay({ id, age_seconds }: OpenTransaction): boolean {
    // The leader tells an age that is too low by up to one heartbeat.
    const beganAtMs = performance.now() - (age_seconds + BRIEF_LOAD_SECONDS) * 1000;
    return (this.#targetsByLoadId.get(id) ?? []).some(target => {
      const loader = this.#loadersByTarget.get(keyOf(target));
      return loader !== undefined && beganAtMs > loader.delayedSinceMs;
    });
  }

  #delayLoaderOf(load: OpenTransaction): void {
    for (const target of this.#targetsByLoadId.get(load.id) ?? []) {
      const loader = this.#loadersByTarget.get(keyOf(target)) ?? {
        target,
        isLong: false,
        delayedSinceMs: performance.now(),
      };
      loader.isLong ||= isLongLoad(load);
      this.#loadersByTarget.set(keyOf(target), loader);
    }
  }
}

const keyOf = ({ database, table }: LoadTarget): string => JSON.stringify([database, table]);
