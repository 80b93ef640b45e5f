import { Transform } from 'node:stream';
import { sessionFrame } from '../faults/requests.ts';
import type { Tap } from '../sandbox/ssh-server.ts';

interface Exchange {
  readonly asked: string[];
  answered: boolean;
}

/** No run waits for these requests, because a machine does not answer them. */
const UNANSWERED = new Set(['ping', 'load', 'openRuns']);

/** Records what runs ask of machines, at their SSH servers. SQL and health checks use other channels. */
export class Exchanges {
  /** By address: the exchanges of each run, because a run connects to a machine once. */
  readonly #of = new Map<string, Exchange[][]>();

  tap(address: string): Tap {
    const runs: Exchange[][] = [];
    this.#of.set(address, runs);
    const last = () => runs.at(-1)?.at(-1);
    const ask = (name: string) => {
      const before = last();
      // A request that is sent before the previous answer costs no extra time.
      if (before?.answered === false) before.asked.push(name);
      else runs.at(-1)?.push({ asked: [name], answered: false });
    };
    const answer = () => {
      const asked = last();
      if (asked !== undefined) asked.answered = true;
    };
    return {
      connect: () => runs.push([]),
      exec: command => {
        const session = command.includes('do_activate()');
        ask(session ? 'session' : 'command');
        let arrived: Buffer = Buffer.alloc(0);
        const up = new Transform({
          transform: (chunk: Buffer, _encoding, done) => {
            arrived = session ? Buffer.concat([arrived, chunk]) : arrived;
            for (let frame = sessionFrame(arrived); frame !== null; frame = sessionFrame(arrived)) {
              arrived = arrived.subarray(frame.bytes.length);
              if (!UNANSWERED.has(frame.op)) ask(frame.name);
            }
            done(null, chunk);
          },
        });
        const down = new Transform({
          transform: (chunk: Buffer, _encoding, done) => {
            answer();
            done(null, chunk);
          },
        });
        return { up, down };
      },
      forward: () => null,
    };
  }

  /**
   * Returns the exchanges of a run with one machine in order, each with all its requests. Leaves out observations alone,
   * because those are waits.
   *
   * @param run its index; by default that of the last one
   */
  at(address: string, run = -1): string[] {
    const all = (this.#of.get(address)?.at(run) ?? []).map(({ asked }) => asked.join(' + '));
    return all.filter(asked => asked !== 'observe');
  }
}
