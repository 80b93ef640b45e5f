import { expect, it } from 'vitest';
import { updateSourceOfUrl } from '#deploy/features/install/running-program.ts';

// As npm 10 to 12 note where a package came from, and git where a clone did.
it.each([
  ['git+ssh://git@github.com/acme/starrocks-ha.git#1a2b3c', 'github.com/acme/starrocks-ha'],
  ['https://github.com/acme/starrocks-ha.git', 'github.com/acme/starrocks-ha'],
  ['git@github.com:acme/starrocks-ha.git', 'github.com/acme/starrocks-ha'],
  [
    'https://github.com/acme/starrocks-ha/releases/download/v0.3.0/starrocks-ha-0.3.0.tgz',
    'github.com/acme/starrocks-ha',
  ],
  [
    'git+ssh://git@ghe.example/tools/starrocks-ha.git#1a2b3c',
    'ssh://git@ghe.example/tools/starrocks-ha.git',
  ],
  [
    'git+https://ann:secret@git.example/tools/starrocks-ha.git#1a2b',
    'https://git.example/tools/starrocks-ha.git',
  ],
  ['git+file:///srv/git/starrocks-ha.git#1a2b3c', 'file:///srv/git/starrocks-ha.git'],
  ['https://registry.example/starrocks-ha/-/starrocks-ha-0.3.0.tgz', null],
  ['file:starrocks-ha-0.3.0.tgz', null],
])('a program installed from %s looks for updates at %s', (url, source) => {
  expect(updateSourceOfUrl(url)).toBe(source);
});
