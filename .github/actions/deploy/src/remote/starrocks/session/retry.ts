import { setTimeout as sleep } from 'node:timers/promises';
import { isTransientFailure, SqlFailure } from './sql-failure.ts';

/** When and for how long an attempt is repeated. */
export interface RetryPolicy {
  /** How long to keep retrying, in milliseconds. With 0, there is only one attempt. */
  readonly limitMs: number;
  readonly pauseMs: number;
  /** Decides whether to retry after a failure, and may prepare the next attempt. Default: `isTransientFailure`. */
  readonly shouldRetry?: (error: unknown) => boolean | Promise<boolean>;
}

/** Retries long enough for a leader election: 2 to 3 s after a stop, 40 to 50 s after a network cut (observed). */
export const LEADER_ELECTION_RETRY_POLICY: RetryPolicy = { limitMs: 90_000, pauseMs: 500 };

/** The value that an attempt returns to make `withRetries` run it again. */
export const RETRY_SENTINEL = Symbol('again');

/**
 * Repeats an attempt as the policy says: by default while the metadata lock is taken, no FE leads, or none answers.
 * @param attempt may return `RETRY_SENTINEL` until `isLate` says that the limit is over
 * @throws the error of the last attempt
 */
export async function withRetries<T>(
  { limitMs, pauseMs, shouldRetry = isTransientFailure }: RetryPolicy,
  attempt: (isLate: () => boolean) => Promise<T | typeof RETRY_SENTINEL>,
): Promise<T> {
  const deadlineMs = performance.now() + limitMs;
  const isLate = () => performance.now() >= deadlineMs;

  for (;;) {
    try {
      const result = await attempt(isLate);
      if (result !== RETRY_SENTINEL) return result;
    } catch (error) {
      if (isLate() || !(await shouldRetry(error))) throw error;
    }
    await sleep(pauseMs);
  }
}

/**
 * Connects to one candidate after the other, and returns the first connection that succeeds.
 * @param isFinal returns true if the other candidates would fail in the same way, so that they are not tried
 * @throws the error of the last one that was tried
 */
export async function connectToFirstReachable<Candidate, Connection>(
  candidates: Iterable<Candidate>,
  connect: (candidate: Candidate) => Promise<Connection>,
  isFinal: (error: unknown) => boolean,
): Promise<Connection> {
  let failure: unknown = new SqlFailure('no-leader', 'No FE can be reached.');
  for (const candidate of candidates) {
    try {
      return await connect(candidate);
    } catch (error) {
      if (isFinal(error)) throw error;
      failure = error;
    }
  }
  throw failure;
}
