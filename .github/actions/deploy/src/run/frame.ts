import { DeployError, type Problem } from '../base/error.ts';
import { GRACE_MS, GracePeriod } from './cancellation.ts';
import type { ClusterMachines } from './fleet.ts';

/**
 * Waits for the main work of a run. If the work fails, passes its problem to `fails`. If the work still runs some
 * seconds after a cancellation, passes `cutShort` to `fails`. Throws only for bugs in this program.
 */
export async function runWithGracePeriod(
  signal: AbortSignal,
  story: Promise<void>,
  cutShort: Problem,
  fails: (problem: Problem) => void,
): Promise<void> {
  const ended = await GracePeriod.of(signal).within(
    GRACE_MS.run,
    catchProblem(story, fails).then(() => true),
  );
  if (ended === null) fails(cutShort);
}

export async function catchProblem(work: Promise<void>, fails: (problem: Problem) => void): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    fails(error.problem);
  }
}

/** Frees the locks and closes the connections. */
export async function closeMachines(machines: ClusterMachines, signal: AbortSignal): Promise<void> {
  await GracePeriod.of(signal).within(GRACE_MS.close, machines.close());
  machines.disconnect();
}
