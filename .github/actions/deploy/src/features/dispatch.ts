import type { ProcessEnvironment } from '../remote/github/client.ts';
import type { RunReport } from '../report/run-report.ts';
import type { ProgressCallback } from '../run/contract.ts';
import { prepareRun, type RunInput } from '../run/prepare-run.ts';
import { executeRun } from '../run/run.ts';
import type { RunOptions } from '../run/run-state.ts';
import { backUp } from './backup/back-up.ts';
import { checkBackupStatus } from './backup/backup-status.ts';
import { testRestoreNewestBackup } from './backup/prove-backup.ts';
import { type RestoreRequest, restore } from './backup/restore.ts';
import { changePassword, type NewPassword } from './password/change-password.ts';

/** The input of a run, with the parts that only one verb reads. */
export interface VerbInput extends RunInput {
  /** `backup`: test a restore of the newest backup, and make no new one. */
  readonly prove?: boolean;
  /** `restore`: `all`, a database, or a table as `sales.orders`. */
  readonly what?: string;
  readonly task?: RestoreRequest['task'];
  /** `password`: gets the new one, for example by asking a person. Default: it is read from the environment. */
  readonly getNewPassword?: () => Promise<NewPassword>;
}

interface RunContext {
  readonly env: ProcessEnvironment;
  readonly onProgress: ProgressCallback;
  readonly signal: AbortSignal;
  readonly begins?: RunOptions['begins'];
}

/**
 * Runs a verb for the Action or for a terminal. Problems on the machines are in the report.
 * @throws DeployError for a problem that a person must fix first, before anything changes
 */
export async function runVerb(input: VerbInput, { env, onProgress, signal, begins }: RunContext): Promise<RunReport> {
  switch (input.mode) {
    case 'backup':
      return (input.prove === true ? testRestoreNewestBackup : backUp)(input, env, onProgress, signal);
    case 'restore': {
      const { what = '', from = '', task = 'data' } = input;
      return restore(input, { what, from, task }, env, onProgress, signal);
    }
    case 'password': {
      const newPassword = (await input.getNewPassword?.()) ?? { variable: null, value: null };
      return changePassword(input, newPassword, env, onProgress, signal);
    }
    default: {
      const options = await prepareRun(input, env, onProgress, signal);
      return executeRun(begins === undefined ? options : { ...options, begins }, checkBackupStatus);
    }
  }
}
