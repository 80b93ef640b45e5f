import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { readPrivateKey } from '#deploy/remote/ssh/login-key.ts';

let folder: string;
const made: Record<string, { text: string; blob: Buffer }> = {};

function make(name: string, ...options: string[]): void {
  const file = join(folder, name);
  execFileSync('ssh-keygen', ['-q', '-C', '', '-f', file, ...options]);
  const [, base64 = ''] = readFileSync(`${file}.pub`, 'utf8').split(' ');
  made[name] = { text: readFileSync(file, 'utf8'), blob: Buffer.from(base64, 'base64') };
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'keys-'));
  make('ed25519', '-t', 'ed25519', '-N', '');
  make('rsa-openssh', '-t', 'rsa', '-b', '2048', '-N', '');
  make('rsa-pem', '-t', 'rsa', '-b', '2048', '-m', 'PEM', '-N', '');
  make('ecdsa-pem', '-t', 'ecdsa', '-m', 'PEM', '-N', '');
  make('locked', '-t', 'ed25519', '-a', '1', '-N', 'opensesame');
  make('locked-pem', '-t', 'rsa', '-b', '2048', '-m', 'PEM', '-N', 'opensesame');
});
afterAll(() => rmSync(folder, { recursive: true }));

const key = (name: string) => {
  const found = made[name];
  if (found === undefined) throw new Error(`no key ${name}`);
  return found;
};

const refusal = (text: string, passphrase: string | null = null) => {
  try {
    readPrivateKey(text, passphrase);
  } catch (error) {
    if (error instanceof DeployError) return error.problem;
    throw error;
  }
  throw new Error('it was read');
};

describe('a private key', () => {
  it.each(['ed25519', 'rsa-openssh', 'rsa-pem', 'ecdsa-pem'])('%s is read', name => {
    const { text, blob } = key(name);
    expect(readPrivateKey(text, null).getPublicSSH()).toEqual(blob);
  });

  it.each(['locked', 'locked-pem'])('%s is read with its passphrase', name => {
    const { text, blob } = key(name);
    expect(readPrivateKey(text, 'opensesame').getPublicSSH()).toEqual(blob);
    expect(refusal(text).message).toMatch(/passphrase, and none was given/);
    expect(refusal(text, 'wrong').message).toMatch(/passphrase of the SSH key is wrong/);
  });

  it.each(['', '\n'])('treats an empty passphrase (%j) as no passphrase', nothing => {
    expect(refusal(key('locked').text, nothing).message).toMatch(/passphrase, and none was given/);
    expect(readPrivateKey(key('ed25519').text, nothing).getPublicSSH()).toEqual(
      key('ed25519').blob,
    );
  });

  it('is read with a passphrase that ends in a line break', () => {
    for (const end of ['\n', '\r\n'])
      expect(readPrivateKey(key('locked').text, `opensesame${end}`).getPublicSSH()).toEqual(
        key('locked').blob,
      );
  });

  it('without a passphrase is read even if one is given', () => {
    expect(readPrivateKey(key('ed25519').text, 'needless').getPublicSSH()).toEqual(
      key('ed25519').blob,
    );
  });

  it.each([
    ['carriage returns', (text: string) => text.replaceAll('\n', '\r\n')],
    ['old carriage returns alone', (text: string) => text.replaceAll('\n', '\r')],
    ['no last newline', (text: string) => text.trimEnd()],
    ['blank lines around it', (text: string) => `\n\n${text}\n\n`],
    ['a byte order mark', (text: string) => `\uFEFF${text}`],
    ['indentation', (text: string) => text.replaceAll(/^/gm, '    ')],
    ['\\n written out', (text: string) => text.replaceAll('\n', '\\n')],
    ['blanks for newlines', (text: string) => text.trim().replaceAll('\n', ' ')],
    ['no newlines at all', (text: string) => text.replaceAll('\n', '')],
    ['base64 around it', (text: string) => Buffer.from(text).toString('base64')],
    [
      'wrapped base64 around it',
      (text: string) =>
        `${Buffer.from(text)
          .toString('base64')
          .replace(/(.{76})/g, '$1\n')}\n`,
    ],
    ['single quotes around it', (text: string) => `'${text}'`],
    ['double quotes around it', (text: string) => `"${text.trim()}"\n`],
    ['a JSON string', (text: string) => JSON.stringify(text)],
    [
      'a JSON string with escaped slashes',
      (text: string) => JSON.stringify(text).replaceAll('/', '\\/'),
    ],
    [
      'a JSON string of Windows lines',
      (text: string) => JSON.stringify(text.replaceAll('\n', '\r\n')),
    ],
    [
      'its line of an .env file',
      (text: string) => `SSH_PRIVATE_KEY="${text.replaceAll('\n', '\\n')}"`,
    ],
    ['its lines of a YAML file', (text: string) => `key: |\n${text.replaceAll(/^/gm, '  ')}`],
    [
      'UTF-16 that was read as UTF-8',
      (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le').toString('utf8'),
    ],
    [
      'blanks of a web page',
      (text: string) => text.replaceAll(' ', '\u00a0').replaceAll('\n', '\n\u200b'),
    ],
    [
      'dashes that a word processor joined',
      (text: string) => text.replaceAll('-----', '\u2014-\u2014'),
    ],
    ['quoted base64 around it', (text: string) => `"${Buffer.from(text).toString('base64')}"`],
  ])('is still read when it is pasted with %s', (_, spoil) => {
    for (const name of ['ed25519', 'rsa-pem']) {
      expect(readPrivateKey(spoil(key(name).text), null).getPublicSSH()).toEqual(key(name).blob);
    }
  });

  it.each([
    ['nothing', () => '', /empty/],
    ['blanks', () => ' \n ', /empty/],
    ['a public key', () => readFileSync(join(folder, 'ed25519.pub'), 'utf8'), /public key/],
    ['a path', () => '~/.ssh/id_ed25519', /no BEGIN line/],
    ['a file that was cut', () => key('ed25519').text.slice(0, 200), /cut off/],
    ['a damaged middle', () => key('ed25519').text.replace(/\n.{60}/, '\n'), /damaged/],
    ['PuTTY’s format', () => 'PuTTY-User-Key-File-3: ssh-ed25519\nEncryption: none\n', /PuTTY/],
    [
      'PKCS#8',
      () =>
        generateKeyPairSync('ed25519')
          .privateKey.export({ type: 'pkcs8', format: 'pem' })
          .toString(),
      /PKCS#8/,
    ],
  ])(
    'that is really %s is refused with an explanation that does not show the content',
    (_, text, message) => {
      const problem = refusal(text());
      expect(problem.code).toBe('E_KEY_FORMAT');
      expect(problem.message).toMatch(message);
      const body = text().match(/[A-Za-z0-9+/]{20,}/)?.[0];
      if (body !== undefined) expect(JSON.stringify(problem)).not.toContain(body);
    },
  );

  it("in PKCS#8 becomes readable after the ssh-keygen command in the error's hint", () => {
    const file = join(folder, 'pkcs8');
    execFileSync('ssh-keygen', [
      '-q',
      '-t',
      'rsa',
      '-b',
      '2048',
      '-m',
      'PKCS8',
      '-C',
      '',
      '-N',
      '',
      '-f',
      file,
    ]);
    expect(refusal(readFileSync(file, 'utf8')).hint).toContain('ssh-keygen -p -N "" -f COPY');
    execFileSync('ssh-keygen', ['-q', '-p', '-N', '', '-f', file]);
    expect(readPrivateKey(readFileSync(file, 'utf8'), null).isPrivateKey()).toBe(true);
  });
});
