import { createHmac } from 'node:crypto';
import ssh2 from 'ssh2';
import { describe, expect, it } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { hostKeyCheckFor } from '#deploy/remote/ssh/host-key.ts';
import {
  indexHashedHosts,
  type KnownHosts,
  keyFingerprint,
  keyTypeOf,
  knownHostsLine,
  knownKeysOf,
  parseKnownHosts,
  sshHostName,
} from '#deploy/remote/ssh/known-hosts.ts';
import { keyPair } from '../../../sandbox/key-pair.ts';

const made = (type: 'ed25519' | 'ecdsa' | 'rsa') => {
  const options = type === 'ecdsa' ? { bits: 256 as const } : { bits: 2048 };
  const { public: line } =
    type === 'ed25519' ? keyPair() : ssh2.utils.generateKeyPairSync(type, options);
  const [, base64 = ''] = line.split(' ');
  return { text: line.trim(), blob: Buffer.from(base64, 'base64') };
};
const one = made('ed25519');
const other = made('ed25519');
const rsa = made('rsa');
const ecdsa = made('ecdsa');

const code = (work: () => unknown): string => {
  try {
    work();
  } catch (error) {
    if (error instanceof DeployError) return error.problem.code;
    throw error;
  }
  return 'none';
};
const has = (file: string, host: string, port = 22): boolean =>
  knownKeysOf(parseKnownHosts(file), host, port).keys.some(key => key.blob.equals(one.blob));

const hashed = (name: string): string => {
  const salt = Buffer.from('twentybytesofsaltxxx');
  return `|1|${salt.toString('base64')}|${createHmac('sha1', salt).update(name).digest('base64')}`;
};

