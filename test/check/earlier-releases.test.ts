import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import type { OldRelease } from '../old-release.ts';

const versions = Object.keys(released.releases) as OldRelease[];

it('`update` knows every earlier release: add its commit to earlier-releases.json', () => {
  const changelog = readFileSync('.github/actions/deploy/CHANGELOG.md', 'utf8');
  const earlier = [...changelog.matchAll(/^## (\S+)$/gm)].flatMap(([, one = '']) =>
    one === VERSION ? [] : [one],
  );
  expect(earlier.filter(version => !versions.includes(version as OldRelease))).toEqual([]);
});
