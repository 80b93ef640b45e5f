import type { Problem } from '../base/error.ts';
import type { RunOutcome, StepReport } from '../report/run-report.ts';

/** The steps of a task with its own plan, such as a backup or a password change, which does not use the planner. */
export class TaskStepTracker {
  #steps: readonly StepReport[] = [];

  get all(): readonly StepReport[] {
    return this.#steps;
  }

  get hasBegun(): boolean {
    return this.#steps.some(({ started }) => started !== null);
  }

  plan(steps: readonly Pick<StepReport, 'title' | 'reason'>[]): void {
    const planned = { outcome: 'planned', started: null, ended: null } as const;
    this.#steps = steps.map(({ title, reason }) => ({
      title,
      host: null,
      service: null,
      reason,
      ...planned,
    }));
  }

  /**
   * Runs the next planned step, and records its times and outcome.
   * @param work returns its result as a clause, which replaces the step's reason; null keeps the reason
   */
  async next(work: () => Promise<string | null>): Promise<void> {
    const stepIndex = this.#steps.findIndex(({ outcome }) => outcome === 'planned');
    const updateStep = (changes: Partial<StepReport>) => {
      this.#steps = this.#steps.map((step, index) =>
        index === stepIndex ? { ...step, ...changes } : step,
      );
    };

    updateStep({ outcome: 'running', started: new Date().toISOString() });
    try {
      const reason = await work();
      updateStep({
        outcome: 'done',
        ended: new Date().toISOString(),
        ...(reason !== null && { reason }),
      });
    } catch (error) {
      updateStep({ outcome: 'failed', ended: new Date().toISOString() });
      throw error;
    }
  }

  /**
   * Returns the outcome of the run, from its problems and from whether any step began; `idle` if no step was planned.
   */
  outcome(problems: readonly Problem[], idle: RunOutcome): RunOutcome {
    if (problems.length > 0) return this.hasBegun ? 'failed' : 'refused';
    if (this.#steps.length === 0) return idle;
    return this.hasBegun ? 'changed' : 'differs';
  }
}
