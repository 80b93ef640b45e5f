import { DeployError } from '../../base/error.ts';
import {
  canCopyTablesWithout,
  describeMissingBackupRoles,
} from '../../planner/world/by-sql/backup-roles.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';

/** @throws DeployError E_SQL_PRIVILEGE, also in a dry run, if the deploy user could not copy all tables */
export function checkRolesOfUser({ options, access, notes }: BackupOrRestoreRun): void {
  const { user } = options.desired.cluster;
  const { missingRoles } = access.cluster;
  if (user === undefined || missingRoles === undefined) return;

  const { message, hint } = describeMissingBackupRoles(user, missingRoles);
  if (!canCopyTablesWithout(missingRoles))
    throw new DeployError({ code: 'E_SQL_PRIVILEGE', message, hint });
  notes.push(`${message} ${hint}`);
}
