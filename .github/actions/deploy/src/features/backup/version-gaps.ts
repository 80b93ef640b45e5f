/*
 * A snapshot holds a partition's rows at the visible version, but also its counter for the next version. If a load was
 * committed and not yet visible at that moment, the restored partition has a gap: StarRocks waits for ever for the version
 * of that load, and publishes no later one. RestoreJob.java resets the counter only where it overwrites a partition.
 */
import { SqlFailure } from '../../remote/starrocks/session/sql-failure.ts';
import { isSqlRefusal, sqlRefusalReason } from '../../remote/starrocks/session/sql-refusal.ts';
import { setVersionStatement } from '../../remote/starrocks/tablets/metadata-gap.ts';
import type { ItemResult } from '../../report/item-result.ts';
import { openResult } from './decide/item-results.ts';
import type { RestorePlan } from './decide/restore-plan.ts';
import { type BackupSql, resultOrSqlFailure } from './starrocks/backup-sql.ts';
import { type BackupOrRestoreJobContext, waitForNextPoll } from './starrocks/copy-database.ts';
import { readUnpublishedPartitions, type UnpublishedPartition } from './starrocks/partitions.ts';
import { isDownloading, RESTORE_INTERRUPTED_PROBLEM } from './starrocks/restore-job.ts';

/** After this many polls, half a minute, a load that is still not visible counts as a gap. */
const PUBLISH_POLLS = 10;

const closingStatement = (partition: UnpublishedPartition): string =>
  setVersionStatement(partition, partition.version);

interface RestoredTables {
  readonly targetDatabase: string;
  readonly tables: readonly { readonly restoredName: string }[];
}

type PollingContext = Pick<BackupOrRestoreJobContext, 'sql' | 'polling' | 'signal'>;

async function readUnpublished(
  sql: BackupSql,
  plan: RestoredTables,
): Promise<UnpublishedPartition[]> {
  const restoredNames = new Set(plan.tables.map(({ restoredName }) => restoredName));
  const partitions = await readUnpublishedPartitions(sql, plan.targetDatabase);
  return partitions.filter(({ table }) => restoredNames.has(table));
}

/**
 * Closes gaps only while the job's tables refuse loads. Later, a client's load looks like a gap, and the statement would
 * discard that load.
 */
async function closeGaps(sql: BackupSql, plan: RestorePlan): Promise<void> {
  for (const partition of await readUnpublished(sql, plan))
    if (await isDownloading(sql, plan)) await sql.once(closingStatement(partition));
}

/** Returns the work for each poll of a downloading job. It tries again only after a transient failure. */
export function versionGapCloser(sql: BackupSql, plan: RestorePlan): () => Promise<void> {
  let isOver = false;
  return async () => {
    if (isOver) return;

    const failure = await resultOrSqlFailure(closeGaps(sql, plan));
    isOver = failure === undefined || isSqlRefusal(failure);
  };
}

/** Returns the partitions that stay at one version although a load is committed. */
async function readLastingGaps(
  plan: RestoredTables,
  { sql, polling, signal }: PollingContext,
): Promise<UnpublishedPartition[]> {
  let gaps = await readUnpublished(sql, plan);
  for (let poll = 0; poll < PUBLISH_POLLS && gaps.length > 0; poll++) {
    await waitForNextPoll(polling, signal, RESTORE_INTERRUPTED_PROBLEM);

    const unpublished = await readUnpublished(sql, plan);
    const versionsById = new Map(unpublished.map(({ id, version }) => [id, version]));
    gaps = gaps.filter(({ id, version }) => versionsById.get(id) === version);
  }
  return gaps;
}

/** Returns a result for each table of a finished job that still has a gap, as after an interrupted run. */
export async function resultsOfVersionGaps(
  plan: RestoredTables,
  context: PollingContext,
): Promise<ItemResult[]> {
  const database = plan.targetDatabase;
  const gaps = await resultOrSqlFailure(readLastingGaps(plan, context));
  if (gaps instanceof SqlFailure) {
    const message = `The run could not check that the restored tables of ${database} take loads: ${sqlRefusalReason(gaps)}.`;
    return [openResult('not-compared', `the loads into ${database}`, message)];
  }

  const gapsByTable = Map.groupBy(gaps, ({ table }) => `${database}.${table}`);
  return [...gapsByTable].map(([table, partitions]) => ({
    ...openResult(
      'differs',
      `the loads into ${table}`,
      `Loads into ${table} hang behind a load that StarRocks does not publish. A backup can catch such a load halfway. If no client has tried to write into the table since the restore, run the SQL below. Otherwise rename the table, and restore it again.`,
    ),
    statements: partitions.map(partition => `${closingStatement(partition)};`),
  }));
}