describe('known_hosts', () => {
  it.each([
    ['a plain name', `10.0.0.1 ${one.text}`, '10.0.0.1', 22, true],
    ['another name', `10.0.0.1 ${one.text}`, '10.0.0.11', 22, false],
    ['a dot that is no wildcard', `10.0.0.1 ${one.text}`, '10x0x0x1', 22, false],
    ['a list', `a,10.0.0.1,b ${one.text}`, '10.0.0.1', 22, true],
    ['a port of its own', `[10.0.0.1]:2222 ${one.text}`, '10.0.0.1', 2222, true],
    ['a port that is another one', `[10.0.0.1]:2222 ${one.text}`, '10.0.0.1', 22, false],
    ['a name without a port, asked with one', `10.0.0.1 ${one.text}`, '10.0.0.1', 2222, false],
    ['a star', `10.0.0.* ${one.text}`, '10.0.0.77', 22, true],
    ['a question mark', `10.0.0.? ${one.text}`, '10.0.0.77', 22, false],
    ['a negation', `10.0.0.*,!10.0.0.7 ${one.text}`, '10.0.0.7', 22, false],
    ['a hashed name', `${hashed('10.0.0.1')} ${one.text}`, '10.0.0.1', 22, true],
    [
      'a hashed name with a port',
      `${hashed('[10.0.0.1]:2222')} ${one.text}`,
      '10.0.0.1',
      2222,
      true,
    ],
    ['a hashed name of another', `${hashed('10.0.0.2')} ${one.text}`, '10.0.0.1', 22, false],
    ['capitals', `DB.example ${one.text}`, 'db.example', 22, true],
    ['capitals against a hash', `${hashed('db.example')} ${one.text}`, 'DB.example', 22, true],
    [
      'blanks of a web page',
      `10.0.0.1\u00a0${one.text.replace(' ', '\u3000')}`,
      '10.0.0.1',
      22,
      true,
    ],
    ['a dash of a word processor', `10.0.0.1 ${one.text.replace('-', '–')}`, '10.0.0.1', 22, true],
    ['characters without width', `\u200b10.0.0.1 ${one.text}\u200b # größe`, '10.0.0.1', 22, true],
    [
      'two joined files',
      `10.0.0.2 ${other.text}\n\ufeff10.0.0.1 ${one.text}`,
      '10.0.0.1',
      22,
      true,
    ],
    [
      'UTF-16, read as UTF-8',
      Buffer.from(`\uFEFF10.0.0.1 ${one.text}\r\n`, 'utf16le').toString(),
      '10.0.0.1',
      22,
      true,
    ],
    [
      'a comment, CRLF, a byte order mark',
      `\uFEFF# mine\r\n\r\n10.0.0.1 ${one.text} root@a\r\n`,
      '10.0.0.1',
      22,
      true,
    ],
  ])(
    'decides correctly whether a line matches the host, given %s',
    (_, file, host, port, found) => {
      expect(has(file, host, port)).toBe(found);
    },
  );

  it('looks up 10,000 hosts without comparing every line with every host', () => {
    const names = Array.from({ length: 10_000 }, (_, index) => `10.1.${index >> 8}.${index & 255}`);
    const known = parseKnownHosts(names.map(name => `${name} ${one.text}\n`).join(''));
    const before = process.cpuUsage();
    expect(names.filter(name => knownKeysOf(known, name, 22).keys.length !== 1)).toEqual([]);
    const { user, system } = process.cpuUsage(before);
    // Each line against each host takes minutes.
    expect((user + system) / 1e6).toBeLessThan(5);
  });

  it('looks up 3,000 hashed hosts quickly if the file has the order of cluster.yaml', () => {
    const names = Array.from({ length: 3000 }, (_, index) => `10.1.${index >> 8}.${index & 255}`);
    // ssh-keyscan writes the answers as they come: the keys of neighbours are mixed.
    const lines = [one, rsa, ecdsa].flatMap((key, kind) =>
      names.map((name, index) => ({ at: index + 7 * kind, text: `${hashed(name)} ${key.text}` })),
    );
    const strange = Array.from(
      { length: 5 },
      (_, index) => `${hashed(`other${index}`)} ${other.text}`,
    );
    const text = [...lines.toSorted((a, b) => a.at - b.at).map(line => line.text), ...strange].join(
      '\n',
    );
    const known = parseKnownHosts(text);
    const before = process.cpuUsage();
    indexHashedHosts(
      known,
      names.map(host => ({ host, port: 22 })),
    );
    expect(names.filter(name => knownKeysOf(known, name, 22).keys.length !== 3)).toEqual([]);
    const { user, system } = process.cpuUsage(before);
    // Each line against each host takes more than a minute.
    expect((user + system) / 1e6).toBeLessThan(10);
    expect(knownKeysOf(known, 'other3', 22).keys.map(key => key.blob)).toEqual([other.blob]);
  });

  it('finds the same keys whether or not the hashed hosts were indexed in advance', () => {
    const text = [
      `${hashed('10.0.0.2')} ${one.text}`,
      `10.0.0.* ${rsa.text}`,
      `@revoked ${hashed('10.0.0.1')} ${other.text}`,
      `${hashed('[10.0.0.1]:2222')} ${ecdsa.text}`,
      `${hashed('10.0.0.1')} ${one.text}`,
      `10.0.0.1,10.0.0.2 ${ecdsa.text}`,
    ].join('\n');
    const places = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].flatMap(host =>
      [22, 2222].map(port => ({ host, port })),
    );
    const found = (announced: typeof places) => {
      const known = parseKnownHosts(text);
      indexHashedHosts(known, announced);
      return places.map(({ host, port }) => knownKeysOf(known, host, port));
    };
    const all = found([]);
    expect(all.map(({ keys, revokedKeys }) => [keys.length, revokedKeys.length])).toEqual([
      [3, 1],
      [1, 0],
      [3, 0],
      [0, 0],
      [1, 0],
      [0, 0],
    ]);
    for (const some of [places, places.toReversed(), places.slice(2, 4)])
      expect(found(some)).toEqual(all);
  });

  it('finds the keys in the order of the file, also for a name that is asked again', () => {
    const file = `10.0.0.* ${one.text}\n10.0.0.1 ${other.text}\n${hashed('10.0.0.1')} ${rsa.text}`;
    const known = parseKnownHosts(file);
    for (const _ of [1, 2])
      expect(knownKeysOf(known, '10.0.0.1', 22).keys.map(key => key.blob)).toEqual([
        one.blob,
        other.blob,
        rsa.blob,
      ]);
    expect(knownKeysOf(known, '10.0.0.2', 22).keys.map(key => key.blob)).toEqual([one.blob]);
  });

  it('lists revoked keys separately from trusted keys', () => {
    const { keys, revokedKeys } = knownKeysOf(
      parseKnownHosts(`@revoked a ${one.text}\na ${other.text}`),
      'a',
      22,
    );
    expect(keys.map(key => key.blob)).toEqual([other.blob]);
    expect(revokedKeys.map(key => key.blob)).toEqual([one.blob]);
  });

  it.each([
    ['a certificate authority', `@cert-authority * ${one.text}`],
    ['a marker that nobody knows', `@later a ${one.text}`],
    ['a missing key', 'a ssh-ed25519'],
    ['a key of another type than the line says', `a ssh-rsa ${one.text.split(' ')[1]}`],
    ['a cut key', 'a ssh-ed25519 AAAA'],
    ['a key without its end', `a ${one.text.slice(0, -8)}`],
    ['a host behind a key, whose line had no end', `a ${one.text}10.0.0.2 ${other.text}`],
    ['a name behind a key, whose line had no end', `a ${one.text}db2 ${other.text}`],
  ])('refuses %s, and the error gives the line number', (_, line) => {
    expect(() => parseKnownHosts(`\n${line}`)).toThrow('Line 2');
    expect(code(() => parseKnownHosts(line))).toBe('E_KNOWN_HOSTS');
  });

  it('reads the lines that it writes', () => {
    for (const port of [22, 2200]) {
      const line = knownHostsLine('10.0.0.1', port, { type: 'ssh-ed25519', blob: one.blob });
      expect(has(line, '10.0.0.1', port)).toBe(true);
    }
    expect(sshHostName('10.0.0.1', 2200)).toBe('[10.0.0.1]:2200');
  });

  it('returns an empty key type for a truncated key blob', () => {
    expect(keyTypeOf(Buffer.from([0, 0]))).toBe('');
    expect(keyTypeOf(rsa.blob)).toBe('ssh-rsa');
  });
});

