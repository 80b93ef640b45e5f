import { DeployError, makeProblem, type Problem } from '../base/error.ts';
import type { ClusterMachines } from './machines/cluster-machines.ts';

/**
 * Limits how long a cancelled run continues. A runner kills the run about ten seconds after cancelling it, and by then
 * the run must have reported where it stopped. Each signal has one instance, so all parts count from the same moment.
 */
export class GracePeriod {
  static readonly #periodsBySignal = new WeakMap<AbortSignal, GracePeriod>();
  readonly #timersToStart = new Set<() => void>();
  #cancelledAtMs: number | null = null;

  private constructor(signal: AbortSignal) {
    const begin = () => {
      this.#cancelledAtMs = performance.now();
      for (const startTimer of this.#timersToStart) startTimer();
      this.#timersToStart.clear();
    };

    if (signal.aborted) begin();
    else signal.addEventListener('abort', begin, { once: true });
  }

  static of(signal: AbortSignal): GracePeriod {
    const period = GracePeriod.#periodsBySignal.get(signal) ?? new GracePeriod(signal);
    GracePeriod.#periodsBySignal.set(signal, period);
    return period;
  }

  /**
   * Returns the result of `work`, or null if it is still running `ms` after the cancellation. `work` itself goes on.
   */
  within<T>(ms: number, work: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      let timer: NodeJS.Timeout | undefined;
      const startTimer = () => {
        const remainingMs = (this.#cancelledAtMs ?? 0) + ms - performance.now();
        timer = setTimeout(() => resolve(null), Math.max(0, remainingMs));
      };
      if (this.#cancelledAtMs === null) this.#timersToStart.add(startTimer);
      else startTimer();

      const cancelTimer = () => {
        clearTimeout(timer);
        this.#timersToStart.delete(startTimer);
      };
      work.finally(cancelTimer).then(resolve, reject);
    });
  }
}

/** How many milliseconds after a cancellation each part of a run must end. Each leaves time for the later parts. */
export const CANCELLATION_DEADLINES_MS = {
  /** The deadline for an operation on a machine, or a SQL statement, that is already running. */
  operation: 3000,
  /** The deadline for a last read of SHOW FRONTENDS and SHOW BACKENDS. */
  observe: 4000,
  /** The deadline for the whole run, except for writing its audit record. */
  run: 4500,
  record: 5500,
  /** The deadline for releasing the locks and closing the connections. */
  close: 6000,
} as const;

const cancelled = (when: string): Problem =>
  makeProblem({
    code: 'E_CANCELLED',
    message: `The run was cancelled ${when}.`,
    hint: 'Run it again: the next deploy finishes any step that was interrupted.',
  });

export const runCancelledProblem = (nextStep: string): Problem => cancelled(`before ${nextStep}`);

/** The problem of a run that was cancelled while it waited for an answer. Its report still lists every begun step. */
export const CANCELLED_DURING_WAIT_PROBLEM = cancelled('while it waited for an answer');

/**
 * Waits for the main work of a run. If the work fails, passes its problem to `onProblem`. If the work still runs some
 * seconds after a cancellation, passes `cutShortProblem` to `onProblem`. Throws only for bugs in this program.
 */
export async function awaitWithCancellationDeadline(
  signal: AbortSignal,
  work: Promise<void>,
  cutShortProblem: Problem,
  onProblem: (problem: Problem) => void,
): Promise<void> {
  const hasEnded = await GracePeriod.of(signal).within(
    CANCELLATION_DEADLINES_MS.run,
    catchDeployError(work, onProblem).then(() => true),
  );
  if (hasEnded === null) onProblem(cutShortProblem);
}

export async function catchDeployError(
  work: Promise<void>,
  onProblem: (problem: Problem) => void,
): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    onProblem(error.problem);
  }
}

/** Frees the locks and closes the connections. */
export async function releaseLocksAndDisconnect(
  machines: ClusterMachines,
  signal: AbortSignal,
): Promise<void> {
  await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.close, machines.close());
  machines.disconnect();
}
