/** The commands that report how a declared cluster is doing. */
import { defineClusterCommand } from '../run-in-terminal.ts';

export const VERIFY_COMMAND = defineClusterCommand('verify', { group: 'look' });

export const STATUS_COMMAND = defineClusterCommand('status', {
  group: 'look',
  npmScriptDocs: [
    {
      description:
        'shows what runs, [what is wrong and why](troubleshooting.md#find-the-cause), what is not deployed, and what stops if a machine fails',
    },
  ],
});

export const DRIFT_COMMAND = defineClusterCommand('drift', {
  group: 'look',
  npmScriptDocs: [{ description: 'is `status` for [a schedule](schedules.md)' }],
});

export const DIAGNOSE_COMMAND = defineClusterCommand('diagnose', { group: 'look' });
