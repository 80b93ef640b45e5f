/** A problem of one node or machine: what was seen, the most likely cause, and what to do next. */
export interface Diagnosis {
  /** `address/service`, the address of a machine, or `cluster`. */
  readonly node: string;
  /** Never changes, for example `D_WRONG_HELPER`. */
  readonly code: `D_${string}`;
  /** The sign of the problem in the words of its source, with secrets redacted. */
  readonly seen: string;
  /** One sentence. */
  readonly cause: string;
  /** One sentence: the next thing to do. */
  readonly todo: string;
}

/** Returns the cause for people. If `seen` is a whole sentence, it comes first, and the cause says why it matters. */
export const causeText = ({ seen, cause }: Pick<Diagnosis, 'seen' | 'cause'>): string =>
  seen.endsWith('.') ? `${seen} ${cause}` : cause;
