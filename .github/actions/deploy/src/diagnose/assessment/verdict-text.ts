/** The sentences with which every command begins in trouble. The effect on clients comes first. */
import { hasReadFailed } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { qualifiedTableName } from '../../planner/world/replicas/replica-map.ts';
import { type ClientEffects, isEmptyTableSet, isEndangered } from './client-effects.ts';
import type { AssessmentFacts } from './members.ts';
import type { MachineFailureImpact } from './next-failure.ts';
import { type Loss, mayMissWriteQuorumAll, type TableSet } from './table-effects.ts';

const MAX_NAMED_TABLES = 2;

const onlyFor = (preposition: string, tables: TableSet): string =>
  tables === 'all' ? '' : ` ${preposition} ${abbreviateList(tables, MAX_NAMED_TABLES)}`;

const joinClauses = (clauses: readonly string[]): string =>
  clauses.length < 2
    ? clauses.join('')
    : `${clauses.slice(0, -1).join(', ')}, and ${clauses.at(-1)}`;

const LACK_OF_PARTITIONS = {
  no: 'no new partitions: ',
  partly: 'not every new partition: ',
  unknown: '',
  yes: '',
};

/** Says what clients can do, and why. The first sentence has the worst of it. */
export function clientSentences(
  cluster: string,
  { reads, writes, new_partitions }: ClientEffects,
  causes: readonly string[],
  otherCause: string,
): string[] {
  const cause = joinClauses(causes);
  if (!isEndangered(reads) && !isEndangered(writes)) {
    const isSeen = reads.answer === 'yes' && writes.answer === 'yes';
    if (cause === '') return isSeen ? [`${cluster} takes reads and writes.`] : [];
    if (!isSeen) return [`${cluster} is degraded: ${cause}.`];
    return [
      `${cluster} takes reads and writes, but ${LACK_OF_PARTITIONS[new_partitions.answer]}${cause}.`,
    ];
  }

  const because = `: ${cause || otherCause}.`;
  if (!isEndangered(writes))
    return [`${cluster} may fail reads${onlyFor('of', reads.at_risk)}${because}`];
  if (reads.answer === 'no') return [`${cluster} cannot take reads or writes${because}`];

  const ofReads = reads.answer === 'yes' ? ['Reads work.'] : readSentences(reads);
  if (!isEmptyTableSet(writes.failing)) {
    const ofOtherWrites = [
      ...(writes.failing === 'all' ? ['INSERTs and loads fail.'] : []),
      ...(isEmptyTableSet(writes.at_risk) ? [] : ['Other writes may fail too.']),
    ];
    return [
      `${cluster} cannot take writes${onlyFor('into', writes.failing)}${because}`,
      ...ofOtherWrites,
      ...ofReads,
    ];
  }

  if (reads.at_risk === 'all') return [`${cluster} may fail reads and writes${because}`];
  return [`${cluster} may fail writes${onlyFor('into', writes.at_risk)}${because}`, ...ofReads];
}

/** Names the kinds of write that fail while an ordinary load works. Returns [] if no write is known to work. */
export function specialWriteSentences(
  facts: AssessmentFacts,
  { writes, new_partitions }: ClientEffects,
): string[] {
  const { failing, at_risk, due } = new_partitions;
  const isAllInDoubt = writes.at_risk === 'all';
  if (writes.failing === 'all' || (isAllInDoubt && isEmptyTableSet(failing))) return [];

  const kinds = 'INSERT OVERWRITE, refreshes of views and loads that need a new partition';
  const fate = isEmptyTableSet(failing)
    ? `may fail${forTables(facts, at_risk)}`
    : `fail${forTables(facts, failing)}${isEmptyTableSet(at_risk) ? '' : ', and may fail for others'}`;

  return [
    ...(isEndangered(new_partitions) ? [`${kinds} ${fate}.`] : []),
    ...(due === undefined
      ? []
      : [`${due.table} needs a new partition for rows from ${due.from} on.`]),
    ...(mayMissWriteQuorumAll(facts) && !isAllInDoubt
      ? ['Tables with write_quorum ALL, if there are any, may take no writes.']
      : []),
  ];
}

/** Says that the tables are colocated, because only that explains why they fail beside a spare BE. */
function forTables({ table_replication }: AssessmentFacts, tables: TableSet): string {
  const listed = table_replication.known ? table_replication.value : [];
  const colocated = new Set(
    listed.filter(table => table.colocation_group !== null).map(qualifiedTableName),
  );
  const areColocated = tables !== 'all' && tables.every(table => colocated.has(table));
  return onlyFor(
    areColocated ? `for the colocated ${tables.length === 1 ? 'table' : 'tables'}` : 'for',
    tables,
  );
}

/** An unread fact may hide a failure. Returns [] if the verdict warns of all reads and writes anyway. */
export function unreadFactSentences(
  { hasUnreadBlacklist, isOnObjectStorage, replicas, tabletTotals }: AssessmentFacts,
  { reads, writes }: ClientEffects,
): string[] {
  const readings = [replicas, tabletTotals];
  const hasUnreadTablets =
    !isOnObjectStorage && readings.every(({ known }) => !known) && readings.some(hasReadFailed);
  const warnsOfAll = [reads, writes].every(
    ({ failing, at_risk }) => failing === 'all' || at_risk === 'all',
  );
  if (warnsOfAll || !(hasUnreadBlacklist || hasUnreadTablets)) return [];

  const subject = hasUnreadBlacklist ? 'A blacklist' : 'The tablets';
  return [`${subject} could not be read, and may hide failing reads and writes.`];
}

function readSentences({ failing, at_risk }: Loss): string[] {
  if (isEmptyTableSet(failing))
    return isEmptyTableSet(at_risk) ? [] : [`Reads${onlyFor('of', at_risk)} may fail too.`];
  return [
    `Reads${onlyFor('of', failing)} fail too.`,
    ...(isEmptyTableSet(at_risk) ? [] : ['Other reads may fail too.']),
  ];
}

/** For a cluster that still serves its clients: what it lacks, and what the next failure would cost. */
export function reserveSentences(
  { table_changes }: ClientEffects,
  nextFailure: MachineFailureImpact,
  defaultReplicas: number,
): string[] {
  return [
    ...(table_changes.answer === 'partly'
      ? [`New tables with ${defaultReplicas} replicas cannot be created.`]
      : []),
    ...(nextFailure.severity === 'outage' ? ['One more failure can stop reads and writes.'] : []),
    ...(nextFailure.severity === 'loads' ? ['One more failure can stop the writes.'] : []),
  ];
}
