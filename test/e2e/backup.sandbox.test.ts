import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BackupManifest } from '#deploy/features/backup/decide/manifest.ts';
import { program } from '../program.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { ArgvWatch } from './argv-watch.ts';
import { problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { dialogue } from './dialogue.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { formsOf } from './secret-forms.ts';

const KEYS = { BACKUP_ID: 'of-a-test', BACKUP_KEY: 'secret/of the+bucket' };

/** All data goes into a bucket, as a person does it in a terminal. The tests build on one another. */
const cluster = await clusterInSandbox({ env: { STANDIN_TABLES: 'none' } });
let s3: S3Server;
let watch: ArgvWatch;
/** The output of all commands in this file. */
let said = '';

beforeAll(async () => {
  watch = new ArgvWatch(formsOf(KEYS.BACKUP_KEY));
  s3 = await startS3({
    address: '127.0.64.10',
    bucket: 'backups',
    keys: { access_key: KEYS.BACKUP_ID, secret_key: KEYS.BACKUP_KEY },
  });
  cluster.project.env = { ...KEYS };
  cluster.declare({
    more: {
      monitoring: { host: cluster.host(1).address },
      backup: {
        location: 's3://backups/of/all',
        properties: { 'aws.s3.endpoint': s3.endpoint },
        secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
      },
    },
  });
  await cluster.deploy();
  for (const statement of [
    'CREATE DATABASE sales',
    'CREATE TABLE sales.orders (id BIGINT)',
    'INSERT INTO sales.orders VALUES (7)',
    "CREATE USER ann IDENTIFIED BY 'hidden'",
    'GRANT SELECT ON ALL TABLES IN DATABASE sales TO USER ann',
  ])
    await cluster.sql(cluster.host(0), statement);
});

afterAll(async () => {
  await watch?.end();
  await s3?.stop();
});

function wordsOf(command: string, options: readonly string[]): string[] {
  const { project } = cluster;
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
  ];
  return [...program(), command, ...files, '--identity', project.keepKey(), ...options];
}

/** Runs `starrocks-ha backup`, or `restore`. */
function runWith(
  keys: object,
  command: string,
  ...options: readonly string[]
): Promise<{ code: number; stdout: string }> {
  const words = wordsOf(command, options);
  return new Promise(done =>
    execFile(
      process.execPath,
      words,
      { env: { PATH: process.env['PATH'], ...keys } },
      (error, stdout, stderr) => {
        said += stdout + stderr;
        done({ code: Number(error?.code ?? 0), stdout });
      },
    ),
  );
}

const run = (command: string, ...options: readonly string[]) => runWith(KEYS, command, ...options);
const backup = (...options: readonly string[]) => run('backup', ...options);

const listed = async (): Promise<BackupManifest[]> =>
  JSON.parse((await backup('--list', '--json')).stdout);

it('`backup --dry-run` says what it would copy, and `backup --list` says that there is no backup yet', async () => {
  const { code, stdout } = await backup('--dry-run');
  expect([code, stdout]).toEqual([
    2,
    expect.stringContaining('lab: a backup would copy 1 database to s3://backups/of/all'),
  ]);
  expect((await backup('--list')).stdout).toContain('The bucket has no backup of this cluster.');
  expect(s3.objects()).toEqual([]);
});

it('`backup --dry-run --databases` plans to copy only the chosen databases', async () => {
  const { stdout } = await backup('--dry-run', '--databases', 'sales');
  expect(stdout).toContain('lab: a backup would copy 1 chosen database to s3://backups/of/all');
});

it('a killed backup is not listed, and the next run completes it from the same snapshot', async () => {
  await killedAt(cluster.project, /backing up \w+: uploading/, undefined, 'backup');
  expect(await listed()).toEqual([]);
  const [begun] = await cluster.sql(cluster.host(1), 'SHOW BACKUP');
  const { code, stdout } = await backup();
  expect([code, stdout], said).toEqual([
    0,
    expect.stringContaining('lab: backed up 1 database with 1 table'),
  ]);
  expect(stdout).toMatch(/This run completed the backup \w+, which is as of/);
  const [manifest] = await listed();
  expect(Object.values(manifest?.databases ?? {}).map(({ snapshot }) => snapshot)).toContain(
    begun?.['SnapshotName'],
  );
});

it('a backup is verified by a trial restore that is dropped afterwards, and Prometheus gets its timestamp', async () => {
  expect(await listed()).toMatchObject([{ proven: true }]);
  expect(said).toMatch(/run a test restore .* came back with all \d+ rows?, and their values/);
  const databases = await cluster.sql(cluster.host(0), "SHOW PROC '/dbs'");
  expect(databases.filter(({ DbName: name }) => name?.startsWith('backup_proof_'))).toEqual([]);
  const { stdout } = await cluster
    .host(1)
    .run(`cat ${cluster.host(1).deployDir}/conf/prometheus/backups.yml`);
  expect(stdout).toMatch(
    /record: starrocks_last_proven_backup_timestamp_seconds\n +expr: vector\(\d{10}\)/,
  );
  expect((await backup('--list', '--rules')).stdout).toBe(stdout);
});

it('a backup survives a restart of the leader during the upload, and uses a new snapshot', async () => {
  const leader = await cluster.leader();
  let struck: Promise<unknown> | null = null;
  const report = await cluster.project.run('backup', {}, ({ activity }) => {
    if (activity?.endsWith('uploading')) struck ??= leader.run('docker restart starrocks-fe');
  });
  expect([struck === null, report.outcome, problemsOf(report)]).toEqual([false, 'changed', []]);
  const names = (await listed()).map(({ databases }) =>
    Object.values(databases).map(({ snapshot }) => snapshot),
  );
  expect([names.length, new Set(names.flat()).size]).toEqual([2, 2]);
});

