import { DeployError, type Problem } from '../error.ts';
import type { Machines } from './fleet.ts';
import { GRACE_MS, Grace } from './grace.ts';

/**
 * Waits for the main work of a run. Passes its problem to `fails`, or `cutShort` if it has not ended soon after a
 * cancellation. Only bugs in this program are thrown.
 */
export async function carriedOut(
  signal: AbortSignal,
  story: Promise<void>,
  cutShort: Problem,
  fails: (problem: Problem) => void,
): Promise<void> {
  const ended = await Grace.of(signal).within(
    GRACE_MS.run,
    reported(story, fails).then(() => true),
  );
  if (ended === null) fails(cutShort);
}

export async function reported(work: Promise<void>, fails: (problem: Problem) => void): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    fails(error.problem);
  }
}

/** Frees the locks and closes the connections. */
export async function leave(machines: Machines, signal: AbortSignal): Promise<void> {
  await Grace.of(signal).within(GRACE_MS.close, machines.close());
  machines.disconnect();
}
