import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { type FormatResult, formatClusterYaml } from '#compiler/forms/format.ts';
import { three, withHosts, withLine } from './diagnose.ts';

const formatted = (text: string | Uint8Array): FormatResult =>
  formatClusterYaml({ file: 'cluster.yaml', text, previous: undefined });

function written(text: string): string {
  const result = formatted(text);
  if (result.outcome !== 'proven') throw new Error(JSON.stringify(result));
  return result.text;
}

const filesOf = (text: string) => compile({ file: 'cluster.yaml', text, previous: null }).files;

it('`format` refuses to rewrite a file if the result would mean something else', () => {
  const wrong = (text: string) => ({ text: text.replace('5m', '5'), passes: [] });
  const input = {
    file: 'cluster.yaml',
    text: withLine('timeouts: { ssh: 5m }'),
    previous: undefined,
  };
  expect(formatClusterYaml(input, wrong)).toEqual({ outcome: 'would differ' });
});

describe('formatting a value with a YAML anchor', () => {
  it.each([
    withLine('timeouts: { query: &slow 30s }\ndefaults: { fe_conf: { qe_slow_log_ms: *slow } }'),
    withLine('monitoring: *watch').replace('- 192.168.1.12', '- &watch 192.168.1.12'),
    withLine('allow_outage: &flag yes\ndefaults: { fe_env: { FLAG: *flag } }'),
  ])('leaves it unchanged if its aliases would need different spellings: %#', text => {
    expect(written(text)).toBe(text);
  });

  it('rewrites it if all its aliases need the same spelling', () => {
    expect(written(withLine('timeouts: { query: &slow 1m, ssh: *slow }'))).toContain('&slow 60,');
  });
});

describe('expanding a range of hosts with `format`', () => {
  const first = '192.168.1.10-12';

  it('gives each host the keys of the range', () => {
    expect(written(withHosts(first, '{ address: 192.168.1.20-21, fe: no }'))).toBe(
      `${three}  - { address: 192.168.1.20, fe: none }\n  - { address: 192.168.1.21, fe: none }\n`,
    );
    const entry = (end: string): string => `address: 192.168.1.${end}\n    fe: none # small`;
    expect(written(withHosts(entry('20-21'), first))).toBe(
      withHosts(entry('20'), entry('21'), '192.168.1.10', '192.168.1.11', '192.168.1.12'),
    );
  });

  it('keeps the line endings of the file', () => {
    expect(written(withHosts(first).replaceAll('\n', '\r\n'))).toBe(three.replaceAll('\n', '\r\n'));
  });

  it('also works for host names such as db[08:10]', () => {
    const names = (...hosts: string[]): string =>
      withHosts(...hosts).replace('192.168.1.10', 'db08');
    expect(written(names('db[08:10]'))).toBe(names('db08', 'db09', 'db10'));
  });

  it('fails if a host would then be listed twice', () => {
    expect(formatted(withHosts(first, '192.168.1.11'))).toMatchObject({
      outcome: 'would fail',
      errors: [{ code: 'E_ADDRESS_DUPLICATE' }],
    });
  });
});

it.each([
  ['E_YAML_SYNTAX', 'hosts: [192.168.1.10\n'],
  ['E_FILE_SIZE', '#'.repeat(2 ** 20 + 1)],
  ['E_FILE_ENCODING', Buffer.from(withLine('allow_outage: yes # größer'), 'latin1')],
  ['E_UNKNOWN_KEY', withLine('allow_outage: yes\ncolour: red')],
  ['E_TYPE', three.replace(/hosts:.*/s, 'hosts: |\n  192.168.1.10 # rack one\n  192.168.1.11\n')],
])('`format` fails on a file with the error %s', (code, text) => {
  expect(formatted(text)).toMatchObject({
    outcome: 'fails',
    errors: expect.arrayContaining([expect.objectContaining({ code })]),
  });
});

