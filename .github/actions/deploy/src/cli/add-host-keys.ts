import { readFile, rename, writeFile } from 'node:fs/promises';
import { DeployError } from '../error.ts';
import {
  type HostKey,
  type KnownHosts,
  knownHostsLine,
  knownKeysOf,
  normalizeKnownHosts,
  parseKnownHosts,
  sshHostName,
} from '../ssh/known-hosts.ts';

export interface ScannedHostKey {
  readonly host: string;
  readonly port: number;
  readonly key: HostKey;
}

/** `other`: the key is revoked, or known_hosts has a different key of that type for the machine. */
export type HostKeyMatch = 'same' | 'other' | 'none';

export function matchHostKey(known: KnownHosts, { host, port, key }: ScannedHostKey): HostKeyMatch {
  const { keys, revoked } = knownKeysOf(known, host, port);
  const holds = (all: readonly HostKey[]) => all.some(one => one.blob.equals(key.blob));
  if (holds(revoked)) return 'other';
  if (holds(keys)) return 'same';
  return keys.some(({ type }) => type === key.type) ? 'other' : 'none';
}

/** Appends the keys to the text of a known_hosts file, and keeps its line ends. @throws DeployError E_NOT_WRITTEN */
export function withAddedHostKeys(read: string, seen: readonly ScannedHostKey[], file: string): string {
  const text = normalizeKnownHosts(read);
  const end = /\r\n/.test(text) ? '\r\n' : '\n';
  const whole = text === '' || /[\r\n]$/.test(text) ? text : text + end;
  const next = whole + seen.map(({ host, port, key }) => knownHostsLine(host, port, key) + end).join('');
  const known = parseKnownHosts(next);
  const lost = seen.filter(one => matchHostKey(known, one) !== 'same');
  if (lost.length === 0) return next;
  const names = lost.map(({ host, port }) => sshHostName(host, port)).join(', ');
  throw new DeployError({
    code: 'E_NOT_WRITTEN',
    message: `${file} was not changed: in it, the key of ${names} is revoked.`,
    hint: 'Give that machine a new host key, or remove the line with @revoked; then run `npm run trust` again.',
  });
}

/** Adds the keys to the file. It is replaced by a rename, so a kill or a full disk leaves the old one whole. */
export async function addHostKeys(file: string, seen: readonly ScannedHostKey[]): Promise<void> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  await writeFile(`${file}.next`, withAddedHostKeys(text, seen, file));
  await rename(`${file}.next`, file);
}
