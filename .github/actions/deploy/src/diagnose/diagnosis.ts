import type { Advice } from '#compiler/base/way-out.ts';

/** A problem of one node or machine: what was seen, the most likely cause, and what to do next. */
export interface Diagnosis {
  /** `address/service`, the address of a machine, or `cluster`. */
  readonly node: string;
  /** A stable code of the cause, for example `D_WRONG_HELPER`. */
  readonly code: `D_${string}`;
  /** The name of the health check that has failed; absent for a cause of another kind. */
  readonly check?: string;
  /** The evidence, such as a quoted log line or error message, with secrets redacted. */
  readonly seen: string;
  /** The most likely cause, in one sentence. */
  readonly cause: string;
  /** The next thing to do, in one sentence. */
  readonly todo: string;
  /** `todo` as values. Absent in the records of versions before 0.6.0. */
  readonly ways_out?: Advice['ways_out'];
}

export const asTodo = ({ hint, ways_out }: Advice): Pick<Diagnosis, 'todo' | 'ways_out'> => ({
  todo: hint,
  ways_out,
});

export const adviceOfDiagnosis = ({ todo, ways_out = [] }: Diagnosis): Advice => ({
  hint: todo,
  ways_out,
});

/**
 * Returns the text that explains a diagnosis to the user: its cause, preceded by the evidence (`seen`) if that is a
 * whole sentence.
 */
export const causeText = ({ seen, cause }: Pick<Diagnosis, 'seen' | 'cause'>): string =>
  seen.endsWith('.') ? `${seen} ${cause}` : cause;

/** Whether a machine cannot reach others, although its nodes are up. That explains no other trouble of the machine. */
export const isBlockedMachine = ({ code, node }: Diagnosis): boolean =>
  code === 'D_BLOCKED' && !node.includes('/');
