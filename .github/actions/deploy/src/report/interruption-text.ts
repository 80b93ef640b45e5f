import {
  type Gaps,
  type Interruption,
  STATEMENT_KINDS,
  type StatementKind,
  type Statements,
} from '../verify/interruption.ts';

const number = new Intl.NumberFormat('en-US');
const list = new Intl.ListFormat('en-GB');

const NAMES: Readonly<Record<StatementKind, string>> = { be_reads: 'reads', inserts: 'INSERTs', loads: 'loads' };

/** Returns in one sentence what clients noticed while nodes restarted, and what was not measured. */
export function interruptionText(found: Interruption): string {
  const clauses = [statementsText, writesText, connectionsText, frontendsText, errorText];
  return `${clauses.flatMap(clause => clause(found) ?? []).join('; ')}.`;
}

function statementsText(found: Interruption): string {
  const sent = STATEMENT_KINDS.flatMap((kind): (Statements & { readonly name: string })[] => {
    const statements = found[kind];
    return statements === undefined ? [] : [{ ...statements, name: NAMES[kind] }];
  });
  const [worst] = sent.toSorted((a, b) => b.pauses.longest_seconds - a.pauses.longest_seconds);
  if (worst === undefined) return 'Failures at BEs were not counted';
  const counts = sent.map(({ failed, tried, name }) => `${number.format(failed)} of ${number.format(tried)} ${name}`);
  const pause = worst.pauses.count === 0 ? 'no pause' : `longest pause ${longest(worst.pauses)} for ${worst.name}`;
  return `${list.format(counts)} failed, ${pause}`;
}

function writesText({ rows, inserts }: Interruption): string | null {
  if (rows === undefined || rows.written === 0) return inserts === undefined ? 'writes were not tried' : null;
  const { written, lost } = rows;
  const all = `${number.format(written)} rows written meanwhile`;
  return lost === null ? `nobody could read back the ${all}` : `${number.format(written - lost)} of ${all} are there`;
}

const connectionsText = ({ connections }: Interruption): string | null =>
  connections === undefined
    ? null
    : `${number.format(connections.failed)} of ${number.format(connections.tried)} new connections through the proxy failed`;

function frontendsText({ probes, failed, reads, writes }: Interruption): string {
  const sum = Object.values(failed).reduce((all, one) => all + one, 0);
  const where = Object.entries(failed).map(([fe, count]) => `${number.format(count)} on ${fe}`);
  const word = sum === 1 ? 'failure' : 'failures';
  const failures =
    sum === 0 ? 'no unexpected failure' : `${number.format(sum)} unexpected ${word} (${where.join(', ')})`;
  // While no FE answers, none reaches the leader either.
  const [gaps, missing] = reads.longest_seconds > 0 ? [reads, 'no FE answered'] : [writes, 'no leader'];
  const move = gaps.leader === null ? '' : `, when the leader moved from ${gaps.leader.from} to ${gaps.leader.to}`;
  const gap = gaps.longest_seconds === 0 ? '' : `, ${missing} for ${longest(gaps)}${move}`;
  return `${number.format(probes)} probes of the FEs, ${failures}${gap}`;
}

const errorText = ({ last_error }: Interruption): string | null =>
  last_error === undefined ? null : `the last error was "${last_error}"`;

const longest = ({ longest_seconds }: Gaps): string => `${longest_seconds.toFixed(1)} s`;
