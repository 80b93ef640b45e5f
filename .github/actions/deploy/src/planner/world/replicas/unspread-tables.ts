import { abbreviateList, plural } from '#compiler/base/message-text.ts';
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
export function unspreadTableAdvice(view: ClusterView): string[] {
  const { replicas, table_replication } = view.world;
  if (!replicas.known || !replicas.value.healthy.known || !table_replication.known) return [];

  const storingBackends = allBackends(view).filter(node => !holdsNoTablets(node));
  const locationById = new Map(storingBackends.map(({ row, host }) => [row?.id, host.location]));
  const needsOneLocation = (group: TabletGroup): boolean => {
    const places = group.complete_backend_ids.map(id => locationById.get(id));
    return places.some(
      place => places.filter(otherPlace => otherPlace !== place).length < replicasToKeepUp(group),
    );
  };

  const names = new Set(tablesOfGroups(replicas.value.healthy.value.filter(needsOneLocation)));
  if (names.size === 0) return [];

  const finding = `Too many replicas of ${abbreviateList([...names], TABLES_SHOWN)} are in one location.`;
  const locations = [...new Set(storingBackends.flatMap(({ host }) => host.location ?? []))];
  const tables = table_replication.value.filter(table => names.has(qualifiedTableName(table)));
  const colocated = tables.filter(table => table.colocation_group !== null).map(qualifiedTableName);
  const colocationNotes =
    colocated.length === 0
      ? []
      : [`StarRocks cannot spread colocated tables: ${abbreviateList(colocated, TABLES_SHOWN)}.`];

  if (locations.length < 3 && colocated.length < names.size)
    return [
      finding,
      'To spread them, give the BEs at least three values of `labels.location`.',
      ...colocationNotes,
    ];

  const movable = Map.groupBy(
    tables.filter(table => table.colocation_group === null),
    ({ kind }) => (kind === 'view' ? 'MATERIALIZED VIEW' : 'TABLE'),
  );
  const statements = [...movable].flatMap(([kind, [first, ...otherTables]]) => {
    if (first === undefined) return [];
    const otherTablesNote =
      otherTables.length === 0
        ? ''
        : `, and the same for ${plural(otherTables.length, `other ${kind.toLowerCase()}`)}`;
    return `Run ALTER ${kind} ${tableNameForSql(first)} SET ${spreadingProperty(locations)}${otherTablesNote}.`;
  });

  return [finding, ...statements, ...colocationNotes];
}
