import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { must } from '../lab/hardship.ts';
import {
  type BookkeepingCluster,
  type CommandRun,
  onBookkeepers,
  TOLERATED_SECONDS,
} from './bookkeeper/cluster.ts';
import { rounds } from './median.ts';
import { bundleOfCommit } from './older-bundle.ts';
import { unsafeRestarts } from './unsafe-restarts.ts';
import { timed, waitForOwnTables, waitUntil } from './waits.ts';
import { latencyText, percentile, underLockingClient } from './write-lock.ts';

const [PARTITIONS, BUCKETS, DATABASES] = [10, 15, 20];
const TABLETS = Number(process.env['BENCH_TABLETS'] ?? 300_000);

/** Every second table is in the first database. */
const TABLES = Array.from(
  { length: Math.ceil(TABLETS / PARTITIONS / BUCKETS) },
  (_, at) => `d${at % 2 === 0 ? 0 : 1 + (at % (DATABASES - 1))}.t${at}`,
);

/** The FE collects the tablets of each BE once in this time, so a shorter measurement could miss that work. */
const PERIOD_SECONDS = 60;

/** The safety and the cost of runs on a real FE with `BENCH_TABLETS` tablets. */
export const largeCatalog = (): AsyncGenerator<string> =>
  onBookkeepers(async function* (cluster) {
    for (const part of [
      createCatalog,
      unsafeRestarts,
      writersInRestart,
      healthyStatus,
      statusWithDeadBackend,
      writersInDrain,
    ])
      yield* part(cluster);
  });

/** Only the healthy `status` of `largeCatalog`. */
export const largeStatus = (): AsyncGenerator<string> =>
  onBookkeepers(async function* (cluster) {
    yield* createCatalog(cluster);
    yield* healthyStatus(cluster);
  });

async function* createCatalog(cluster: BookkeepingCluster): AsyncGenerator<string> {
  for (let at = 0; at < DATABASES; at += 1) await cluster.sql(`CREATE DATABASE d${at}`);
  const layout = `PARTITION BY RANGE (id) (START ("0") END ("${PARTITIONS}") EVERY (1)) DISTRIBUTED BY HASH (id) BUCKETS ${BUCKETS}`;
  const left = TABLES.values();
  const create = async (): Promise<void> => {
    for (const table of left) await cluster.sql(`CREATE TABLE ${table} (id INT) ${layout}`);
  };
  await Promise.all(Array.from({ length: 4 }, create));
  await waitForOwnTables(cluster.lab);
  yield `${await cluster.total('TabletNum')} tablets in ${await cluster.total('TableNum')} tables`;
}

async function* writersInRestart(cluster: BookkeepingCluster): AsyncGenerator<string> {
  const restart = ['restart', '--service', 'starrocks-be', '--reason', 'a benchmark'];
  for (const round of rounds(3)) {
    await cluster.settle();
    yield* cluster.withFrontendFirst(
      writersBeside(cluster, `restart ${round} of all BEs`, restart),
    );
  }
  yield* cluster.withFrontendFirst(writersBesideCounting(cluster));
  yield* writersBeside(cluster, "a restart that competes for the FE's cores", restart);
}

/** The control: the measurement must show the long locks of a client that polls `/statistic`. */
const writersBesideCounting = (cluster: BookkeepingCluster): AsyncGenerator<string> =>
  compareWriters(cluster, 'a client that polls /statistic', async () => {
    for (let poll = 0; poll < 25; poll += 1)
      await cluster.total('TabletNum').then(() => sleep(200));
  });

/** The drain of a large catalog goes on after the run, so both measurements have StarRocks' own work for it. */
async function* writersInDrain(cluster: BookkeepingCluster): AsyncGenerator<string> {
  await cluster.settle();
  await cluster.declare(cluster.lab.hosts.slice(0, 3));
  const deploy = ['deploy', '--timeouts', `drain=${PERIOD_SECONDS}`];
  yield* cluster.withFrontendFirst(writersBeside(cluster, 'a drain', deploy));
  yield* writersBeside(cluster, "a watch of that drain that competes for the FE's cores", deploy);
}

const underWriter = <T>(
  cluster: BookkeepingCluster,
  work: () => Promise<T>,
): Promise<[result: T, ms: number[]]> =>
  underLockingClient(cluster.frontend.address, 'd0.t0', work);

/** Compares a writer during `work` with one after it, and returns the result of `work`. */
async function* compareWriters<T>(
  cluster: BookkeepingCluster,
  name: string,
  work: () => Promise<T>,
): AsyncGenerator<string, T> {
  // The FE's compiler warms up.
  for (let time = 0; time < 500; time += 1) await cluster.sql('ALTER TABLE d0.t0 COMMENT = "warm"');
  const [result, during] = await underWriter(cluster, work);
  const [, without] = await underWriter(cluster, () => sleep(1000 * PERIOD_SECONDS));
  yield `${name}: a writer's p90 is ${(percentile(during, 90) / percentile(without, 90)).toFixed(2)} times that without it`;
  yield `  during it: ${latencyText(during)}`;
  yield `  after it: ${latencyText(without)}`;
  return result;
}