/** Values that several keys take, and the lines that hold them, with `@` for a value. */
const FAMILIES: readonly {
  readonly values: readonly string[];
  readonly lines: readonly string[];
}[] = [
  {
    values: ['30s', '5m', '"60"', '120', '1h'],
    lines: [
      'timeouts:\n  query: @',
      'defaults:\n  fe_conf:\n    qe_slow_log_ms: @',
      'defaults:\n  fe_env:\n    WAIT: @',
    ],
  },
  {
    values: ['yes', 'True', '1', '"false"', 'no'],
    lines: [
      'allow_outage: @',
      'defaults:\n  fe_conf:\n    enable_auth_check: @',
      'defaults:\n  be_env:\n    FLAG: @',
    ],
  },
  {
    values: ['192.168.1.10', '192.168.001.011', '192.168.1.12:22'],
    lines: [
      'monitoring: @',
      'clients:\n  hosts: @',
      'kafka_host: @',
      'defaults:\n  extra_hosts:\n    nn: @',
    ],
  },
  {
    values: ['64 GiB', '32G', '17179869184'],
    lines: [
      'defaults:\n  resources:\n    memory: @',
      'defaults:\n  be_conf:\n    datacache_disk_size: @',
    ],
  },
];

const HOSTS = [
  'hosts:\n  - 192.168.1.10 # first\n  - 192.168.1.11\n  - 192.168.1.12',
  'hosts:\n  # all\n  - 192.168.1.10-12 # three',
  'hosts: [192.168.1.10, { address: 192.168.1.11-12, be: 1 }] # in brackets',
  'hosts: > # folded\n  192.168.1.10 192.168.1.11\n  192.168.1.12',
];

const use = fc.record({
  value: fc.nat(),
  as: fc.constantFrom('none', 'own', 'alias', 'alias', 'block'),
  isNoted: fc.boolean(),
});

/** Files in which keys of different kinds share values through aliases. */
const files = fc
  .tuple(
    fc.constantFrom(...HOSTS),
    fc.array(use, { minLength: 12, maxLength: 12 }),
    fc.constantFrom('\n', '\r\n'),
  )
  .map(([hosts, uses, lineEnd]) => {
    const all = FAMILIES.flatMap(({ values, lines }, family) =>
      lines.map(line => ({ values, line, family })),
    );
    const anchors = new Set<number>();
    const parents = new Set<string>();
    const lines = all
      .toSorted((a, b) => (a.line < b.line ? -1 : 1))
      .flatMap(({ values, line, family }, at) => {
        const { value = 0, as = 'none', isNoted = false } = uses[at] ?? {};
        if (as === 'none') return [];
        const [text, note] = [values[value % values.length] ?? '', isNoted ? ` # note ${at}` : ''];
        const forms: Readonly<Record<string, string>> = {
          own: `${text}${note}`,
          alias: anchors.has(family) ? `*a${family}${note}` : `&a${family} ${text}${note}`,
          block: `>-${note}\n      ${text}`,
        };
        if (as === 'alias') anchors.add(family);
        const fresh = line.split('\n').filter(part => !parents.has(part));
        for (const part of fresh) parents.add(part);
        return fresh.join('\n').replace('@', forms[as] ?? '');
      });
    return [three.replace(/hosts:.*/s, hosts), ...lines, ''].join('\n').replaceAll('\n', lineEnd);
  });

it('`format` keeps the compiled output, the comments and the line endings of any file', async () => {
  const comments = (text: string): string[] => text.match(/#[^\r\n]*/g) ?? [];
  const lineEnds = (text: string): Set<string> => new Set(text.match(/\r*\n/g));
  let changed = 0;
  await fc.assert(
    fc.property(files, text => {
      const [before, result] = [filesOf(text), formatted(text)];
      if (result.outcome !== 'proven') return void expect(before).toBeNull();
      if (result.text !== text) changed += 1;
      const after = filesOf(result.text);
      expect(after).not.toBeNull();
      if (before !== null) expect(after).toEqual(before);
      expect([comments(result.text), lineEnds(result.text)]).toEqual([
        comments(text),
        lineEnds(text),
      ]);
      expect(written(result.text)).toBe(result.text);
    }),
    { numRuns: 60 },
  );
  expect(changed).toBeGreaterThan(15);
});
