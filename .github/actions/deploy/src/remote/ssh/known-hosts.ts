import { createHash, createHmac } from 'node:crypto';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { normalizeToAscii } from '#compiler/source/file-characters.ts';
import { DeployError } from '../../base/error.ts';
import { readSshStrings } from './ssh-string.ts';

/** The public key of a machine. */
export interface HostKey {
  /** `ssh-ed25519`, `ssh-rsa` … */
  readonly type: string;
  /** The key in the binary format of the SSH protocol. */
  readonly blob: Buffer;
}

interface KnownHostsEntry {
  readonly patterns: readonly string[];
  readonly revoked: boolean;
  readonly key: HostKey;
}

export type KnownHosts = readonly KnownHostsEntry[];

/**
 * Cleans up the text of a known_hosts file: replaces non-ASCII look-alikes, and removes the NULs that appear when a
 * UTF-16 file, as PowerShell writes it, is read as UTF-8.
 */
export const normalizeKnownHosts = (fileText: string): string => {
  const text = fileText.includes('\0') ? fileText.replaceAll(/[\0\uFFFD]/g, '') : fileText;
  // Skip the line-by-line work for a pure ASCII file. Most files are, and some have megabytes.
  return /[^\0-\x7f]/.test(text) ? text.split('\n').map(normalizeLine).join('\n') : text;
};

/** Normalizes a line to ASCII, except a comment line, which may be in any language. */
const normalizeLine = (line: string): string =>
  /^\s*#/.test(line) ? line.replace(/^\uFEFF/, '') : normalizeToAscii(line);

/**
 * Reads the text of a known_hosts file.
 * @throws DeployError E_KNOWN_HOSTS with the line
 */
export function parseKnownHosts(text: string): KnownHosts {
  return normalizeKnownHosts(text)
    .split(/\r\n|\n|\r/)
    .flatMap((line, index) => parseLine(line.trim(), index) ?? []);
}

/** Returns null for an empty line or a comment. */
function parseLine(line: string, index: number): KnownHostsEntry | null {
  if (line === '' || line.startsWith('#')) return null;

  const words = line.split(/\s+/);
  const marker = words[0]?.startsWith('@') === true ? words.shift() : undefined;
  if (marker === '@cert-authority') {
    throw unreadableLineError(
      index,
      '@cert-authority lines are not supported: pin each host’s own key',
    );
  }
  if (marker !== undefined && marker !== '@revoked')
    throw unreadableLineError(index, `${marker} is not known`);

  const [hosts, type, base64] = words;
  if (hosts === undefined || type === undefined || base64 === undefined) {
    throw unreadableLineError(index, 'it needs a host, a key type and a key');
  }

  const blob = Buffer.from(base64, 'base64');
  if (blob.length < 16 || keyTypeOf(blob) !== type)
    throw unreadableLineError(index, `it holds no ${type} key`);
  // Check that the key is complete. GitHub's editor saves files without a final line break, so a line that was
  // appended later may have been glued to this key.
  if (readSshStrings(blob) === null) {
    throw unreadableLineError(
      index,
      `its ${type} key is cut off, or a line break is missing before the next host`,
    );
  }

  return { patterns: hosts.split(','), revoked: marker === '@revoked', key: { type, blob } };
}

const unreadableLineError = (index: number, reason: string): DeployError =>
  new DeployError({
    code: 'E_KNOWN_HOSTS',
    message: `Line ${index + 1} of the known_hosts file cannot be used: ${reason}.`,
    hint: `Fix or delete that line; ${quoteCommand('trust')} writes new ones.`,
  });

/** Reads the key type from the start of a binary key. */
export const keyTypeOf = (blob: Buffer): string => {
  const length = blob.length >= 4 ? blob.readUInt32BE(0) : 0;
  return blob.subarray(4, 4 + Math.min(length, 64)).toString('ascii');
};

/** Returns `SHA256:…`, as `ssh-keygen -l` shows it. */
export const keyFingerprint = (blob: Buffer): string =>
  `SHA256:${createHash('sha256').update(blob).digest('base64').replace(/=+$/, '')}`;

/** Returns the name of a host as known_hosts writes it. */
export const sshHostName = (host: string, port: number): string =>
  port === 22 ? host : `[${host}]:${port}`;

/** The keys that a file has for a host, and those that it revokes. */
interface KeysOfHost {
  readonly keys: readonly HostKey[];
  readonly revokedKeys: readonly HostKey[];
}

/** Finds the keys that the file has for a host. */
export function knownKeysOf(known: KnownHosts, host: string, port: number): KeysOfHost {
  const index = indexOf(known);
  const name = sshHostName(host, port).toLowerCase();

  const keys = index.lookupCache.get(name) ?? search(index, name);
  index.lookupCache.set(name, keys);
  return keys;
}

/**
 * Matches the hashed lines of a known_hosts file to their hosts in advance, so that thousands of `knownKeysOf` calls
 * are fast. A hash can only be tested against one name at a time. The search starts at the previous match, because most
 * files list their hosts in the order of cluster.yaml.
 * @param places all hosts that will be looked up, in the order of cluster.yaml
 */
export function indexHashedHosts(
  known: KnownHosts,
  places: readonly { readonly host: string; readonly port: number }[],
): void {
  const index = indexOf(known);
  if (index.unmatchedHashedLines.length === 0) return;

  const names = [...new Set(places.map(({ host, port }) => sshHostName(host, port).toLowerCase()))];
  if (names.every(name => index.alreadyHashedNames.has(name))) return;

  let lastMatch = 0;
  const stillUnmatched: PatternEntry[] = [];
  for (const line of index.unmatchedHashedLines) {
    const match = findNearest(names.length, lastMatch, position =>
      line.matches(names[position] ?? ''),
    );
    if (match === null) {
      stillUnmatched.push(line);
    } else {
      addToIndex(index.linesByName, names[match] ?? '', line);
      lastMatch = match;
    }
  }

  index.unmatchedHashedLines.splice(0, Number.POSITIVE_INFINITY, ...stillUnmatched);
  for (const name of names) index.alreadyHashedNames.add(name);
  index.lookupCache.clear();
}

