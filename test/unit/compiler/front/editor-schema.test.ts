import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import schema from '#compiler/cluster.schema.json' with { type: 'json' };
import { withLine } from './diagnose.ts';
import { meanings, places } from './meanings.ts';
import { read } from './reading.ts';
import { underlined } from './underlined.ts';

const compiles = (text: string): boolean => read(text).cluster !== null;

describe('the JSON schema for editors accepts what the compiler accepts:', () => {
  it.each(meanings)('every spelling of a value (%s: %s)', (place, clean, forms) => {
    for (const form of [clean, ...forms])
      expect([form, underlined(places[place]?.(form) ?? '')]).toEqual([form, []]);
  });

  it('any random value that compiles', async () => {
    const form = fc.oneof(
      fc.constantFrom(...meanings.flatMap(([, clean, forms]) => [clean, ...forms])),
      fc.stringMatching(/^[0-9A-Za-z .:%/_-]{1,12}$/).map(text => JSON.stringify(text)),
      fc.integer({ min: -2, max: 100_000 }).map(String),
    );
    await fc.assert(
      fc.property(fc.constantFrom(...Object.values(places)), form, (place, value) => {
        if (compiles(place(value))) expect(underlined(place(value))).toEqual([]);
      }),
      { numRuns: 400 },
    );
  });

  it('the sample cluster.yaml of this repository', () => {
    expect(underlined(readFileSync('cluster.yaml', 'utf8'))).toEqual([]);
  });
});

it.each([
  'defualts: { fe: none }',
  'replication_num: 2',
  'defaults: { ports: { heartbeat_port: 9051 } }',
  'allow_outage: maybe',
  'timeouts: { fe_ready: 5x }',
  'default_replication_num: 0',
])('the JSON schema for editors refuses %s', line => {
  expect(underlined(withLine(line))).not.toEqual([]);
});

describe('the JSON schema for editors, in `fe_conf` and `be_conf`,', () => {
  const settingsOf = (file: 'fe_conf' | 'be_conf') =>
    schema.definitions[file].allOf[0]?.properties ?? {};

  it('says of a setting what it takes, its default, and whether it restarts the node', () => {
    expect(settingsOf('fe_conf')).toMatchObject({
      qe_slow_log_ms: {
        description: expect.stringMatching(/^A whole number.* `5000`.* needs no restart/),
      },
    });
    expect(settingsOf('be_conf')).toMatchObject({
      be_service_threads: { description: expect.stringContaining('needs a restart') },
    });
  });

  it.each([
    ['fe_conf', 'query_port'],
    ['fe_conf', 'bdbje_reset_election_group'],
    ['fe_conf', 'ssl_keystore_password'],
    ['fe_conf', 'be_service_threads'],
    ['be_conf', 'storage_root_path'],
    ['be_conf', 'qe_slow_log_ms'],
  ] as const)('does not offer for %s: %s', (file, name) => {
    expect(settingsOf(file)).not.toHaveProperty(name);
  });

  it.each(['qe_slow_log_ms', 'of_a_later_release'])('treats %s like any other name', name => {
    const withValue = (value: string) => withLine(`defaults: { fe_conf: { ${name}: ${value} } }`);
    for (const value of ['3000', '"3_000"', 'true'])
      expect(underlined(withValue(value))).toEqual([]);
    expect(underlined(withValue('{ nested: 1 }'))).not.toEqual([]);
  });
});
