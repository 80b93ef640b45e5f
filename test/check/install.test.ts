import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import manifest from '../../package.json' with { type: 'json' };
import lock from '../../package-lock.json' with { type: 'json' };

const packages = Object.entries(
  lock.packages as Record<string, { hasInstallScript?: boolean; version?: string }>,
);

test('npm ci runs no script of a package, whatever npm the machine has, and refuses a Node that is too old', () => {
  const settings = readFileSync('.npmrc', 'utf8').split('\n');
  // npm before 11.16 does not know allowScripts.
  expect(settings).toEqual(expect.arrayContaining(['ignore-scripts=true', 'engine-strict=true']));
  const scripted = packages
    .filter(([, one]) => one.hasInstallScript)
    .map(([path]) => path.replace(/^.*node_modules\//, ''));
  expect(scripted.filter(name => !(name in manifest.allowScripts))).toEqual([]);
  expect(Object.values(manifest.allowScripts).filter(Boolean)).toEqual([]);
});

test('package.json has no runtime dependencies, because all packages are bundled', () => {
  expect(Object.keys(manifest).filter(key => /dependencies/i.test(key))).toEqual([
    'devDependencies',
  ]);
  expect(VERSION).toBe(manifest.version);
});

test('package.json pins every dependency to an exact version', () => {
  expect(
    Object.entries(manifest.devDependencies).filter(
      ([, version]) => !/^(npm:\S+@)?\d+\.\d+\.\d+$/.test(version),
    ),
  ).toEqual([]);
});
