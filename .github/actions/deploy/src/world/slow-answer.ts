import type { Known } from './world.ts';

/**
 * The node gave no answer within the time limit. That does not prove that it is down: while a machine is off, running
 * FEs accept no session for 40 s (seen). Like every unknown fact, it never permits a stop.
 */
type TimedOutAnswer = Known<never> & { readonly known: false; readonly slow: true };

export const timedOutAnswer = (limitMs: number): TimedOutAnswer => ({
  known: false,
  reason: `no answer within ${limitMs / 1000} s`,
  slow: true,
});

export const isTimedOutAnswer = (answer: Known<unknown> | undefined): answer is TimedOutAnswer =>
  answer !== undefined && 'slow' in answer;
