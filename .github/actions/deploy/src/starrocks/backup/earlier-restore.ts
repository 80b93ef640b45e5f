import type { ClusterSql } from './cluster-sql.ts';
import { readPartitions } from './partitions.ts';
import { lastRestoreJob } from './restore-job.ts';
import { type ExistingTables, type RestorePlan, type RestoreScope, withRestoredSuffix } from './restore-plan.ts';
import type { RowCounts } from './row-counts.ts';

interface RestoreSituation {
  readonly sql: ClusterSql;
  readonly part: RestoreScope;
  readonly present: ExistingTables;
  /** The row counts that the backup recorded for this database. */
  readonly counts: RowCounts;
  /** Another cluster has made the backup, so its ids mean nothing here. */
  readonly isForeign: boolean;
}

/**
 * Looks for a RESTORE that an earlier run sent. That run may have been killed before it checked the tables and restored
 * their grants.
 * @param plan the plan with the original names
 * @returns the plan with the names that the earlier run used; null if this run must start the restore
 */
export async function findEarlierRestore(plan: RestorePlan, seen: RestoreSituation): Promise<RestorePlan | null> {
  for (const one of seen.part.kind === 'all' ? [plan] : [withRestoredSuffix(plan), plan])
    if (await isBegun(one, seen)) return one;
  return null;
}

async function isBegun(
  plan: RestorePlan,
  { sql, part, present, counts, isForeign }: RestoreSituation,
): Promise<boolean> {
  const there = present.get(plan.to);
  if (there === undefined) return false;
  const { Label: label, State: state } = (await lastRestoreJob(sql, plan.to)) ?? {};
  if (label !== plan.snapshot || state === 'CANCELLED') return false;
  // In its first seconds, a job has made no table yet.
  if (state === 'PENDING' && there.length === 0) return part.kind !== 'table';
  if (!plan.tables.every(({ to }) => there.includes(to))) return false;
  const partitions = await readPartitions(sql, plan.to);
  const compared = plan.tables.flatMap(({ from, to }) =>
    Object.entries(counts[from] ?? {}).map(([name, [version, , ids]]) => {
      // An unpartitioned table has one partition, named after the table.
      const now = partitions.get(to)?.get(name) ?? (name === from ? partitions.get(to)?.get(to) : undefined);
      return { isOriginal: !isForeign && now !== undefined && now.ids === ids, isUntouched: now?.version === version };
    }),
  );
  // That job may have restored another table of the snapshot, or a copy. A restored partition has a new id.
  if (compared.some(({ isOriginal }) => isOriginal)) return false;
  if (part.kind === 'all' || state !== 'FINISHED') return isForeign || compared.length > 0;
  // A write since that restore may be the very mistake that the user wants to undo, so restore again.
  return compared.length > 0 && compared.every(({ isUntouched }) => isUntouched);
}
