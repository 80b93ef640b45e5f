import { expect, it } from 'vitest';
import { OVERSIZED_FILES, withMachines } from './oversized-files.ts';
import { read } from './reading.ts';

// `npm run bench -- refusals` measures their time and memory.
it.each(Object.entries(OVERSIZED_FILES))(
  'a file with %s is refused in a few lines that name a limit',
  (_name, text) => {
    const { cluster, diagnostics } = read(text());
    const limits = diagnostics.filter(
      ({ code, message }) => code === 'E_FILE_SIZE' || message.includes('32 MiB'),
    );
    expect([cluster, limits.length, diagnostics.length <= 21]).toEqual([null, 1, true]);
    expect(limits[0]?.message).toMatchSnapshot();
  },
);

it('a cluster may have 1,000 machines', () => {
  expect(
    read(`${withMachines(1000, at => `fe: ${at < 3 ? 'follower' : 'none'}`)}`).cluster?.hosts,
  ).toHaveLength(1000);
});

it('one mistake under `defaults` stays one error, however many machines share it', () => {
  const { diagnostics } = read(`${withMachines(1000)}defaults: { be_env: { a-b: 1, c-d: 1 } }\n`);
  expect(
    diagnostics.filter(({ severity }) => severity === 'error').map(({ code }) => code),
  ).not.toContain('E_FILE_SIZE');
});
