import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { addHostKeys, withAddedHostKeys } from '#deploy/cli/host-keys.ts';
import {
  keyTypeOf,
  knownKeysOf,
  normalizeKnownHosts,
  parseKnownHosts,
} from '#deploy/remote/ssh/known-hosts.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

const key = () => {
  const blob = Buffer.from(keyPair().public.split(' ')[1] ?? '', 'base64');
  return { type: keyTypeOf(blob), blob };
};
const [old, fresh] = [key(), key()];
const line = `10.0.0.1 ${old.type} ${old.blob.toString('base64')}`;
const seen = [{ host: '10.0.0.2', port: 2222, key: fresh }];

describe('adding host keys to a known_hosts file', () => {
  it.each([
    ['a last line without an end', line],
    ['a comment without an end', `${line}\n# the end`],
    ['a byte order mark', `\uFEFF${line}\n`],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\uFEFF${line}\r\n`, 'utf16le').toString()],
    ['line ends of Windows', `${line}\r\n# the end`],
    ['line ends of an old Mac', `${line}\r`],
    ['nothing', ''],
  ])('keeps the old keys and the new ones readable in a file with %s', (_, text) => {
    const next = withAddedHostKeys(text, seen, 'known_hosts');
    const known = parseKnownHosts(next);
    expect(next.startsWith(normalizeKnownHosts(text))).toBe(true);
    expect(knownKeysOf(known, '10.0.0.2', 2222).keys).toEqual([fresh]);
    expect(knownKeysOf(known, '10.0.0.1', 22).keys).toEqual(text === '' ? [] : [old]);
    expect(next.includes('\r\n')).toBe(/\r\0?\n/.test(text));
  });

  it('creates the folder of the file', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'host-keys-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    await addHostKeys(join(folder, '.github/known_hosts'), seen);
    expect(readFileSync(join(folder, '.github/known_hosts'), 'utf8')).toContain('[10.0.0.2]:2222');
  });

  it('fails if the file marks the new key as revoked', () => {
    const revoked = `@revoked * ${fresh.type} ${fresh.blob.toString('base64')}\n`;
    expect(() => withAddedHostKeys(revoked, seen, 'known_hosts')).toThrow(
      /was not changed: .+10\.0\.0\.2.+ is revoked/,
    );
  });
});
