import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

const script = readFileSync('.github/actions/deploy/src/remote/machine/attached.sh', 'utf8');

interface Begun {
  readonly child: ChildProcess;
  readonly over: Promise<{ readonly code: number | null; readonly said: string }>;
}

function run(life: 'tied' | 'free', command: string): Begun {
  const child = spawn('sh', ['-c', script, 'sh', life, command], { env: { ...process.env, SHELL: '/bin/sh' } });
  let said = '';
  child.stdout.on('data', chunk => (said += chunk));
  child.stderr.on('data', chunk => (said += chunk));
  return { child, over: new Promise(done => child.once('close', code => done({ code, said }))) };
}

const saysSomething = ({ child }: Begun): Promise<unknown> => new Promise(done => child.stdout?.once('data', done));

describe('a command that a person runs on a machine', () => {
  it('returns its exit code and output, and gets an empty stdin', async () => {
    const begun = run('free', 'cat; echo out; echo err >&2; exit 7');
    expect(await begun.over).toEqual({ code: 7, said: expect.stringMatching(/out\n/) });
  });

  it.each(['tied', 'free'] as const)('is killed with all its child processes on a stop request (%s)', async life => {
    const begun = run(life, 'sleep 300 & echo $!; wait');
    const sleeper = Number(String(await saysSomething(begun)));
    begun.child.stdin?.write('stop\n');
    expect(await begun.over).toEqual({ code: 143, said: `${sleeper}\n` });
    // Nobody may have asked yet how it ended.
    await expect
      .poll(() => spawnSync('ps', ['-o', 'stat=', '-p', String(sleeper)], { encoding: 'utf8' }).stdout)
      .toMatch(/^(Z.*\n)?$/);
  });

  it('keeps running when the connection is lost, because it may be a package upgrade', async () => {
    const begun = run('free', 'echo begun; sleep 1; echo done');
    await saysSomething(begun);
    begun.child.stdin?.end();
    expect(await begun.over).toEqual({ code: 0, said: 'begun\ndone\n' });
  });

  it('is killed when the connection is lost if it only follows a log', async () => {
    const begun = run('tied', 'echo begun; sleep 300');
    await saysSomething(begun);
    begun.child.stdin?.end();
    expect((await begun.over).code).toBe(143);
  });
});
