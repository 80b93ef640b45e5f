/** Operations whose time depends on the data, on one FE and two replicas, with the default time limits of cluster.yaml. */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { RunReport } from '#deploy/report/run-report.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { query, type Row } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { timed, waitUntil } from './waits.ts';

const GIB = Number(process.env['BENCH_GIB'] ?? 3);
const [ROW_BYTES, ROWS_PER_LOAD] = [2048, 65_536];
const version = storyRelease();

export async function* withData(): AsyncIterable<string> {
  if (!isReal) return yield 'not measured: it needs real StarRocks';
  const lab = await startLab({ hosts: 3, docker: true });
  const [project, s3] = [new Project(lab.privateKey), await startBackupBucket(lab)];
  try {
    await importStarRocks(lab, version);
    project.env = s3.env;
    yield* measure(lab, project, s3);
  } finally {
    await s3.stop();
    project.remove();
    await lab.stop();
  }
}

async function* measure(
  lab: Lab,
  project: Project,
  { backup }: BackupBucket,
): AsyncIterable<string> {
  const declare = (second: number, path: string): void => {
    const hosts = [lab.host(0), lab.host(second)];
    const host = (_: unknown, at: number) =>
      at === 0 ? {} : { fe: false, be: { storage: [{ path }] } };
    project.compile(
      clusterYaml(lab, { version, hosts, host, more: { backup, allow_outage: true } }),
    );
    project.commit('another cluster.yaml');
  };
  declare(1, '/data/old');
  await succeeding(project.run('deploy'));
  await fill(lab);
  const loaded = await checksumOf(lab, 'sales.orders');
  yield `StarRocks ${version}, ${Number.parseInt(await must(lab.host(1), 'du -sm /data/old/data'), 10)} MiB on each BE`;

  declare(1, '/data/new');
  yield* deploy("move a BE's data", project);
  const [, copy] = await timed(must(lab.host(1), 'cp -a /data/new /data/copy; sync -f /data/copy'));
  await must(lab.host(1), 'rm -r /data/copy');
  yield `  beside cp and sync of that folder: ${Math.round(copy)} s`;

  declare(2, '/data/new');
  yield* deploy('replace a BE', project);

  yield* linesOf('back up, with a test restore', await timed(succeeding(project.run('backup'))));
  yield* linesOf('restore', await timed(succeeding(project.restore('sales.orders'))));
  for (const table of ['sales.orders', 'sales.orders_restored'])
    if (!isDeepStrictEqual(await checksumOf(lab, table), loaded))
      throw new Error(`${table} has other rows than were loaded.`);
  yield 'The table and its restored copy have the checksum of the loaded rows.';
}

/** A drain may outlast a deploy, which then says to deploy again. */
async function* deploy(title: string, project: Project): AsyncIterable<string> {
  for (let deploys = 1; deploys <= 5; deploys += 1) {
    const { timeline } = await succeeding(project.run('plan'));
    const result = await timed(succeeding(project.run('deploy')));
    yield* linesOf(
      `${title}, planned as ${Math.max(0, ...timeline.map(({ to }) => to))} s`,
      result,
    );
    if (result[0].outcome !== 'draining') return;
  }
  throw new Error('The drain has not ended.');
}

const linesOf = (
  title: string,
  [{ outcome, steps }, seconds]: readonly [RunReport, number],
): string[] => [
  `${title}: ${Math.round(seconds)} s, ${outcome}`,
  ...steps.flatMap(({ title: step, started, ended }) => {
    const own = (Date.parse(ended ?? '') - Date.parse(started ?? '')) / 1000;
    return own >= 1 ? `  ${step}: ${Math.round(own)} s` : [];
  }),
];

async function succeeding(run: Promise<RunReport>): Promise<RunReport> {
  const report = await run;
  const [problem] = [...report.problems, ...(report.waiting ?? [])];
  if (problem !== undefined) throw new Error(`${problem.code} ${problem.message}`);
  return report;
}

const sqlIn = (lab: Lab, statement: string): Promise<Row[]> =>
  query(lab.host(0).address, statement, { limitMs: 600_000 });

const checksumOf = (lab: Lab, table: string): Promise<Row[]> =>
  sqlIn(lab, `SELECT COUNT(*) AS found, SUM(id) AS ids, SUM(crc32(note)) AS notes FROM ${table}`);

/** Loads random text, which LZ4 cannot compress. */
async function fill(lab: Lab): Promise<void> {
  await waitUntil('each BE has reported its disk', async () =>
    (await sqlIn(lab, 'SHOW BACKENDS')).every(
      row => Number.parseFloat(row['TotalCapacity'] ?? '0') > 0,
    ),
  );
  await sqlIn(lab, 'CREATE DATABASE sales');
  await sqlIn(
    lab,
    'CREATE TABLE sales.orders (id BIGINT, note STRING) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 8',
  );
  for (let first = 0; first * ROW_BYTES < GIB * 2 ** 30; first += ROWS_PER_LOAD) {
    const text = randomBytes((ROWS_PER_LOAD * ROW_BYTES * 3) / 4).toString('base64');
    const rowAt = (_: unknown, at: number): string =>
      `${first + at}\t${text.slice(at * ROW_BYTES, (at + 1) * ROW_BYTES)}\n`;
    const response = await fetch(
      `http://${lab.host(0).address}:8040/api/sales/orders/_stream_load`,
      {
        method: 'PUT',
        headers: { authorization: `Basic ${btoa('root:')}` },
        body: Array.from({ length: ROWS_PER_LOAD }, rowAt).join(''),
      },
    );
    const answer = await response.text();
    if (JSON.parse(answer).Status !== 'Success') throw new Error(answer);
  }
}
