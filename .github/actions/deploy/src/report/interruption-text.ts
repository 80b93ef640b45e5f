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

/** Says what clients noticed while nodes restarted, and what was not measured. */
export const interruptionText = (interruption: ClientInterruption): string =>
  interruption.last_error === undefined
    ? briefInterruptionText(interruption)
    : `${briefInterruptionText(interruption)} The last error was "${interruption.last_error}".`;

/** Like `interruptionText`, but without StarRocks' error, which looks like a crash after a restart that went well. */
export const briefInterruptionText = (interruption: ClientInterruption): string =>
  [statementsText, writesText, connectionsText, probesText, gapText]
    .flatMap(sentenceOf => sentenceOf(interruption) ?? [])
    .join(' ');

function statementsText(interruption: ClientInterruption): string {
  const sent = PROBE_STATEMENT_KINDS.flatMap(
    (kind): (StatementStats & { readonly name: string })[] => {
      const statements = interruption[kind];
      return statements === undefined ? [] : [{ ...statements, name: STATEMENT_NAMES[kind] }];
    },
  );

  const [worst] = sent.toSorted((a, b) => b.pauses.longest_seconds - a.pauses.longest_seconds);
  if (worst === undefined) return 'Failures at BEs were not counted.';

  const counts = sent.map(
    ({ failed, tried, name }) => `${numberText(failed)} of ${numberText(tried)} ${name}`,
  );
  const pause =
    worst.pauses.count === 0
      ? ''
      : `, and ${worst.name} paused for up to ${longestGapText(worst.pauses)}`;
  return `During the run, ${new Intl.ListFormat('en-GB').format(counts)} failed${pause}.`;
}

function writesText({ rows, inserts }: ClientInterruption): string | null {
  if (rows === undefined || rows.written === 0)
    return inserts === undefined ? 'Writes were not tested.' : null;

  const { written, lost } = rows;
  const allRows = `${numberText(written)} rows written meanwhile`;
  return lost === null
    ? `The ${allRows} could not be read back.`
    : `${numberText(written - lost)} of ${allRows} are there.`;
}

const connectionsText = ({ connections }: ClientInterruption): string | null =>
  connections === undefined
    ? null
    : `${numberText(connections.failed)} of ${numberText(connections.tried)} new connections through the proxy failed.`;

function probesText({ probes, failed }: ClientInterruption): string | null {
  const sum = Object.values(failed).reduce((total, count) => total + count, 0);
  if (sum === 0) return null;

  const where = Object.entries(failed).map(([fe, count]) => `${numberText(count)} on ${fe}`);
  return `${numberText(sum)} of ${numberText(probes)} probes of the FEs failed unexpectedly (${where.join(', ')}).`;
}

function gapText({ reads, writes }: ClientInterruption): string | null {
  // If there was a time when no FE answered at all, report that gap: it implies a gap without a leader too.
  const [gaps, missing] =
    reads.longest_seconds > 0 ? [reads, 'No FE answered'] : [writes, 'There was no leader'];

  const move =
    gaps.leader === null
      ? ''
      : `, while leadership moved from ${gaps.leader.from} to ${gaps.leader.to}`;
  return gaps.longest_seconds === 0 ? null : `${missing} for ${longestGapText(gaps)}${move}.`;
}

const longestGapText = ({ longest_seconds }: AvailabilityGaps): string =>
  `${longest_seconds.toFixed(1)} s`;
