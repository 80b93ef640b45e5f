import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { sudoersLine, userAsYaml } from '#deploy/base/user-name-text.ts';

function compiledUser(written: string): string | undefined {
  const text = `cluster: a\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
defaults: { ssh: { user: ${written}, sudo: true } }\n`;
  const json = compile({ file: 'cluster.yaml', text, previous: null }).files?.get(
    'cluster.json',
  )?.text;
  return json === undefined ? undefined : JSON.parse(json).hosts[0].ssh.user;
}

it.each([
  'ops@corp.example',
  'CORP\\ops',
  'CORP+ops',
  'Domain Admin',
  '10442',
  'host$',
  'a'.repeat(64),
])('the SSH user %s goes through cluster.yaml unchanged', user => {
  expect(compiledUser(userAsYaml(user))).toBe(user);
});

it.each(['-oProxyCommand=x', 'a;b', 'a$(b)', '$USER', 'a\nb', 'CORP\\', ''])(
  'the SSH user %j is refused',
  user => {
    expect(compiledUser(userAsYaml(user))).toBeUndefined();
  },
);

it('sudoers gets a name with its special characters escaped', () => {
  expect(sudoersLine('CORP\\Domain Admin')).toBe('CORP\\\\Domain\\ Admin ALL=(ALL) NOPASSWD: ALL');
});
