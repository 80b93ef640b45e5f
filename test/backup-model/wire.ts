import type { StarRocks } from './starrocks/starrocks.ts';
import type { Act, Trouble } from './steps.ts';

/** Ends a killed run. Every later request gets it too, so the run cannot tidy up. */
export class Killed extends Error {}

const REQUEST_MS = 20;
/** A run needs a few hundred requests. */
const MOST_REQUESTS = 10_000;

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

  constructor(starrocks: StarRocks, trouble: Trouble | undefined, perform: (act: Act) => void) {
    this.#starrocks = starrocks;
    this.#trouble = trouble;
    this.#perform = perform;
  }

  /** Call it before the request takes effect. @throws Killed */
  pass(request: string, effect: 'reads' | 'changes'): void {
    const trouble = this.#trouble;
    const isNear = trouble !== undefined && 'at' in trouble && this.changes.length >= trouble.at.changes;
    if (isNear && this.#sinceChanges++ === trouble.at.later) {
      if (trouble.kind === 'killed') this.isKilled = true;
      else this.#perform(trouble.act);
    }
    if (this.isKilled) throw new Killed();
    if (this.requests.push(request) > MOST_REQUESTS) throw new Error(`The run does not end: ${request}`);
    if (effect === 'changes') this.changes.push(request);
    this.#starrocks.clock.pass(REQUEST_MS);
    this.#starrocks.work();
  }

  /** Whether this run's trouble refuses the request. */
  refuses(request: string): boolean {
    const trouble = this.#trouble;
    if (trouble?.kind !== 'refused' || !request.toUpperCase().includes(trouble.query.toUpperCase())) return false;
    this.refused = trouble.query;
    return true;
  }
}
