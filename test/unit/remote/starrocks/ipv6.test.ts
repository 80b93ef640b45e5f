import { expect, it } from 'vitest';
import { isEquivalentSetting } from '#deploy/diagnose/container-differences.ts';
import {
  parseResolvedNames,
  resolveNamesCommand,
} from '#deploy/remote/machine/session/connections.ts';
import { addressSequenceForBeMove } from '#deploy/remote/starrocks/apply-statement.ts';
import { nodeStatementText } from '#deploy/remote/starrocks/nodes/node-statements.ts';
import { parseBackendRows } from '#deploy/remote/starrocks/session/rows.ts';
import { addressRangeText } from '#deploy/report/addresses.ts';
import { escapeMarkdown } from '#deploy/report/markdown.ts';
import { mergeSentencesAcrossHosts } from '#deploy/report/note.ts';
import { transcript } from './transcript.ts';

it('a statement puts an IPv6 address in brackets, and refuses other text with colons', () => {
  const added = (host: string) => nodeStatementText({ kind: 'addBackend', host, port: 9050 });
  expect(added('fd00::1')).toBe('ALTER SYSTEM ADD BACKEND "[fd00::1]:9050"');
  expect(() => added('fd00::1]:1", "[fd00::2')).toThrow('is not the address of a machine');
});

it('a BE moves to another IPv6 address without an intermediate address', () => {
  expect(
    addressSequenceForBeMove({
      kind: 'moveBackend',
      host: 'fd00::1',
      port: 9050,
      new_address: 'fd00::2',
    }),
  ).toEqual(['fd00::1', 'fd00::2']);
});

it.each([
  ['FD00::A', 'fd00::a'],
  ['fd00:0:0:0:0:0:0:a%eth0', 'fd00::a'],
  ['::ffff:10.0.0.1', '::ffff:10.0.0.1'],
])('the address %s in SHOW BACKENDS is read as %s', (IP, host) => {
  const [row] = transcript('3.3/show-backends.tsv');
  expect(parseBackendRows([{ ...row, IP }]).map(one => one.host)).toEqual([host]);
});

it('a machine with an IPv6 address resolves host names to IPv6 addresses', () => {
  expect(resolveNamesCommand(['db-1'], 'fd00::1')).toMatch(/ ahostsv6 '?db-1'?$/);
  expect([...parseResolvedNames('db-1 fd00::2   STREAM db-1\ndb-2 \n', 'fd00::1')]).toEqual([
    ['db-1', 'fd00::2'],
  ]);
});

it.each([
  ['fd00:0:0:1::/64', true],
  ['10.0.0.0/8; FD00::/16', true],
  ['fd00:0:0:1::a', true],
  ['fd00::/64', false],
  ['fd00:0:0:1::b/128', false],
  ['0.0.0.0/0', false],
  ['fd01::/wide', false],
  [undefined, false],
])(
  "a hand-made node's priority_networks %s is accepted only if it selects fd00:0:0:1::a (accepted: %s)",
  (networks, takes) => {
    const place = {
      kind: 'be',
      release: '4.1.8',
      address: 'fd00:0:0:1::a',
      backendCount: 3,
    } as const;
    expect(isEquivalentSetting('priority_networks', networks, 'fd00:0:0:1::a/128', place)).toBe(
      takes,
    );
  },
);

it('messages shorten consecutive IPv6 addresses to a range, and keep Markdown from showing them as emoji', () => {
  expect(addressRangeText(['fd00::9', 'fd00::a', 'fd00::b', 'fd00::10'])).toBe(
    'fd00::9–b, fd00::10',
  );
  const addresses = ['fd00::1', 'fd00::1:2'];
  const texts = addresses.map(one => `Docker is stopped on ${one}.`);
  expect(mergeSentencesAcrossHosts(texts, new Set(addresses))).toEqual([
    'Docker is stopped on fd00::1. The same on fd00::1:2.',
  ]);
  expect(escapeMarkdown('fd00:100::a:1 at 12:30:45')).toBe(
    'fd00:<!-- -->100::<!-- -->a:1 at 12:30:45',
  );
});
