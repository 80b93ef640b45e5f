import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readTextsOfTree } from '#deploy/remote/repository/git-tree.ts';
import { gitIn } from './git-in.ts';

const TEXTS = {
  'a/same': 'größer €\n',
  'b/same': 'größer €\n',
  empty: '',
  'größe\tmit Tab': 'no line break at the end',
  'like an answer of git': `${'a'.repeat(40)} blob 3\nabc\n`,
};
let clone: string;

beforeEach(() => {
  clone = mkdtempSync(join(tmpdir(), 'git-tree-'));
  for (const [path, text] of Object.entries(TEXTS)) {
    mkdirSync(dirname(join(clone, 'top', path)), { recursive: true });
    writeFileSync(join(clone, 'top', path), text);
  }
  symlinkSync('empty', join(clone, 'top/link'));
  gitIn(clone, 'init');
  gitIn(clone, 'add', '.');
  gitIn(clone, 'commit', '-m', 'files');
});

afterEach(() => rmSync(clone, { recursive: true }));

it('returns every regular file as committed, also in a sub-folder of a clone that converts line ends', () => {
  gitIn(clone, 'config', 'core.autocrlf', 'true');
  expect(Object.fromEntries(readTextsOfTree(join(clone, 'top/a'), 'HEAD:top'))).toEqual(TEXTS);
});

it('drops the byte order mark that an editor has put before a file', () => {
  writeFileSync(join(clone, 'top/cluster.json'), '\ufeff{}\n');
  gitIn(clone, 'add', '.');
  gitIn(clone, 'commit', '-m', 'saved on Windows');
  expect(readTextsOfTree(clone, 'HEAD:top').get('cluster.json')).toBe('{}\n');
});

it('fails if the clone lacks the content of a file', () => {
  const id = gitIn(clone, 'rev-parse', 'HEAD:top/a/same');
  rmSync(join(clone, '.git/objects', id.slice(0, 2), id.slice(2)));
  expect(() => readTextsOfTree(clone, 'HEAD:top')).toThrow(id);
});

it("fails with git's words for something that is no tree", () => {
  expect(() => readTextsOfTree(clone, 'HEAD:top/empty')).toThrow(/tree/);
});
