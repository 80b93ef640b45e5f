import { withClusterInCommands } from '#compiler/base/command-text.ts';

/** An error as it is reported to the user: what happened, where, and what to do. It carries no stack trace. */
export interface Problem {
  /** A stable error code, for example `E_HOST_KEY_CHANGED`. */
  readonly code: `E_${string}`;
  /** Address of the machine where it happened, or null. */
  readonly host: string | null;
  /** The step that failed, for example `observe` or `activate starrocks-be`. */
  readonly step: string | null;
  /** A sentence that says what happened. */
  readonly message: string;
  /** A sentence that says what to do next. */
  readonly hint: string;
  /** Lines that show the problem, for example the end of a container's log, with secrets redacted. */
  readonly detail?: readonly string[];
}

type ProblemFields = Omit<Problem, 'host' | 'step'> & Partial<Pick<Problem, 'host' | 'step'>>;

export const makeProblem = (fields: ProblemFields): Problem => ({
  host: null,
  step: null,
  ...fields,
});

/** The Action throws only this type of error on purpose. Any other error is a bug in the Action. */
export class DeployError extends Error {
  readonly problem: Problem;

  constructor(fields: ProblemFields) {
    super(fields.message);
    this.name = 'DeployError';
    this.problem = withClusterInCommands(makeProblem(fields));
  }
}

/** A step has left some of its changes unmade. It has failed, but the run goes on, and the planner reports what is left. */
export class IncompleteStepError extends Error {}

/** Returns null in place of a DeployError. @throws any other error, because that is a bug */
export const nullOnDeployError = <T>(work: Promise<T>): Promise<T | null> =>
  work.catch(error => {
    if (error instanceof DeployError) return null;
    throw error;
  });
