/** The commands that report how a declared cluster is doing. */
import { verbCommand } from '../verb-command.ts';

export const VERIFY_COMMAND = verbCommand('verify', { group: 'look' });

export const STATUS_COMMAND = verbCommand('status', {
  group: 'look',
  npmScript: [{ does: 'shows what runs on each machine, what stops if one fails, and how much is not deployed' }],
});

export const DRIFT_COMMAND = verbCommand('drift', {
  group: 'look',
  npmScript: [{ does: 'shows what differs from `cluster.yaml`, as the workflow `drift` sees it' }],
});

export const DIAGNOSE_COMMAND = verbCommand('diagnose', { group: 'look' });
