import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { changePassword, readNewPassword } from '#deploy/features/password/change-password.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { Project } from '../../../e2e/project.ts';
import { keyPair } from '../../../sandbox/key-pair.ts';
import { three, yaml } from '../../planner/review/sides.ts';

describe('a new password', () => {
  it('may contain quotes and spaces, and loses a trailing line break', () => {
    expect(readNewPassword(`it's "new"  \\ ü\r\n`, 'NEW')).toBe(`it's "new"  \\ ü`);
  });

  it.each([
    [undefined, 'NEW is empty'],
    ['\n', 'NEW is empty'],
    ['one\ntwo', 'NEW has several lines or a control character'],
    ['one\ttwo', 'NEW has several lines or a control character'],
    [' one', 'NEW begins or ends with a space'],
  ])(
    'is refused with an explanation if it is empty, has a control character, or begins with a space: %j',
    (value, why) => {
      expect(() => readNewPassword(value, 'NEW')).toThrow(`The password was not changed: ${why}.`);
    },
  );
});

describe('a change of the password', () => {
  let project: Project;
  const { private: privateKey } = keyPair();
  beforeAll(() => {
    project = new Project(privateKey);
  });
  afterAll(() => project.remove());

  /** @returns the problem with which it ends before it looks at any machine */
  async function refused(
    password: string,
    more: Partial<RunInput> = {},
    envName: string | null = null,
  ) {
    project.compile(yaml(three).replace('3.3.18', `3.3.18, password: ${password}`));
    const input: RunInput = {
      mode: 'password',
      generatedFolder: project.generated,
      clusterFile: null,
      knownHostsFile: '',
      parallelism: 1,
      credentials: { privateKey, passphrase: null },
      starrocksPassword: null,
      githubToken: null,
      hosts: [],
      service: '',
      reason: '',
      encodedApproval: '',
      timeoutOverrides: '',
      dryRun: true,
      checkWrites: false,
      ...more,
    };
    const env = { STARROCKS_PASSWORD: 'old' };
    const { signal } = new AbortController();
    return changePassword(
      input,
      { envName, value: null },
      { env, onProgress: () => undefined, signal },
    ).then(
      () => 'not refused',
      error => `${error.problem.code} ${error.problem.message}`,
    );
  }

  it("reads the new password from the old variable's name plus _NEW, or from a variable that is named", async () => {
    expect(await refused('true')).toContain('E_NEW_PASSWORD');
    expect(await refused('true')).toContain('STARROCKS_PASSWORD_NEW is empty');
    expect(await refused('ROOT_PASSWORD')).toContain('ROOT_PASSWORD_NEW is empty');
    expect(await refused('true', {}, 'NEXT_PASSWORD')).toContain('NEXT_PASSWORD is empty');
  });

  it('is refused if cluster.yaml says that root has no password, because every later deploy would fail', async () => {
    expect(await refused('false')).toBe(
      'E_PASSWORD_MISSING cluster.yaml does not say that root has a password.',
    );
  });

  it('is refused when limited to some hosts or one service', async () => {
    expect(await refused('true', { hosts: ['192.168.1.10'] })).toContain('E_INPUT');
    expect(await refused('true', { service: 'starrocks-fe' })).toContain('E_INPUT');
  });
});
