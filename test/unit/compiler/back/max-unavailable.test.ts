import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

const hosts = Array.from(
  { length: 10 },
  (_, at) => `  - { address: 10.0.0.${at + 1}, fe: ${at < 3 ? 'follower' : 'none'} }\n`,
);
const compiled = (line: string) =>
  compile({
    file: 'cluster.yaml',
    text: `cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts:\n${hosts.join('')}${line}\n`,
    previous: null,
  });

it.each([
  ['4', 4],
  ['"4"', 4],
  ['39%', 3],
  ['50 %', 5],
  ['50 percent', 5],
  ['0.34', 3],
  ['".5"', 5],
  ['1%', 1],
  ['100%', 10],
])('max_unavailable: %s of ten BEs is %i', (written, count) => {
  expect(compiled(`max_unavailable: ${written}`).clusterJson?.max_unavailable).toBe(count);
});

it.each(['0', '0%', '-1', '101%', '33.3%', '1.5', '1/3', 'rack', 'true'])(
  'max_unavailable: %s is refused',
  written => {
    const { clusterJson, diagnostics } = compiled(`max_unavailable: ${written}`);
    expect(clusterJson).toBeNull();
    expect(diagnostics.map(({ message, hint }) => `${message} ${hint}`)).toMatchSnapshot();
  },
);

const UNLABELLED = [null, null, null, null];

/** `racks` has the rack of each BE, or null for a BE without a location. */
it.each([
  { layout: 'no labels', maxUnavailable: 2, racks: UNLABELLED, warns: true },
  { layout: 'one location', maxUnavailable: 2, racks: ['a', 'a', 'a', 'a'], warns: true },
  { layout: 'a location for each BE', maxUnavailable: 2, racks: ['a', 'b', 'c', 'd'], warns: true },
  {
    layout: 'three racks of two BEs',
    maxUnavailable: 2,
    racks: ['a', 'a', 'b', 'b', 'c', 'c'],
    warns: false,
  },
  { layout: 'no labels', maxUnavailable: 1, racks: UNLABELLED, warns: false },
])(
  'with $layout, max_unavailable: $maxUnavailable warns only if it cannot act',
  ({ maxUnavailable, racks, warns }) => {
    const lines = racks.map((rack, at) => {
      const label = rack === null ? '' : `, labels: { location: "rack:${rack}" }`;
      return `  - { address: 10.0.0.${at + 1}, fe: ${at === 0 ? 'follower' : 'none'}${label} }\n`;
    });
    const text = `cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nmax_unavailable: ${maxUnavailable}\nhosts:\n${lines.join('')}`;

    const { diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });

    expect(diagnostics.map(({ code }) => code)).toEqual(warns ? ['W_MAX_UNAVAILABLE'] : []);
  },
);

it('max_unavailable changes no file of a machine', () => {
  const [without, set] = [compiled(''), compiled('max_unavailable: 4')].map(
    ({ clusterJson }) => clusterJson,
  );
  expect(without).not.toHaveProperty('max_unavailable');
  expect(set?.hosts).toEqual(without?.hosts);
});