/** Returns the position nearest to `from` that passes the test, or null. */
function findNearest(
  count: number,
  from: number,
  passes: (position: number) => boolean,
): number | null {
  for (let distance = 0; distance < count; distance += 1) {
    for (const position of distance === 0 ? [from] : [from + distance, from - distance]) {
      if (position >= 0 && position < count && passes(position)) return position;
    }
  }

  return null;
}

/** An index of a known_hosts file, so that each line is parsed once even if thousands of machines are looked up. */
interface KnownHostsIndex {
  /** The lines whose hosts are known by their plain names, by name. */
  readonly linesByName: Map<string, NumberedEntry[]>;
  /** The lines with patterns, which are tested against every name. */
  readonly patternLines: readonly PatternEntry[];
  /** The lines with a hashed name that has not been matched to a host yet. */
  readonly unmatchedHashedLines: PatternEntry[];
  /** Host names that were already tested against all lines in `unmatchedHashedLines`, and need not be hashed again. */
  readonly alreadyHashedNames: Set<string>;
  /** Cache of earlier lookups, by name. */
  readonly lookupCache: Map<string, KeysOfHost>;
}

interface NumberedEntry {
  readonly entry: KnownHostsEntry;
  readonly lineNumber: number;
}

interface PatternEntry extends NumberedEntry {
  readonly matches: (name: string) => boolean;
}

const indexes = new WeakMap<KnownHosts, KnownHostsIndex>();

function indexOf(known: KnownHosts): KnownHostsIndex {
  const cached = indexes.get(known);
  if (cached !== undefined) return cached;

  const index = {
    linesByName: new Map(),
    patternLines: [] as PatternEntry[],
    unmatchedHashedLines: [] as PatternEntry[],
    alreadyHashedNames: new Set<string>(),
    lookupCache: new Map(),
  };

  for (const [lineNumber, entry] of known.entries()) {
    const { patterns } = entry;
    const [first = '', ...others] = patterns;

    if (first.startsWith('|1|') && others.length === 0) {
      index.unmatchedHashedLines.push({ entry, lineNumber, matches: hashMatcher(first) });
    } else if (patterns.some(pattern => /^\|1\||[*?!]/.test(pattern))) {
      index.patternLines.push({ entry, lineNumber, matches: matcher(patterns) });
    } else {
      const names = new Set(patterns.map(name => name.toLowerCase()));
      for (const name of names) addToIndex(index.linesByName, name, { entry, lineNumber });
    }
  }

  indexes.set(known, index);
  return index;
}

function addToIndex(lines: Map<string, NumberedEntry[]>, name: string, line: NumberedEntry): void {
  const linesOfName = lines.get(name);
  if (linesOfName === undefined) lines.set(name, [line]);
  else linesOfName.push(line);
}

function search(
  { linesByName, patternLines, unmatchedHashedLines, alreadyHashedNames }: KnownHostsIndex,
  name: string,
): KeysOfHost {
  const hashedLines = alreadyHashedNames.has(name) ? [] : unmatchedHashedLines;
  const matchingLines = [...patternLines, ...hashedLines].filter(({ matches }) => matches(name));
  const lines = [...(linesByName.get(name) ?? []), ...matchingLines]
    .toSorted((a, b) => a.lineNumber - b.lineNumber)
    .map(({ entry }) => entry);

  return {
    keys: lines.filter(line => !line.revoked).map(line => line.key),
    revokedKeys: lines.filter(line => line.revoked).map(line => line.key),
  };
}

/** Returns a function that tells whether a name, in lower-case letters, fits the patterns of a line. */
function matcher(patterns: readonly string[]): (name: string) => boolean {
  const matcherOf = (pattern: string) =>
    pattern.startsWith('|1|') ? hashMatcher(pattern) : globMatcher(pattern);
  const exclusions = patterns.flatMap(pattern =>
    pattern.startsWith('!') ? [matcherOf(pattern.slice(1))] : [],
  );
  const inclusions = patterns.flatMap(pattern =>
    pattern.startsWith('!') ? [] : [matcherOf(pattern)],
  );

  return name =>
    inclusions.some(matches => matches(name)) && !exclusions.some(matches => matches(name));
}

function globMatcher(pattern: string): (name: string) => boolean {
  const parts = pattern.split('*').map(part => part.split('?').map(RegExp.escape).join('.'));
  const form = new RegExp(`^${parts.join('.*')}$`, 'i');
  return name => form.test(name);
}

function hashMatcher(pattern: string): (name: string) => boolean {
  const [, , salt = '', hash = ''] = pattern.split('|');
  const key = Buffer.from(salt, 'base64');
  const expectedHash = Buffer.from(hash, 'base64').toString('binary');
  let matchedName: string | null = null;

  // A hash matches only one name: once that is found, no other name needs to be hashed.
  return name => {
    if (
      matchedName === null &&
      createHmac('sha1', key).update(name).digest('binary') === expectedHash
    )
      matchedName = name;
    return matchedName === name;
  };
}

/** Returns the line of a key for the known_hosts file. */
export const knownHostsLine = (host: string, port: number, { type, blob }: HostKey): string =>
  `${sshHostName(host, port)} ${type} ${blob.toString('base64')}`;
