import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { sealProgram, unsealProgram } from '#deploy/features/install/sealed-program.ts';
import { program } from '../../../program.ts';

const { launcher = '' } = unsealProgram(readFileSync(program()[0] ?? '')) ?? {};

let home: string;
let cache: string;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'starrocks-ha-cache-'));
  cache = join(home, '.cache/starrocks-ha');
});

afterEach(() => rmSync(home, { recursive: true }));

/** Runs a program that prints `word`, and returns its output. V8 takes code of the same length for the same code. */
function run(word: string, env = {}): string {
  const file = join(home, 'index.cjs');
  writeFileSync(file, sealProgram(launcher, `() => process.stdout.write("${word}")`));
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, 'status'], {
    env: { HOME: home, ...env },
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([0, '']);
  return stdout;
}

const onlyEntry = (): string => join(cache, readdirSync(cache)[0] ?? '');

/** Leaves a cache in which the entry of the program `good` is sound, but has the code of `evil`. */
function plantOtherCode(): void {
  run('evil');
  const code = readFileSync(onlyEntry()).subarray(32);
  rmSync(onlyEntry());
  run('good');
  const [name = ''] = readdirSync(cache);
  const digest = createHash('sha256').update(name).update(code).digest();
  writeFileSync(onlyEntry(), Buffer.concat([digest, code]));
}

it('the second call runs the cached code, which only its owner can read', () => {
  plantOtherCode();
  expect(run('good')).toBe('evil');
  expect([cache, onlyEntry()].map(path => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
});

it.each<[string, () => void]>([
  ['others may write the file', () => chmodSync(onlyEntry(), 0o622)],
  ['others may write the folder', () => chmodSync(cache, 0o777)],
  [
    'the folder is a link',
    () => {
      renameSync(cache, join(home, 'elsewhere'));
      symlinkSync(join(home, 'elsewhere'), cache);
    },
  ],
  // Only root can give a file away. `.ci/run --all` also runs this file as root.
  ...(process.getuid?.() === 0
    ? [
        ['the file is that of another user', () => chownSync(onlyEntry(), 1, 1)] as [
          string,
          () => void,
        ],
      ]
    : []),
])('cached code does not run if %s', (_, open) => {
  plantOtherCode();
  open();
  expect(run('good')).toBe('good');
});

it('cached code does not run on GitHub', () => {
  plantOtherCode();
  expect(run('good', { GITHUB_ACTIONS: 'true' })).toBe('good');
});

it('the entry of another program does not run under the name of this one', () => {
  run('evil');
  const other = readFileSync(onlyEntry());
  rmSync(onlyEntry());
  run('good');
  writeFileSync(onlyEntry(), other);
  expect(run('good')).toBe('good');
});

it('an entry that is cut off is written again', () => {
  run('good');
  const { size } = statSync(onlyEntry());
  truncateSync(onlyEntry(), size - 8);
  expect([run('good'), statSync(onlyEntry()).size]).toEqual(['good', size]);
});

it('a call that gets further than the cached one replaces its entry, and no other call does', () => {
  const entryAfter = (...words: string[]) => {
    spawnSync(process.execPath, [...program(), 'compile', ...words], {
      cwd: home,
      env: { HOME: home },
    });
    const { ino, size } = statSync(onlyEntry());
    return { ino, size };
  };
  writeFileSync(
    join(home, 'cluster.yaml'),
    'cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1]\n',
  );

  const afterMistake = entryAfter('--chekc');
  const afterCompile = entryAfter('--check');
  expect(afterCompile.size).toBeGreaterThan(afterMistake.size * 1.5);
  expect([entryAfter('--check'), entryAfter('--chekc')]).toEqual([afterCompile, afterCompile]);
});

it.each<[string, () => object]>([
  ['without a home', () => ({ HOME: '' })],
  ['in a home that does not exist', () => ({ HOME: join(home, 'gone') })],
  ['if a file is in the place of the folder', () => ({ XDG_CACHE_HOME: join(home, 'index.cjs') })],
])('the program runs %s, and creates nothing', (_, env) => {
  expect([run('good', env()), readdirSync(home)]).toEqual(['good', ['index.cjs']]);
});

it('the program runs with a read-only cache', () => {
  mkdirSync(cache, { recursive: true });
  chmodSync(cache, 0o500);
  expect(run('good')).toBe('good');
  chmodSync(cache, 0o700);
});

it('the cache keeps 16 entries, and deletes no other file', () => {
  mkdirSync(cache, { recursive: true, mode: 0o700 });
  writeFileSync(join(cache, 'notes'), '');
  for (let index = 0; index < 20; index += 1)
    writeFileSync(join(cache, `${'0'.repeat(64)}-${index}`), '');

  run('good');
  expect([readdirSync(cache).length, existsSync(join(cache, 'notes'))]).toEqual([17, true]);
});
