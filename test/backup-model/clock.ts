import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';

/** The time of one sequence. It moves only when somebody says so. */
export class Clock {
  /** Milliseconds since 1970. */
  now: number;

  constructor(start = '2027-01-04T01:00:00Z') {
    this.now = Date.parse(start);
  }

  /** Runs `work` while `Date`, `performance.now` and the sleep of node:timers/promises follow this clock. */
  async rule<T>(work: () => Promise<T>): Promise<T> {
    const real = { date: Date, sleep: timers.setTimeout };
    ruling = this;
    Object.assign(globalThis, { Date: RuledDate });
    Object.assign(performance, { now: RuledDate.now });
    Object.assign(timers, { setTimeout: async (ms = 0) => this.pass(ms) });
    syncBuiltinESMExports();
    try {
      return await work();
    } finally {
      Object.assign(globalThis, { Date: real.date });
      Reflect.deleteProperty(performance, 'now');
      Object.assign(timers, { setTimeout: real.sleep });
      syncBuiltinESMExports();
    }
  }

  pass(ms: number): void {
    this.now += ms;
  }
}

let ruling = new Clock();

class RuledDate extends Date {
  constructor(value: number | string | Date = ruling.now) {
    super(value);
  }

  static override now(): number {
    return ruling.now;
  }
}
