import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

const diagnosticsOf = (lines: string) =>
  compile({
    file: 'cluster.yaml',
    previous: null,
    text: `cluster: shop\nmaster_host: 10.0.0.1\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\n${lines}\n`,
  }).diagnostics.filter(({ severity }) => severity === 'error');

const RELEASE = 'starrocks: { version: 4.1.8 }\n';
const PLACES = [
  ['starrocks: { version: 4.1.8, password: VALUE }', 'ANALYTICS_ROOT_PASSWORD'],
  [`${RELEASE}images: { login: { user: ci, password: VALUE } }`, 'REGISTRY_PASSWORD'],
  [`${RELEASE}defaults: { fe_secrets: { ssl_key_password: VALUE } }`, 'SSL_KEY_PASSWORD'],
] as const;

it.each([
  'op://prod/starrocks/password',
  'ref+vault://secret/starrocks',
  '"$(pass show starrocks)"',
  '{ command: pass show starrocks }',
  '{ file: /run/secrets/starrocks }',
])('%s is refused with the variables to set, and is not taken for a leaked secret', reference => {
  for (const [lines, variable] of PLACES) {
    const errors = diagnosticsOf(lines.replace('VALUE', () => reference));
    expect(errors.map(({ code, hint }) => [code, hint])).toEqual([
      ['E_PASSWORD', expect.stringMatching(`${variable}_COMMAND .* ${variable}_FILE`)],
    ]);
    expect(diagnosticsOf(lines.replace('VALUE', variable))).toEqual([]);
  }
});

it('a password itself still has to be changed', () => {
  const [error] = diagnosticsOf('starrocks: { version: 4.1.8, password: "op:sesame" }');
  expect(error?.hint).toContain('change it');
});
