import { DeployError, type Problem } from '../base/error.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from './cancellation.ts';
import type { ClusterMachines } from './fleet.ts';

/**
 * Waits for the main work of a run. If the work fails, passes its problem to `fails`. If the work still runs some
 * seconds after a cancellation, passes `cutShort` to `fails`. Throws only for bugs in this program.
 */
export async function awaitWithCancellationDeadline(
  signal: AbortSignal,
  story: Promise<void>,
  cutShort: Problem,
  fails: (problem: Problem) => void,
): Promise<void> {
  const ended = await GracePeriod.of(signal).within(
    CANCELLATION_DEADLINES_MS.run,
    catchDeployError(story, fails).then(() => true),
  );
  if (ended === null) fails(cutShort);
}

export async function catchDeployError(work: Promise<void>, fails: (problem: Problem) => void): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    fails(error.problem);
  }
}

/** Frees the locks and closes the connections. */
export async function releaseLocksAndDisconnect(machines: ClusterMachines, signal: AbortSignal): Promise<void> {
  await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.close, machines.close());
  machines.disconnect();
}
