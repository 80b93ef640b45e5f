import { hasTabletsToDrain } from '../../../planner/world/nodes/member-rows.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import {
  COLOCATE_SETTINGS,
  type DrainFacts,
  type DrainHold,
  type OpenTransaction,
} from '../../../planner/world/replicas/drain-facts.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import { type Database, listDatabases } from '../databases.ts';
import {
  databasesOf,
  readOpenTransactions,
  readTableIdsOfTransaction,
} from '../loads/open-transactions.ts';
import { listColocationGroups, readBackendIdsOfGroup } from '../replicas/colocation-groups.ts';
import { readTabletCloneError } from '../replicas/table-replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import { readFeSettingsLike } from '../settings/read-settings.ts';
import type { LeaderConnections } from './each-table.ts';
import { readRecycledTablets } from './recycled-tablets.ts';
import { readStrandedTablets } from './stranded-tablets.ts';
import { findTablet } from './table-tablets.ts';

type HoldsOfBackend = (backendId: string) => readonly DrainHold[];

/**
 * Reads whether the drains move, and what holds them. The work does not grow with the number of tablets, unless nothing
 * is copied, and a dead BE drains or nothing else explains the wait: then each table may get a statement.
 * @throws SqlFailure
 */
export async function readDrains(
  leader: LeaderConnections,
  backends: readonly BackendRow[],
): Promise<DrainFacts> {
  const { sql } = leader;
  const draining = backends.filter(hasTabletsToDrain);
  const tasks = await sql.query("SHOW PROC '/tasks'");
  const is_copying = tasks.some(
    ({ TaskType: type, TotalNum: count }) => type === 'CLONE' && Number(count) > 0,
  );

  const mayBeStranded = !is_copying && draining.some(row => !row.alive);
  const readings: HoldsOfBackend[] = [
    mayBeStranded ? await readStrandedTablets(leader, backends) : () => [],
    await readTransactionHolds(sql),
    await readColocationHolds(sql),
  ];

  const isExplained = draining.some(
    ({ id, alive }) => alive && readings.some(holdsOf => holdsOf(id).length > 0),
  );
  if (!is_copying && !isExplained) readings.push(await readRecycledTablets(leader, backends));

  const holds = draining.map(({ id }) => [id, readings.flatMap(holdsOf => holdsOf(id))] as const);
  return {
    is_copying,
    holds_by_backend_id: Object.fromEntries(holds),
    clone_error: await readTabletCloneError(sql),
  };
}

/** The words of TabletScheduler.deleteReplicaInternal. Nothing else shows which transactions a replica waits for. */
const WAITS_FOR_TRANSACTIONS = /^wait txn before (\d+) to be finished/;

/** A tablet's table costs two statements, each with a short read lock of its database. */
const MOST_TABLETS_LOOKED_UP = 20;

/** Each write holds its replicas for a moment. That is no news. */
const OLD_TRANSACTION_SECONDS = 60;

/** A tablet that waits for the transactions of its table, up to the one with `lastTransactionId`. */
interface WaitingTablet {
  readonly database: Database;
  readonly tableId: string;
  readonly lastTransactionId: number;
  readonly backendIds: readonly string[];
}

async function readWaitingTablets(sql: SqlConnection): Promise<WaitingTablet[]> {
  const waiting = (await sql.query("SHOW PROC '/cluster_balance/pending_tablets'"))
    .flatMap(({ TabletId: id = '', ErrMsg: message = '' }) => {
      const last = WAITS_FOR_TRANSACTIONS.exec(message)?.[1];
      return last === undefined ? [] : { id, lastTransactionId: Number(last) };
    })
    // On a busy cluster, those that began to wait last only wait for the writes of this moment.
    .sort((a, b) => a.lastTransactionId - b.lastTransactionId);

  const tablets: WaitingTablet[] = [];
  for (const { id, lastTransactionId } of waiting.slice(0, MOST_TABLETS_LOOKED_UP)) {
    const tablet = await findTablet(sql, id);
    if (tablet === null) continue;
    const replicas = await sql
      .query(`SHOW PROC '/dbs/${tablet.path}'`)
      .catch(emptyRowsOnNotFoundError);
    tablets.push({
      ...tablet,
      lastTransactionId,
      backendIds: replicas.map(row => row['BackendId'] ?? ''),
    });
  }
  return tablets;
}

async function readTransactionHolds(sql: SqlConnection): Promise<HoldsOfBackend> {
  const waiting = await readWaitingTablets(sql);
  const oldTransactions: {
    readonly transaction: OpenTransaction;
    readonly tableIds: readonly string[];
  }[] = [];
  for (const transaction of await readOpenTransactions(sql, databasesOf(waiting))) {
    if (transaction.age_seconds >= OLD_TRANSACTION_SECONDS)
      oldTransactions.push({
        transaction,
        tableIds: await readTableIdsOfTransaction(sql, transaction),
      });
  }

  const holdersOf = ({ database, tableId, lastTransactionId }: WaitingTablet) => {
    const older = oldTransactions.filter(
      ({ transaction }) =>
        transaction.database.id === database.id && Number(transaction.id) <= lastTransactionId,
    );
    const writers = older.filter(({ tableIds }) => tableIds.includes(tableId));
    // A transaction that still loads shows no table, so it is the cause only if no other one is.
    return writers.length > 0 ? writers : older.filter(({ tableIds }) => tableIds.length === 0);
  };

  return backendId => {
    const holders = new Set(
      waiting.filter(({ backendIds }) => backendIds.includes(backendId)).flatMap(holdersOf),
    );
    const [oldest, ...others] = oldTransactions
      .filter(old => holders.has(old))
      .map(({ transaction }) => transaction);
    return oldest === undefined
      ? []
      : [{ kind: 'transactions', transactions: [oldest, ...others] }];
  };
}

async function readColocationHolds(sql: SqlConnection): Promise<HoldsOfBackend> {
  const listed = await listColocationGroups(sql);
  if (listed.length === 0) return () => [];

  const databases = new Map((await listDatabases(sql)).map(({ id, name }) => [id, name]));
  const groups: { readonly tables: readonly string[]; readonly backendIds: ReadonlySet<string> }[] =
    [];
  for (const { databaseId, groupId, tableNames } of listed) {
    const database = databases.get(databaseId) ?? DROPPED;
    groups.push({
      tables: tableNames.map(table => qualifiedTableName({ database, table })),
      backendIds: new Set(await readBackendIdsOfGroup(sql, { databaseId, groupId })),
    });
  }

  const settings = await readFeSettingsLike(sql, 'tablet_sched%');
  // A release without the wait moves buckets at once.
  const quiet_seconds =
    settings.get(COLOCATE_SETTINGS.isOff) === 'true'
      ? null
      : Number(settings.get(COLOCATE_SETTINGS.quietSeconds) ?? 0);

  return backendId => {
    const tables = new Set(
      groups.flatMap(group => (group.backendIds.has(backendId) ? group.tables : [])),
    );
    return tables.size === 0
      ? []
      : [{ kind: 'colocated', tables: [...tables].sort(), quiet_seconds }];
  };
}

/** StarRocks' own name for a table in the recycle bin, which stays in its group. */
const DROPPED = '[deleted]';
