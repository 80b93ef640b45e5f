import { expect, it } from 'vitest';
import { addMissingNpmScripts, NPM_SCRIPTS } from '#deploy/features/install/owner-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';

const release = { version: '1.0.0', changelog: '', action: {}, workflows: {} };
const { backup, ...earlier } = NPM_SCRIPTS;

const written = (manifest: string | null): string | undefined =>
  planUpdate(release, addMissingNpmScripts(release, manifest), new Map(), {
    mayWriteWorkflows: true,
  }).filesToWrite.get('package.json');

it('an update adds missing npm scripts to package.json, and keeps all that the owner wrote', () => {
  const own = {
    name: 'ours',
    scripts: { ...earlier, format: 'prettier -w .' },
    devDependencies: { prettier: '3' },
  };
  const next = { ...own, scripts: { ...own.scripts, backup } };
  expect(written(JSON.stringify(own, null, '\t'))).toBe(`${JSON.stringify(next, null, '\t')}\n`);
});

it.each([
  ['has all commands', JSON.stringify({ scripts: NPM_SCRIPTS })],
  ['has none of them', JSON.stringify({ scripts: { compile: 'tsc' } })],
  ['is no JSON', '{ "scripts":'],
  ['is missing', null],
])('an update leaves a package.json alone that %s', (_what, manifest) => {
  expect(written(manifest)).toBeUndefined();
});

it('an update never removes package.json', () => {
  const manifest = JSON.stringify({ scripts: earlier });
  const there = new Map([['package.json', manifest]]);
  expect(
    planUpdate(addMissingNpmScripts(release, manifest), release, there, { mayWriteWorkflows: true })
      .filesToRemove,
  ).toEqual([]);
});
