import { setMaxListeners } from 'node:events';

/** The time limit of `withDeadline`, with the error to throw when it ends, and the signals that end the wait early. */
interface Bounds {
  readonly ms: number;
  readonly late: () => Error;
  readonly stops?: readonly (readonly [signal: AbortSignal, reason: () => Error])[];
}

/**
 * Returns the result of `work`, or rejects as soon as the time limit ends or a stop signal fires. This does not cancel
 * `work`: the caller has to close the stream that `work` waits on.
 */
export function withDeadline<T>(work: Promise<T>, { ms, late, stops = [] }: Bounds): Promise<T> {
  return new Promise((resolve, reject) => {
    const undo: (() => void)[] = [];
    const timer = setTimeout(() => settle(() => reject(late())), ms);
    const settle = (act: () => void) => {
      clearTimeout(timer);
      for (const one of undo) one();
      act();
    };
    for (const [signal, reason] of stops) {
      const stop = () => settle(() => reject(reason()));
      if (signal.aborted) {
        stop();
        continue;
      }
      // Lift the limit on listeners: all operations of a run listen to the same signal, and Node warns of a leak above
      // ten.
      setMaxListeners(0, signal);
      signal.addEventListener('abort', stop);
      undo.push(() => signal.removeEventListener('abort', stop));
    }
    work.then(
      value => settle(() => resolve(value)),
      error => settle(() => reject(error)),
    );
  });
}
