import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { createUserStatements } from '#deploy/remote/starrocks/settings/deploy-user.ts';
import { DEPLOYER } from '../contract/questions.ts';
import { must } from '../lab/hardship.ts';
import { isRecording } from '../lab/real-images.ts';
import { type BookkeepingCluster, onBookkeepers } from './bookkeeper/cluster.ts';
import type { Change } from './bookkeeper/main.ts';
import { waitUntil } from './waits.ts';

const FILE = join(import.meta.dirname, '../stand-in/transcripts/4.1/replicas.txt');

const HEAD = `# One real FE over four BEs that only keep books, with repairs held. StarRocks drops a bad colocated replica even so.
# An answer is left out if it is the same as the last one shown for its statement.
# The user for deploys sent each statement too. Its answer is shown only where it differs from root's.`;

const SPREAD = 'DISTRIBUTED BY HASH (id) BUCKETS 2';
const CATALOG = [
  'CREATE DATABASE shop',
  `CREATE TABLE shop.orders (id INT, n INT) PRIMARY KEY (id) PARTITION BY RANGE (id) (PARTITION p1 VALUES LESS THAN ("10")) ${SPREAD}`,
  'ALTER TABLE shop.orders ADD TEMPORARY PARTITION next VALUES LESS THAN ("10")',
  `CREATE TABLE shop.rolled (id INT, n INT) DUPLICATE KEY (id) ${SPREAD} ROLLUP (by_n (n, id))`,
  `CREATE TABLE shop.paired (id INT) ${SPREAD} PROPERTIES ("colocate_with" = "pair")`,
  `CREATE MATERIALIZED VIEW shop.totals ${SPREAD} REFRESH DEFERRED MANUAL AS SELECT id, SUM(n) AS n FROM shop.orders GROUP BY id`,
  `CREATE TABLE shop.daily (id INT, day DATE) PARTITION BY date_trunc("day", day) ${SPREAD}`,
  'CREATE VIEW shop.plain AS SELECT id FROM shop.orders',
];

/** The statements that show the replicas of the catalog, and the ids in it. */
interface Survey {
  readonly statements: string[];
  readonly partitions: { readonly table: string; readonly id: string }[];
  readonly tablets: number[];
  /** Of each index, one tablet that has a replica on the BE that gets into trouble. */
  readonly troubled: number[];
}

/** Asks a real FE for replicas in each kind of trouble. With `--record`, it replaces the transcript. */
export const replicaStates = (): AsyncGenerator<string> => onBookkeepers(transcribe);

async function* transcribe(cluster: BookkeepingCluster): AsyncGenerator<string> {
  const user = createUserStatements({
    user: DEPLOYER.user,
    identifiedClause: `BY '${DEPLOYER.password}'`,
    isSharedData: false,
  });
  for (const statement of [...user, ...CATALOG]) await cluster.sql(statement);
  const id = (await cluster.backend(cluster.lab.host(3)))['BackendId'] ?? '';
  const survey = await surveyCatalog(cluster, id);
  const parts = [
    HEAD,
    CATALOG.join('\n'),
    `# The trouble is on BE ${id}. That of single replicas is in the tablets ${survey.troubled.join(', ')}.`,
  ];
  const shown = new Map<string, string>();
  for await (const state of states(cluster, id, survey)) {
    const first = parts.push(`## ${state}`);
    for (const statement of survey.statements) {
      const [root, limited] = [
        await answer(cluster, statement, { user: 'root' }),
        await answer(cluster, statement, DEPLOYER),
      ];
      const text = root === limited ? root : `${root}\n# as the user for deploys:\n${limited}`;
      if (shown.get(statement) !== text) parts.push(`> ${statement}\n${text}`);
      shown.set(statement, text);
    }
    if (isRecording) writeFileSync(FILE, `${parts.join('\n\n')}\n`);
    yield* isRecording ? [state] : parts.slice(first - 1);
  }
}

