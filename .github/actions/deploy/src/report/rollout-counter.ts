import { RESTART_ACTIONS, type Step, type StepAction } from '../planner/world/step.ts';
import { nodeKey } from '../planner/world/world.ts';

type CountedStep = Pick<Step, 'action' | 'host' | 'service'>;

const NODE_ACTIONS: ReadonlySet<StepAction> = new Set([...RESTART_ACTIONS, 'replace']);

/** Counts how far a rollout has come: by the nodes that it restarts, or by the machines that it reboots. */
export class RolloutCounter {
  readonly #noun: 'node' | 'machine';
  readonly #all: Set<string>;
  readonly #begun = new Set<string>();

  constructor(planned: readonly CountedStep[]) {
    this.#noun = planned.some(({ action }) => action === 'reboot') ? 'machine' : 'node';
    this.#all = new Set(this.#targetsOf(planned));
  }

  /**
   * Counts the steps of a wave that begins.
   * @returns `node 3 of 8` or `nodes 3–5 of 8`; null if the position stays, or if the rollout has only one node
   */
  begin(steps: readonly CountedStep[]): string | null {
    const first = this.#begun.size + 1;
    for (const target of this.#targetsOf(steps)) {
      this.#begun.add(target);
      // The run plans again before each wave, and may find more to do.
      this.#all.add(target);
    }

    const last = this.#begun.size;
    if (last < first || this.#all.size === 1) return null;
    const position = first === last ? `${this.#noun} ${last}` : `${this.#noun}s ${first}–${last}`;
    return `${position} of ${this.#all.size}`;
  }

  #targetsOf(steps: readonly CountedStep[]): string[] {
    return steps
      .filter(({ action }) => (this.#noun === 'machine' ? action === 'reboot' : NODE_ACTIONS.has(action)))
      .map(({ host, service }) => nodeKey(host ?? '', service ?? ''));
  }
}
