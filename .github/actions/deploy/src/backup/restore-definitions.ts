import { sendText, textAbout } from '../starrocks/backup/definitions/as-text.ts';
import { bringBack } from '../starrocks/backup/definitions/bring-back.ts';
import type { Definitions } from '../starrocks/backup/definitions/definitions.ts';
import { NOTHING, ofCluster, ofDatabase, ofTable } from '../starrocks/backup/definitions/part.ts';
import type { TableSettings } from '../starrocks/backup/definitions/table-settings.ts';
import { type Manifest, OBJECTS } from '../starrocks/backup/manifest.ts';
import { readPresent } from '../starrocks/backup/restore-database.ts';
import { hasDatabase, isBeside, type Part, partName, type Restoring } from '../starrocks/backup/restore-plan.ts';
import type { BucketRun } from './bucket-run.ts';

/** The definitions that a backup keeps beside its snapshots. */
export interface Kept {
  /** Empty for a backup of format 1. */
  readonly definitions: Definitions;
  /** The SQL statements of a backup of format 1; null for later formats. */
  readonly text: string | null;
}

/** Does not fail if the bucket has lost the definitions, because the data can still be restored. */
export async function readKept(run: BucketRun, { name, format }: Manifest): Promise<Kept> {
  const { bucket } = run.connected;
  const found = await bucket.find(`${name}/${format === 1 ? OBJECTS.definitions : OBJECTS.catalog}`);
  if (format === 1 && found !== null) return { definitions: NOTHING, text: found };
  try {
    return { definitions: JSON.parse(found ?? ''), text: null };
  } catch {
    const lost = {
      what: 'users, grants, views or settings',
      why: 'the bucket does not have them as they were written',
    };
    return { definitions: { ...NOTHING, untold: [lost] }, text: null };
  }
}

/** Returns the databases that had tables, and of which the backup has no snapshot. */
export const withoutData = ({ databases }: Manifest, { definitions }: Kept): string[] =>
  [...new Set(definitions.tables.map(({ database }) => database))].filter(name => !Object.hasOwn(databases, name));

/** Returns the settings of the tables of a restore, under their new names. */
export const settingsOf = ({ definitions }: Kept, { from, to, tables }: Restoring): TableSettings[] => {
  const names = new Map(tables.map(table => [table.from, table.to]));
  return definitions.tables.flatMap(one => {
    const table = one.database === from ? names.get(one.table) : undefined;
    return table === undefined ? [] : { ...one, database: to, table };
  });
};

/** The data that a run has restored. */
interface Back {
  readonly part: Part;
  readonly plans: readonly Restoring[];
  /** Databases whose data was not restored. Creating a view in one would make the next restore find its name taken. */
  readonly failed: readonly string[];
  /** An earlier run began this restore. */
  readonly isResumed: boolean;
}

/**
 * Restores the users, grants, views and settings that belong to the restored data.
 * @returns a sentence about each one that differs from the backup
 */
export async function restoreDefinitions(run: BucketRun, kept: Kept, back: Back): Promise<string[]> {
  const { sql } = run.connected;
  const { part, plans, isResumed } = back;
  if (kept.text === null) {
    const into = { sql, backends: Math.max(1, run.ableBackends), isResumed };
    return bringBack(await belonging(run, kept, back), into, what => run.doing(what));
  }
  run.notes.push(NOT_IN_FORMAT_1);
  if (plans.some(isBeside)) return [];
  run.doing('restoring users, grants and views');
  if (part.kind === 'all') return sendText(sql, kept.text);
  return textAbout(kept.text, part.database, part.kind === 'table' ? part.table : null).map(
    line =>
      `This backup has it only in ${OBJECTS.definitions}, so it did not come back with ${partName(part)}: ${line}`,
  );
}

const NOT_IN_FORMAT_1 =
  'Release 0.3.0 has made this backup. It knows no colocation, no numbers of replicas, no global variables and no properties of users.';

async function belonging(run: BucketRun, kept: Kept, { part, plans, failed }: Back): Promise<Definitions> {
  const { definitions } = kept;
  if (part.kind === 'all') return ofCluster(definitions, name => hasDatabase(part, name) && !failed.includes(name));
  // A copy next to the original gets only its table settings: no grants, and no views that read it.
  if (plans.some(isBeside)) return { ...NOTHING, tables: plans.flatMap(plan => settingsOf(kept, plan)) };
  if (part.kind === 'database') return ofDatabase(definitions, part.database);
  return ofTable(definitions, part, (await readPresent(run.connected.sql)).get(part.database) ?? []);
}
