import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { Semaphore } from '../../base/async-limits.ts';
import { DeployError, makeProblem } from '../../base/error.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { checkBackupFolder, checkSnapshotFiles } from './bucket/snapshot-files.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  type BackupDamage,
  type BackupManifest,
  type MissingOrChangedFiles,
} from './decide/manifest.ts';

/** How many snapshots have their files listed in parallel. */
const PARALLEL_LISTINGS = 4;

/** The faults that a check has found in a backup. */
interface Faults {
  /** Faults in the data. `of` names the table or database that cannot be restored, as `sales.orders`. */
  readonly data: readonly { readonly of: string; readonly why: string }[];
  /** Faults in the backup's own records, such as its manifest and file lists. Each is a clause for a message. */
  readonly others: readonly string[];
}

/**
 * Finds the files of a backup that are missing from the bucket or have changed.
 * @param wanted the tables to check, by database; null for a whole database
 */
async function findFaults(
  run: BackupOrRestoreRun,
  backup: BackupManifest,
  wanted: ReadonlyMap<string, readonly string[] | null>,
): Promise<Faults> {
  const { bucket } = run.connected;
  run.doing(`checking the files of the backup ${backup.name}`);
  const gate = new Semaphore(PARALLEL_LISTINGS);
  const check = async (database: string, tables: readonly string[] | null): Promise<Faults> => {
    const { snapshot = '', files } = backup.databases[database] ?? {};
    if (files === undefined) return { data: [], others: [] };
    const { losses, unread } = await checkSnapshotFiles({ bucket, backup: backup.name, snapshot }, files, tables);
    const data = losses.map(loss => ({ of: loss.table === null ? database : `${database}.${loss.table}`, loss }));
    return {
      data: data.map(({ of, loss }) => ({ of, why: lossText(of, loss) })),
      others: unread.length === 0 ? [] : [`the list of the files of ${database} cannot be read`],
    };
  };
  const all = await Promise.all([...wanted].map(([database, tables]) => gate.run(() => check(database, tables))));
  return {
    data: all.flatMap(({ data }) => data),
    others: [...all.flatMap(({ others }) => others), ...(await checkBackupFolder(bucket, backup))],
  };
}

const lossText = (of: string, { count, first }: MissingOrChangedFiles): string =>
  count === 1 ? `in ${of}, ${first}` : `in ${of}, ${first}, and ${count - 1} more`;

function faultsText({ data, others }: Faults): string | null {
  const [first, ...rest] = [...data.map(({ why }) => why), ...others];
  if (first === undefined) return null;
  const more = [...new Set(data.slice(1).map(({ of }) => of))];
  if (more.length > 0) return `${first}; ${abbreviateList(more, 3)} ${more.length === 1 ? 'lacks' : 'lack'} files too`;
  return rest.length === 0 ? first : `${first}, beside ${plural(rest.length, 'other fault')}`;
}

/**
 * Checks that the bucket has all files of a backup, and writes or removes the object that marks the backup as damaged.
 * Newly found damage is added to the run's problems.
 * @returns the backup with its current damage
 */
export async function checkBackupFiles(run: BackupOrRestoreRun, backup: Backup): Promise<Backup> {
  const { damaged: before, ...sound } = backup;
  const { name, databases, objects } = backup;
  if (objects === undefined || before?.by === 'restore') return backup;
  const { bucket } = run.connected;
  const why = faultsText(await findFaults(run, backup, new Map(Object.keys(databases).map(one => [one, null]))));
  if (why === null) {
    if (before?.by !== 'check') return sound;
    await bucket.remove(`${name}/${BACKUP_FILE_NAMES.damaged}`);
    run.advice.push(`The backup ${name} has all its files again.`);
    return sound;
  }
  const damaged = { why, by: 'check' } as const;
  // Report no damage if the manifest is gone: another run has deleted the backup during the check.
  if ((await bucket.manifestOf(name)).manifest === null) return { ...backup, damaged };
  if (why !== before?.why || before.by !== 'check') {
    const hint = `It no longer counts, and older backups stay in its place. ${LIFECYCLE_HINT}`;
    const message = `The backup ${name} is damaged: ${why}.`;
    run.problems.push(makeProblem({ code: 'E_ROWS_LOST', step: 'check', message, hint }));
    await writeDamageMark(run, name, damaged);
  }
  return { ...backup, damaged };
}

