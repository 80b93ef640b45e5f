import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { runStreamedCommand } from '#deploy/remote/machine/session/attached.ts';

/** Runs commands on this machine, as an SSH server does. @param login what its login script does first */
const connection = (login: string): Parameters<typeof runStreamedCommand>[0] => ({
  attach: async (command, to) => {
    const child = spawn('sh', ['-c', `${login}\n${command}`], {
      env: { ...process.env, SHELL: '/bin/sh' },
    });
    child.stdin.on('error', () => undefined);
    child.stdout.pipe(to.stdout, { end: false });
    child.stderr.pipe(to.stderr, { end: false });
    return { input: child.stdin, exitCode: once(child, 'close').then(([code]) => code) };
  },
  exec: async command => {
    const { status, stdout, stderr } = spawnSync('sh', ['-c', command], { encoding: 'utf8' });
    return { exitCode: status, stdout, stderr };
  },
});

async function run(lifetime: 'tied' | 'free', command: string, login = '') {
  const output = new PassThrough();
  let said = '';
  output.on('data', chunk => (said += chunk));
  const firstOutput = once(output, 'data').then(String);
  const to = { stdout: output, stderr: output };
  const begun = await runStreamedCommand(connection(login), { command, sudo: false, lifetime }, to);
  return { ...begun, firstOutput, over: begun.exitCode.then(code => ({ code, said })) };
}

describe('a command that a person runs on a machine', () => {
  it('gets its input, and returns its exit code and output', async () => {
    const begun = await run('free', 'cat; exit 7');
    begun.input.end('stop\nno line end');
    expect(await begun.over).toEqual({ code: 7, said: 'stop\nno line end' });
  });

  it('gets an empty input if it only follows a log', async () => {
    expect(await (await run('tied', 'cat; echo err >&2; exit 7')).over).toEqual({
      code: 7,
      said: 'err\n',
    });
  });

  it.each([
    ['printf "grüß dich, "', { code: 0, said: 'grüß dich, out\n' }],
    ['echo no login; exit 1', { code: 1, said: 'no login\n' }],
  ])('keeps the output of the login script `%s`', async (login, expected) => {
    expect(await (await run('free', 'echo out', login)).over).toEqual(expected);
  });

  it.each(['tied', 'free'] as const)(
    'is killed with all its child processes on a stop request (%s)',
    async life => {
      const begun = await run(life, 'sleep 300 & echo $!; wait');
      const sleeper = Number(await begun.firstOutput);
      // More than a pipe holds, and the command reads none of it.
      begun.input.write(Buffer.alloc(300_000, 'y\n'));
      await begun.stop();
      expect(await begun.over).toEqual({ code: 143, said: `${sleeper}\n` });
      // Nobody may have asked yet how it ended.
      await expect
        .poll(
          () =>
            spawnSync('ps', ['-o', 'stat=', '-p', String(sleeper)], { encoding: 'utf8' }).stdout,
        )
        .toMatch(/^(Z.*\n)?$/);
    },
  );

  it('ends only after the answer to its stop request, so that the caller may close the connection', async () => {
    const { attach, exec } = connection('');
    const events: string[] = [];
    let ended: Promise<unknown> = Promise.resolve();
    const answeringLate: ReturnType<typeof connection> = {
      attach: async (...args) => {
        const attached = await attach(...args);
        ended = attached.exitCode;
        return attached;
      },
      exec: async (...args) => {
        const answer = await exec(...args);
        await ended;
        await setImmediate();
        events.push('answer');
        return answer;
      },
    };
    const output = new PassThrough();
    const command = { command: 'echo begun; sleep 300', sudo: false, lifetime: 'free' } as const;
    const begun = await runStreamedCommand(answeringLate, command, {
      stdout: output,
      stderr: output,
    });
    await once(output, 'data');
    await Promise.all([begun.stop(), begun.exitCode.then(() => events.push('end'))]);
    expect(events).toEqual(['answer', 'end']);
  });

  it('keeps running when the connection is lost, because it may be a package upgrade', async () => {
    const begun = await run('free', 'echo begun; sleep 1; echo done');
    await begun.firstOutput;
    begun.input.end();
    expect(await begun.over).toEqual({ code: 0, said: 'begun\ndone\n' });
  });

  it('is killed when the connection is lost if it only follows a log', async () => {
    const begun = await run('tied', 'echo begun; sleep 300');
    await begun.firstOutput;
    begun.input.end();
    expect((await begun.over).code).toBe(143);
  });
});
