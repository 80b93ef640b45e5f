import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { withDeadline } from '#deploy/base/async-limits.ts';
import { DeployError } from '#deploy/base/error.ts';

const failure = (code: `E_${string}`) => () => new DeployError({ code, message: code, hint: '' });
const never = new Promise<never>(() => undefined);

it('withDeadline passes on the result or error of the work, and leaves no abort listener', async () => {
  const { signal } = new AbortController();
  const bounds = {
    limitMs: 60_000,
    timeoutError: failure('E_LATE'),
    abortSignals: [[signal, failure('E_STOP')]] as const,
  };
  expect(await withDeadline(Promise.resolve(7), bounds)).toBe(7);
  await expect(withDeadline(Promise.reject(new Error('its own')), bounds)).rejects.toThrow(
    'its own',
  );
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

it('withDeadline rejects hanging work at the time limit', async () => {
  await expect(
    withDeadline(never, { limitMs: 1, timeoutError: failure('E_LATE'), abortSignals: [] }),
  ).rejects.toThrow('E_LATE');
});

it('withDeadline rejects hanging work on abort, also if the signal was aborted beforehand', async () => {
  const stop = new AbortController();
  const bounds = {
    limitMs: 60_000,
    timeoutError: failure('E_LATE'),
    abortSignals: [[stop.signal, failure('E_STOP')]] as const,
  };
  const work = withDeadline(never, bounds);
  stop.abort();
  await expect(work).rejects.toThrow('E_STOP');
  await expect(withDeadline(never, bounds)).rejects.toThrow('E_STOP');
  expect(getEventListeners(stop.signal, 'abort')).toEqual([]);
});
