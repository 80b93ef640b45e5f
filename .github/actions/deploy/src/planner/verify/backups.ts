import { quoteCommand } from '#compiler/base/command-text.ts';
import {
  type BackupSettings,
  backupOverdueSeconds,
  type ClusterJson,
} from '#compiler/contract/cluster-json.ts';
import { describeMissingBackupRoles } from '../world/by-sql/backup-roles.ts';
import type { ClusterStatusRows } from '../world/nodes/status-rows.ts';
import type { Deviation } from './deviation.ts';
import { roughDuration } from './time-span.ts';

/** When a backup began, and whether a test restore brought a part of it back with all its rows. */
export interface ObservedBackup {
  readonly name: string;
  readonly startedAt: Date;
  readonly passedTestRestore: boolean;
}

/** A complete backup, as the JSON report has it. */
interface ReportedBackup {
  readonly name: string;
  /** ISO 8601. */
  readonly started: string;
  readonly age_seconds: number;
}

/** The newest complete backup, and the newest that has passed a test restore. Null says that the bucket has none. */
export type NewestBackups =
  | {
      readonly known: true;
      readonly last: ReportedBackup | null;
      readonly last_tested: ReportedBackup | null;
    }
  | { readonly known: false; readonly reason: string };

/** @param backups the newest first */
export function newestBackups(backups: readonly ObservedBackup[], now: Date): NewestBackups {
  const [last] = backups;
  const lastTested = backups.find(backup => backup.passedTestRestore);
  return {
    known: true,
    last: toReportedBackup(last, now),
    last_tested: toReportedBackup(lastTested, now),
  };
}

function toReportedBackup(backup: ObservedBackup | undefined, now: Date): ReportedBackup | null {
  if (backup === undefined) return null;

  const ageMs = Math.max(0, now.getTime() - backup.startedAt.getTime());
  return {
    name: backup.name,
    started: backup.startedAt.toISOString(),
    age_seconds: Math.floor(ageMs / 1000),
  };
}

/** Describes the age of the last backup, and of the last one that passed a test restore. */
export function describeBackupAge(backups: NewestBackups): string {
  if (!backups.known) return `The age of the last backup is not known. ${backups.reason}`;

  const { last, last_tested: tested } = backups;
  if (last === null) return 'There is no complete backup of this cluster.';

  const ageOf = ({ age_seconds }: ReportedBackup) => `${roughDuration(age_seconds)} old`;
  const testedClause =
    tested === null
      ? 'and none has passed a test restore'
      : `and the last tested one ${ageOf(tested)}`;
  return `The last backup is ${ageOf(last)}, ${testedClause}.`;
}

/**
 * Returns a warning if the last backup is overdue, and one if the last backup that passed a test restore is.
 * @param backups the newest first
 */
export function lateBackupDeviations(
  { every, prove }: BackupSettings,
  backups: readonly ObservedBackup[],
  now: Date,
): Deviation[] {
  const isOverdue = (backup: ObservedBackup | undefined, period: string): boolean =>
    backup === undefined ||
    now.getTime() - backup.startedAt.getTime() > 1000 * backupOverdueSeconds(period);
  const [last] = backups;
  const lastTested = backups.find(backup => backup.passedTestRestore);

  const warnings: Deviation[] = [];
  if (isOverdue(last, every))
    warnings.push({
      kind: 'no-new-backup',
      severity: 'warning',
      node: null,
      expected: `a backup every ${every}`,
      found: describeLastBackup(last),
      message:
        last === undefined
          ? `There is no usable backup yet, and cluster.yaml asks for one every ${every}.`
          : `The last usable backup is from ${startTimeText(last)}, and cluster.yaml asks for one every ${every}.`,
      hint: `${quoteCommand('backup')} makes one.`,
    });

  // Without a backup, no test restore can be overdue.
  if (last !== undefined && isOverdue(lastTested, prove))
    warnings.push({
      kind: 'no-proven-backup',
      severity: 'warning',
      node: null,
      expected: `a test restore every ${prove}`,
      found: describeLastBackup(lastTested),
      message:
        lastTested === undefined
          ? 'No backup has passed a test restore yet.'
          : `The last tested backup is from ${startTimeText(lastTested)}, and cluster.yaml asks for a test restore every ${prove}.`,
      hint: TEST_RESTORE_HINT,
    });

  return warnings;
}

const TEST_RESTORE_HINT = `${quoteCommand('backup --prove')} runs a test restore of the last one.`;

/** Names the last backup by its start time. Its age would make the text differ in every check. */
const describeLastBackup = (backup: ObservedBackup | undefined): string =>
  backup === undefined ? 'none' : `the last one from ${startTimeText(backup)}`;

const startTimeText = ({ startedAt }: ObservedBackup): string =>
  `${startedAt.toISOString().slice(0, 16).replace('T', ' ')} UTC`;

/** Returns the warning that the newest backup is incomplete. @param flaw a clause: `lacks sales` */
export const incompleteBackupWarning = (name: string, flaw: string): Deviation => ({
  kind: 'no-new-backup',
  severity: 'warning',
  node: null,
  expected: 'a complete backup',
  found: `that the newest, ${name}, ${flaw}`,
  message: `The newest backup, ${name}, ${flaw}.`,
  hint: `This backup is not counted as usable. ${quoteCommand('backup')} makes another one.`,
});

/** Returns the warning that the bucket with the backups could not be read. @param why a sentence */
export const unreadableBucketDeviation = (
  { every }: Pick<BackupSettings, 'every'>,
  why: string,
  hint: string,
): Deviation => ({
  kind: 'no-new-backup',
  severity: 'warning',
  node: null,
  expected: `a backup every ${every}`,
  found: `no answer from the bucket (${why.replace(/\.$/, '')})`,
  message: `The backups could not be read. ${why}`,
  hint,
});

/** Whether the deviation is about backups. The cluster itself is then as declared, but a person has to act. */
export const isBackupDeviation = ({ kind }: Deviation): boolean =>
  kind === 'no-new-backup' || kind === 'no-proven-backup' || kind === 'backup-roles-missing';

/** A run has only the deploy user's password once that user exists, so a person has to grant these roles. */
export function backupRoleDeviations(
  { user }: ClusterJson,
  { missing_backup_roles: missing }: ClusterStatusRows,
): Deviation[] {
  if (user === undefined || missing === undefined) return [];

  return [
    {
      kind: 'backup-roles-missing',
      severity: 'warning',
      node: null,
      expected: `${user} with the roles for backups`,
      found: `${user} without ${missing.join(', ')}`,
      ...describeMissingBackupRoles(user, missing),
    },
  ];
}
