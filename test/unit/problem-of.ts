import { DeployError, type Problem } from '#deploy/base/error.ts';

/** Returns the problem with which the work fails. @throws any other error, or one if it succeeds */
export async function problemOf(work: Promise<unknown>): Promise<Problem> {
  const error = await work.then(
    () => new Error('it succeeded'),
    (one: unknown) => one,
  );
  if (error instanceof DeployError) return error.problem;
  throw error;
}
