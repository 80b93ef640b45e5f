import { setTimeout as sleep } from 'node:timers/promises';
import { SqlFailure } from './sql-failure.ts';
import { passes } from './texts.ts';

/** How long a statement is tried again; with the limit 0 it is tried once. */
export interface Patience {
  readonly limitMs: number;
  readonly pauseMs: number;
}

/** An election takes 2 to 3 s after a stop, 40 to 50 s after a cut (seen). */
export const ELECTION: Patience = { limitMs: 90_000, pauseMs: 500 };

/** An attempt returns this if it is to be repeated. */
export const AGAIN = Symbol('again');

/**
 * Repeats an attempt while the metadata lock is taken or no FE leads.
 * @param attempt may return `AGAIN` until `isLate` says that the limit is over
 * @throws what the attempt throws, unless that may pass and time is left
 */
export async function patiently<T>(
  { limitMs, pauseMs }: Patience,
  attempt: (isLate: () => boolean) => Promise<T | typeof AGAIN>,
): Promise<T> {
  const end = performance.now() + limitMs;
  const isLate = () => performance.now() >= end;
  for (;;) {
    try {
      const result = await attempt(isLate);
      if (result !== AGAIN) return result;
    } catch (error) {
      if (!(error instanceof SqlFailure && passes(error.fault)) || isLate()) throw error;
    }
    await sleep(pauseMs);
  }
}
