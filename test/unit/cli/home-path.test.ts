import { afterEach, expect, it, vi } from 'vitest';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';

afterEach(() => vi.unstubAllEnvs());

/** Returns the arguments and options that a command gets, when no shell has expanded its words. */
async function parsed(...words: string[]): Promise<unknown[]> {
  vi.stubEnv('HOME', '/home/ann');
  const run = vi.fn((..._: unknown[]) => 0);
  await programOf(COMMANDS.map(command => ({ ...command, run }))).parseAsync(words, {
    from: 'user',
  });
  return run.mock.calls[0]?.slice(0, -1) ?? [];
}

it.each([
  [
    ['status', '--identity=~/.ssh/key', '--generated', '~'],
    [{ identity: '/home/ann/.ssh/key', generated: '/home/ann' }],
  ],
  [
    ['init', '~/shop'],
    ['/home/ann/shop', {}],
  ],
  [
    ['import', '~/a.env', 'b.env'],
    [['/home/ann/a.env', 'b.env'], {}],
  ],
  [
    ['update', '~/new.tgz'],
    ['/home/ann/new.tgz', {}],
  ],
])('%j finds its files in the home folder', async (words, expected) => {
  expect(await parsed(...words)).toMatchObject(expected);
});

it.each([
  [
    ['init', '--data', '~/data'],
    ['.', { data: '~/data' }],
  ],
  [
    ['exec', '~/bin/check'],
    [['~/bin/check'], {}],
  ],
  [['status', '--identity', '~key'], [{ identity: '~key' }]],
])('%j keeps a `~` that is not the home folder of this computer', async (words, expected) => {
  expect(await parsed(...words)).toMatchObject(expected);
});
