import { expect, test } from 'vitest';
import { auditRecord, auditRecordText } from '#deploy/report/audit-record.ts';
import { report } from './sample.ts';

const told = (changes: Parameters<typeof report>[0]): string | undefined =>
  auditRecordText({
    ...auditRecord(report({ run: 'ada@laptop', ...changes }), '', null),
    hosts: ['10.88.0.11'],
  }).split('\n')[1];

test('the history names the commit of a deploy, and says if uncommitted changes were deployed too', () => {
  expect(told({})).toBe('  by ada@laptop, commit 4f2a9c1');
  expect(told({ uncommitted: true })).toBe(
    '  by ada@laptop, commit 4f2a9c1 and changes that were not committed',
  );
});
