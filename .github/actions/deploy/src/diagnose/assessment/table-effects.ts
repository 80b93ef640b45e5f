/*
 * A query needs one complete replica of each tablet on a BE that the FE uses. A write needs more than half of the replicas
 * that the tablet should have (write_quorum MAJORITY), and no replica on a full disk.
 */
import { majority } from '../../planner/world/nodes/member-rows.ts';
import { qualifiedTableName, type TabletGroup } from '../../planner/world/replicas/replica-map.ts';
import {
  type Access,
  type AssessmentFacts,
  type BackendMember,
  countMachines,
  tabletHolders,
  usabilityOf,
} from './members.ts';

/** `database.table` of some tables, or all of them. */
export type TableSet = 'all' | readonly string[];

/** The tables of which a statement is known to fail, and those of which it may. */
export interface Loss {
  readonly failing: TableSet;
  readonly at_risk: TableSet;
}

type Fate = 'works' | 'may fail' | 'fails';

interface Judgement {
  readonly tables: readonly string[];
  readonly fate: Fate;
}

/** Returns what the state of BEs and replicas costs. It takes a leader and tables on the BEs' own disks for granted. */
export function lossByReplicas(facts: AssessmentFacts, access: Access): Loss {
  const { replicas, table_replication, unreadableTables } = facts;
  const groups = knownGroups(facts);
  const byCounts = judgeTablesByCounts(facts, access);
  // A table that nobody has listed may have a single replica.
  const areUnlistedAtRisk = !table_replication.known && fateByCounts(facts, access, 1) !== 'works';

  if (byCounts.length === 0 && groups.length === 0 && unreadableTables.length === 0) {
    // In a cluster without tables, one with the default number of replicas stands for them, if the BEs can hold that.
    const registered = facts.backends.filter(({ kind, row }) => kind === 'BE' && row !== null);
    const fate = fateByCounts(facts, access, Math.min(facts.defaultReplicas, countMachines(registered)));
    if (fate === 'fails' && table_replication.known) return { failing: 'all', at_risk: [] };
    return { failing: [], at_risk: fate !== 'works' || areUnlistedAtRisk ? 'all' : [] };
  }

  const knowsAllPlaces = replicas.known && replicas.value.healthy.known && groups.length > 0;
  const backendsById = new Map(facts.backends.map(backend => [backend.row?.id, backend]));
  const judgements: Judgement[] = [
    ...byCounts.filter(({ fate }) => !knowsAllPlaces || fate !== 'may fail'),
    ...groups.map(group => ({ tables: group.tables, fate: fateOfGroup(group, access, backendsById) })),
    { tables: unreadableTables, fate: 'fails' },
  ];
  const tablesWith = (...fates: readonly Fate[]): Set<string> =>
    new Set(judgements.flatMap(({ tables, fate }) => (fates.includes(fate) ? tables : [])));

  const failing = tablesWith('fails');
  const atRisk = [...tablesWith('may fail')].filter(table => !failing.has(table));
  const tableCount = tablesWith('works', 'may fail', 'fails').size;
  const asSet = (tables: readonly string[]): TableSet =>
    tables.length === tableCount && table_replication.known ? 'all' : tables.toSorted();
  return { failing: asSet([...failing]), at_risk: areUnlistedAtRisk && !knowsAllPlaces ? 'all' : asSet(atRisk) };
}

/** Whether the numbers of BEs and replicas leave the fate of a table open, so that only the replicas' places decide it. */
export const dependsOnPlaces = (facts: AssessmentFacts): boolean =>
  (['reads', 'writes'] as const).some(access =>
    judgeTablesByCounts(facts, access).some(({ fate }) => fate === 'may fail'),
  );

function knownGroups({ replicas }: AssessmentFacts): TabletGroup[] {
  if (!replicas.known) return [];
  const { unhealthy, healthy } = replicas.value;
  return [...unhealthy, ...(healthy.known ? healthy.value : [])].filter(({ is_internal }) => !is_internal);
}

const replicasNeeded = (access: Access, wantedReplicas: number): number =>
  access === 'reads' ? 1 : majority(wantedReplicas);

function fateOfGroup(
  group: TabletGroup,
  access: Access,
  backendsById: ReadonlyMap<string | undefined, BackendMember>,
): Fate {
  const holders = group.complete_backend_ids
    .flatMap(id => backendsById.get(id) ?? [])
    .filter(backend => usabilityOf(backend, access) !== 'out');
  const usable = holders.filter(backend => usabilityOf(backend, access) === 'usable');
  const needed = replicasNeeded(access, group.wanted_replicas);
  const isWrite = access === 'writes';

  if (holders.length < needed || (isWrite && usable.some(({ fullDisks }) => fullDisks === 'all'))) return 'fails';
  const mayMeetFullDisk = isWrite && holders.some(({ fullDisks }) => fullDisks !== 'none');
  return usable.length < needed || mayMeetFullDisk ? 'may fail' : 'works';
}

function judgeTablesByCounts(facts: AssessmentFacts, access: Access): Judgement[] {
  const tables = facts.table_replication.known ? facts.table_replication.value : [];
  const counts = new Set(tables.flatMap(({ fewest_replicas, most_replicas }) => [fewest_replicas, most_replicas]));
  return [...counts].map(count => ({
    tables: tables
      .filter(table => table.fewest_replicas === count || table.most_replicas === count)
      .map(qualifiedTableName),
    fate: fateByCounts(facts, access, count),
  }));
}

/** Judges a tablet with this many complete replicas, which may be on any of the BEs. */
function fateByCounts(facts: AssessmentFacts, access: Access, replicas: number): Fate {
  const needed = replicasNeeded(access, replicas);
  const notOut = facts.backends.filter(backend => backend.kind === 'BE' && usabilityOf(backend, access) !== 'out');
  if (countMachines(notOut) < needed) return 'fails';

  const holders = tabletHolders(facts);
  const full = holders.filter(backend => backend.fullDisks !== 'none' && usabilityOf(backend, access) !== 'out');
  if (access === 'writes' && full.length > 0) {
    const isOnEachHolder = holders.length <= replicas;
    return isOnEachHolder && full.some(({ fullDisks }) => fullDisks === 'all') ? 'fails' : 'may fail';
  }

  const unusable = holders.filter(backend => usabilityOf(backend, access) !== 'usable');
  return replicas - countMachines(unusable) >= needed ? 'works' : 'may fail';
}
