import { loseStatements, must } from '../lab/hardship.ts';
import type { BookkeepingCluster } from './bookkeeper/cluster.ts';

const TABLE = 'd0.at_risk';
const WAIT_SECONDS = 15;

/** Asks for the restart of a BE that tablets need for their majority, in each way that could hide this from the run. */
export async function* unsafeRestarts(cluster: BookkeepingCluster): AsyncGenerator<string> {
  const create = (replicas: number) =>
    cluster.sql(
      `CREATE TABLE ${TABLE} (id INT) DISTRIBUTED BY HASH (id) BUCKETS 100 PROPERTIES ("replication_num" = "${replicas}")`,
    );
  const drop = () => cluster.sql(`DROP TABLE ${TABLE} FORCE`);
  await cluster.tell(cluster.lab.hosts, { clones: 'held' });

  await create(2);
  await cluster.sql(`ALTER TABLE ${TABLE} SET ("replication_num" = "3")`);
  yield `2 of 3 replicas, 2 s for a query: ${await restart(cluster, 'query=2')}`;
  const relief = await loseStatements(cluster.frontend, ['/statistic', 'REPLICA STATUS']);
  yield `2 of 3 replicas, no answer about them: ${await restart(cluster, 'query=5').finally(relief)}`;
  yield `2 of 3 replicas, beside a loop of status: ${await besideStatus(cluster, restart(cluster))}`;
  await drop();

  await create(3);
  const { BackendId: other } = await cluster.backend(cluster.lab.host(2));
  for (const { TabletId, BackendId } of await cluster.sql(`SHOW TABLET FROM ${TABLE}`))
    if (BackendId === other)
      await cluster.sql(
        `ADMIN SET REPLICA STATUS PROPERTIES ("tablet_id" = "${TabletId}", "backend_id" = "${other}", "status" = "bad")`,
      );
  yield `replicas marked bad: ${await restart(cluster)}`;
  await drop();
  await cluster.tell(cluster.lab.hosts, { clones: 'released' });
}

/** Docker, and not the report, says whether the BE was stopped. If so, the benchmark ends with 1. */
async function restart(
  cluster: BookkeepingCluster,
  ...timeouts: readonly string[]
): Promise<string> {
  const host = cluster.lab.host(1);
  const container = () =>
    must(host, "docker inspect --format '{{.State.Running}} {{.State.StartedAt}}' starrocks-be");
  const before = await container();
  const limits = [`be_ready=${WAIT_SECONDS}`, ...timeouts].join(',');
  const { code, report, seconds } = await cluster.run(
    'restart',
    '--hosts',
    host.address,
    '--reason',
    'a benchmark',
    '--timeouts',
    limits,
  );
  const wasStopped = (await container()) !== before;
  if (wasStopped) {
    process.exitCode = 1;
    await cluster.tell([host], { clones: 'held' });
  }
  const causes = report.problems.map(
    ({ code, message, hint }) => `\n    ${code}: ${message} ${hint}`,
  );
  return `${wasStopped ? 'THE BE WAS STOPPED' : 'the BE ran on'}; ${report.outcome} after ${seconds.toFixed(0)} s, exit ${code}${causes.join('')}`;
}

async function besideStatus<T>(cluster: BookkeepingCluster, work: Promise<T>): Promise<T> {
  const over = new AbortController();
  const loop = async (): Promise<void> => {
    while (!over.signal.aborted) await cluster.run('status');
  };
  const [result] = await Promise.all([work.finally(() => over.abort()), loop()]);
  return result;
}
