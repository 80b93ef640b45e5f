/** The tables of the database `shop`, with the state of their replicas. */
import type { Table } from '../words/site.ts';
import { type Day, THIN_TABLES } from './day.ts';

export interface StoredTable extends Table {
  /** A table gets a new id each time that a job rebuilds it. */
  readonly id: number;
  tablets: readonly (readonly string[])[];
  hasRowsSinceMs: number | null;
  /** The BEs whose replicas have missed a write, each with the time since which StarRocks repairs them. */
  readonly outdated: Map<string, number | null>;
  /** A replica that has all rows, and has not published the last ones yet. */
  late: { readonly backendId: string; readonly untilMs: number } | null;
}

/** How many replicas of each tablet a write needs. */
export const quorumOf = ({ replicas, trait }: Table): number =>
  trait === 'write_quorum ALL' ? replicas : Math.floor(replicas / 2) + 1;

export function newTable(
  { name, replicas, trait }: Omit<Table, 'tablets'>,
  id: number,
  backendIds: readonly string[],
): StoredTable {
  const tabletFrom = (first: number) =>
    [...backendIds, ...backendIds].slice(first, first + replicas);
  return {
    id,
    name,
    replicas,
    ...(trait && { trait }),
    tablets: backendIds.map((_, first) => tabletFrom(first)),
    hasRowsSinceMs: null,
    outdated: new Map(),
    late: null,
  };
}

export function firstTables(
  { thinTables }: Day,
  backendIds: readonly string[],
  defaultReplicas: number,
): StoredTable[] {
  const plain = { replicas: defaultReplicas, hasRows: true, needsAllReplicas: false };
  const wanted = [
    ...['orders', 'events', 'totals'].map(name => ({ name, ...plain })),
    ...thinTables.map(name => ({ name, ...THIN_TABLES[name] })),
  ];
  return wanted.map(({ name, replicas, hasRows, needsAllReplicas }, at) => {
    const definition = {
      name,
      replicas: Math.min(replicas, defaultReplicas),
      ...(needsAllReplicas && { trait: 'write_quorum ALL' as const }),
    };
    const hasRowsSinceMs = hasRows ? Number.NEGATIVE_INFINITY : null;
    return { ...newTable(definition, 100 + at, backendIds), hasRowsSinceMs };
  });
}