describe('the host key check', () => {
  const known = (text: string): KnownHosts => parseKnownHosts(text);
  const verdict = (pinned: string | null, file: string, shown: Buffer): string =>
    code(() => hostKeyCheckFor('10.0.0.1', 22, pinned, known(file)).check(shown));

  it.each([
    ['the key of cluster.yaml', one.text, '', one.blob, 'none'],
    ['another key than cluster.yaml says', one.text, '', other.blob, 'E_HOST_KEY_CHANGED'],
    [
      'cluster.yaml before known_hosts',
      one.text,
      `10.0.0.1 ${other.text}`,
      other.blob,
      'E_HOST_KEY_CHANGED',
    ],
    ['the fingerprint of cluster.yaml', keyFingerprint(one.blob), '', one.blob, 'none'],
    ['another fingerprint', keyFingerprint(one.blob), '', other.blob, 'E_HOST_KEY_CHANGED'],
    ['the key of known_hosts', null, `10.0.0.1 ${one.text}`, one.blob, 'none'],
    ['one of several keys', null, `10.0.0.1 ${other.text}\n10.0.0.1 ${one.text}`, one.blob, 'none'],
    ['a changed key', null, `10.0.0.1 ${other.text}`, one.blob, 'E_HOST_KEY_CHANGED'],
    ['a host that nobody pinned', null, `10.0.0.2 ${one.text}`, one.blob, 'E_HOST_KEY_UNKNOWN'],
    [
      'a revoked key',
      null,
      `10.0.0.1 ${one.text}\n@revoked * ${one.text}`,
      one.blob,
      'E_HOST_KEY_REVOKED',
    ],
  ])('accepts or rejects the server correctly, given %s', (_, pinned, file, shown, expected) => {
    expect(verdict(pinned, file, shown)).toBe(expected);
  });

  it('offers only algorithms of the pinned keys, so that the server shows one of them', () => {
    const offers = (pinned: string | null, file = '') =>
      hostKeyCheckFor('10.0.0.1', 22, pinned, known(file)).algorithms;
    expect(offers(one.text)).toEqual(['ssh-ed25519']);
    expect(offers(rsa.text)).toEqual(['rsa-sha2-512', 'rsa-sha2-256']);
    expect(offers(null, `10.0.0.1 ${rsa.text}\n10.0.0.1 ${ecdsa.text}`)).toEqual([
      'ecdsa-sha2-nistp256',
      'rsa-sha2-512',
      'rsa-sha2-256',
    ]);
    for (const everything of [offers(null), offers(keyFingerprint(one.blob))]) {
      expect(everything).toContain('ssh-ed25519');
      expect(everything).not.toContain('ssh-rsa');
    }
  });

  it('never offers an algorithm that ssh2 does not know', () => {
    const type = 'sk-ssh-ed25519@openssh.com';
    const length = Buffer.alloc(4);
    length.writeUInt32BE(type.length);
    const blob = Buffer.concat([length, Buffer.from(type), Buffer.alloc(32)]);
    const { algorithms, check } = hostKeyCheckFor(
      'a',
      22,
      null,
      known(`a ${type} ${blob.toString('base64')}`),
    );
    expect(algorithms).toContain('ssh-ed25519');
    expect(code(() => check(one.blob))).toBe('E_HOST_KEY_CHANGED');
  });

  it('rejects a malformed host_key with E_HOST_KEY_FORMAT', () => {
    expect(code(() => hostKeyCheckFor('a', 22, 'ssh-ed25519 nonsense', []))).toBe(
      'E_HOST_KEY_FORMAT',
    );
  });

  it('reports an unknown key with its fingerprint and the known_hosts line that would trust it', () => {
    const refusal = (() => {
      try {
        hostKeyCheckFor('10.0.0.1', 2200, null, []).check(one.blob);
      } catch (error) {
        if (error instanceof DeployError) return error.problem;
      }
      throw new Error('it was let through');
    })();
    expect(refusal.message).toContain(keyFingerprint(one.blob));
    expect(refusal.hint).toContain(`[10.0.0.1]:2200 ${one.text.split(' ').slice(0, 2).join(' ')}`);
  });
});
