import { DeployError } from '../../base/error.ts';
import { prepareRun, prepareRunWithoutSql, type RunInput } from '../prepare-run.ts';
import type { RunOptions } from '../run-state.ts';

/** Prepares a run that sees more with the StarRocks password, but can do without it. */
export const prepareRunWithOptionalPassword = (input: RunInput): Promise<RunOptions> =>
  prepareRun(input, process.env, () => undefined, new AbortController().signal).catch(error => {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_PASSWORD_MISSING') throw error;
    return prepareRunWithoutSql(input, process.env);
  });
