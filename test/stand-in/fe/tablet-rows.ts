import { now, timeIn } from '../process/clock.ts';
import { countsTabletsOfIndex, showsNoOpPublish } from '../releases.ts';
import type { ClusterState } from './cluster-state.ts';
import { bucketRows, colocationRows } from './colocation.ts';
import { transactionRow } from './held-drains.ts';
import { runningTransactions } from './open-loads.ts';
import { reportedVersion } from './recovery.ts';
import {
  databasesOf,
  definedTables,
  FIRST_DATABASE,
  PARTITION,
  tableIdOf,
  tabletsOf,
} from './replicas.ts';
import type { Table } from './rows.ts';

const INDEX = 12_002;

const allTablets = (state: ClusterState) =>
  definedTables(state).flatMap((table, at) => {
    const ids = {
      database_id: FIRST_DATABASE + databasesOf(state).indexOf(table.database),
      table_id: tableIdOf(state, table, at),
    };
    return tabletsOf(state, table).map(tablet => ({
      ...tablet,
      ...table,
      ...ids,
      copies: tablet.replicas,
    }));
  });

const table = (columns: string, rows: readonly (readonly (string | number)[])[]): Table => ({
  columns: columns.split(' '),
  rows: rows.map(row => row.map(String)),
});

/** The row of SHOW TABLET with an id. */
export function tabletRow(state: ClusterState, id: number): Table {
  const found = allTablets(state).find(tablet => tablet.id === id);
  const names =
    found === undefined
      ? ['', '', '', '']
      : [found.database, found.table, found.table, found.table];
  const ids =
    found === undefined ? [-1, -1, -1, -1] : [found.database_id, found.table_id, PARTITION, INDEX];
  const command = `SHOW PROC '/dbs/${ids[0]}/${ids[1]}/partitions/${ids[2]}/${ids[3]}/${id}';`;
  return table(
    'DbName TableName PartitionName IndexName DbId TableId PartitionId IndexId IsSync DetailCmd',
    [[...names, ...ids, String(found !== undefined), command]],
  );
}

/** Folders of SHOW PROC about single tablets and running work; null for a path that is none of them. */
export function tabletFolder(
  state: ClusterState,
  path: string,
  release: string,
  zone: string,
): Table | null {
  const [, database] = /^statistic\/(\d+)$/.exec(path) ?? [];
  if (database !== undefined) {
    const ids = allTablets(state).flatMap(one =>
      one.database_id === Number(database) && one.isUnhealthy ? one.id : [],
    );
    return table('UnhealthyTablets InconsistentTablets CloningTablets ErrorStateTablets', [
      [`[${ids.join(', ')}]`, '[]', '[]', '[]'],
    ]);
  }
  const [, tableId] = /^dbs\/\d+\/(\d+)\/partitions\/\d+\/\d+$/.exec(path) ?? [];
  if (tableId !== undefined) return indexRows(state, Number(tableId));
  const [, partitioned] = /^dbs\/\d+\/(\d+)\/partitions\/\d+$/.exec(path) ?? [];
  if (partitioned !== undefined) return partitionIndexRows(state, Number(partitioned), release);
  const [, tabletId] = /^dbs\/\d+\/\d+\/partitions\/\d+\/\d+\/(\d+)$/.exec(path) ?? [];
  if (tabletId !== undefined) return tabletReplicaRows(state, Number(tabletId));
  if (path === 'colocation_group') return colocationRows(state);
  const [, groupId] = /^colocation_group\/\d+\.(\d+)$/.exec(path) ?? [];
  if (groupId !== undefined) return bucketRows(state, Number(groupId));
  if (path === 'stream_loads')
    return table(
      'Label Id DbName TableName State',
      runningTransactions(state).map(one => [
        one.label,
        one.id,
        one.database,
        one.table,
        one.is_loading ? 'BEFORE_LOAD' : 'PREPARED',
      ]),
    );
  if (path === 'transactions')
    return table(
      'DbId DbName',
      databasesOf(state).map((name, at) => [FIRST_DATABASE + at, name]),
    );
  const [, databaseId, id] = /^transactions\/(\d+)\/running(?:\/(\d+))?$/.exec(path) ?? [];
  if (databaseId !== undefined) {
    // Any other write of the stand-in is over at once.
    const name = databasesOf(state)[Number(databaseId) - FIRST_DATABASE];
    const open = runningTransactions(state).filter(one => one.database === name);
    if (id === undefined) {
      const rows = open.map(one => transactionRow(one, zone));
      return showsNoOpPublish(release)
        ? table(
            `${TRANSACTION} NoOpPublish NoOpPublishReason`,
            rows.map(row => [...row, 'false', '']),
          )
        : table(TRANSACTION, rows);
    }
    const written = open.flatMap(
      one => (one.id === Number(id) && state.databases?.[one.database]?.[one.table]) || [],
    );
    return table(
      'TableId CommittedPartitionIds',
      written.map(one => [one.id, PARTITION]),
    );
  }
  return path === 'cluster_balance/pending_tablets' ? pendingRows(state, zone) : null;
}

