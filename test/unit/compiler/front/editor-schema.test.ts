import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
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

  it('any random value that compiles', () => {
    const form = fc.oneof(
      fc.constantFrom(...meanings.flatMap(([, clean, forms]) => [clean, ...forms])),
      fc.stringMatching(/^[0-9A-Za-z .:%/_-]{1,12}$/).map(text => JSON.stringify(text)),
      fc.integer({ min: -2, max: 100_000 }).map(String),
    );
    fc.assert(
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
