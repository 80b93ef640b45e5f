import { existsSync, readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import config from '../vitest.config.ts';

const snapshotFiles = readdirSync('test', { recursive: true, encoding: 'utf8' })
  .filter(file => file.endsWith('.snap'))
  .map(file => `test/${file}`);

const testFileOf = (snapshotFile: string): string =>
  snapshotFile.replace(/__snapshots__\/(.+)\.snap$/, '$1');

it('a missing or obsolete snapshot fails, also outside CI', () => {
  expect(config.test?.update).toBe('none');
});

// Vitest looks only at the snapshots of the files that it runs.
it('every file of snapshots has its test file', () => {
  expect(snapshotFiles).not.toEqual([]);
  expect(snapshotFiles.filter(file => !existsSync(testFileOf(file)))).toEqual([]);
});
