import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { searchLogs } from '#deploy/features/logs/search-logs.ts';
import type { StoredRecord } from '#deploy/report/audit-record.ts';
import { callsIn, shBlock } from '../check/examples.ts';
import { startS3 } from '../sandbox/s3.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { Project } from './project.ts';
import { PLANNER_VERBS, RECORDED_TASKS } from './recorded-commands.ts';

const cluster = await clusterInSandbox({ hosts: 1 });
const { project } = cluster;
const host = cluster.host(0);
const s3 = await startS3({ address: host.address.replace(/\d+$/, '200'), bucket: 'backups' });
afterAll(() => s3.stop());

const PERSON = `Zoë "Z" O'Neil\\`;
const NEW_PASSWORD = 'second-Passw0rd';
project.env = {
  GIT_AUTHOR_NAME: PERSON,
  HOSTNAME: 'pc',
  STARROCKS_PASSWORD: 'first-Passw0rd',
  STARROCKS_PASSWORD_NEW: NEW_PASSWORD,
  BACKUP_ID: s3.keys.access_key,
  BACKUP_KEY: s3.keys.secret_key,
};
const backup = {
  location: 's3://backups/b',
  properties: { 'aws.s3.endpoint': s3.endpoint },
  secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
};
const declare = (qe_slow_log_ms: number): void =>
  cluster.declare({
    password: true,
    defaults: { fe_conf: { qe_slow_log_ms } },
    more: { backup, default_replication_num: 1, allow_outage: true },
  });

/** Runs a command that must succeed. */
async function run([name = '', ...words]: readonly string[], env = {}, clone = project) {
  const where = { folder: clone.folder, env: { ...clone.env, ...env } };
  const output = await outputIn(where, [name, '--identity', clone.keepKey(), ...words]);
  expect(output.exitCode, output.stdall).toBe(0);
  return output;
}
/** Returns the words for this program in a block of the manual. */
const wordsOf = (block: string): string[] => callsIn(block).flat();
const history = async (env = {}) =>
  (await run(wordsOf(shBlock('history.md', '--since')), env)).stdout.replaceAll(/\s+/g, ' ');
const records = async (clone = project): Promise<StoredRecord[]> =>
  JSON.parse((await run(['history', '--json'], {}, clone)).stdout);

it('exec leaves no folder on a machine that no deploy has touched', async () => {
  declare(5000);
  await run(['exec', 'true']);
  expect(existsSync(join(host.deployDir, 'state'))).toBe(false);
});

it('history names the values, the person and the commit of a deploy', async () => {
  await cluster.deploy();
  declare(3000);
  await cluster.deploy();
  const screen = await history();
  expect(screen).toContain('qe_slow_log_ms 5000 → 3000');
  expect(screen).toContain(`by ${PERSON}@pc (deploy: changed): another cluster.yaml`);
  expect(JSON.parse((await host.run(`cat ${host.deployDir}/state/deployed.json`)).stdout).run).toBe(
    `${PERSON}@pc`,
  );
  await run([
    'sql',
    'CREATE DATABASE sales; CREATE TABLE sales.orders (id BIGINT) DUPLICATE KEY(id) DISTRIBUTED BY HASH(id) BUCKETS 1; INSERT INTO sales.orders VALUES (1)',
  ]);
});

it.each(PLANNER_VERBS)('%s is a run of the planner', async verb => {
  expect((await cluster.run(verb, { dryRun: true })).plan_digest).not.toBeNull();
});

it('a dry run leaves no record', async () => {
  expect((await cluster.run('backup', { dryRun: true })).outcome).toBe('differs');
  expect((await records()).map(({ mode }) => mode)).toEqual(['deploy', 'deploy']);
});

it.each(RECORDED_TASKS)('%j leaves one record', async (words, shown) => {
  const before = await records();
  if (words.includes('--yes')) {
    const unconfirmed = await outputIn(project, [
      ...words.filter(word => word !== '--yes'),
      '--json',
    ]);
    expect(JSON.parse(unconfirmed.stdout)).toMatchObject({ problems: [{ code: 'E_NO_CONSENT' }] });
  }

  await run(words);
  const [newest, ...others] = await records();
  expect([newest?.mode, others]).toEqual([words[0], before]);
  expect(JSON.stringify(newest)).not.toMatch(/private-word|Passw0rd/);
  // After `password`, this logs in with the old one.
  expect((await history()).split(`by ${PERSON}`)[0]).toContain(shown);
});

it('no run counts as an event without a run', async () => {
  project.env['STARROCKS_PASSWORD'] = NEW_PASSWORD;
  expect(await history()).not.toMatch(/no run:|not read/i);
});

it('records of tasks push out only their own kind', async () => {
  const before = await records();
  const folder = join(host.deployDir, 'state/history');
  for (let old = 10; old < 70; old += 1) writeFileSync(join(folder, `exec/19${old}.json`), '');
  await run(['exec', 'true']);
  expect(readdirSync(join(folder, 'exec'))).toHaveLength(50);
  expect(readdirSync(folder).filter(name => name.endsWith('.json'))).toHaveLength(2);
  expect((await records()).slice(1)).toEqual(before);
});

