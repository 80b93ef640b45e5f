import { withClusterInCommands } from '#compiler/base/command-text.ts';
import type { ProcessEnvironment } from '../remote/github/client.ts';
import type { RunReport } from '../report/run-report.ts';
import type { ProgressCallback } from '../run/converge-types.ts';
import { withAssessmentAfterTask } from '../run/health/assess-now.ts';
import { prepareRun, type RunInput } from '../run/prepare-run.ts';
import { executeRun } from '../run/run.ts';
import type { RunOptions } from '../run/run-state.ts';
import { runBackup } from './backup/back-up.ts';
import { checkBackupStatus } from './backup/backup-status.ts';
import { type RestoreRequest, runRestore } from './backup/restore.ts';
import { runTestRestore } from './backup/test-restore.ts';
import { changePassword, type NewPassword } from './password/change-password.ts';

/** The input of any command that runs against a cluster, including options that only one command reads. */
export interface ClusterCommandInput extends RunInput {
  /** Only for the `backup` command: test-restore the newest backup instead of making a new one. */
  readonly prove?: boolean;
  readonly task?: RestoreRequest['task'];
  /**
   * Only for the `password` command: gets the new password, for example by prompting the user. If absent, the new
   * password is read from the environment.
   */
  readonly getNewPassword?: () => Promise<NewPassword>;
}

interface RunContext {
  readonly env: ProcessEnvironment;
  readonly onProgress: ProgressCallback;
  readonly signal: AbortSignal;
  readonly saveProvisionalReport?: RunOptions['saveProvisionalReport'];
}

/**
 * Runs a command such as `deploy` or `backup`, for the GitHub Action or for the CLI. Failures on the machines are
 * returned in the report.
 * @throws DeployError for a problem that a person must fix first, before anything changes
 */
export const dispatchClusterCommand = async (
  input: ClusterCommandInput,
  context: RunContext,
): Promise<RunReport> => withClusterInCommands(await runClusterCommand(input, context));

async function runClusterCommand(
  input: ClusterCommandInput,
  { env, onProgress, signal, saveProvisionalReport }: RunContext,
): Promise<RunReport> {
  switch (input.mode) {
    case 'backup':
    case 'restore': {
      const { mode, what = '', restoreSource = '', task = 'data' } = input;
      const options = await prepareRun(input, env, onProgress, signal);
      if (mode === 'backup')
        return withAssessmentAfterTask(
          await (input.prove === true ? runTestRestore : runBackup)(options),
          options,
        );

      const report = await runRestore(options, {
        scopeText: what,
        backupName: restoreSource,
        task,
      });
      // The metadata is restored into a cluster whose FEs are stopped for that purpose.
      return task === 'metadata' ? report : withAssessmentAfterTask(report, options);
    }
    case 'password': {
      const newPassword = (await input.getNewPassword?.()) ?? { envName: null, value: null };
      return changePassword(input, newPassword, { env, onProgress, signal });
    }
    default: {
      const options = await prepareRun(input, env, onProgress, signal);
      return executeRun(
        saveProvisionalReport === undefined ? options : { ...options, saveProvisionalReport },
        checkBackupStatus,
      );
    }
  }
}
