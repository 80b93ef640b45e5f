/** How the FEs answer the statements about tables and jobs, and those that change something. */
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { siteAfterStatement } from '../words/operations.ts';
import type { Node, Site } from '../words/site.ts';
import { currentStage } from '../words/stage.ts';
import { answerStatement, FE_METRICS, type Session } from '../words/starrocks.ts';
import { currentScene, START_MS } from './scene.ts';
import type { StoredTable } from './tables.ts';
import type { Transaction, Warehouse } from './warehouse.ts';

type Row = Readonly<Record<string, string>>;

interface Asked {
  readonly site: Site;
  readonly warehouse: Warehouse;
  readonly session: Session;
}

const VERSION = 7;

const timeText = (elapsedMs: number): string =>
  new Date(START_MS + elapsedMs).toISOString().slice(0, 19).replace('T', ' ');

const versionOf = ({ hasRowsSinceMs }: StoredTable): number =>
  hasRowsSinceMs === null ? 1 : VERSION;

const isAlive = ({ nodes, heartbeats }: Site, backendId: string): boolean =>
  heartbeats[nodes.find(({ id }) => id === backendId)?.key ?? '']?.isAlive === true;

function replicaRows({ site, warehouse }: Asked, table: StoredTable): Row[] {
  const version = versionOf(table);
  return table.tablets.flatMap((ids, at) =>
    ids.map(id => {
      const isOutdated = table.outdated.has(id);
      const lags = isOutdated || warehouse.isLate(table, id);
      const isDead = !isAlive(site, id) || warehouse.draining.has(id);
      return {
        TabletId: String(100 * table.id + at),
        BackendId: id,
        Version: String(lags ? version - 1 : version),
        LastFailedVersion: String(isOutdated ? version : -1),
        CommittedVersion: String(version),
        IsBad: 'false',
        State: 'NORMAL',
        Status: isDead ? 'DEAD' : lags ? 'VERSION_ERROR' : 'OK',
      };
    }),
  );
}

function statisticRows({ warehouse: { tables } }: Asked): Row[] {
  const unhealthy = tables.flatMap(({ tablets, outdated }) =>
    tablets.filter(ids => ids.some(id => outdated.has(id))),
  );
  const counts = {
    TabletNum: String(tables.flatMap(({ tablets }) => tablets).length),
    UnhealthyTabletNum: String(unhealthy.length),
    InconsistentTabletNum: '0',
    ErrorStateTabletNum: '0',
  };
  return [
    { DbId: '1', DbName: 'shop', ...counts },
    { DbId: 'Total', DbName: '1', ...counts },
  ];
}

const transactionRow = ({ id, work, preparedMs }: Transaction): Row => ({
  TransactionId: String(id),
  Label: work.label,
  TransactionStatus: preparedMs === null ? 'PREPARE' : 'PREPARED',
  LoadJobSourceType:
    work.kind === 'routine load'
      ? 'ROUTINE_LOAD_TASK'
      : work.kind === 'stream load'
        ? 'BACKEND_STREAMING'
        : 'INSERT_STREAMING',
  PrepareTime: timeText(work.beganMs),
  PreparedTime: preparedMs === null ? 'NULL' : timeText(preparedMs),
  TimeoutMs: '14400000',
  PreparedTimeoutMs: '86400000',
});

const routineLoadRows = ({ warehouse }: Asked): Row[] =>
  warehouse.routineLoads.map(({ name, table, offset, pauseReason }, at) => ({
    ID: String(at),
    DB_NAME: 'shop',
    TABLE_NAME: table,
    NAME: name,
    STATE: pauseReason === null ? 'RUNNING' : 'PAUSED',
    REASONS_OF_STATE_CHANGED: pauseReason ?? '',
    PROGRESS: `{"0":"${offset}"}`,
  }));

const countOf = ({ tasks }: Warehouse, kind: string): number =>
  [...tasks].filter(({ work }) => work.kind === kind).length;

export const leaderMetrics = (): string =>
  `${FE_METRICS}starrocks_fe_job{job="alter", type="SCHEMA_CHANGE", state="running"} ${countOf(currentScene().warehouse, 'schema change')}\n`;

/** @throws SqlFailure if a job has dropped the table meanwhile */
function tableOf({ warehouse }: Asked, nameOrId: string | undefined): StoredTable {
  const table = warehouse.tables.find(({ id, name }) =>
    [name, String(id)].includes(nameOrId ?? ''),
  );
  if (table === undefined) throw new SqlFailure('does-not-exist', `Unknown table ${nameOrId}`);
  return table;
}

/** @throws if the model has no such BE */
function backendWhere({ nodes }: Site, isMeant: (node: Node) => boolean): Node {
  const backend = nodes.find(node => node.kind === 'be' && isMeant(node));
  if (backend === undefined) throw new Error('the statement names no BE of the site');
  return backend;
}

function change(site: Site): Row[] {
  currentStage().site = site;
  return [];
}

function changeBlacklist({ site, session, warehouse }: Asked, verb = '', id = ''): Row[] {
  const backend = backendWhere(site, node => node.id === id);
  if (verb === 'ADD') warehouse.noteBlacklisting(backend);

  const kind = verb === 'ADD' ? 'addToBlacklist' : 'removeFromBlacklist';
  const place = { host: backend.host, port: 9050 + backend.index };
  return change(siteAfterStatement(site, { kind, ...place, frontends: [session.host] }));
}

