import { expect, it } from 'vitest';
import { diagnose, withHost, withLine } from './diagnose.ts';
import { refusedNext } from './follow-hint.ts';
import { read } from './reading.ts';

// `diagnose` follows the hints of every file in these tests. This shows that it would notice one that leads nowhere.
it('a hint that proposes what the next check refuses is found', () => {
  const text = withLine('defaults: { be_conf: { small_file_dir: /opt/starrocks/be/small } }');
  const { diagnostics } = read(text);
  const [one] = diagnostics;
  if (one === undefined) throw new Error('nothing is said');
  const hint = 'Bring it from the machine: `be_files: { /opt/starrocks/be/small: /small }`.';
  expect(refusedNext(text, { ...one, hint }, diagnostics)).toEqual([
    expect.stringMatching(/leads to: .*`\/opt\/starrocks\/be\/small` would cover/),
  ]);
});

it.each([
  ['role: be', 'Write `fe: none`.'],
  ['role: leader', 'Write `fe: follower`.'],
])('%s: %s', (keys, hint) => {
  expect(diagnose(withHost(keys).replace('fe: none, ', '')).join('\n')).toContain(` | ${hint}`);
});

it('a location with a blank after its colon is shown without', () => {
  const text = withHost('').replace(
    '{ address: 192.168.1.13, fe: none,  }',
    'address: 192.168.1.13\n    labels:\n      location: rack: r1',
  );
  expect(diagnose(text)).toEqual([expect.stringContaining('| Write `location: rack:r1`.')]);
});
