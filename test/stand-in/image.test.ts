import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { buildImageTar } from './image.ts';

let folder: string;
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'stand-in-image-test-'));
  await buildImageTar('be', join(folder, 'be.tar'), { version: '3.3.15' });
});
afterAll(() => rmSync(folder, { recursive: true }));

it('the simulated BE image holds the programs of the real BE image and no FE files', () => {
  const names = execFileSync('tar', ['-tf', join(folder, 'be.tar')], { encoding: 'utf8' }).split(
    '\n',
  );
  for (const name of ['bash', 'mysql', 'curl', 'timeout', 'awk', 'sed', 'grep', 'env']) {
    expect(names).toContain(`./usr/bin/${name}`);
  }
  for (const name of ['bin/start_be.sh', 'conf/be.conf', 'bin/start_cn.sh', 'conf/cn.conf']) {
    expect(names).toContain(`./opt/starrocks/be/${name}`);
  }
  expect(names).toContain('./opt/starrocks/cn');
  expect(names).toContain('./opt/starrocks/be/storage/');
  expect(names.some(name => name.startsWith('./opt/starrocks/fe'))).toBe(false);
  expect(statSync(join(folder, 'be.tar')).size).toBeLessThan(50_000_000);
});

it('the simulated BE image contains every shared library that its programs need', () => {
  execFileSync('tar', ['-C', folder, '-xf', join(folder, 'be.tar')]);
  const loader = execFileSync(
    'sh',
    ['-c', `ls ${folder}/lib64/ld-*.so* ${folder}/lib/ld-*.so* 2>/dev/null | head -n 1`],
    {
      encoding: 'utf8',
    },
  ).trim();
  const libraries = execFileSync(
    'find',
    [join(folder, 'usr/lib'), '-name', '*.so*', '-printf', '%h\n'],
    {
      encoding: 'utf8',
    },
  );
  const path = [...new Set(libraries.trim().split('\n'))].join(':');
  const run = (program: string, ...args: readonly string[]): string =>
    execFileSync(
      loader,
      ['--inhibit-cache', '--library-path', path, resolve(folder, 'usr/bin', program), ...args],
      {
        encoding: 'utf8',
      },
    ).trim();
  expect(run(process.execPath, '--version')).toBe(process.version);
  expect(run('bash', '-c', 'echo $((1+1))')).toBe('2');
});