/** A copy of a tablet is over at once, so only replicas wait that have to leave a BE after a transaction. */
function pendingRows(state: ClusterState, zone: string): Table {
  const leaving = state.backends.flatMap(be => (be.decommissioned ? be.id : []));
  const time = timeIn(zone, now());
  const rows = (state.prepared ?? []).flatMap(transaction =>
    allTablets(state)
      .filter(one => one.database === transaction.database && one.table === transaction.table)
      .filter(({ copies }) => copies.some(({ be }) => leaving.includes(be)))
      .map(({ id, version }) => [
        ...[
          id,
          'REPAIR',
          'HDD',
          'REDUNDANT',
          'PENDING',
          'NORMAL',
          'NORMAL',
          -1,
          -1,
          -1,
          -1,
          0,
          time,
          time,
          time,
        ],
        ...[
          'NULL',
          'NULL',
          1,
          0,
          time,
          version,
          0,
          version,
          0,
          `wait txn before ${transaction.id + 1} to be finished`,
        ],
      ]),
  );
  return table(SCHEDULED, rows);
}

const TRANSACTION =
  'TransactionId Label Coordinator TransactionStatus LoadJobSourceType PrepareTime PreparedTime CommitTime PublishTime FinishTime Reason ErrorReplicasCount ListenerId TimeoutMs PreparedTimeoutMs ErrMsg';

const SCHEDULED =
  'TabletId Type Medium Status State OrigPrio DynmPrio SrcBe SrcPath DestBe DestPath Timeout Create LstSched LstVisit Finished Rate FailedSched FailedRunning LstAdjPrio VisibleVer VisibleVerHash CmtVer CmtVerHash ErrMsg';

/** IndicesProcDir.java */
function partitionIndexRows(state: ClusterState, tableId: number, release: string): Table {
  const hasCount = countsTabletsOfIndex(release);
  return table(
    `IndexId IndexName State LastConsistencyCheckTime TabletBalanceStat${hasCount ? ' Tablets' : ''}`,
    definedTables(state)
      .filter((one, at) => tableIdOf(state, one, at) === tableId)
      .map(one => [
        ...[INDEX, one.table, 'NORMAL', 'NULL', '{"balanced":true}'],
        ...(hasCount ? [tabletsOf(state, one).length] : []),
      ]),
  );
}

/** ReplicasProcNode.java */
const tabletReplicaRows = (state: ClusterState, tabletId: number): Table =>
  table(
    'ReplicaId BackendId Version VersionHash LstSuccessVersion LstSuccessVersionHash LstFailedVersion LstFailedVersionHash LstFailedTime SchemaHash DataSize RowCount State IsBad IsSetBadForce VersionCount PathHash MetaUrl CompactionStatus IsErrorState',
    allTablets(state)
      .filter(({ id }) => id === tabletId)
      .flatMap(({ id, version, copies }) =>
        copies.map(({ be, behind }) => [
          ...[
            id + be,
            be,
            version - behind,
            0,
            version - behind,
            0,
            behind > 0 ? version : -1,
            0,
            'NULL',
            0,
            0,
            0,
          ],
          ...['NORMAL', 'false', 'false', 1, -1, 'N/A', 'N/A', 'false'],
        ]),
      ),
  );

/** LocalTabletsProcDir.java */
const indexRows = (state: ClusterState, tableId: number): Table =>
  table(
    'TabletId ReplicaId BackendId SchemaHash Version VersionHash LstSuccessVersion LstSuccessVersionHash LstFailedVersion LstFailedVersionHash LstFailedTime DataSize RowCount State LstConsistencyCheckTime CheckVersion CheckVersionHash VersionCount PathHash MetaUrl CompactionStatus DiskRootPath IsConsistent Checksum',
    allTablets(state)
      .filter(({ table_id }) => table_id === tableId)
      .flatMap(({ id, version, copies }) =>
        copies.map(({ be, behind }) => [
          id,
          id + be,
          be,
          0,
          Math.max(version - behind, reportedVersion(state, be, id)),
          0,
          version - behind,
          0,
          behind > 0 ? version : -1,
          0,
          'NULL',
          '0B',
          0,
          'NORMAL',
          'NULL',
          -1,
          0,
          1,
          -1,
          'N/A',
          'N/A',
          'N/A',
          'true',
          -1,
        ]),
      ),
  );
