import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import script from '#deploy/remote/machine/edited-files.sh';

function editedAmong(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-edits-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
    utimesSync(join(folder, path), 1000, 1000);
  }
  return execFileSync('sh', ['-c', script, 'sh', folder, 'conf/fe.conf', 'absent.env'], { encoding: 'utf8' });
}

const inPlace = { 'conf/fe.conf': 'old' };
const newer = { '.staged/b/conf/fe.conf': 'new' };

it('a file that no upload has brought is edited', () => {
  expect(editedAmong({ ...inPlace, ...newer })).toBe('1000 conf/fe.conf\n');
});

it.each([
  ['an earlier upload has it', { ...newer, '.staged/a/conf/fe.conf': 'old' }],
  ['a deleted upload had it', { ...newer, 'state/uploaded': `${createHash('sha256').update('old').digest('hex')}\n` }],
  ['somebody has deleted all uploads', {}],
])('a file of an earlier version is no reason for a restart: %s', (_, others) => {
  expect(editedAmong({ ...inPlace, ...others })).toBe('');
});
