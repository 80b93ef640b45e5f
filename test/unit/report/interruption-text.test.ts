import { expect, it } from 'vitest';
import type { ClientInterruption, StatementStats } from '#deploy/planner/verify/interruption.ts';
import { auditRecord, auditRecordText } from '#deploy/report/audit-record.ts';
import { interruptionText } from '#deploy/report/interruption-text.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { report } from './sample.ts';

const none = { count: 0, longest_seconds: 0, leader: null };
const sent = (failed: number, tried: number, longest_seconds = 0): StatementStats => ({
  tried,
  failed,
  pauses: longest_seconds === 0 ? none : { ...none, count: 1, longest_seconds },
});
const ofFrontends = { probes: 4120, failed: {}, reads: none, writes: none };
const smooth: ClientInterruption = { ...ofFrontends, be_reads: sent(0, 180) };
const leader = { from: '10.0.0.10', to: '10.0.0.11' };

const READS = 'During the run, 0 of 180 reads failed. Writes were not tested.';
const written = { inserts: sent(0, 157), loads: sent(0, 155) };

it.each<[Partial<ClientInterruption>, string]>([
  [{}, READS],
  [
    { writes: { count: 1, longest_seconds: 2.3, leader } },
    `${READS} There was no leader for 2.3 s, while leadership moved from 10.0.0.10 to 10.0.0.11.`,
  ],
  [
    { failed: { '10.0.0.11': 1, '10.0.0.12': 1200 } },
    `${READS} 1,201 of 4,120 probes of the FEs failed unexpectedly (1 on 10.0.0.11, 1,200 on 10.0.0.12).`,
  ],
  [
    { reads: { ...none, longest_seconds: 14 }, writes: { ...none, longest_seconds: 16 } },
    `${READS} No FE answered for 14.0 s.`,
  ],
  [
    { ...written, rows: { written: 312, lost: 0 } },
    'During the run, 0 of 180 reads, 0 of 157 INSERTs and 0 of 155 loads failed. 312 of 312 rows written meanwhile are there.',
  ],
  [
    {
      inserts: sent(2, 1157, 7),
      loads: sent(6, 1155, 14),
      rows: { written: 312, lost: null },
      last_error: 'No BE',
    },
    'During the run, 0 of 180 reads, 2 of 1,157 INSERTs and 6 of 1,155 loads failed, and loads paused for up to 14.0 s. The 312 rows written meanwhile could not be read back. The last error was "No BE".',
  ],
  // StarRocks made no table.
  [{ rows: { written: 0, lost: 0 } }, READS],
])('the client interruption statistics %j are summarized', (found, sentence) => {
  expect(interruptionText({ ...smooth, ...found })).toBe(sentence);
});

it('the interruption summary says that BE failures were not counted if the record is from an older release', () => {
  expect(interruptionText(ofFrontends)).toBe(
    'Failures at BEs were not counted. Writes were not tested.',
  );
  expect(interruptionText({ ...ofFrontends, rows: { written: 3, lost: 0 } })).toBe(
    'Failures at BEs were not counted. 3 of 3 rows written meanwhile are there.',
  );
});

it('the interruption summary appears in the terminal, the job summary, the audit record and the history', () => {
  const told = report({ interruption: smooth });
  const sentence = interruptionText(smooth);
  expect(renderRunAsPlainText(told, 'never').trimEnd().split('\n').at(-2)).toBe(sentence);
  expect(jobSummary(told).split('\n')[2]).toBe(sentence);
  const record = auditRecord(told, '', null);
  expect(record.interruption).toEqual(smooth);
  expect(auditRecordText({ ...record, hosts: [] })).toContain(`\n  ${sentence}\n`);
});

it("StarRocks' last error is in the log, and not on the screen", () => {
  const told = report({
    interruption: { ...smooth, be_reads: sent(1, 180), last_error: 'java.net.ConnectException' },
  });
  expect(renderRunAsPlainText(told, 'never')).toContain('ConnectException');
  expect(renderRunSummaryScreen(told, 'never')).toContain(
    '· During the run, 1 of 180 reads failed. Writes were not tested.\n',
  );
});
