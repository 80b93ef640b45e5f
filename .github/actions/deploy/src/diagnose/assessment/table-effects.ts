/*
 * A query needs one complete replica of each tablet on a BE that the FE uses. A write needs as many as the table's
 * `write_quorum` says: by default, more than half of the replicas that the tablet should have.
 *
 * A full disk only puts writes at risk. The BE's limits refuse no INSERT, and the leader's limits refuse one only if the
 * leader has a map of that BE's disks, which it lacks for a BE that has joined under it (Backend.updateDisks).
 */
import { memoize } from '../../planner/world/memoize.ts';
import {
  qualifiedTableName,
  type TableReplication,
  type TabletGroup,
} from '../../planner/world/replicas/replica-map.ts';
import {
  quorumOfTable,
  replicasForWrite,
  tablesWithUnseenQuorum,
  type WriteQuorum,
  type WriteRules,
} from '../../planner/world/replicas/write-rules.ts';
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

export type Fate = 'works' | 'may fail' | 'fails';

/** A kind of statement, with the replica count and the write quorum by which we judge its tablets. */
interface Demand {
  readonly access: Access;
  readonly replicas: number;
  readonly quorum: WriteQuorum;
}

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
  const areUnlistedAtRisk =
    !table_replication.known &&
    fateByCounts(facts, { access, replicas: 1, quorum: 'MAJORITY' }) !== 'works';

  if (byCounts.length === 0 && groups.length === 0 && unreadableTables.length === 0) {
    // In a cluster without tables, one with the default number of replicas stands for them, if the BEs can hold that.
    const registered = facts.backends.filter(({ kind, row }) => kind === 'BE' && row !== null);
    const count = Math.min(facts.defaultReplicas, countMachines(registered));
    const fate = fateByCounts(facts, { access, replicas: count, quorum: 'MAJORITY' });
    if (fate === 'fails' && table_replication.known) return { failing: 'all', at_risk: [] };
    return { failing: [], at_risk: fate !== 'works' || areUnlistedAtRisk ? 'all' : [] };
  }

  const knowsAllPlaces = replicas.known && replicas.value.healthy.known && groups.length > 0;
  const backendsById = new Map(facts.backends.map(backend => [backend.row?.id, backend]));
  const judgements: Judgement[] = [
    ...byCounts.filter(({ fate }) => !knowsAllPlaces || fate !== 'may fail'),
    ...groups.flatMap(group =>
      [...Map.groupBy(group.tables, table => quorumOfTable(facts.write_rules, table))].map(
        ([quorum, tables]) => ({
          tables,
          fate: fateOfGroup(
            group,
            { access, replicas: group.wanted_replicas, quorum },
            backendsById,
          ),
        }),
      ),
    ),
    { tables: unreadableTables, fate: 'fails' },
  ];
  if (judgements.every(({ tables, fate }) => fate === 'works' || tables.length === 0))
    return { failing: [], at_risk: areUnlistedAtRisk && !knowsAllPlaces ? 'all' : [] };

  const tablesWith = (...fates: readonly Fate[]): Set<string> =>
    new Set(judgements.flatMap(({ tables, fate }) => (fates.includes(fate) ? tables : [])));

  const failing = tablesWith('fails');
  const atRisk = [...tablesWith('may fail')].filter(table => !failing.has(table));
  const tableCount = tablesWith('works', 'may fail', 'fails').size;
  const asSet = (tables: readonly string[]): TableSet =>
    tables.length === tableCount && table_replication.known ? 'all' : tables.toSorted();
  return {
    failing: asSet([...failing]),
    at_risk: areUnlistedAtRisk && !knowsAllPlaces ? 'all' : asSet(atRisk),
  };
}