async function* writersBeside(
  cluster: BookkeepingCluster,
  name: string,
  command: readonly string[],
): AsyncGenerator<string> {
  const run = yield* compareWriters(cluster, name, () => cluster.run(...command));
  yield `  the run: ${runsText([run])}`;
  yield* run.report.problems.map(({ code, message }) => `  ${code}: ${message}`);
}

/** The last version whose `status` read the definitions of tables, and not their partitions. */
const OLDER = { version: '0.6.0', commit: 'dd31bc2a' };

/** Runs both versions in turn, so that other work on the machine slows both alike. */
async function* healthyStatus(cluster: BookkeepingCluster): AsyncGenerator<string> {
  const older = bundleOfCommit(OLDER.commit);
  const [before, now]: [CommandRun[], CommandRun[]] = [[], []];
  await cluster.settle();
  // The FE's compiler warms up.
  await cluster.run('status');
  for (const _round of rounds(9)) {
    before.push(await cluster.runWith(older, ['status']));
    now.push(await cluster.run('status'));
  }
  yield `a healthy status: ${(usualSeconds(now) / usualSeconds(before)).toFixed(2)} times as long as with ${OLDER.version}`;
  yield `  today: ${runsText(now)}; if a machine fails: ${now[0]?.report.machines?.at(-1)?.if_it_fails.why}`;
  yield `  ${OLDER.version}: ${runsText(before)}`;
  const often = (run: () => Promise<unknown>) => async (): Promise<void> => {
    for (const _round of rounds(5)) await run();
  };
  const beside = {
    today: often(() => cluster.run('status')),
    [OLDER.version]: often(() => cluster.runWith(older, ['status'])),
  };
  for (const [name, work] of Object.entries(beside))
    yield* cluster.withFrontendFirst(compareWriters(cluster, `five times status, ${name}`, work));
}

async function* statusWithDeadBackend(cluster: BookkeepingCluster): AsyncGenerator<string> {
  const [host, others] = [cluster.lab.host(3), cluster.lab.hosts.slice(0, 3)];
  const [healthy, dead, sweeps]: [CommandRun[], CommandRun[], number[]] = [[], [], []];
  await cluster.settle();
  for (const _round of rounds(5)) healthy.push(await cluster.run('status'));
  await cluster.tell(others, { clones: 'held' });
  await must(host, 'docker kill starrocks-be');
  await sleep(1000 * TOLERATED_SECONDS);
  await waitUntil(
    'tablets are unhealthy',
    async () => (await cluster.total('UnhealthyTabletNum')) > TABLETS / 2,
  );
  for (const _round of rounds(5)) {
    sweeps.push((await timed(bareSweep(cluster)))[1]);
    dead.push(await cluster.run('status'));
  }
  const [beyond, sweep] = [usualSeconds(dead) - usualSeconds(healthy), percentile(sweeps, 50)];
  const namings = dead.flatMap(
    ({ report }) => /[^"]*\bd\d+\.t\d+[^"]*/.exec(JSON.stringify(report)) ?? [],
  );
  yield `status with a BE long dead: ${(beyond / sweep).toFixed(2)} times the bare sweep beyond a healthy status`;
  yield `  the bare sweep: ${secondsText(sweeps)}`;
  yield `  healthy: ${runsText(healthy)}`;
  yield `  with the dead BE: ${runsText(dead)}`;
  yield `  ${namings.length} of ${dead.length} name tables: ${namings[0]?.slice(0, 300) ?? ''}`;
  await must(host, 'docker start starrocks-be');
  await waitUntil('the BE is back', async () => (await cluster.backend(host))['Alive'] === 'true');
  await cluster.tell(others, { clones: 'released' });
}

/** One statement for each table, over one connection without SSH. */
async function bareSweep(cluster: BookkeepingCluster): Promise<void> {
  const connection = await createConnection({
    host: cluster.frontend.address,
    port: 9030,
    user: 'root',
  });
  try {
    for (const table of TABLES)
      await connection.query(`ADMIN SHOW REPLICA STATUS FROM ${table} WHERE STATUS != "OK"`);
  } finally {
    connection.destroy();
  }
}

const usualSeconds = (runs: readonly CommandRun[]): number =>
  percentile(
    runs.map(({ seconds }) => seconds),
    50,
  );

const secondsText = (all: readonly number[]): string =>
  `${all.map(one => one.toFixed(1)).join(', ')} s`;

function runsText(runs: readonly CommandRun[]): string {
  const ends = new Set(runs.map(({ report, code }) => `${report.outcome}, exit ${code}`));
  return `${[...ends].join(' or ')}, ${secondsText(runs.map(run => run.seconds))}, at most ${Math.max(...runs.map(run => run.megabytes))} MB`;
}
