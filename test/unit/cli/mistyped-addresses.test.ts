import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { readInputValue } from '#deploy/base/input-kinds.ts';
import { parseFeAddress } from '#deploy/cli/cluster-access.ts';

const file = (host: string): string =>
  `cluster: shop\nstarrocks: { version: 4.1.8 }\ndefault_replication_num: 1\nmaster_host: ${host}\nhosts: [${host}]\n`;
const codesOf = (text: string, previous: string | null = null): string[] =>
  compile({ file: 'cluster.yaml', text, previous }).diagnostics.map(
    ({ line, code }) => `${line} ${code}`,
  );

describe.each([
  ...['127.0.9.108-12', '127.0.9.10-2', '127.0.9.12-10', '127.0.9.10-10', '127.0.9.254-256'],
  ...[
    '127.0.9-12',
    '127.0.9.1_3',
    '127.0.9.1-3-5',
    '127.0.9.1a',
    '127.0.9.x',
    '127.0.9.l0-12',
    '10-12',
  ],
])('%s is no host name', text => {
  it('in cluster.yaml', () => {
    expect(codesOf(file(text))).toEqual(['4 E_ADDRESS']);
  });

  it('among addresses, or as an SSH server', () => {
    expect(codesOf(file('127.0.9.1').replace('1]', `1, ${text}]`))).toEqual(['5 E_ADDRESS']);
    expect(codesOf(`${file('127.0.9.1')}defaults: { ssh: { bastion: ${text} } }\n`)).toEqual([
      '6 E_ADDRESS',
    ]);
  });

  it('for `init`, `look` and `import --from`', () => {
    expect(() => readInputValue('machines', text, '--hosts')).toThrow(text);
    expect(() => parseFeAddress(text)).toThrow(text);
  });
});

it.each([
  '10.0.0.1.nip.io',
  '10-0-0-1',
  '10-0-0-1.internal',
  '1.2.db',
  'db.1a',
  'node1-3',
  '3.example.xn--p1ai',
])('%s stays a host name', name => {
  expect(codesOf(file(name))).toEqual([]);
  expect([readInputValue('machines', name, '--hosts'), parseFeAddress(name).host]).toEqual([
    name,
    name,
  ]);
});

it('a cluster that was compiled with such a name keeps it, and --hosts finds that machine', () => {
  const before = compile({ file: 'cluster.yaml', text: file('db-a'), previous: null }).files?.get(
    'cluster.json',
  );
  const previous = before?.text.replaceAll('db-a', '10.0.0.1-a') ?? null;
  expect(codesOf(file('10.0.0.1-a'), previous)).toEqual([]);
  expect(codesOf(file('10.0.0.2-a'), previous)).toEqual(['4 E_ADDRESS']);
  expect(readInputValue('addresses', '10.0.0.1-a', '--hosts')).toBe('10.0.0.1-a');
});