function setEverywhere(site: Site, name = '', value = ''): Row[] {
  const frontends = Object.entries(site.frontends).map(([host, memory]) => [
    host,
    { ...memory, settings: { ...memory.settings, [name]: value } },
  ]);
  return change({ ...site, frontends: Object.fromEntries(frontends) });
}

type Answer = (asked: Asked, match: RegExpExecArray) => Row[];

/** These need a leader. */
const ANSWERS: readonly (readonly [RegExp, Answer])[] = [
  [/^SHOW PROC '\/transactions'$/, () => [{ DbId: '1', DbName: 'shop' }]],
  [
    /^SHOW PROC '\/transactions\/1\/running'$/,
    ({ warehouse }) => [...warehouse.transactions].map(transactionRow),
  ],
  [
    /^SHOW BACKUP$/,
    ({ warehouse }) => [{ State: countOf(warehouse, 'backup') > 0 ? 'UPLOADING' : 'FINISHED' }],
  ],
  [
    /^SHOW BACKENDS$/,
    ({ site, session, warehouse }, [statement]) =>
      answerStatement({ ...site, tables: warehouse.tables }, session, statement).map(row => ({
        ...row,
        DataUsedCapacity: '20.000 GB',
        AvailCapacity: '880.000 GB',
        TotalCapacity: '1000.000 GB',
        SystemDecommissioned: String(warehouse.draining.has(row['BackendId'] ?? '')),
      })),
  ],
  [/^SHOW PROC '\/statistic'$/, statisticRows],
  [/^SHOW PROC '\/statistic\/1'$/, () => [{ UnhealthyTablets: '[]', ErrorStateTablets: '[]' }]],
  [
    /^SHOW PROC '\/dbs\/1'$/,
    ({ warehouse }) =>
      warehouse.tables.map(({ id, name, tablets }) => ({
        TableId: String(id),
        TableName: name,
        Type: 'OLAP',
        ReplicaCount: String(tablets.flat().length),
      })),
  ],
  [
    /^SHOW PROC '\/dbs\/1\/(\d+)\/partitions'$/,
    (asked, [, id]) => {
      const table = tableOf(asked, id);
      return [
        {
          PartitionId: '1',
          PartitionName: table.name,
          PartitionKey: '',
          ReplicationNum: String(table.replicas),
          Buckets: String(table.tablets.length),
          VisibleVersion: String(versionOf(table)),
        },
      ];
    },
  ],
  [
    /^SHOW PROC '\/dbs\/1\/(\d+)\/partitions\/1\/1(?:\/(\d+))?'$/,
    (asked, [, id, tabletId]) =>
      replicaRows(asked, tableOf(asked, id))
        .filter(row => tabletId === undefined || row['TabletId'] === tabletId)
        .map(row => ({
          ...row,
          LstFailedVersion: row['LastFailedVersion'] ?? '',
          IsErrorState: 'false',
        })),
  ],
  [
    /^ADMIN SHOW REPLICA STATUS FROM `shop`\.`(\w+)`.*?( WHERE STATUS != "OK")?$/,
    (asked, [, name, onlyOdd]) =>
      replicaRows(asked, tableOf(asked, name)).filter(
        row => onlyOdd === undefined || row['Status'] !== 'OK',
      ),
  ],
  [/information_schema\.routine_load_jobs/, routineLoadRows],
  [/^ADMIN EXECUTE .*updatePathInfo/, () => []],
  [
    /^RESUME ROUTINE LOAD FOR `shop`\.`(\w+)`$/,
    ({ warehouse }, [, name]) => {
      for (const job of warehouse.routineLoads) if (job.name === name) job.pauseReason = null;
      return [];
    },
  ],
  [
    /^(ADD|DELETE) BACKEND BLACKLIST (\d+)$/,
    (asked, [, verb, id]) => changeBlacklist(asked, verb, id),
  ],
  [
    /^ADMIN SET FRONTEND CONFIG \("(\w+)" = "(\w+)"\)$/,
    ({ site }, [, name, value]) => setEverywhere(site, name, value),
  ],
  [
    /^ALTER SYSTEM CREATE IMAGE$/,
    ({ site }) => change(siteAfterStatement(site, { kind: 'createImage', phase: 'before' })),
  ],
  [
    /^ALTER SYSTEM DECOMMISSION BACKEND "([\d.]+):9050"$/,
    ({ site, warehouse }, [, host]) => {
      warehouse.decommission(backendWhere(site, node => node.host === host).id);
      return [];
    },
  ],
  [
    /^ALTER SYSTEM DROP BACKEND "([\d.]+):9050"$/,
    ({ site }, [, host]) => {
      const backend = backendWhere(site, node => node.host === host);
      return change({ ...site, nodes: site.nodes.filter(node => node !== backend) });
    },
  ],
];

/** @throws SqlFailure as a real FE would fail */
export function answerBesideJobs(session: Session, statement: string): Row[] {
  const { site } = currentStage();
  const { warehouse } = currentScene();
  for (const [pattern, answer] of ANSWERS) {
    const match = pattern.exec(statement);
    if (match === null) continue;
    if (site.leader === null)
      throw new SqlFailure('no-leader', 'StarRocks answers: Internal error processing forward');
    return answer({ site, warehouse, session }, match);
  }
  return answerStatement({ ...site, tables: warehouse.tables }, session, statement);
}
