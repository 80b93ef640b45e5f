import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { readDataTableNames } from '../starrocks/backup/begin-snapshot.ts';
import type { DatabaseChoice } from '../starrocks/backup/chosen-databases.ts';
import { isProofDatabase } from '../starrocks/backup/proof-database.ts';
import type { Database } from '../starrocks/backup/snapshot-job.ts';
import { SHOW_PROC_DBS, STATISTICS_DATABASE } from '../starrocks/replicas.ts';
import type { BucketRun } from './bucket-run.ts';

/** The databases that a run copies. */
export interface BackupScope {
  readonly chosen: DatabaseChoice;
  /** The chosen databases that have tables with data. */
  readonly databases: readonly Database[];
  /** Databases that have data but were not chosen. */
  readonly others: readonly string[];
  /** Databases that cluster.yaml names but the cluster does not have. */
  readonly absent: readonly string[];
}

/** @throws DeployError E_BACKUP if a person has named a database for this run that the cluster does not have */
export async function readBackupScope({ options, connected: { sql } }: BucketRun): Promise<BackupScope> {
  const chosen = options.databases ?? options.desired.cluster.backup?.databases;
  const all = (await sql.query(SHOW_PROC_DBS))
    .map(({ DbId: id = '', DbName: name = '' }) => ({ name, id }))
    .filter(({ name }) => name !== STATISTICS_DATABASE && !isProofDatabase(name));
  const withData: Database[] = [];
  for (const database of all) if ((await readDataTableNames(sql, database)).length > 0) withData.push(database);
  const names = withData.map(({ name }) => name);
  const absent = (chosen ?? []).filter(name => !all.some(one => one.name === name));
  if (options.databases !== undefined && absent.length > 0) {
    throw new DeployError({
      code: 'E_BACKUP',
      message: `The cluster has no database ${abbreviateList(absent, 3)}.`,
      hint: names.length === 0 ? 'It has none with a table.' : `These have tables: ${abbreviateList(names, 8)}.`,
    });
  }
  const isChosen = (name: string): boolean => chosen?.includes(name) ?? true;
  return {
    chosen,
    absent,
    databases: withData.filter(({ name }) => isChosen(name)),
    others: names.filter(name => !isChosen(name)),
  };
}
