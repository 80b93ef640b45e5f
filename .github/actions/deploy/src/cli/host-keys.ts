import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { writeMessage } from '#compiler/command/fold-lines.ts';
import { DeployError } from '../base/error.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { readKnownHosts } from '../remote/repository/known-hosts-file.ts';
import {
  type HostKey,
  type KnownHosts,
  keyFingerprint,
  knownHostsLine,
  knownKeysOf,
  normalizeKnownHosts,
  parseKnownHosts,
  sshHostName,
} from '../remote/ssh/known-hosts.ts';
import { problemText } from '../report/note-renderers.ts';
import { askLine, canPromptUser } from './ask.ts';
import { printNotice } from './output.ts';
import type { FetchedHostKey } from './user-routes.ts';

export interface SshAddress {
  readonly host: string;
  readonly port: number;
}

export interface ServerFingerprint {
  /** The server's name in known_hosts. */
  readonly name: string;
  readonly fingerprint: string;
}

/** Warns of each key of `servers` that a second server has too, among them or among `others`. */
export function warnOfSharedHostKeys(
  servers: readonly ServerFingerprint[],
  others: readonly ServerFingerprint[] = [],
): void {
  const serversByKey = Map.groupBy([...others, ...servers], server => server.fingerprint);
  const nameLists = [...serversByKey.values()].flatMap(sharers => {
    const names = [...new Set(sharers.map(({ name }) => name))];
    const needsWarning = names.length > 1 && sharers.some(server => servers.includes(server));
    return needsWarning ? abbreviateList(names, 4) : [];
  });

  for (const list of new Set(nameLists))
    printNotice(
      `warning: ${list} have the same host key. If they all lead to one machine, correct \`ssh\` in cluster.yaml, or ~/.ssh/config. If they are clones, give each its own host keys.`,
    );
}

interface ConfirmedHostKeys {
  readonly keys: readonly ScannedHostKey[];
  /**
   * Whether the user confirmed the fingerprints. `only shown`: there was no terminal to ask in. `refused`: they said
   * no.
   */
  readonly confirmation: 'yes' | 'only shown' | 'refused';
  /** False if some machine did not show its key. */
  readonly hasAllKeys: boolean;
}

/**
 * Asks each machine for its host key, shows the fingerprints, and asks whether they are right.
 * @param yes the person has compared the fingerprints already
 * @param trusted the keys that the cluster's other machines have
 */
export async function scanAndConfirmHostKeys<P extends SshAddress>(
  places: readonly P[],
  fetch: (place: P) => Promise<FetchedHostKey>,
  {
    yes = false,
    trusted = [],
  }: { readonly yes?: boolean; readonly trusted?: readonly ServerFingerprint[] },
): Promise<ConfirmedHostKeys> {
  const scans = await Promise.all(places.map(place => scanHostKey(place, fetch)));
  const keys = scans.flatMap(scan => ('key' in scan ? [scan] : []));
  // Compare with the user's ~/.ssh/known_hosts only in an interactive run. Scripts trust only the project's file.
  const userKnownHosts = !yes && canPromptUser() ? await readProjectAndUserKnownHosts('') : [];
  const comparedKeys = keys.map(scanned => ({
    ...scanned,
    known: matchHostKey(userKnownHosts, scanned),
  }));

  for (const { host, port, key, known } of comparedKeys) {
    writeMessage(
      process.stdout,
      `${sshHostName(host, port)}  ${key.type}  ${keyFingerprint(key.blob)}${MATCH_LABELS[known]}\n${routeLine(key)}`,
    );
  }
  warnOfSharedHostKeys(
    keys.map(({ host, port, key }) => ({
      name: sshHostName(host, port),
      fingerprint: keyFingerprint(key.blob),
    })),
    trusted,
  );
  for (const scan of scans) if ('error' in scan) printNotice(problemText(scan.error.problem));

  const unconfirmedKeys = comparedKeys.filter(({ known }) => known !== 'same');
  const confirmation =
    yes || unconfirmedKeys.length === 0 ? 'yes' : await confirmFingerprints(unconfirmedKeys);
  return { keys, confirmation, hasAllKeys: keys.length === scans.length };
}

const routeLine = ({ route = [] }: FetchedHostKey): string =>
  route.length === 0 ? '' : `  through ${escapeControlCharacters(route.join(', '))}\n`;

const MATCH_LABELS: Record<HostKeyMatch, string> = {
  same: '  known to you',
  other: '  NOT the key in your ~/.ssh/known_hosts',
  none: '',
};

