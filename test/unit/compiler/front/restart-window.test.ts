import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

const CLUSTER =
  'cluster: analytics\nstarrocks: { version: 4.1.8 }\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\nmaster_host: 10.0.0.1\n';

const compiled = (window?: string) =>
  compile({
    file: 'cluster.yaml',
    text: CLUSTER + (window ? `restart_window: ${window}\n` : ''),
    previous: null,
  });

it.each([
  'never',
  'Mon-Fri 02:00-05:00 Europe/Berlin',
  'sat,SUN 0:00-24:00 UTC',
  'Fri-Mon,Wed 22:00-04:00 Asia/Tokyo',
  '01:00-03:00 UTC',
])('`%s` changes no file but cluster.json', window => {
  const without = compiled().files;
  const { files } = compiled(window);

  const changed = [...(files ?? [])].filter(
    ([path, { text }]) => without?.get(path)?.text !== text,
  );
  expect(changed.map(([path, { text }]) => [path, JSON.parse(text).restart_window])).toEqual([
    ['cluster.json', window],
  ]);
});

it.each([
  ['Mon-Fri 02:00-05:00', 'no time zone'],
  ['Mon-Fri 02:00-05:00 Europe/Bonn', 'is no time zone'],
  ['Mon-Fri 02:00-05:00 BST', 'is no time zone'],
  ['Mon-Fri 02:00-05:00 Europe/Berlin or so', 'days, hours and a time zone'],
  ['Mon, Tue 02:00-05:00 UTC', 'days, hours and a time zone'],
  ['Mon-Fri 2-5 UTC', 'days, hours and a time zone'],
  ['always', 'days, hours and a time zone'],
  ['Mo-Fr 02:00-05:00 UTC', 'names no days'],
  ['Mon, 02:00-05:00 UTC', 'names no days'],
  ['Mon-Wed-Fri 02:00-05:00 UTC', 'names no days'],
  ['02:60-05:00 UTC', 'must open between'],
  ['24:00-05:00 UTC', 'must open between'],
  ['22:00-24:01 UTC', 'must open between'],
  ['02:00-02:00 UTC', 'at the same time'],
])('`%s` is an error that shows a right window', (window, words) => {
  expect(compiled(window).diagnostics.filter(({ severity }) => severity === 'error')).toMatchObject(
    [
      {
        code: 'E_FORMAT',
        message: expect.stringContaining(words),
        hint: expect.stringContaining('Mon-Fri 02:00-05:00'),
      },
    ],
  );
});

it.each(['false', '[never]', '~', '""'])(
  '`%s` is an error, and not a cluster without a window',
  window => {
    expect(compiled(window).files).toBeNull();
  },
);
