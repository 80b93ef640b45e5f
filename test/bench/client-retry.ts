import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { MANUAL_FOLDER } from '#deploy/features/install/manual.ts';
import { codeOf } from '../check/examples.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { query } from '../faults/ask.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies } from '../lab/tool-images.ts';
import { until } from './waits.ts';

/** What RetryingClient.java prints at its end. */
interface ClientCounts {
  readonly orders: number;
  readonly calls: number;
  readonly attempts: number;
  readonly errors: number;
  readonly longestMs: number;
}

/**
 * Runs the pool and the retry of the manual's page for clients behind HAProxy, while the leader restarts and the next one
 * is killed. Needs Java 17, and HikariCP, SLF4J and Connector/J in CLASSPATH. The stand-in knows no labels.
 */
export async function* clientRetry(): AsyncGenerator<string> {
  if (!isReal || !process.env['CLASSPATH'])
    return yield 'not measured: it needs real StarRocks, and CLASSPATH';
  const version = storyRelease();
  const lab = await startLab({ hosts: 3, docker: true });
  const project = new Project(lab.privateKey);
  try {
    await Promise.all([importStarRocks(lab, version), importProxies(lab)]);
    const more = { default_replication_num: 1, clients: { hosts: [lab.host(0).address] } };
    project.compile(
      clusterYaml(lab, { version, more, host: (_host, at) => (at === 0 ? {} : { be: 'none' }) }),
    );
    project.commit('three FEs and one BE');
    await mustChange(project.run('deploy'));
    yield `StarRocks ${version}`;
    yield* underFailovers(lab, project);
  } finally {
    project.remove();
    await lab.stop();
  }
}

async function mustChange(run: ReturnType<Project['run']>): Promise<void> {
  const { outcome, problems } = await run;
  if (outcome !== 'changed') throw new Error(`${outcome}: ${JSON.stringify(problems)}`);
}

async function* underFailovers(lab: Lab, project: Project): AsyncGenerator<string> {
  const { address } = lab.host(0);
  let asked = address;
  const sql = (statement: string) => query(asked, statement, { limitMs: 60_000 });
  const rowCount = () =>
    sql('SELECT id FROM sales.orders').then(
      ({ length }) => length,
      () => Number.NaN,
    );
  const leader = async () => {
    const row = (await sql('SHOW FRONTENDS')).find(({ Role }) => Role === 'LEADER');
    return lab.host(lab.hosts.findIndex(host => host.address === row?.['IP']));
  };
  const tenMoreRows = async () => {
    let before = Number.NaN;
    const hasGrown = await until(async () => {
      const rows = await rowCount();
      if (Number.isNaN(before)) before = rows;
      return rows >= before + 10;
    });
    if (!hasGrown) throw new Error('The client writes no rows.');
  };
  await sql('CREATE DATABASE sales');
  await sql(
    'CREATE TABLE sales.orders (id BIGINT) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "1")',
  );
  const client = spawn('java', ['-Xmx128m', writeClient(project.folder), address], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const said = text(client.stdout);
  try {
    await tenMoreRows();
    await mustChange(
      project.run('restart', {
        hosts: [(await leader()).address],
        service: 'starrocks-fe',
        reason: 'a benchmark',
      }),
    );
    yield 'restarted the leader';
    await tenMoreRows();
    const killed = await leader();
    if (killed.address === asked) asked = lab.host(1).address;
    await must(killed, 'docker kill starrocks-fe');
    yield 'killed the next leader';
    await tenMoreRows();
  } finally {
    client.stdin.end();
  }
  const { orders, calls, attempts, errors, longestMs }: ClientCounts = JSON.parse(await said);
  const ids = (await sql('SELECT id FROM sales.orders')).map(row => row['id']);
  const stored = new Set(ids).size;
  yield `${orders} orders, ${calls - orders} of them sent again on purpose; ${attempts - calls} retries; the longest call took ${longestMs} ms`;
  yield `${errors} errors reached the caller, ${orders - stored} rows are missing, and ${ids.length - stored} are stored twice`;
  if (errors > 0 || stored !== orders || ids.length !== orders) process.exitCode = 1;
}

/** Returns the path of a Java program that has the manual's own lines. */
function writeClient(folder: string): string {
  const methods = codeOf(readFileSync(`${MANUAL_FOLDER}/clients.md`, 'utf8'), 'java').join('\n');
  const file = join(folder, 'RetryingClient.java');
  writeFileSync(
    file,
    readFileSync('test/bench/RetryingClient.java', 'utf8').replace('// THE MANUAL', () => methods),
  );
  return file;
}
