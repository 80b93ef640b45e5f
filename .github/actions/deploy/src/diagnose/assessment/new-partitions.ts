/*
 * INSERT OVERWRITE, TRUNCATE, the refresh of a materialized view and the first load of a new day all create a partition.
 * Unlike a write, that needs a BE for every replica (LocalMetastore.createOlapTablets).
 */
import {
  qualifiedTableName,
  type TableReplication,
} from '../../planner/world/replicas/replica-map.ts';
import { type AssessmentFacts, countMachines, isTrustedInVain, isUsedInVain } from './members.ts';
import type { Fate, Loss, TableSet } from './table-effects.ts';

/** Returns the judge of a new tablet with so many replicas, for which the leader chooses the BEs. */
export function newTabletJudge({
  backends,
  isOnObjectStorage,
}: AssessmentFacts): (replicas: number) => Fate {
  // The leader chooses among the BEs that are alive, blacklisted or not, and never one that drains.
  const candidates = backends.filter(
    ({ kind, row }) =>
      (isOnObjectStorage || kind === 'BE') && row?.alive === true && !row.system_decommissioned,
  );

  // The leader avoids a BE that is beyond its own limits for disks. It still chooses one that is only beyond the BE's.
  const usable = candidates.filter(
    ({ condition, fullDisks }) => condition !== 'down' && fullDisks !== 'all',
  );
  const mayChooseInVain =
    candidates.some(backend => backend.fullDisks === 'all' || isTrustedInVain(backend)) ||
    backends.some(backend => isUsedInVain(backend, 'writes'));

  const machineCount = countMachines(usable);
  return replicas => {
    if (machineCount < (isOnObjectStorage ? 1 : replicas)) return 'fails';
    return mayChooseInVain ? 'may fail' : 'works';
  };
}

/** Returns the judge of a colocated table, whose new partitions go to the BEs of its group, dead or not. */
function colocatedJudge({
  backends,
  write_rules,
}: AssessmentFacts): (group: string, replicas: number) => Fate {
  const registered = backends.filter(({ kind, row }) => kind === 'BE' && row !== null);
  const dead = registered.filter(
    ({ condition, row }) => condition === 'down' || row?.alive !== true,
  );
  const doubtful = registered.filter(
    backend => backend.fullDisks === 'all' || isTrustedInVain(backend),
  );
  const livingMachineCount = countMachines(registered.filter(backend => !dead.includes(backend)));

  return (group, replicas) => {
    const ids = write_rules.backend_ids_by_group[group];
    if (livingMachineCount < replicas || dead.some(({ row }) => ids?.includes(row?.id ?? '')))
      return 'fails';
    return [...dead, ...doubtful].some(({ row }) => ids?.includes(row?.id ?? '') ?? true)
      ? 'may fail'
      : 'works';
  };
}

/** Returns the tables that cannot get a new partition. It takes a leader for granted. */
export function lossOfNewPartitions(facts: AssessmentFacts): Loss {
  const { table_replication, defaultReplicas, isOnObjectStorage } = facts;
  const judgeTablet = newTabletJudge(facts);
  if (!table_replication.known)
    return { failing: [], at_risk: judgeTablet(defaultReplicas) === 'works' ? [] : 'all' };

  const judgeColocated = colocatedJudge(facts);
  const fateOf = ({ colocation_group, fewest_replicas, most_replicas }: TableReplication): Fate => {
    if (colocation_group !== null && !isOnObjectStorage)
      return judgeColocated(colocation_group.name, fewest_replicas);
    if (judgeTablet(fewest_replicas) === 'fails') return 'fails';
    return judgeTablet(most_replicas) === 'works' ? 'works' : 'may fail';
  };

  const tables = table_replication.value;
  const fates = tables.map(fateOf);
  const tablesWith = (fate: Fate): TableSet => {
    const chosen = tables.filter((_, at) => fates[at] === fate);
    return chosen.length > 0 && chosen.length === tables.length
      ? 'all'
      : chosen.map(qualifiedTableName);
  };
  return { failing: tablesWith('fails'), at_risk: tablesWith('may fail') };
}

/** A table whose rows need a new partition from this date or time on. */
export interface DuePartition {
  readonly table: string;
  readonly from: string;
}

/** Returns the first partition that one of these tables will need; null if none of them shows that. */
export function firstDuePartition(
  { table_replication }: AssessmentFacts,
  { failing, at_risk }: Loss,
): DuePartition | null {
  const named = failing === 'all' || at_risk === 'all' ? null : new Set([...failing, ...at_risk]);
  if (!table_replication.known || named?.size === 0) return null;

  const due = table_replication.value
    .flatMap(({ next_partition_from: from, ...table }) =>
      from === undefined ? [] : { table: qualifiedTableName(table), from },
    )
    .filter(({ table }) => named?.has(table) ?? true);
  return due.toSorted((a, b) => a.from.localeCompare(b.from))[0] ?? null;
}
