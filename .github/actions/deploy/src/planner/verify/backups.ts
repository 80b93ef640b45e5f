import { type BackupSettings, backupOverdueSeconds } from '#compiler/contract/cluster-json.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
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
  | { readonly known: true; readonly last: ReportedBackup | null; readonly last_tested: ReportedBackup | null }
  | { readonly known: false; readonly reason: string };

/** @param all the newest first */
export function newestBackups(all: readonly ObservedBackup[], now: Date): NewestBackups {
  const reported = (one: ObservedBackup | undefined): ReportedBackup | null =>
    one === undefined
      ? null
      : {
          name: one.name,
          started: one.startedAt.toISOString(),
          age_seconds: Math.floor(Math.max(0, now.getTime() - one.startedAt.getTime()) / 1000),
        };
  return { known: true, last: reported(all[0]), last_tested: reported(all.find(one => one.passedTestRestore)) };
}

/** Describes the age of the last backup, and of the last one that passed a test restore. */
export function describeBackupAge(backups: NewestBackups): string {
  if (!backups.known) return `The age of the last backup is not known. ${backups.reason}`;
  const { last, last_tested: tested } = backups;
  if (last === null) return 'There is no complete backup of this cluster.';
  const ago = ({ age_seconds }: ReportedBackup) => `${roughDuration(age_seconds)} old`;
  return `The last backup is ${ago(last)}, ${tested === null ? 'and none has passed a test restore' : `and the last tested one ${ago(tested)}`}.`;
}

/**
 * Returns a warning if the last backup is overdue, and one if the last backup that passed a test restore is.
 * @param all the newest first
 */
export function lateBackupDeviations(
  { every, prove }: BackupSettings,
  all: readonly ObservedBackup[],
  now: Date,
): Deviation[] {
  const isLate = (one: ObservedBackup | undefined, period: string): boolean =>
    one === undefined || now.getTime() - one.startedAt.getTime() > 1000 * backupOverdueSeconds(period);
  const [last] = all;
  const proven = all.find(one => one.passedTestRestore);
  const late = (kind: Deviation['kind'], expected: string, found: string, hint: string): Deviation => ({
    kind,
    severity: 'warning',
    node: null,
    expected,
    found,
    hint,
  });
  return [
    ...(isLate(last, every)
      ? [late('no-new-backup', `a backup every ${every}`, from(last), `${quoteCommand('backup')} makes one.`)]
      : []),
    // Without a backup, no test restore can be overdue.
    ...(last !== undefined && isLate(proven, prove)
      ? [late('no-proven-backup', `a test restore every ${prove}`, from(proven), PROVE)]
      : []),
  ];
}

const PROVE = `${quoteCommand('backup --prove')} runs a test restore of the last one.`;

/** Names the last backup by its start time. Its age would make the text differ in every check. */
const from = (one: ObservedBackup | undefined): string =>
  one === undefined ? 'none' : `the last one from ${one.startedAt.toISOString().slice(0, 16).replace('T', ' ')} UTC`;

/** Returns the warning that the newest backup is incomplete. @param flaw a clause: `lacks sales` */
export const incompleteBackupWarning = (name: string, flaw: string): Deviation => ({
  kind: 'no-new-backup',
  severity: 'warning',
  node: null,
  expected: 'a complete backup',
  found: `that the newest, ${name}, ${flaw}`,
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
  hint,
});

/** Whether the deviation is about backups. The cluster itself is then as declared, but a person has to act. */
export const isBackupDeviation = ({ kind }: Deviation): boolean =>
  kind === 'no-new-backup' || kind === 'no-proven-backup';