const rowsOf = async (table: string): Promise<string | undefined> => {
  const [row] = await cluster.sql(
    cluster.host(0),
    `SELECT COUNT(DISTINCT id) AS found FROM ${table} WHERE id <= 99`,
  );
  return row?.['found'];
};

async function inTerminal(options: readonly string[], answers: Readonly<Record<string, string>>) {
  const words = [process.execPath, ...wordsOf('restore', options)];
  const shown = await dialogue(words, answers, { cwd: process.cwd(), env: KEYS });
  said += shown.text;
  return shown;
}

it('`restore` brings a table back under a new name beside the damaged table', async () => {
  await cluster.sql(cluster.host(0), 'INSERT INTO sales.orders VALUES (8)');
  expect((await run('restore')).stdout).toContain('  sales: orders\n');
  // `--yes` is no answer to a swap.
  const { code, text, questions } = await inTerminal(['sales.orders', '--yes'], {});
  expect([code, questions], text).toEqual([0, []]);
  expect(text).toContain('lab: restored sales.orders as sales.orders_restored');
  expect([await rowsOf('sales.orders'), await rowsOf('sales.orders_restored')]).toEqual(['2', '1']);
});

it('`restore` swaps the restored table in after a confirmation that names it, and keeps the old rows', async () => {
  await cluster.sql(cluster.host(0), 'DROP TABLE IF EXISTS sales.orders_restored FORCE');
  const answers = { 'Restore this?': 'y', 'Replace sales.orders?': 'y' };
  const { code, text, questions } = await inTerminal(['sales.orders'], answers);
  expect([code, questions], text).toEqual([0, Object.keys(answers)]);
  expect(text).toContain('sales.orders has 2 rows, and the restored table has 1 row.');
  expect([await rowsOf('sales.orders'), await rowsOf('sales.orders_replaced')]).toEqual(['1', '2']);
});

it('`restore --metadata` puts the FE metadata into a new folder beside the current one', async () => {
  const [{ name = '', metadata } = {}] = await listed();
  const { code, stdout } = await run('restore', '--metadata');
  expect([code, stdout], said).toEqual([
    0,
    expect.stringContaining(`/meta.backup-${name} on ${metadata?.host}.`),
  ]);
  const meta = `${cluster.hosts.find(({ address }) => address === metadata?.host)?.deployDir}/data/fe/meta`;
  const text = (path: string) => readFileSync(path, 'utf8');
  expect(text(`${meta}.backup-${name}/image/VERSION`)).toBe(text(`${meta}/image/VERSION`));
  expect(readdirSync(`${meta}.backup-${name}/image/v2`)).toEqual([`image.${metadata?.image}`]);
});

it("the bucket's secret key appears in no output, no process argument and no StarRocks log", async () => {
  const forms = formsOf(KEYS.BACKUP_KEY);
  const outputs = cluster.hosts.flatMap(({ engine }) => engine.containers.map(({ log }) => log));
  const files = cluster.hosts.flatMap(({ deployDir }) =>
    readdirSync(join(deployDir, 'log'), { recursive: true, withFileTypes: true }).flatMap(entry =>
      entry.isFile() ? readFileSync(join(entry.parentPath, entry.name), 'latin1') : [],
    ),
  );
  const logs = [...outputs, ...files].join('\n');
  // Otherwise the logs would prove nothing.
  expect(logs).toContain('CREATE REPOSITORY');
  expect(forms.filter(form => said.includes(form) || logs.includes(form))).toEqual([]);
  expect(await watch.end()).toMatchObject({ hits: [] });
});

it('`restore` fails if the bucket has lost a file, and the backup list and Prometheus show the damage', async () => {
  const [{ databases = {} } = {}] = await listed();
  s3.lose(new RegExp(String.raw`__ss_${databases['sales']?.snapshot}/.*\.dat\.`));
  const { code, stdout } = await run('restore', 'sales.orders');
  expect([code, stdout]).toEqual([1, expect.stringContaining('E_ROWS_LOST')]);
  expect(stdout).toMatch(/The backup \w+ is damaged: in sales\.orders/);
  expect((await backup('--list')).stdout).toContain('DAMAGED: in sales.orders');
  const told = await cluster
    .host(1)
    .run(`cat ${cluster.host(1).deployDir}/conf/prometheus/backups.yml`);
  expect(told.stdout).toContain('starrocks_incomplete_backup_timestamp_seconds');
});

it('`restore --from` brings a table back from an S3 path with read-only keys', async () => {
  const [, { name = '' } = {}] = await listed();
  const keys = {
    RESTORE_ACCESS_KEY: s3.reader.access_key,
    RESTORE_SECRET_KEY: s3.reader.secret_key,
  };
  const { code, stdout } = await runWith(
    keys,
    'restore',
    'sales.orders',
    '--from',
    `s3://backups/of/all/lab/${name}`,
  );
  expect([code, stdout]).toEqual([
    0,
    expect.stringContaining(`as sales.orders_restored from the backup ${name}`),
  ]);
  expect([
    await rowsOf('sales.orders_restored'),
    await cluster.sql(cluster.host(0), 'SHOW REPOSITORIES'),
  ]).toEqual(['1', []]);
  expect(said).not.toContain(keys.RESTORE_SECRET_KEY);
});

epilogue(() => cluster);
