import { coversDatabases, type DatabaseChoice } from './chosen-databases.ts';
import { type Backup, backupFlaw, goodBackups } from './manifest.ts';

/** The state of a cluster's backups, which `status` and the alerts report. */
export interface BackupHealth {
  /** The complete and undamaged backups, the newest first. */
  readonly good: readonly Backup[];
  /** The newest backup, if it is damaged or incomplete. */
  readonly flawed: { readonly backup: Backup; readonly flaw: string } | null;
}

/**
 * @param all the newest first
 * @param wanted the databases that cluster.yaml chooses; a backup of fewer databases is ignored
 */
export function backupHealth(all: readonly Backup[], wanted: DatabaseChoice): BackupHealth {
  const own = all.filter(one => one.foreign !== true && coversDatabases(one.chosen, wanted));
  const [backup] = own;
  const flaw = backup === undefined ? null : backupFlaw(backup);
  return { good: goodBackups(own), flawed: backup === undefined || flaw === null ? null : { backup, flaw } };
}
