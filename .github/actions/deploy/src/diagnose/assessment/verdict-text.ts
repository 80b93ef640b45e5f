/** The sentences with which every command begins in trouble. The effect on clients comes first. */
import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { type ClientEffects, isEmptyTableSet, isEndangered } from './client-effects.ts';
import type { MachineFailureImpact } from './next-failure.ts';
import type { Loss, TableSet } from './table-effects.ts';

const MAX_NAMED_TABLES = 2;

const onlyFor = (preposition: string, tables: TableSet): string =>
  tables === 'all' ? '' : ` ${preposition} ${abbreviateList(tables, MAX_NAMED_TABLES)}`;

const joinClauses = (clauses: readonly string[]): string =>
  clauses.length < 2 ? clauses.join('') : `${clauses.slice(0, -1).join(', ')}, and ${clauses.at(-1)}`;

/** Says what clients can do, and why. The first sentence has the worst of it. */
export function clientSentences(
  cluster: string,
  { reads, writes }: ClientEffects,
  causes: readonly string[],
  otherCause: string,
): string[] {
  const cause = joinClauses(causes);
  if (!isEndangered(reads) && !isEndangered(writes)) {
    const isSeen = reads.answer === 'yes' && writes.answer === 'yes';
    if (cause === '') return isSeen ? [`${cluster} takes reads and writes.`] : [];
    return [isSeen ? `${cluster} takes reads and writes, but ${cause}.` : `${cluster} is degraded: ${cause}.`];
  }

  const because = `: ${cause || otherCause}.`;
  if (!isEndangered(writes)) return [`${cluster} may fail reads${onlyFor('of', reads.at_risk)}${because}`];
  if (reads.answer === 'no') return [`${cluster} cannot take reads or writes${because}`];

  const ofReads = reads.answer === 'yes' ? ['Reads work.'] : readSentences(reads);
  if (!isEmptyTableSet(writes.failing)) {
    const ofOtherWrites = [
      ...(writes.failing === 'all' ? ['INSERTs and loads fail.'] : []),
      ...(isEmptyTableSet(writes.at_risk) ? [] : ['Other writes may fail too.']),
    ];
    return [`${cluster} cannot take writes${onlyFor('into', writes.failing)}${because}`, ...ofOtherWrites, ...ofReads];
  }

  if (reads.at_risk === 'all') return [`${cluster} may fail reads and writes${because}`];
  return [`${cluster} may fail writes${onlyFor('into', writes.at_risk)}${because}`, ...ofReads];
}

/** An unread blacklist may hide a failure. Returns null if the verdict warns of all reads and writes anyway. */
export const blacklistCaveat = ({ reads, writes }: ClientEffects): string | null =>
  [reads, writes].every(({ failing, at_risk }) => failing === 'all' || at_risk === 'all')
    ? null
    : 'A blacklist could not be read, and may hide failing reads and writes.';

function readSentences({ failing, at_risk }: Loss): string[] {
  if (isEmptyTableSet(failing)) return isEmptyTableSet(at_risk) ? [] : [`Reads${onlyFor('of', at_risk)} may fail too.`];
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
    ...(table_changes.answer === 'partly' ? [`New tables with ${defaultReplicas} replicas cannot be created.`] : []),
    ...(nextFailure.severity === 'outage' ? ['One more failure can stop reads and writes.'] : []),
    ...(nextFailure.severity === 'loads' ? ['One more failure can stop the writes.'] : []),
  ];
}
