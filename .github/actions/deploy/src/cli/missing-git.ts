import { DeployError } from '../base/error.ts';
import { runProgram } from '../base/run-program.ts';
import { printNotice } from './output.ts';

/** A run works without git, but then reads an empty history. So it must say what it cannot check. */
export async function warnIfGitIsMissing(): Promise<void> {
  try {
    await runProgram('git', ['--version']);
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    const { message, hint } = error.problem;
    printNotice(
      `warning: ${message} So this run records no commit, does not notice a newer deploy, and removes no machine. ${hint}`,
    );
  }
}
