import { setMaxListeners } from 'node:events';

/** The time limit of `withDeadline`, with the error to throw when it ends, and the signals that end the wait early. */
interface WaitBounds {
  readonly limitMs: number;
  readonly timeoutError: () => Error;
  readonly abortSignals?: readonly (readonly [signal: AbortSignal, reason: () => Error])[];
}

/**
 * Returns the result of `work`, or rejects as soon as the time limit ends or a stop signal fires. This does not cancel
 * `work`: the caller has to close the stream that `work` waits on.
 */
export function withDeadline<T>(
  work: Promise<T>,
  { limitMs, timeoutError, abortSignals = [] }: WaitBounds,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const listenerRemovers: (() => void)[] = [];
    const timer = setTimeout(() => settle(() => reject(timeoutError())), limitMs);
    const settle = (resolveOrReject: () => void) => {
      clearTimeout(timer);
      for (const removeListener of listenerRemovers) removeListener();
      resolveOrReject();
    };

    for (const [signal, reason] of abortSignals) {
      const stop = () => settle(() => reject(reason()));
      if (signal.aborted) {
        stop();
        continue;
      }

      // Lift the limit on listeners: all operations of a run listen to the same signal, and Node warns of a leak above
      // ten.
      setMaxListeners(0, signal);
      signal.addEventListener('abort', stop);
      listenerRemovers.push(() => signal.removeEventListener('abort', stop));
    }

    work.then(
      value => settle(() => resolve(value)),
      error => settle(() => reject(error)),
    );
  });
}

/** Runs no more than `width` tasks at the same time; the others start in the order in which they came. */
export class Semaphore {
  #freeSlots: number;
  readonly #waiterCallbacks: (() => void)[] = [];

  constructor(width: number) {
    this.#freeSlots = Math.max(1, width);
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#freeSlots > 0) this.#freeSlots -= 1;
    else await new Promise<void>(resolve => this.#waiterCallbacks.push(resolve));

    try {
      return await work();
    } finally {
      const wakeNextWaiter = this.#waiterCallbacks.shift();
      if (wakeNextWaiter === undefined) this.#freeSlots += 1;
      else wakeNextWaiter();
    }
  }
}