/** Whether the numbers of BEs and replicas leave the fate of a table open, so that only the replicas' places decide it. */
export function dependsOnPlaces(facts: AssessmentFacts): boolean {
  // No place makes a write certain beside a full disk, and reading them all would only delay that news.
  const withRoom = {
    ...facts,
    backends: facts.backends.map(backend => ({ ...backend, fullDisks: 'none' }) as const),
  };
  return (['reads', 'writes'] as const).some(access =>
    judgeTablesByCounts(withRoom, access).some(({ fate }) => fate === 'may fail'),
  );
}

function knownGroups({ replicas }: AssessmentFacts): TabletGroup[] {
  if (!replicas.known) return [];
  const { unhealthy, healthy } = replicas.value;
  return [...unhealthy, ...(healthy.known ? healthy.value : [])].filter(
    ({ is_internal }) => !is_internal,
  );
}

/** Whether a BE is lost to writes, and a table whose `write_quorum` was not seen may need it. */
export const mayMissWriteQuorumAll = (facts: AssessmentFacts): boolean =>
  facts.table_replication.known &&
  tabletHolders(facts).some(backend => usabilityOf(backend) === 'out') &&
  tablesWithUnseenQuorum(facts.table_replication.value, facts.write_rules).length > 0;

const replicasNeeded = ({ access, replicas, quorum }: Demand): number =>
  access === 'reads' ? 1 : replicasForWrite(quorum, replicas);

function fateOfGroup(
  group: TabletGroup,
  demand: Demand,
  backendsById: ReadonlyMap<string | undefined, BackendMember>,
): Fate {
  const { access } = demand;
  const holders = group.complete_backend_ids
    .flatMap(id => backendsById.get(id) ?? [])
    .filter(backend => usabilityOf(backend, access) !== 'out');
  const needed = replicasNeeded(demand);
  if (holders.length < needed) return 'fails';

  const usable = holders.filter(backend => usabilityOf(backend, access) === 'usable');
  const mayMeetFullDisk =
    access === 'writes' && holders.some(({ fullDisks }) => fullDisks !== 'none');
  return usable.length < needed || mayMeetFullDisk ? 'may fail' : 'works';
}

/** Sorts the tables by what they need, once for all the machines whose failure is judged. */
const classesOfTables = memoize((rules: WriteRules) =>
  memoize((tables: readonly TableReplication[]) => {
    const entries = tables.flatMap(table => {
      const name = qualifiedTableName(table);
      const counts = new Set([table.fewest_replicas, table.most_replicas]);
      return [...counts].map(replicas => ({ name, replicas, quorum: quorumOfTable(rules, name) }));
    });

    const classes = Map.groupBy(entries, ({ replicas, quorum }) => `${replicas} ${quorum}`);
    return [...classes.values()].map(members => {
      const [{ replicas, quorum }] = members;
      return { replicas, quorum, tables: members.map(({ name }) => name) };
    });
  }),
);

function judgeTablesByCounts(facts: AssessmentFacts, access: Access): Judgement[] {
  if (!facts.table_replication.known) return [];
  return classesOfTables(facts.write_rules)(facts.table_replication.value).map(
    ({ tables, ...needs }) => ({
      tables,
      fate: fateByCounts(facts, { access, ...needs }),
    }),
  );
}

/** Judges a tablet whose replicas are all complete, and may be on any of the BEs. */
function fateByCounts(facts: AssessmentFacts, demand: Demand): Fate {
  const { access, replicas } = demand;
  const needed = replicasNeeded(demand);
  const notOut = facts.backends.filter(
    backend => backend.kind === 'BE' && usabilityOf(backend, access) !== 'out',
  );
  if (countMachines(notOut) < needed) return 'fails';

  const holders = tabletHolders(facts);
  const hasFullDisk = holders.some(
    backend => backend.fullDisks !== 'none' && usabilityOf(backend, access) !== 'out',
  );
  if (access === 'writes' && hasFullDisk) return 'may fail';

  const unusable = holders.filter(backend => usabilityOf(backend, access) !== 'usable');
  return replicas - countMachines(unusable) >= needed ? 'works' : 'may fail';
}
