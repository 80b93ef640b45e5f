import { md5 } from './bucket.ts';
import type { StarRocks } from './starrocks/starrocks.ts';
import type { Act, Trouble } from './steps.ts';

/** Ends a killed run. Every later request gets it too, so the run cannot tidy up. */
export class Killed extends Error {}

const REQUEST_MS = 20;
/** A run needs a few hundred requests, and about ten more for each table. */
const MOST_REQUESTS = 30_000;

/** Everything that one run asks of StarRocks, of the bucket and of the machines passes here, and meets its trouble. */
export class Wire {
  readonly requests: string[] = [];
  /** The requests that change something. */
  readonly changes: string[] = [];
  isKilled = false;
  /** The query that the trouble has refused, if the run has asked it. */
  refused: string | null = null;
  readonly #starrocks: StarRocks;
  readonly #trouble: Trouble | undefined;
  readonly #perform: (act: Act) => void;
  #sinceChanges = 0;
  /** The acts that the trouble's job has left, and the number of requests after which the next one is due. */
  readonly #jobActs: Act[];
  #jobDue = 0;

  constructor(starrocks: StarRocks, trouble: Trouble | undefined, perform: (act: Act) => void) {
    this.#starrocks = starrocks;
    this.#trouble = trouble;
    this.#perform = perform;
    this.#jobActs =
      trouble?.kind === 'job'
        ? Array.from({ length: trouble.rounds }, () => trouble.acts).flat()
        : [];
  }

  /** Call it before the request takes effect. @throws Killed */
  pass(request: string, effect: 'reads' | 'changes'): void {
    const trouble = this.#trouble;
    const isNear =
      trouble !== undefined && 'at' in trouble && this.changes.length >= trouble.at.changes;
    if (isNear && this.#sinceChanges++ === trouble.at.later) {
      if (trouble.kind === 'killed') this.isKilled = true;
      else this.#perform(trouble.act);
    }
    if (trouble?.kind === 'job') this.#runJob(request, trouble.pause);
    if (this.isKilled) throw new Killed();
    if (this.requests.push(request) > MOST_REQUESTS)
      throw new Error(`The run does not end: ${request}`);
    if (effect === 'changes') this.changes.push(request);
    this.#starrocks.clock.pass(REQUEST_MS);
    this.#starrocks.work();
  }

  /**
   * No run can answer for what happens before its first look or after its last. So the job works from the run's first
   * change until all databases are copied. Its pauses are uneven, or it would keep step with the run's polls.
   */
  #runJob(request: string, pause: number): void {
    if (request.includes('/metadata.tar')) this.endJob();
    if (this.changes.length === 0 || this.requests.length < this.#jobDue) return;
    for (const act of this.#jobActs.splice(0, 1)) this.#perform(act);
    this.#jobDue =
      this.requests.length + 1 + (Number.parseInt(md5(`${this.#jobDue}`).slice(0, 4), 16) % pause);
  }

  /** Lets the trouble's job finish its round. */
  endJob(): void {
    if (this.#trouble?.kind !== 'job') return;
    const left = this.#jobActs.splice(0);
    for (const act of left.slice(0, left.length % this.#trouble.acts.length)) this.#perform(act);
  }

  /** Whether this run's trouble refuses the request. */
  refuses(request: string): boolean {
    const trouble = this.#trouble;
    if (trouble?.kind !== 'refused' || !request.toUpperCase().includes(trouble.query.toUpperCase()))
      return false;
    this.refused = trouble.query;
    return true;
  }
}
