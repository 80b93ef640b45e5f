import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { Semaphore } from '../../base/async-limits.ts';
import { DeployError, makeProblem } from '../../base/error.ts';
import type { ItemResult } from '../../report/item-result.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { checkBackupFolder, checkSnapshotFiles } from './bucket/snapshot-files.ts';
import { lostDataHint } from './decide/choose-backup.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  type BackupDamage,
  type BackupManifest,
  damagedBackupText,
  type MissingOrChangedFiles,
} from './decide/manifest.ts';
import { type RestorePlan, restoredPartName } from './decide/restore-plan.ts';

/** How many snapshots have their files listed in parallel. */
const PARALLEL_LISTINGS = 4;

/** The faults that a check has found in a backup. */
interface BackupFaults {
  /** Faults in the data. `tableOrDatabase` names the table or database that cannot be restored, as `sales.orders`. */
  readonly dataFaults: readonly { readonly tableOrDatabase: string; readonly why: string }[];
  /** Faults in the backup's own records, such as its manifest and file lists. Each is a clause for a message. */
  readonly recordFaults: readonly string[];
}

/**
 * Finds the files of a backup that are missing from the bucket or have changed.
 * @param tablesByDatabase the tables to check; null for a whole database
 */
async function findFaults(
  run: BackupOrRestoreRun,
  backup: BackupManifest,
  tablesByDatabase: ReadonlyMap<string, readonly string[] | null>,
): Promise<BackupFaults> {
  const { bucket } = run.access;
  run.doing(`checking the files of the backup ${backup.name}`);

  const checkDatabase = async (
    database: string,
    tables: readonly string[] | null,
  ): Promise<BackupFaults> => {
    const { snapshot = '', files } = backup.databases[database] ?? {};
    if (files === undefined) return { dataFaults: [], recordFaults: [] };

    const { losses, unreadListParts } = await checkSnapshotFiles(
      { bucket, backupName: backup.name, snapshotName: snapshot },
      files,
      tables,
    );

    const dataFaults = losses.map(loss => {
      const tableOrDatabase = loss.table === null ? database : `${database}.${loss.table}`;
      return { tableOrDatabase, why: lossText(tableOrDatabase, loss) };
    });
    return {
      dataFaults,
      recordFaults: unreadListParts.length === 0 ? [] : [unreadListText(database)],
    };
  };

  const listings = new Semaphore(PARALLEL_LISTINGS);
  const faultsOfDatabases = await Promise.all(
    [...tablesByDatabase].map(([database, tables]) =>
      listings.run(() => checkDatabase(database, tables)),
    ),
  );
  const folderFaults = await checkBackupFolder(bucket, backup);

  return {
    dataFaults: faultsOfDatabases.flatMap(({ dataFaults }) => dataFaults),
    recordFaults: [
      ...faultsOfDatabases.flatMap(({ recordFaults }) => recordFaults),
      ...folderFaults,
    ],
  };
}

const unreadListText = (database: string): string =>
  `the list of the files of ${database} cannot be read`;

const lossText = (tableOrDatabase: string, { count, first }: MissingOrChangedFiles): string =>
  count === 1
    ? `in ${tableOrDatabase}, ${first}`
    : `in ${tableOrDatabase}, ${first}, and ${count - 1} more`;

function faultsText({ dataFaults, recordFaults }: BackupFaults): string | null {
  const [firstFault, ...otherFaults] = [...dataFaults.map(({ why }) => why), ...recordFaults];
  if (firstFault === undefined) return null;

  const otherNames = [
    ...new Set(dataFaults.slice(1).map(({ tableOrDatabase }) => tableOrDatabase)),
  ];
  if (otherNames.length > 0) {
    const verb = otherNames.length === 1 ? 'lacks' : 'lack';
    return `${firstFault}; ${abbreviateList(otherNames, 3)} ${verb} files too`;
  }

  return otherFaults.length === 0
    ? firstFault
    : `${firstFault}, beside ${plural(otherFaults.length, 'other fault')}`;
}

/**
 * Checks that the bucket has all files of a backup, and writes or removes the object that marks the backup as damaged.
 * Newly found damage is among the run's results.
 * @returns the backup with its current damage
 */
export async function checkBackupFiles(run: BackupOrRestoreRun, backup: Backup): Promise<Backup> {
  const { damaged: knownDamage, ...soundBackup } = backup;
  const { name, databases, objects } = backup;
  if (objects === undefined || knownDamage?.by === 'restore') return backup;

  const { bucket } = run.access;
  const wholeDatabases = new Map(Object.keys(databases).map(database => [database, null]));
  const why = faultsText(await findFaults(run, backup, wholeDatabases));

  if (why === null) {
    if (knownDamage?.by === 'check') {
      await bucket.remove(`${name}/${BACKUP_FILE_NAMES.damaged}`);
      run.advice.push(`The backup ${name} has all its files again.`);
    }
    return soundBackup;
  }

  const damaged = { why, by: 'check' } as const;
  // Report no damage if the manifest is gone: another run has deleted the backup during the check.
  const { manifest } = await bucket.manifestOf(name);
  if (manifest === null) return { ...backup, damaged };

  const isNewDamage = why !== knownDamage?.why || knownDamage.by !== 'check';
  if (isNewDamage) {
    const hint = `Retention keeps older backups in place of the damaged backup. ${LIFECYCLE_HINT}`;
    const problem = makeProblem({
      code: 'E_ROWS_LOST',
      step: 'check',
      message: damagedBackupText(name, why),
      hint,
    });
    run.addResults([{ item: 'backup', name, kind: 'lost', problem }]);
    await writeDamageMark(run, name, damaged);
  }
  return { ...backup, damaged };
}

