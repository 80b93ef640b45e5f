import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { withDeadline } from '#deploy/base/async-limits.ts';
import { DeployError } from '#deploy/base/error.ts';

const failure = (code: `E_${string}`) => () => new DeployError({ code, message: code, hint: '' });
const never = new Promise<never>(() => undefined);

it('hands on what the work brings, and leaves no listener on the signal of the run', async () => {
  const { signal } = new AbortController();
  const bounds = {
    limitMs: 60_000,
    timeoutError: failure('E_LATE'),
    abortSignals: [[signal, failure('E_STOP')]] as const,
  };
  expect(await withDeadline(Promise.resolve(7), bounds)).toBe(7);
  await expect(withDeadline(Promise.reject(new Error('its own')), bounds)).rejects.toThrow('its own');
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

it('ends work that hangs at its limit', async () => {
  await expect(withDeadline(never, { limitMs: 1, timeoutError: failure('E_LATE'), abortSignals: [] })).rejects.toThrow(
    'E_LATE',
  );
});

it('ends work that hangs with the signal, also one that was given before', async () => {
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
