/** The commands that report how a declared cluster is doing. */
import { defineClusterCommand } from '../run-in-terminal.ts';

export const VERIFY_COMMAND = defineClusterCommand('verify', { group: 'look' });

export const STATUS_COMMAND = defineClusterCommand('status', {
  group: 'look',
  npmScriptDocs: [
    {
      description:
        'shows what runs on each machine, what stops if one fails, and how much is not deployed',
    },
  ],
});

export const DRIFT_COMMAND = defineClusterCommand('drift', {
  group: 'look',
  npmScriptDocs: [
    { description: 'shows what differs from `cluster.yaml`, as the workflow `drift` sees it' },
  ],
});

export const DIAGNOSE_COMMAND = defineClusterCommand('diagnose', { group: 'look' });
