import { type Problem, problem } from '../error.ts';

const cancelled = (when: string): Problem =>
  problem({
    code: 'E_CANCELLED',
    message: `The run was cancelled ${when}.`,
    hint: 'Run it again: the next deploy finishes any step that was interrupted.',
  });

export const cancelledBefore = (what: string): Problem => cancelled(`before ${what}`);

/** Everything that the run had begun is among its steps. */
export const cutShort = cancelled('while it waited for an answer');