async function surveyCatalog(cluster: BookkeepingCluster, backendId: string): Promise<Survey> {
  const survey: Survey = { statements: [], partitions: [], tablets: [], troubled: [] };
  const proc = (path: string) => {
    survey.statements.push(`SHOW PROC '${path}'`);
    return cluster.sql(`SHOW PROC '${path}'`);
  };
  const surveyPartition = async (path: string): Promise<void> => {
    for (const { IndexId } of await proc(path)) {
      const replicas = await proc(`${path}/${IndexId}`);
      const troubled = Number(
        replicas.find(({ BackendId }) => BackendId === backendId)?.['TabletId'],
      );
      survey.tablets.push(...replicas.map(({ TabletId }) => Number(TabletId)));
      if (Number.isNaN(troubled)) continue;
      survey.troubled.push(troubled);
      survey.statements.push(`SHOW TABLET ${troubled}`);
      await proc(`${path}/${IndexId}/${troubled}`);
    }
  };
  const database = (await proc('/dbs')).find(({ DbName }) => DbName === 'shop')?.['DbId'];
  await proc('/statistic');
  await proc(`/statistic/${database}`);
  for (const { GroupId } of await proc('/colocation_group'))
    await proc(`/colocation_group/${GroupId}`);
  for (const { TableId, TableName: table = '', Type } of await proc(`/dbs/${database}`)) {
    const status = `ADMIN SHOW REPLICA STATUS FROM \`shop\`.\`${table}\``;
    survey.statements.push(
      status,
      `${status} WHERE STATUS != "OK"`,
      `SHOW TABLET FROM \`shop\`.\`${table}\``,
    );
    for (const kind of Type === 'VIEW' ? [] : ['partitions', 'temp_partitions']) {
      const path = `/dbs/${database}/${TableId}/${kind}`;
      for (const { PartitionId: id = '' } of await proc(path)) {
        survey.partitions.push({ table, id });
        await surveyPartition(`${path}/${id}`);
      }
    }
  }
  const ofPartition = 'ADMIN SHOW REPLICA STATUS FROM `shop`.`orders` PARTITION (`p1`)';
  survey.statements.push(ofPartition, `${ofPartition} WHERE STATUS != "OK"`);
  return survey;
}

/** Brings the cluster into one state after the other, and yields its name while it lasts. */
async function* states(
  cluster: BookkeepingCluster,
  id: string,
  survey: Survey,
): AsyncGenerator<string> {
  const host = cluster.lab.host(3);
  const node = `BACKEND "${host.address}:9050"`;
  const counted = (column: string) =>
    waitUntil(`${column} rises`, async () =>
      (await cluster.sql("SHOW PROC '/statistic'")).some(
        row => row['DbName'] === 'shop' && Number(row[column]) > 0,
      ),
    );
  await cluster.configure('tablet_collect_interval_seconds', 1);
  await cluster.configure('tablet_sched_max_scheduling_tablets', -1);
  await cluster.configure('tablet_sched_disable_balance', true);
  await cluster.configure('tablet_sched_disable_colocate_balance', true);
  yield* statesOfReplicas(cluster, id, survey);
  await cluster.sql(`ADMIN CHECK TABLET (${survey.troubled}) PROPERTIES ("type" = "consistency")`);
  await counted('InconsistentTabletNum');
  yield 'inconsistent: ADMIN CHECK TABLET has found another checksum; this stays so from here on';
  await cluster.sql(`ALTER SYSTEM DECOMMISSION ${node}`);
  yield 'the BE is alive, and is being decommissioned';
  await cluster.sql(`CANCEL DECOMMISSION ${node}`);
  await must(host, 'docker kill starrocks-be');
  await waitUntil('the BE is dead', async () => (await cluster.backend(host))['Alive'] === 'false');
  yield 'the BE has just died';
  await cluster.configure('tablet_sched_be_down_tolerate_time_s', 1);
  await counted('UnhealthyTabletNum');
  yield 'the BE is dead for longer than tablet_sched_be_down_tolerate_time_s';
  await cluster.sql(`ALTER SYSTEM DROP ${node} FORCE`);
  yield 'the BE is dropped';
  await cluster.tell(cluster.lab.hosts.slice(0, 3), { clones: 'held' });
  await cluster.configure('tablet_sched_slot_num_per_path', 64);
  await cluster.configure('tablet_sched_max_scheduling_tablets', 10_000);
  await waitUntil('a clone runs', async () =>
    (await cluster.sql('SHOW TABLET FROM shop.orders')).some(({ State }) => State === 'CLONE'),
  );
  yield 'repairs have begun, and their clones still run';
  await cluster.sql('DROP MATERIALIZED VIEW shop.totals');
  await cluster.sql('DROP TABLE shop.rolled');
  await cluster.sql('ALTER TABLE shop.orders DROP PARTITION p1');
  yield 'totals, rolled and the partition p1 of orders are dropped';
  await cluster.sql('DROP DATABASE shop');
  yield 'the database is dropped';
}

