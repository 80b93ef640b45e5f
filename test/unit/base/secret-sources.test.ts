import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { DeployError } from '#deploy/base/error.ts';
import { fetchedSecrets, isSecretGiven, readSecret } from '#deploy/base/secret-sources.ts';
import { tokenForServer } from '#deploy/remote/github/server.ts';
import { shBlock } from '../../check/examples.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-secret-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const withPath = (env: Record<string, string>) => ({ PATH: process.env['PATH'], ...env });

function fileWith(name: string, text: string): string {
  writeFileSync(join(folder, name), text, { mode: 0o700 });
  return join(folder, name);
}

function problemOf(read: () => string): DeployError['problem'] {
  try {
    read();
  } catch (error) {
    return (error as DeployError).problem;
  }
  throw new Error('the secret was read');
}

it('a file gives the secret without its byte order mark and last line break, and with its spaces', () => {
  expect(readSecret('A_KEY', { A_KEY_FILE: fileWith('key', '\ufeff a\nb \r\n') })).toBe(' a\nb ');
});

it('the variable itself wins unless it is empty, as an unset secret is on GitHub', () => {
  const A_KEY_COMMAND = `touch ${folder}/ran; echo fetched`;
  expect(readSecret('A_KEY', withPath({ A_KEY: 'plain', A_KEY_COMMAND }))).toBe('plain');
  expect(existsSync(`${folder}/ran`)).toBe(false);
  expect(readSecret('A_KEY', withPath({ A_KEY: '', A_KEY_COMMAND }))).toBe('fetched');
});

it.each(['echo sesame', 'exit 3'])('`%s` runs once, and only when the secret is read', command => {
  const env = withPath({ A_KEY_COMMAND: `echo >> ${folder}/runs; ${command}` });
  expect([isSecretGiven('A_KEY', env), existsSync(`${folder}/runs`)]).toEqual([true, false]);

  for (const _ of [1, 2]) {
    if (command === 'exit 3') expect(() => readSecret('A_KEY', env)).toThrow('exit code 3');
    else expect(readSecret('A_KEY', env)).toBe('sesame');
  }

  expect(readFileSync(`${folder}/runs`, 'utf8')).toBe('\n');
  expect(fetchedSecrets(env)).toEqual(command === 'exit 3' ? [] : ['sesame']);
});

it('a source that fails is an error, which quotes neither the source nor its output', () => {
  const problems = [
    { A_KEY_FILE: 'sesame' },
    { A_KEY_FILE: fileWith('sesame', '\n') },
    { A_KEY_COMMAND: 'echo sesame; exit 1' },
    { A_KEY_COMMAND: ': sesame' },
    { A_KEY_COMMAND: 'echo sesame; kill $$' },
    { A_KEY_COMMAND: 'echo sesame', A_KEY_FILE: 'sesame' },
  ].map(env => problemOf(() => readSecret('A_KEY', withPath(env))));
  const slow = withPath({ A_KEY_COMMAND: 'echo sesame; exec sleep 60' });
  problems.push(problemOf(() => readSecret('A_KEY', slow, 100)));

  expect(new Set(problems.map(({ code }) => code))).toEqual(new Set(['E_SECRET_MISSING']));
  expect(JSON.stringify(problems)).not.toContain('sesame');
  expect(problems.map(({ message }) => message)).toMatchSnapshot();
});

describe('a repository', () => {
  it.each(['GIT_SSH', 'PROMPT', 'SUDO', 'FZF_DEFAULT', 'NPM_CONFIG_PASSWORD'])(
    'that names %s does not run the command of another program',
    name => {
      const env = withPath({ [`${name}_COMMAND`]: `touch ${folder}/ran; echo sesame` });
      expect(problemOf(() => readSecret(name, env)).code).toBe('E_SECRET_MISSING');
      expect(existsSync(`${folder}/ran`)).toBe(false);
    },
  );

  it('is not the folder in which a command runs', () => {
    expect(readSecret('ID__SHOP', withPath({ ID__SHOP_COMMAND: 'pwd' }))).toBe(homedir());
  });
});

it('a token for GitHub is fetched only for the server that may have it', () => {
  const env = withPath({ GH_ENTERPRISE_TOKEN_COMMAND: 'echo company', GH_TOKEN: 'public' });
  expect([tokenForServer('github.com', env), fetchedSecrets(env)]).toEqual(['public', []]);
  expect(tokenForServer('git.example', env)).toBe('company');
});

it("the manual's lines give each tool its arguments, and take the password from its output", () => {
  for (const tool of ['pass', 'op', 'sops'])
    fileWith(tool, `#!/bin/sh\necho "$*"\n${tool === 'pass' ? 'echo "user: root"' : ''}\n`);
  const shell = { PATH: `${folder}:${process.env['PATH']}`, HOME: '/home/ada' };
  const envAfter = (block: string) => {
    const lines = execFileSync('sh', ['-c', `${block}env`], { env: shell, encoding: 'utf8' });
    return Object.fromEntries(lines.split('\n').map(line => line.split(/=(.*)/).slice(0, 2)));
  };

  const blocks = [
    shBlock('secrets.md', 'pass show'),
    shBlock('secrets.md', 'op read'),
    shBlock('secrets.md', 'sops decrypt'),
  ];
  expect(blocks.map(block => readSecret('STARROCKS_PASSWORD', envAfter(block)))).toEqual([
    'show starrocks/analytics',
    'read op://prod/starrocks/password',
    'decrypt --extract ["password"] /home/ada/analytics/secrets.yaml',
  ]);
  expect(isSecretGiven('STARROCKS_PASSWORD', envAfter(shBlock('secrets.md', '/run/')))).toBe(true);
});