async function confirmFingerprints(
  keys: readonly ScannedHostKey[],
): Promise<ConfirmedHostKeys['confirmation']> {
  writeMessage(
    process.stdout,
    `To see the fingerprints on a machine itself, run there:\n${fingerprintCommands(keys)}\n`,
  );
  if (!canPromptUser()) return 'only shown';

  const which = keys.length === 1 ? 'it' : `all ${keys.length}`;
  let answer = await askLine(
    `Are these the machines' own fingerprints? Type "yes" to trust ${which}: `,
  );
  while (answer !== null && !/^(yes|no?|)$/i.test(answer))
    answer = await askLine('Please type "yes" or "no": ');
  return answer?.toLowerCase() === 'yes' ? 'yes' : 'refused';
}

/** Returns the shell commands that print the fingerprints of these key types on the machine itself. */
function fingerprintCommands(keys: readonly { readonly key: HostKey }[]): string {
  const kinds = new Set(keys.map(({ key }) => /ed25519|ecdsa|rsa/.exec(key.type)?.[0] ?? '*'));
  return [...kinds].map(kind => `  ssh-keygen -lf /etc/ssh/ssh_host_${kind}_key.pub`).join('\n');
}

async function scanHostKey<P extends SshAddress>(
  place: P,
  fetch: (place: P) => Promise<HostKey>,
): Promise<ScannedHostKey | { readonly error: DeployError }> {
  try {
    return { host: place.host, port: place.port, key: await fetch(place) };
  } catch (error) {
    if (error instanceof DeployError) return { error };
    throw error;
  }
}

export interface ScannedHostKey {
  readonly host: string;
  readonly port: number;
  readonly key: FetchedHostKey;
}

/**
 * How a scanned host key compares with known_hosts. `other`: the key is revoked, or known_hosts has a different key of
 * that type for the machine. `none`: it has no key of that type.
 */
type HostKeyMatch = 'same' | 'other' | 'none';

function matchHostKey(known: KnownHosts, { host, port, key }: ScannedHostKey): HostKeyMatch {
  const { keys, revokedKeys } = knownKeysOf(known, host, port);
  const includesKey = (list: readonly HostKey[]) => list.some(({ blob }) => blob.equals(key.blob));

  if (includesKey(revokedKeys)) return 'other';
  if (includesKey(keys)) return 'same';
  return keys.some(({ type }) => type === key.type) ? 'other' : 'none';
}

/** Appends the keys to the text of a known_hosts file, and keeps its line ends. @throws DeployError E_NOT_WRITTEN */
export function withAddedHostKeys(
  fileText: string,
  scannedKeys: readonly ScannedHostKey[],
  file: string,
): string {
  const text = normalizeKnownHosts(fileText);
  const lineEnd = /\r\n/.test(text) ? '\r\n' : '\n';
  const completeLines = text === '' || /[\r\n]$/.test(text) ? text : text + lineEnd;
  const addedLines = scannedKeys.map(
    ({ host, port, key }) => knownHostsLine(host, port, key) + lineEnd,
  );
  const newText = completeLines + addedLines.join('');

  const known = parseKnownHosts(newText);
  const revokedKeys = scannedKeys.filter(scanned => matchHostKey(known, scanned) !== 'same');
  if (revokedKeys.length === 0) return newText;

  const names = revokedKeys.map(({ host, port }) => sshHostName(host, port)).join(', ');
  throw new DeployError({
    code: 'E_NOT_WRITTEN',
    message: `${file} was not changed: in it, the key of ${names} is revoked.`,
    hint: `Give that machine a new host key, or remove the line with @revoked; then run ${quoteCommand('trust')} again.`,
  });
}

/**
 * Adds host keys to a known_hosts file. Writes a copy and renames it, so that a crash or a full disk cannot damage it.
 */
export async function addHostKeys(
  file: string,
  scannedKeys: readonly ScannedHostKey[],
): Promise<void> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });

  await mkdir(dirname(file), { recursive: true });
  await writeFile(`${file}.next`, withAddedHostKeys(text, scannedKeys, file));
  await rename(`${file}.next`, file);
}

/**
 * Reads the host keys that the project and the person at the terminal trust: `file`, and ~/.ssh/known_hosts. A missing
 * file has none.
 * @throws DeployError E_KNOWN_HOSTS with the line
 */
export async function readProjectAndUserKnownHosts(file: string): Promise<KnownHosts> {
  const userText = await readFile(join(homedir(), '.ssh', 'known_hosts'), 'utf8').catch(() => '');
  return [...(await readKnownHosts(file)), ...userText.split('\n').flatMap(parseLineOrSkip)];
}

/** Parses one line of known_hosts. Returns [] for a broken line, as OpenSSH does, and for a certificate authority. */
function parseLineOrSkip(line: string): KnownHosts {
  try {
    return parseKnownHosts(line);
  } catch {
    return [];
  }
}
