import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { readProjectAndUserKnownHosts } from '#deploy/cli/host-keys.ts';
import { knownKeysOf } from '#deploy/remote/ssh/known-hosts.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'starrocks-ha-home-'));
  mkdirSync(join(home, '.ssh'));
  vi.stubEnv('HOME', home);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

it("malformed lines are skipped in ~/.ssh/known_hosts, but are an error in the project's known_hosts", async () => {
  const [one, other, third] = [keyPair(), keyPair(), keyPair()].map(pair => pair.public.trim());
  const lines = [
    `10.0.0.1 ${one}`,
    `10.0.0.2 ${other}10.0.0.3 ${third}`,
    `@cert-authority * ${third}`,
    `10.0.0.4 ${third}`,
  ];
  writeFileSync(join(home, '.ssh', 'known_hosts'), lines.join('\r\n'));
  const file = join(home, 'known_hosts');
  const known = await readProjectAndUserKnownHosts(file);
  const counts = [1, 2, 3, 4].map(host => knownKeysOf(known, `10.0.0.${host}`, 22).keys.length);
  expect(counts).toEqual([1, 0, 0, 1]);
  writeFileSync(file, lines.join('\n'));
  await expect(readProjectAndUserKnownHosts(file)).rejects.toThrow('Line 2');
});
