import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shBlock } from '../check/examples.ts';
import { query } from '../faults/ask.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { BUCKET_KEYS, PASSWORD, typeInTerminal } from './manual-terminal.ts';

/* A person keeps staging beside production, with the commands of the manual. */

const NETWORK = '127.0.145';

type Name = 'production' | 'staging';

const machines = new Map<Name, Sandbox>();
let s3: S3Server;

const sandboxOf = (name: Name): Sandbox => machines.get(name) ?? expect.unreachable();
const inRepository = (...names: string[]): string =>
  join(sandboxOf('production').folder, 'analytics', ...names);

const FILES = { production: 'cluster.yaml', staging: 'clusters/staging/cluster.yaml' };

async function paste(commands: string, exitCode = 0): Promise<string> {
  const env = {
    HOME: sandboxOf('production').folder,
    SSH_PRIVATE_KEY__PRODUCTION: sandboxOf('production').privateKey,
    SSH_PRIVATE_KEY__STAGING: sandboxOf('staging').privateKey,
    BACKUP_ACCESS_KEY: BUCKET_KEYS.access_key,
    BACKUP_SECRET_KEY: BUCKET_KEYS.secret_key,
    RESTORE_ACCESS_KEY: BUCKET_KEYS.access_key,
    RESTORE_SECRET_KEY: BUCKET_KEYS.secret_key,
    RESTORE_ENDPOINT: s3.endpoint,
    STARROCKS_PASSWORD__PRODUCTION: PASSWORD,
    STARROCKS_PASSWORD__STAGING: PASSWORD,
  };
  const line = commands.trim().replaceAll('\n', ' &&\n');
  const screen = await typeInTerminal(line, { cwd: inRepository(), env, exitCode });
  return stripVTControlCharacters(screen).replace(/\s+/g, ' ');
}

const sql = (name: Name, statement: string) =>
  query(sandboxOf(name).host(0).address, statement, { password: PASSWORD, limitMs: 30_000 });

const ordersOn = async (name: Name) =>
  (await sql(name, 'SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99'))[0]?.[
    'found'
  ];

function clusterYaml(name: Name): string {
  const { address, sshPort, deployDir } = sandboxOf(name).host(0);
  return `cluster: ${name}
master_host: ${address}
hosts:
  - { address: ${address}, deploy_dir: ${deployDir}, ssh: { user: root, port: ${sshPort} } }

starrocks: { version: 4.1.7 }
default_replication_num: 1
defaults:
  resources: { memory: 2G, fe_heap: 512M }
  fe_conf:
    qe_slow_log_ms: 4000

allow_outage: true
`;
}

beforeAll(async () => {
  const place = { network: NETWORK, hosts: 1, version: '4.1.7', env: { STANDIN_TABLES: 'none' } };
  machines.set('production', await Sandbox.start({ ...place, first: 10 }));
  machines.set('staging', await Sandbox.start({ ...place, first: 40 }));
  s3 = await startS3({ address: `${NETWORK}.20`, bucket: 'backups', keys: BUCKET_KEYS });

  writeFileSync(
    join(sandboxOf('production').folder, '.gitconfig'),
    '[user]\nname = ada\nemail = ada@example.org\n',
  );
  mkdirSync(inRepository('clusters/staging'), { recursive: true });
  for (const name of machines.keys()) writeFileSync(inRepository(FILES[name]), clusterYaml(name));

  const backup = {
    location: 's3://backups/starrocks',
    properties: { 'aws.s3.endpoint': s3.endpoint },
    secrets: { 'aws.s3.access_key': 'BACKUP_ACCESS_KEY', 'aws.s3.secret_key': 'BACKUP_SECRET_KEY' },
  };
  appendFileSync(inRepository(FILES.production), `backup: ${JSON.stringify(backup)}\n`);
});

afterAll(async () => {
  await s3?.stop();
  for (const sandbox of machines.values()) await sandbox.stop();
});

it('the first deploy of each cluster says how to connect', async () => {
  await paste('git init -q -b main\nstarrocks-ha compile\ngit add -A\ngit commit -qm first');
  for (const name of machines.keys())
    expect(await paste(`starrocks-ha deploy --cluster ${name}`)).toContain('To connect: mysql');
});

it('a change of staging is carried to production, which keeps its own name and address', async () => {
  const before = readFileSync(inRepository(FILES.production), 'utf8');
  writeFileSync(inRepository(FILES.staging), clusterYaml('staging').replace('4000', '3000'));
  await paste("git commit -qam 'Log more slow queries'");
  // A deploy offers to compile and commit, so the edit may not be the last commit.
  await paste("starrocks-ha compile\ngit commit -qam 'Compile'");

  await paste(shBlock('several-clusters.md', 'merge-file'));
  expect(readFileSync(inRepository(FILES.production), 'utf8')).toBe(
    before.replace('ms: 4000', 'ms: 3000'),
  );

  const screen = await paste(shBlock('several-clusters.md', '--cluster production'));
  expect(screen).not.toContain('To connect');
  expect(await sql('production', "ADMIN SHOW FRONTEND CONFIG LIKE 'qe_slow_log_ms'")).toMatchObject(
    [{ Value: '3000' }],
  );
});

const refresh = shBlock('several-clusters.md', 'DROP DATABASE');

it("staging gets production's data", async () => {
  await sql('production', 'CREATE DATABASE sales');
  await sql('production', 'CREATE TABLE sales.orders (id BIGINT)');
  await sql('production', 'INSERT INTO sales.orders VALUES (7)');
  await paste('starrocks-ha backup --cluster production');

  await paste(refresh);
  expect(await ordersOn('staging')).toBe('1');
});

it('a restore without the drop is refused, and names the section of the manual', async () => {
  expect(await paste(refresh.replace(/.*\n/, ''), 1)).toContain('#refresh-stagings-data');
});

it("a refresh from the same backup discards staging's own rows", async () => {
  await sql('staging', 'INSERT INTO sales.orders VALUES (50)');
  await paste(refresh);
  expect(await ordersOn('staging')).toBe('1');
});

it('a refresh after the next backup brings the new rows, and leaves production alone', async () => {
  await sql('production', 'INSERT INTO sales.orders VALUES (8)');
  await paste('starrocks-ha backup --cluster production');

  await paste(refresh);
  expect([await ordersOn('staging'), await ordersOn('production')]).toEqual(['2', '2']);
});