const LIFECYCLE_HINT =
  'Look for a lifecycle rule of the bucket, or for somebody else who deletes or writes there.';

function findFaultsOfPlan(
  run: BackupOrRestoreRun,
  backup: Backup,
  plans: readonly RestorePlan[],
): Promise<BackupFaults> {
  const tablesToCheck = ({ sourceDatabase, tables }: RestorePlan): string[] | null => {
    const hasEveryTable = tables.length === backup.databases[sourceDatabase]?.tables.length;
    return hasEveryTable ? null : tables.map(table => table.nameInBackup);
  };
  return findFaults(
    run,
    backup,
    new Map(plans.map(plan => [plan.sourceDatabase, tablesToCheck(plan)])),
  );
}

/** For how many damaged databases a refusal names another backup. */
const MAX_HINTS = 3;

/**
 * Checks that the bucket has every file that a restore needs: StarRocks waits for ever for some missing files, and
 * silently skips others. Damage elsewhere in the backup is reported, but does not stop the restore.
 * @returns the backup with the damage that is known now
 * @throws DeployError E_ROWS_LOST, with the newest other backup that has the table or the database
 */
export async function checkBackupFilesBeforeRestore(
  run: BackupOrRestoreRun,
  backup: Backup,
  plans: readonly RestorePlan[],
): Promise<Backup> {
  const { name, damaged } = backup;
  const faults = await findFaultsOfPlan(run, backup, plans);
  const why = faultsText(faults);
  if (why === null) return backup;

  const lacksDamageMark = damaged === undefined || damaged.by === 'manifest';
  if (lacksDamageMark) await writeDamageMark(run, name, { why, by: 'check' });

  const lostPlans = plans.filter(({ sourceDatabase }) =>
    faults.dataFaults.some(
      ({ tableOrDatabase }) => tableOrDatabase.split('.')[0] === sourceDatabase,
    ),
  );
  if (lostPlans.length > 0) {
    const catalog = { backups: await run.backups(), externalSource: run.options.externalBackups };
    const hints = lostPlans
      .slice(0, MAX_HINTS)
      .map(plan => lostDataHint(catalog, backup, restoredPartName(plan)));
    const hint = [...hints, LIFECYCLE_HINT].join(' ');
    throw new DeployError({
      code: 'E_ROWS_LOST',
      step: 'check',
      message: damagedBackupText(name, why),
      hint,
    });
  }

  if (damaged !== undefined) return backup;

  const message = `${damagedBackupText(name, why)} ${LIFECYCLE_HINT}`;
  run.addResults([{ item: 'backup', name, kind: 'damaged', message }]);
  return { ...backup, damaged: { why, by: 'check' } };
}

/**
 * Checks the files of a restore again after its job. StarRocks may have skipped one that was lost since the first check.
 * @returns a clause that says why the tables may lack something; null if the bucket has all their files
 */
export async function checkBackupFilesAfterRestore(
  run: BackupOrRestoreRun,
  backup: Backup,
  plan: RestorePlan,
): Promise<string | null> {
  const { dataFaults, recordFaults } = await findFaultsOfPlan(run, backup, [plan]);
  // Without the list, nobody can tell whether a file is lost.
  const why = faultsText({
    dataFaults,
    recordFaults: recordFaults.filter(fault => fault === unreadListText(plan.sourceDatabase)),
  });

  if (why !== null && backup.damaged?.by !== 'restore')
    await writeDamageMark(run, backup.name, { why, by: 'check' });
  return dataFaults.length === 0 ? why : `the bucket has lost files during the restore (${why})`;
}

/**
 * Marks a backup as damaged for good, because a restore from it returned wrong data. The mark is stored in the bucket.
 * @param why the reason, as a clause for messages
 */
export const markBackupDamaged = (
  run: BackupOrRestoreRun,
  name: string,
  why: string,
): Promise<void> => writeDamageMark(run, name, { why, by: 'restore' });

async function writeDamageMark(
  run: BackupOrRestoreRun,
  name: string,
  damage: BackupDamage,
): Promise<void> {
  const note = `The bucket does not know yet that the backup ${name} is damaged.`;
  const isWritten = await writeMark(run, `${name}/${BACKUP_FILE_NAMES.damaged}`, damage, note);
  if (isWritten) await publishBackupMetrics(run);
}

/**
 * Records in the bucket that tables of this backup have come back whole.
 * @param values the tables whose values were compared with the original too
 */
export async function markBackupProven(
  run: BackupOrRestoreRun,
  { name }: Backup,
  results: readonly ItemResult[],
  values: readonly string[] = [],
): Promise<void> {
  const rows = Object.fromEntries(
    results.flatMap(result => ('rows' in result ? [[result.name, result.rows]] : [])),
  );
  const note = 'The bucket does not know yet that this backup has passed a test restore.';
  await writeMark(run, `${name}/${BACKUP_FILE_NAMES.proof}`, { rows, values }, note);
}

/** @returns whether the object was written. If the bucket refuses, the report gets `note` */
async function writeMark(
  run: BackupOrRestoreRun,
  objectName: string,
  content: object,
  note: string,
): Promise<boolean> {
  if (!run.writesToBucket) return false;

  return run.attempt(note, () =>
    run.access.bucket.writeJson(objectName, {
      format: 1,
      at: new Date().toISOString(),
      ...content,
    }),
  );
}
