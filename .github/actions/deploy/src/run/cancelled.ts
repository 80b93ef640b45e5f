import { makeProblem, type Problem } from '../error.ts';

const cancelled = (when: string): Problem =>
  makeProblem({
    code: 'E_CANCELLED',
    message: `The run was cancelled ${when}.`,
    hint: 'Run it again: the next deploy finishes any step that was interrupted.',
  });

export const cancelledBefore = (what: string): Problem => cancelled(`before ${what}`);

/** The report still lists every step that the run had begun. */
export const CANCELLED_WHILE_WAITING = cancelled('while it waited for an answer');
