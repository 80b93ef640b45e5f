import { RESTART_ACTIONS, type Step, type StepAction } from '../step.ts';
import { nodeKey } from '../world.ts';
import type { RolloutPosition } from './open-runs.ts';

type CountedStep = Pick<Step, 'action' | 'host' | 'service'>;

const NODE_ACTIONS: ReadonlySet<StepAction> = new Set([...RESTART_ACTIONS, 'replace']);

/** Returns `node 3 of 8` or `nodes 3–5 of 8`. */
export const positionText = ({ noun, first, last, total }: RolloutPosition): string =>
  `${first === last ? `${noun} ${last}` : `${noun}s ${first}–${last}`} of ${total}`;

/** Counts how far a rollout has come: by the nodes that it restarts, or by the machines that it reboots. */
export class RolloutCounter {
  readonly #noun: RolloutPosition['noun'];
  readonly #all: Set<string>;
  readonly #begun = new Set<string>();
  #firstOfWave = 0;

  constructor(planned: readonly CountedStep[]) {
    this.#noun = planned.some(({ action }) => action === 'reboot') ? 'machine' : 'node';
    this.#all = new Set(this.#targetsOf(planned));
  }

  get position(): RolloutPosition {
    return {
      noun: this.#noun,
      first: this.#firstOfWave,
      last: this.#begun.size,
      total: this.#all.size,
    };
  }

  /**
   * Counts the steps of a wave that begins.
   * @returns the position as text; null if it stays, or if the rollout has only one node
   */
  begin(steps: readonly CountedStep[]): string | null {
    const first = this.#begun.size + 1;
    for (const target of this.#targetsOf(steps)) {
      this.#begun.add(target);
      // The run plans again before each wave, and may find more to do.
      this.#all.add(target);
    }
    if (this.#begun.size < first) return null;

    this.#firstOfWave = first;
    return this.#all.size === 1 ? null : positionText(this.position);
  }

  #targetsOf(steps: readonly CountedStep[]): string[] {
    return steps
      .filter(({ action }) =>
        this.#noun === 'machine' ? action === 'reboot' : NODE_ACTIONS.has(action),
      )
      .map(({ host, service }) => nodeKey(host ?? '', service ?? ''));
  }
}