const LIFECYCLE_HINT = 'Look for a lifecycle rule of the bucket, or for somebody else who deletes or writes there.';

/** The part of a backup that one RESTORE reads. */
interface NeededTables {
  /** The database in the backup. */
  readonly from: string;
  readonly tables: readonly { readonly from: string }[];
}

/**
 * Checks that the bucket has every file that a restore needs: StarRocks waits for ever for some missing files, and
 * silently skips others. Damage elsewhere in the backup is reported, but does not stop the restore.
 * @throws DeployError E_ROWS_LOST, with the newest other backup that has the table
 */
export async function checkBackupFilesBeforeRestore(
  run: BackupOrRestoreRun,
  backup: BackupManifest & Partial<Backup>,
  plan: readonly NeededTables[],
): Promise<void> {
  const { name, damaged } = backup;
  const tablesOf = ({ from, tables }: NeededTables): string[] | null =>
    tables.length === backup.databases[from]?.tables.length ? null : tables.map(table => table.from);
  const faults = await findFaults(run, backup, new Map(plan.map(one => [one.from, tablesOf(one)])));
  const why = faultsText(faults);
  if (why !== null && (damaged === undefined || damaged.by === 'manifest'))
    await writeDamageMark(run, name, { why, by: 'check' });
  const [lost] = faults.data;
  if (lost !== undefined) {
    throw new DeployError({
      code: 'E_ROWS_LOST',
      step: 'check',
      message: `Nothing was restored, because the backup ${name} is damaged: ${why}.`,
      hint: `${await suggestAlternativeBackup(run, backup, lost.of)} ${LIFECYCLE_HINT}`,
    });
  }
  if (why !== null) run.undone.push(`The backup ${name} is damaged: ${why}. ${LIFECYCLE_HINT}`);
  else if (damaged !== undefined) run.notes.push(`The backup ${name} is marked as damaged: ${damaged.why}.`);
}

/**
 * Returns a sentence that names the newest other backup of the same cluster that has a table or a database.
 * @param what `sales.orders` or `sales`
 */
export async function suggestAlternativeBackup(
  run: BackupOrRestoreRun,
  backup: BackupManifest,
  what: string,
): Promise<string> {
  const has = ({ databases }: Backup): boolean =>
    Object.entries(databases).some(([name, { tables }]) => name === what || tables.some(t => `${name}.${t}` === what));
  const others = (await run.backups()).filter(one => one.name !== backup.name && one.damaged === undefined && has(one));
  const other = others.find(({ cluster_id: id = backup.cluster_id }) => id === backup.cluster_id) ?? others[0];
  if (other === undefined) return `No other backup has ${what}. Tables that have all their files come back one by one.`;
  const { source } = run.options;
  const from = source === undefined ? other.name : `${source.location}/${source.cluster}/${other.name}`;
  return `The newest other backup that has ${what} is ${other.name}: add \`--from ${from}\`.`;
}

/**
 * Marks a backup as damaged for good, because a restore from it returned wrong data. The mark is stored in the bucket.
 * @param why the reason, as a clause for messages
 */
export const markBackupDamaged = (run: BackupOrRestoreRun, name: string, why: string): Promise<void> =>
  writeDamageMark(run, name, { why, by: 'restore' });

/** Writes the object that marks a backup as damaged. If the bucket refuses the write, the report gets a note. */
async function writeDamageMark(run: BackupOrRestoreRun, name: string, damage: BackupDamage): Promise<void> {
  if (run.isReadOnly || run.options.dryRun) return;
  try {
    await run.writeJson(`${name}/${BACKUP_FILE_NAMES.damaged}`, { format: 1, at: new Date().toISOString(), ...damage });
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    run.notes.push(`The bucket does not know yet that the backup ${name} is damaged. ${error.problem.message}`);
    return;
  }
  await publishBackupMetrics(run);
}