it('exec works, and warns, if its record cannot be written', async () => {
  const folder = join(host.deployDir, 'state/history/exec');
  rmSync(folder, { recursive: true });
  writeFileSync(folder, '');
  const { stdout, stderr } = await run(['exec', 'echo works']);
  expect([stdout, stderr]).toEqual([
    `${host.address}  works\n`,
    expect.stringContaining('could not be written'),
  ]);
  rmSync(folder);
  mkdirSync(folder);
});

it('history shows changes by SQL and a hand edit, each with its time', async () => {
  await run([
    'sql',
    'ADMIN SET FRONTEND CONFIG ("qe_slow_log_ms" = "77"); SET GLOBAL query_timeout = 12',
  ]);
  appendFileSync(join(host.deployDir, 'conf/be/be.conf'), 'be_service_threads = 65\n');
  const screen = await history();
  for (const event of [
    'qe_slow_log_ms 3000 → 77',
    'SET GLOBAL query_timeout = 12',
    'conf/be/be.conf on \\S+ was edited',
  ])
    expect(screen).toMatch(new RegExp(`\\d:\\d\\d no run: ${event}`));
});

it('history needs no password', async () => {
  expect(await history({ STARROCKS_PASSWORD: '' })).toMatch(
    /qe_slow_log_ms = 77.*STARROCKS_PASSWORD is not set/,
  );
});

it('history works while no FE answers', async () => {
  await host.run('docker stop starrocks-fe');
  expect(await history()).toMatch(
    /starrocks-fe on \S+ is down.*was edited.*5000 → 3000.*no leader answers/,
  );
});

const auditLog = `${host.address}/starrocks-fe/fe.audit.log`;

it('logs collects the files for support while no FE answers, and says what they lack', async () => {
  appendFileSync(
    join(host.deployDir, 'log/fe/fe.audit.log'),
    `needle ${NEW_PASSWORD} IDENTIFIED BY 'other'\n${'hay\n'.repeat(900_000)}`,
  );
  const { stderr } = await run(wordsOf(shBlock('troubleshooting.md', '--out').replace('../', '')));
  const read = (name: string): string =>
    readFileSync(join(project.folder, 'support', name), 'utf8');
  expect(stderr).toContain("users' own data");
  expect(/needle.*/.exec(read(auditLog))?.[0]).toBe("needle *** IDENTIFIED BY '***'");
  expect(read(`${host.address}/conf/be/be.conf`)).toContain('be_service_threads = 65');
  expect(read('history.txt')).toContain('5000 → 3000');
  expect(read('index.txt')).toMatch(
    /fe\.audit\.log.*Cut or not read:\n {2}status\.txt: lacks the tables/s,
  );
});

it('logs replaces its own folder, but no file of somebody else', async () => {
  await run(['logs', '--out', 'support']);
  writeFileSync(join(project.folder, 'status.txt'), 'mine');
  expect((await outputIn(project, ['logs', '--out', '.'])).stderr).toContain('E_OUT');
  expect(readFileSync(join(project.folder, 'status.txt'), 'utf8')).toBe('mine');
});

it('--grep finds an early line, and sends no secret to a machine', async () => {
  expect((await run(['logs', '--grep', 'NEEDLE'])).stdout).toBe(
    `==> ${auditLog} <==\nneedle *** IDENTIFIED BY '***'\n`,
  );
  expect((await outputIn(project, ['logs', '--grep', NEW_PASSWORD])).stderr).toContain('E_INPUT');
});

it('a collection stays within its limit, and names the log that it has cut', async () => {
  let bytes = 0;
  const write = async (_name: string, lines: AsyncIterable<string>) => {
    const { length } = await readText(lines);
    bytes += length;
  };
  const search = {
    sinceMs: 0,
    text: '',
    limitBytes: 2 ** 21,
    target: 'folder',
    write,
    onProgress: () => undefined,
  } as const;
  const { files } = await searchLogs(await project.prepare('logs'), search);
  expect(files.filter(({ gaps }) => gaps.length > 0)).toMatchObject([
    { name: auditLog, gaps: [expect.stringContaining('cut')] },
  ]);
  expect(bytes / search.limitBytes).toBeCloseTo(1, 2);
});

it('a deploy starts the FE again', async () => {
  const conf = join(host.deployDir, 'conf/be/be.conf');
  writeFileSync(conf, readFileSync(conf, 'utf8').replace('be_service_threads = 65\n', ''));
  await cluster.deploy();
});

it('doctor --fix leaves a record on a machine that no deploy has touched', async () => {
  const bare = await Sandbox.start({
    hosts: 1,
    network: host.address.replace(/\.\d+$/, ''),
    first: 50,
    bare: true,
  });
  const clone = new Project(bare.privateKey);
  onTestFinished(() => bare.stop().finally(() => clone.remove()));
  clone.compile(bare.clusterYaml('default_replication_num: 1\n'));
  await outputIn(clone, ['doctor', '--fix', '--yes']);
  const docker = expect.objectContaining({
    title: expect.stringContaining('Docker'),
    outcome: 'done',
  });
  expect(await records(clone)).toMatchObject([
    { mode: 'doctor', steps: expect.arrayContaining([docker]) },
  ]);
});

epilogue(() => cluster);
