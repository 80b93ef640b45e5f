import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

/** A letter is the rack of a machine, a capital that of a follower, and `?` a follower without a label. */
function warnings(racks: string): string[] {
  const hosts = [...racks].map((rack, at) => {
    const labels = rack === '?' ? '' : `, labels: { location: 'rack:${rack.toLowerCase()}' }`;
    return `  - { address: 10.0.0.${at + 1}, fe: ${/[a-z]/.test(rack) ? 'observer' : 'follower'}${labels} }\n`;
  });
  const text = `cluster: a\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts:\n${hosts.join('')}`;
  const { files, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  expect(files).not.toBeNull();
  return diagnostics.flatMap(({ code, message }) =>
    code === 'W_FOLLOWERS_LOCATION' ? message.replace(/: if.*/, '') : [],
  );
}

it.each([
  ['AAAbc', '3 of 3 followers are in rack:a'],
  ['ABB', '2 of 3 followers are in rack:b'],
  ['AABC', '2 of 4 followers are in rack:a'],
])('the racks %s get a warning, because %s', (racks, message) => {
  expect(warnings(racks)).toEqual([message]);
});

it.each(['ABCaaa', 'AABBC', 'AAA', 'Abc', '???ab'])(
  'the racks %s get no warning about the quorum',
  racks => {
    expect(warnings(racks)).toEqual([]);
  },
);