/** Leaves all replicas healthy, but for checksums that the FE has not compared yet. */
async function* statesOfReplicas(
  cluster: BookkeepingCluster,
  id: string,
  { partitions, tablets, troubled }: Survey,
): AsyncGenerator<string> {
  const host = cluster.lab.host(3);
  const collected = async (): Promise<void> => {
    const times = new Set<unknown>();
    // The first new report may be older than the change.
    await waitUntil(
      'the FE has collected the tablets',
      async () => times.add((await cluster.backend(host))['Status']).size > 3,
    );
  };
  const report = (change: Change) =>
    cluster.tell([host], { tablets: troubled, change }).then(collected);
  const mark = async (status: string): Promise<void> => {
    for (const tablet of troubled)
      await cluster.sql(
        `ADMIN SET REPLICA STATUS PROPERTIES ("tablet_id" = "${tablet}", "backend_id" = "${id}", "status" = "${status}")`,
      );
  };
  await collected();
  yield 'healthy';
  await mark('bad');
  yield 'bad: marked with ADMIN SET REPLICA STATUS';
  await mark('ok');
  await report({ fault: 'bad' });
  yield 'bad: reported by the BE';
  await report({ fault: null });
  await cluster.configure('tablet_sched_max_scheduling_tablets', 10_000);
  await cluster.settle();
  await cluster.configure('tablet_sched_max_scheduling_tablets', -1);
  await report({ fault: 'error-state' });
  yield 'in error state';
  for (const partition of partitions)
    await cluster.sql(
      `ADMIN SET TABLE shop.${partition.table} PARTITION (${partition.id}) VERSION TO 5`,
    );
  await cluster.tell(cluster.lab.hosts.slice(0, 3), { tablets, change: { version: 5 } });
  await cluster.tell([host], {
    tablets: tablets.filter(one => !troubled.includes(one)),
    change: { version: 5 },
  });
  await report({ fault: null, version: 3 });
  yield 'lagging: version 3 of 5';
  await report({ fault: 'inconsistent', version: 5 });
}

async function answer(
  cluster: BookkeepingCluster,
  sql: string,
  login: { readonly user: string },
): Promise<string> {
  const connection = await createConnection({
    host: cluster.frontend.address,
    port: 9030,
    ...login,
    typeCast: field => field.string() ?? 'NULL',
  });
  try {
    const [rows, fields] = await connection.query({ sql, rowsAsArray: true });
    // The row of a missing replica ends early, and mysql2 reads on into the next packet.
    const lines = (rows as unknown[][]).map(cells =>
      cells.join('\t').replace(/(?<=\tMISSING)\t.*/s, ''),
    );
    return [fields.map(({ name }) => name).join('\t'), ...lines].join('\n');
  } catch (error) {
    const { errno, sqlState, message } = error as {
      errno: number;
      sqlState: string;
      message: string;
    };
    return `ERROR ${errno} (${sqlState}): ${message}`;
  } finally {
    connection.destroy();
  }
}
