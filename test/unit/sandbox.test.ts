import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { Sandbox } from '../sandbox/sandbox.ts';

const { platform } = process;
const on = (value: string) => Object.defineProperty(process, 'platform', { value });
afterEach(() => on(platform));

describe('the test sandbox on a system other than Linux', () => {
  it.each(['darwin', 'win32'])(
    'refuses to start and says that it needs Linux (%s)',
    async value => {
      on(value);
      await expect(Sandbox.start({ hosts: 1 })).rejects.toThrow(
        /^The sandbox needs Linux: elsewhere only 127\.0\.0\.1 answers, and every host wants a loopback address of its own\.$/,
      );
    },
  );
});

describe.each(['start', 'test'])('`npm %s`', name => {
  const script: string = JSON.parse(readFileSync('package.json', 'utf8')).scripts[name];

  it.each([
    ['darwin', 'macOS'],
    ['win32', 'Windows'],
  ])('says first thing on %s that it needs Linux', (value, system) => {
    const pretend = `Object.defineProperty(process, 'platform', { value: '${value}' })`;
    const env = {
      ...process.env,
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(pretend)}`,
    };
    const { status, stdout, stderr } = spawnSync(`${script} --help`, {
      shell: true,
      env,
      encoding: 'utf8',
    });
    expect([status, stdout, stderr]).toEqual([
      1,
      '',
      expect.stringMatching(`^.* need Linux.*\nThis system is ${system}`),
    ]);
  });
});
