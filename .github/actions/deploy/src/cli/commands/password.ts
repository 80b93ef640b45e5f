import { ROOT_PASSWORD_VARIABLE } from '#compiler/base/password-variables.ts';
import { SHARED_OPTIONS, timeoutsOption, withClusterOptions } from '../options.ts';
import { defineClusterCommand } from '../run-in-terminal.ts';

export const PASSWORD_COMMAND = defineClusterCommand('password', {
  group: 'byHand',
  npmScriptDocs: [
    {
      description:
        '[changes the password](passwords.md#change-the-password) of root, or of the deploy user, on the running cluster',
    },
  ],
  declareOptions: command =>
    withClusterOptions(command)
      .option(
        '--root',
        `change root's password instead of the deploy user's; ${ROOT_PASSWORD_VARIABLE} holds the old one`,
      )
      .option(
        '--new-password-env <variable>',
        'environment variable with the new password; default: that of the old one with _NEW appended',
      )
      .option(...SHARED_OPTIONS.dryRun)
      .option(...SHARED_OPTIONS.yes)
      .option(...timeoutsOption('lock=60'))
      .option(...SHARED_OPTIONS.reason)
      .option(...SHARED_OPTIONS.jsonReport),
});
