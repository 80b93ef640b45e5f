import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createLogMasker } from '#deploy/base/safe-text/mask-logs.ts';
import { passwordHash } from '#deploy/base/safe-text/password-hash.ts';
import { redactText } from '#deploy/base/safe-text/redact.ts';

const secret = `p w'"d/+\\ü`;
const base64 = (text: string) => Buffer.from(text).toString('base64');

test.each([
  ['as it is', secret],
  ['in JSON', JSON.stringify({ password: secret })],
  ['URL-encoded', `https://root:${encodeURIComponent(secret)}@host/`],
  ['URL-encoded in lower case', encodeURIComponent(secret).toLowerCase()],
  ['as a form field', encodeURIComponent(secret).replaceAll('%20', '+')],
  ['in base64', base64(secret)],
  ['in base64 for URLs', Buffer.from(secret).toString('base64url')],
  ['as a Basic header', `Authorization: Basic ${base64(`root:${secret}`)}`],
  ['in base64 with one before and some after', base64(`r${secret}tail`)],
  ['in an SQL literal', `SET PASSWORD = PASSWORD('p w\\'"d/+\\\\ü')`],
])('a secret is redacted when it appears %s', (_, text) => {
  const clean = redactText(`before ${text} after`, [secret]);
  expect(clean).toContain('***');
  expect(clean).toMatch(/^before .*after$/);
  for (const form of [
    secret,
    encodeURIComponent(secret),
    base64(secret),
    base64(secret).slice(0, -4),
  ]) {
    expect(clean.toLowerCase()).not.toContain(form.toLowerCase());
  }
});

test('a single line of a private key is redacted', () => {
  const lines = [
    '-----BEGIN OPENSSH PRIVATE KEY-----',
    'b3BlbnNzaC1rZXktdjEAAAAABG5vbmU',
    'AAAAAAAAAAtzc2gtZWQy',
  ];
  const clean = redactText(`ssh2 says: bad line ${lines[1]}.`, [`${lines.join('\n')}\n`]);
  expect(clean).toBe('ssh2 says: bad line ***.');
});

test('the hash of a password, which FEs log, is redacted', () => {
  expect(redactText("SET PASSWORD = '*6BB4837EB74329105EE4568DDA7DC67ED2CA2AD9'", ['123456'])).toBe(
    "SET PASSWORD = '***'",
  );
});

test('a secret that contains another secret is redacted whole', () => {
  expect(redactText('it was secret-12', ['secret-1', 'secret-12'])).toBe('it was ***');
});

test('redacting with no secrets, or an empty secret, leaves the text unchanged', () => {
  expect(redactText('text', [])).toBe('text');
  expect(redactText('text', [''])).toBe('text');
});

test('any random secret is gone from the redacted text', async () => {
  await fc.assert(
    fc.property(fc.string({ minLength: 6 }), fc.string(), fc.string(), (one, before, after) => {
      fc.pre(
        !'***'.includes(one) && one.trim() !== '' && !before.includes('*') && !after.includes('*'),
      );
      fc.pre(!one.includes('*') && one.trim().length >= 6);
      return !redactText(`${before}${one}${after}`, [one]).includes(one);
    }),
  );
});

test.each(['a', 'be', '9030', 'ERROR'])(
  'the secret %j leaves ordinary text whole, and is masked where the text calls it a secret',
  word => {
    const mask = createLogMasker([word]);
    const line = 'ERROR /opt/starrocks/be: Exception at port 9030';
    expect(mask(line)).toBe(line);
    expect(mask(`CREATE USER x IDENTIFIED BY '${word}'`)).toBe("CREATE USER x IDENTIFIED BY '***'");
    expect(mask(`"aws.s3.secret_key" = "${word}"`)).toBe('"aws.s3.secret_key" = "***"');
    expect(redactText(`hash ${passwordHash(word)}`, [word])).toBe('hash ***');
  },
);

test.each(['qzvkxwpmrtjd', 'Sesame', 'LETMEIN'])(
  'the one-word secret %j is masked without a sign',
  word => {
    expect(createLogMasker([word])(`No viable statement for input '${word}'`)).toBe(
      "No viable statement for input '***'",
    );
  },
);
