import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { groupBy } from '../../../base/group-by.ts';
import { allBackends, type ClusterView, holdsNoTablets } from '../cluster-view.ts';
import {
  qualifiedTableName,
  replicasToKeepUp,
  type TabletGroup,
  tableNameForSql,
  tablesOfGroups,
} from './replica-map.ts';

const TABLES_SHOWN = 5;

/** Returns the property with which StarRocks spreads a table over these locations, such as `rack:r1`. */
export function spreadingProperty(locations: readonly string[]): string {
  const patterns = new Set(locations.map(location => location.replace(/:.*/, ':*')));
  return `("labels.location" = "${[...patterns].join(',')}")`;
}

/**
 * Names the tables that cannot do without some location, and says how to spread them, in whole sentences. Returns [] if
 * there are none, or if the places of the replicas were not read.
 */
export function unspreadTableAdvice(v: ClusterView): string[] {
  const { replicas, table_replication } = v.world;
  if (!replicas.known || !replicas.value.healthy.known || !table_replication.known) return [];
  const storing = allBackends(v).filter(node => !holdsNoTablets(node));
  const locationById = new Map(storing.map(({ row, host }) => [row?.id, host.location]));
  const needsOneLocation = (group: TabletGroup): boolean => {
    const places = group.complete_backend_ids.map(id => locationById.get(id));
    return places.some(place => places.filter(other => other !== place).length < replicasToKeepUp(group));
  };
  const names = new Set(tablesOfGroups(replicas.value.healthy.value.filter(needsOneLocation)));
  if (names.size === 0) return [];
  const found = `Too many replicas of ${abbreviateList([...names], TABLES_SHOWN)} are in one location.`;
  const locations = [...new Set(storing.flatMap(({ host }) => host.location ?? []))];
  const tables = table_replication.value.filter(table => names.has(qualifiedTableName(table)));
  const colocated = tables.filter(table => table.colocation_group !== null).map(qualifiedTableName);
  const fixed =
    colocated.length === 0
      ? []
      : [`StarRocks cannot spread colocated tables: ${abbreviateList(colocated, TABLES_SHOWN)}.`];
  if (locations.length < 3 && colocated.length < names.size)
    return [found, 'To spread them, give the BEs at least three values of `labels.location`.', ...fixed];
  const movable = groupBy(
    tables.filter(table => table.colocation_group === null),
    ({ kind }) => (kind === 'view' ? 'MATERIALIZED VIEW' : 'TABLE'),
  );
  const statements = [...movable].flatMap(([kind, [first, ...others]]) => {
    if (first === undefined) return [];
    const alike =
      others.length === 0 ? '' : `, and the same for ${plural(others.length, `other ${kind.toLowerCase()}`)}`;
    return `Run ALTER ${kind} ${tableNameForSql(first)} SET ${spreadingProperty(locations)}${alike}.`;
  });
  return [found, ...statements, ...fixed];
}
