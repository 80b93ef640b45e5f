import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { schemaKeys } from '#compiler/schema/keys.ts';
import { everyKey, shared } from './every-key.ts';
import { read } from './reading.ts';

describe('a cluster.yaml that uses every key', () => {
  it('compiles with only the warning that StarRocks ignores `capacity`', () => {
    expect(new Set(read(everyKey).diagnostics.map(({ code }) => code))).toEqual(
      new Set(['W_STORAGE_CAPACITY']),
    );
    expect(read(everyKey).cluster?.hosts[2]).toMatchObject({
      maintenance: true,
      fe: { role: 'observer', heap_mib: 16384 },
      be: [{ mem_limit: '20G' }, { mem_limit: '22G', ports: { be_port: 29060 } }],
      ssh: { host: 'db-3', user: 'ops', port: 22, sudo: false, bastion: { host: 'gate2' } },
    });
  });

  it('really contains every key of the schema', () => {
    for (const { name, path } of schemaKeys())
      expect(everyKey + shared, path).toMatch(new RegExp(`\\b${name}:`));
  });

  it('yields diagnostics, never an exception, after any random damage', async () => {
    const places = fc.nat({ max: everyKey.length });
    const pieces = fc.oneof(
      fc.string({ maxLength: 8 }),
      fc.constantFrom(
        '[',
        '{',
        '"',
        '\n',
        ': ',
        '- ',
        '&a ',
        '*disks',
        '!!map ',
        '\t',
        '# ',
        '---\n',
        'null',
        '\u0000',
        '%',
        '<<: ',
      ),
    );
    const edits = fc.array(fc.record({ at: places, remove: fc.nat({ max: 30 }), insert: pieces }), {
      minLength: 1,
      maxLength: 4,
    });
    await fc.assert(
      fc.property(edits, all => {
        const text = all.reduce(
          (before, { at, remove, insert }) =>
            before.slice(0, at) + insert + before.slice(at + remove),
          everyKey,
        );
        const { cluster, diagnostics } = read(text);
        expect(cluster === null).toBe(diagnostics.some(({ severity }) => severity === 'error'));
        const lines = text.replace(/^\ufeff/, '').split('\n');
        // What the file says itself may be quoted: fast-check likes to write `NaN` into it.
        const slips = ['undefined', '[object', 'NaN'].filter(word => !text.includes(word));
        for (const { line, column, endLine, endColumn, message, hint } of diagnostics) {
          expect(endLine).toBe(line);
          expect(column).toBeLessThanOrEqual((lines[line - 1]?.length ?? 0) + 1);
          expect(endColumn).toBeGreaterThanOrEqual(column);
          expect(slips.filter(word => `${message} ${hint}`.includes(word))).toEqual([]);
        }
        expect(renderForTerminal(diagnostics, text, 'never')).not.toMatch(/(?!\n)\p{Cc}/u);
      }),
      { numRuns: 400 },
    );
  });
});
