import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import {
  qualifiedTableName,
  type ReplicaMap,
  type TabletGroup,
} from '../../../planner/world/replicas/replica-map.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import { isTableOfUser, type LeaderConnections, queryEachTable } from './each-table.ts';
import { type SweepContext, TableTablets, type TabletWithReplicas } from './table-tablets.ts';

/** Merges tablets that look alike, so that a map grows with the combinations of BEs, and not with the tablets. */
class TabletGrouper {
  readonly #groups = new Map<string, TabletGroup & { tablet_count: number; tables: string[] }>();

  /** All tablets of one table must be added in a row. */
  add(
    name: string,
    is_internal: boolean,
    { wantedReplicas: wanted_replicas, replicas }: TabletWithReplicas,
  ): void {
    const complete_backend_ids = replicas
      .flatMap(({ flaw, backendId }) => (flaw === null ? backendId : []))
      .sort();
    const flawed_backend_ids = replicas
      .flatMap(({ flaw, backendId }) => (flaw === null || flaw === 'missing' ? [] : backendId))
      .sort();

    const key = `${is_internal} ${wanted_replicas} ${complete_backend_ids} ${flawed_backend_ids}`;
    const group = this.#groups.get(key);
    if (group === undefined) {
      this.#groups.set(key, {
        tables: [name],
        tablet_count: 1,
        is_internal,
        wanted_replicas,
        complete_backend_ids,
        flawed_backend_ids,
      });
      return;
    }

    group.tablet_count += 1;
    if (group.tables.at(-1) !== name) group.tables.push(name);
  }

  get groups(): TabletGroup[] {
    return [...this.#groups.values()];
  }
}

/** Which tablets a map has to list. `unhealthy` costs one statement for a healthy table, and no row. */
export type ReplicaDepth = 'unhealthy' | 'all';

/** Reads the replicas of these tables. @throws SqlFailure if any statement fails: a part of the map proves nothing */
export async function readReplicaMap(
  leader: LeaderConnections,
  tables: readonly ListedDataTable[],
  context: SweepContext,
  depth: ReplicaDepth,
): Promise<ReplicaMap> {
  const unhealthy = new TabletGrouper();
  const healthy = new TabletGrouper();
  const lags = new Map<string, number>();

  await queryEachTable(leader, tables, async (sql, table) => {
    const reader = new TableTablets(sql, table, context);
    if (depth === 'unhealthy' && (await reader.oddReplicas())?.every(({ flaw }) => flaw === null))
      return;

    const name = qualifiedTableName(table);
    const isInternal = !isTableOfUser(table);
    for (const tablet of await reader.all()) {
      const isWhole =
        tablet.replicas.filter(({ flaw }) => flaw === null).length >= tablet.wantedReplicas;
      if (isWhole && depth === 'all') healthy.add(name, isInternal, tablet);
      if (isWhole) continue;

      unhealthy.add(name, isInternal, tablet);
      for (const { versionsBehind } of tablet.replicas)
        if (versionsBehind > (lags.get(name) ?? 0)) lags.set(name, versionsBehind);
    }
  });

  return {
    unhealthy: unhealthy.groups,
    healthy: depth === 'all' ? knownValue(healthy.groups) : NOT_READ,
    versions_behind_by_table: Object.fromEntries(lags),
  };
}
