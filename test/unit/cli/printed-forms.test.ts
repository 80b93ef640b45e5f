import { describe, expect, it } from 'vitest';
import { schemaKeys } from '#compiler/schema/keys.ts';
import { readInputValue } from '#deploy/base/input-kinds.ts';
import { addressRangeText } from '#deploy/report/addresses.ts';
import { diagnose, saidOf, withBackup, withLine } from '../compiler/front/diagnose.ts';

describe('a range of hosts', () => {
  it.each([
    '10.0.0.9,10.0.0.10,10.0.0.11,10.0.1.4',
    'fd00::9,fd00::a,fd00::b,fd00::20',
    'db-1,db-2,1-3',
  ])('means the same machines in --hosts as in the plan that prints it: %s', hosts => {
    const printed = addressRangeText(hosts.split(','));
    for (const typed of [printed, printed.replace('–', '-')])
      expect(readInputValue('addresses', typed, '--hosts')).toBe(hosts);
  });

  it.each(['fd00::9-1', 'fd00::1-ffff'])(
    'is refused if it runs backwards or is huge: %s',
    range => {
      expect(() => readInputValue('addresses', range, '--hosts')).toThrow('is not the address');
    },
  );
});

it('each default that the manual prints as `none` or `all` compiles', () => {
  const keys = schemaKeys().filter(key => key.default === 'none' || key.default === 'all');
  expect(keys.map(({ name }) => name)).toEqual([
    'databases',
    'scratch_tables',
    'open',
    'loaders',
    'allow',
    'trusted',
    'accept_warnings',
  ]);
  const said = ['databases: all', 'scratch_tables: none'].flatMap(line =>
    diagnose(
      `${withBackup(line)}accept_warnings: none\nfirewall: { allow: none }\nmonitoring: { host: 192.168.1.10, open: none }\n`.replace(
        '3.3.18',
        '4.1.8',
      ),
    ),
  );
  expect(said.filter(line => / [EW]_/.test(line))).toEqual([]);
});

it("an alert's name under accept_warnings leads to the name of its check", () => {
  expect(diagnose(withLine('accept_warnings: [StarRocksHeapFull]')).join()).toContain(
    'Did you mean `heap`?',
  );
});

it('a variable with letters outside ASCII gets one error, whose escapes compile', () => {
  expect(saidOf('be_env: { TEAM: Däfé }')).toEqual([
    expect.stringMatching(/`\\u00e4` for `ä`.+`\\u00e9` for `é`/),
  ]);
  expect(saidOf('be_env: { TEAM: "D\\u00e4f\\u00e9" }')).toEqual([]);
});
