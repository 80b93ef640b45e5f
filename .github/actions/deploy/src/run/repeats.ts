import type { Problem } from '../error.ts';
import type { PlannerDecision } from '../world/step.ts';

type Wave = Extract<PlannerDecision, { kind: 'wave' }>;

/** If the same steps come back this often, something undoes them, or they have no effect although they succeed. */
const MAX_REPEATS = 5;

/**
 * Whether the decision only switches tablet repair on or off. Under writes, tablets may fall behind repeatedly while a
 * run waits for them, so these steps count as part of that wait and fall under its timeout.
 */
export const onlyTogglesRepair = (decision: PlannerDecision): boolean =>
  decision.kind === 'wave' && decision.steps.every(({ action }) => action === 'hold');

/** Detects a run that loops. A step may legitimately recur after each node, so only repeats without progress count. */
export class RepeatDetector {
  readonly #begun = new Set<string>();
  /** How often each wave has begun since the last one that was new. */
  readonly #counts = new Map<string, { readonly wave: Wave; readonly times: number }>();

  /** Counts a wave that is about to begin. Returns why it must not; null if it may. */
  begin(wave: Wave): Problem | null {
    const key = JSON.stringify(wave.steps);
    if (!this.#begun.has(key)) this.#counts.clear();
    this.#begun.add(key);
    const times = (this.#counts.get(key)?.times ?? 0) + 1;
    this.#counts.set(key, { wave, times });
    return times > MAX_REPEATS ? withoutEffect(wave.title) : null;
  }

  /** Call when the run starts waiting: the repair switches have taken effect, so their repeats no longer count. */
  waited(): void {
    for (const [key, { wave }] of this.#counts) if (onlyTogglesRepair(wave)) this.#counts.delete(key);
  }
}

const withoutEffect = (title: string): Problem => ({
  code: 'E_NO_EFFECT',
  host: null,
  step: title,
  message: `Tried ${MAX_REPEATS} times without lasting effect: ${title}.`,
  hint: 'Read the logs (`npm run repair -- logs`), and check whether somebody else changes this cluster at the same time. Then deploy again.',
});
