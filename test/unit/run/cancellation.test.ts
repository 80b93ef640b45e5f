import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from '#deploy/run/cancellation.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const endless = new Promise<string>(() => undefined);

describe('the grace period after a run is cancelled', () => {
  it('does not limit the work as long as the run is not cancelled', async () => {
    const grace = GracePeriod.of(new AbortController().signal);
    const work = new Promise<string>(done => setTimeout(done, 3_600_000, 'done'));
    const got = grace.within(100, work);
    await vi.advanceTimersByTimeAsync(3_600_000);
    expect(await got).toBe('done');
  });

  it('counts from the cancellation for all pending work, and does not restart for each task', async () => {
    const cancel = new AbortController();
    const grace = GracePeriod.of(cancel.signal);
    const first = grace.within(1000, endless);
    cancel.abort();
    await vi.advanceTimersByTimeAsync(1000);
    expect(await first).toBeNull();
    const second = GracePeriod.of(cancel.signal).within(1500, endless);
    await vi.advanceTimersByTimeAsync(500);
    expect(await second).toBeNull();
    await vi.advanceTimersByTimeAsync(1000);
    const late = grace.within(2000, endless);
    await vi.advanceTimersByTimeAsync(0);
    expect(await late).toBeNull();
  });

  it('ends before the GitHub runner kills the process, 10 s after the cancellation', () => {
    expect(Math.max(...Object.values(CANCELLATION_DEADLINES_MS))).toBeLessThan(8000);
  });

  it('passes on the result or the error of work that finishes in time', async () => {
    const cancel = new AbortController();
    const grace = GracePeriod.of(cancel.signal);
    cancel.abort();
    expect(await grace.within(1000, Promise.resolve('done'))).toBe('done');
    await expect(grace.within(1000, Promise.reject(new Error('lost')))).rejects.toThrow('lost');
  });
});
