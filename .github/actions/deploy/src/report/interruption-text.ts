import {
  type AvailabilityGaps,
  type ClientInterruption,
  PROBE_STATEMENT_KINDS,
  type ProbeStatementKind,
  type StatementStats,
} from '../planner/verify/interruption.ts';

const numberText = (count: number): string => count.toLocaleString('en-US');

const STATEMENT_NAMES: Readonly<Record<ProbeStatementKind, string>> = {
  be_reads: 'reads',
  inserts: 'INSERTs',
  loads: 'loads',
};

/** Returns in one sentence what clients noticed while nodes restarted, and what was not measured. */
export function interruptionText(found: ClientInterruption): string {
  const clauses = [statementsText, writesText, connectionsText, frontendsText, errorText];
  return `${clauses.flatMap(clause => clause(found) ?? []).join('; ')}.`;
}

function statementsText(found: ClientInterruption): string {
  const sent = PROBE_STATEMENT_KINDS.flatMap((kind): (StatementStats & { readonly name: string })[] => {
    const statements = found[kind];
    return statements === undefined ? [] : [{ ...statements, name: STATEMENT_NAMES[kind] }];
  });
  const [worst] = sent.toSorted((a, b) => b.pauses.longest_seconds - a.pauses.longest_seconds);
  if (worst === undefined) return 'Failures at BEs were not counted';
  const counts = sent.map(({ failed, tried, name }) => `${numberText(failed)} of ${numberText(tried)} ${name}`);
  const pause =
    worst.pauses.count === 0 ? 'no pause' : `longest pause ${longestGapText(worst.pauses)} for ${worst.name}`;
  return `${new Intl.ListFormat('en-GB').format(counts)} failed, ${pause}`;
}

function writesText({ rows, inserts }: ClientInterruption): string | null {
  if (rows === undefined || rows.written === 0) return inserts === undefined ? 'writes were not tried' : null;
  const { written, lost } = rows;
  const all = `${numberText(written)} rows written meanwhile`;
  return lost === null ? `nobody could read back the ${all}` : `${numberText(written - lost)} of ${all} are there`;
}

const connectionsText = ({ connections }: ClientInterruption): string | null =>
  connections === undefined
    ? null
    : `${numberText(connections.failed)} of ${numberText(connections.tried)} new connections through the proxy failed`;

function frontendsText({ probes, failed, reads, writes }: ClientInterruption): string {
  const sum = Object.values(failed).reduce((all, one) => all + one, 0);
  const where = Object.entries(failed).map(([fe, count]) => `${numberText(count)} on ${fe}`);
  const word = sum === 1 ? 'failure' : 'failures';
  const failures = sum === 0 ? 'no unexpected failure' : `${numberText(sum)} unexpected ${word} (${where.join(', ')})`;
  // If there was a time when no FE answered at all, report that gap: it implies a gap without a leader too.
  const [gaps, missing] = reads.longest_seconds > 0 ? [reads, 'no FE answered'] : [writes, 'no leader'];
  const move = gaps.leader === null ? '' : `, when the leader moved from ${gaps.leader.from} to ${gaps.leader.to}`;
  const gap = gaps.longest_seconds === 0 ? '' : `, ${missing} for ${longestGapText(gaps)}${move}`;
  return `${numberText(probes)} probes of the FEs, ${failures}${gap}`;
}

const errorText = ({ last_error }: ClientInterruption): string | null =>
  last_error === undefined ? null : `the last error was "${last_error}"`;

const longestGapText = ({ longest_seconds }: AvailabilityGaps): string => `${longest_seconds.toFixed(1)} s`;
