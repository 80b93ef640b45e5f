import { describe, expect, it } from 'vitest';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { summarizeSpellingFixes } from '#compiler/forms/describe-changes.ts';
import { three } from './diagnose.ts';
import { read } from './reading.ts';

const SECRET = /hunter2|GEHEIM2024|AKIAIOSFODNN7EXAMPLE/;

function shownFor(lines: string): string {
  const text = `${three}${lines}\n`;
  return renderForTerminal(read(text).diagnostics, text, 'never');
}

/** Keys of `defaults`, each with a secret of another kind. */
const withSecret = [
  'fe_secrets: { some_setting: hunter2 }',
  'be_secrets: { SOME_VARIABLE: GEHEIM2024 }',
  'fe_conf: { ssl_keystore_password: hunter2 }',
  'be_conf: { some_setting: "AKIAIOSFODNN7EXAMPLE" }',
  'fe_env: { HTTPS_PROXY: "http://ops:hunter2@proxy" }',
  'be_env: { SOME_KEY: "-----BEGIN PRIVATE KEY----- hunter2" }',
  'fe_java_options: -Xss4m -Djavax.net.ssl.trustStorePassword=hunter2',
  'be_files: { core-site.xml: "<name>fs.s3a.secret.key</name><value>hunter2</value>\\n" }',
];

describe('the source excerpt of a diagnostic masks secrets', () => {
  it.each([
    ['alone', (keys: string) => `defaults: { ${keys} }`],
    ['beside another mistake', (keys: string) => `defaults: { zzz: 1, ${keys} }`],
    ['in a line that is not YAML', (keys: string) => `defaults: { @, ${keys} }`],
  ])('with any two secrets on one line, %s', (_, line) => {
    for (const first of withSecret) {
      for (const second of withSecret) {
        const shown = shownFor(line(`${first}, ${second}`));
        expect(shown).toContain('| defaults: {');
        expect(shown).not.toMatch(SECRET);
      }
    }
  });

  it.each([
    ['two in one mapping', 'defaults: { fe_secrets: { one: hunter2, other: GEHEIM2024 } }'],
    [
      'a key that is there twice',
      'defaults:\n  fe_secrets:\n    one: hunter2\n    one: GEHEIM2024',
    ],
    [
      'a key that the conf has too',
      'defaults:\n  fe_conf: { one: 1 }\n  fe_secrets:\n    one: hunter2',
    ],
    ['a list in the place of a mapping', 'defaults:\n  fe_secrets: [hunter2]'],
    [
      'a broken line below `secrets`',
      'backup:\n  secrets:\n    # of the bucket\n    one: "hunter2',
    ],
    ['a value in the line below its key', 'images:\n  login:\n    password:\n      @hunter2'],
    [
      'a line within a private key',
      'defaults:\n  fe_files:\n    key.pem: |\n      -----BEGIN PRIVATE KEY-----\n      hunter2\u0001',
    ],
    [
      'a line of Alertmanager',
      'monitoring:\n  alertmanager_files:\n    alertmanager.yml: |\n      routing_key: hunter2\u0001',
    ],
    ['a login before a registry', 'images: { registry: "ann:hunter2@mirror.internal" }'],
    ['a login before an image', 'images: { fe: "ann:hunter2@mirror.internal/fe:3.3.18" }'],
    ['a login before a machine', '  - root:hunter2@192.168.1.13'],
  ])('with %s', (_, lines) => {
    const shown = shownFor(lines);
    expect(shown).toContain('***');
    expect(shown).not.toMatch(SECRET);
  });
});

it.each([
  'defaults: { fe_secrets: { one: ONE, other: "${OTHER}" }, fe: folower }',
  'images: { fe: "starrocks/fe-ubuntu:3.3.18@sha256:12" }',
])('an excerpt shows a line without a secret as it is: %s', line => {
  expect(shownFor(line).split('\n')).toContainEqual(expect.stringContaining(`| ${line}`));
});

it.each([
  ['fe_secrets: { one: $GEHEIM2024 }', 'read *** as ***'],
  ['fe_secrets: { ssl_keystore_password: $WINTER }', 'read *** as ***'],
  ['fe_secrets: { ssl_keystore_password: $KEY_STORE }', 'read $KEY_STORE as KEY_STORE'],
])(
  'the notice about the non-canonical spelling in `%s` masks only possible secrets: %s',
  (keys, said) => {
    const text = `${three}defaults: { ${keys} }\n`;
    expect(summarizeSpellingFixes(read(text).spellingFixes, text)).toContain(said);
  },
);
