import { afterAll, beforeAll, expect, it } from 'vitest';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { column, problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { releaseOf } from './release.ts';
import { allRowsOf } from './writing-client.ts';

const KEYS = { BACKUP_ID: 'of-a-test', BACKUP_KEY: 'secret-of-the-bucket' };

const cluster = await clusterInSandbox({ env: { STANDIN_TABLES: 'none' } });
const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
let s3: S3Server;

beforeAll(async () => {
  s3 = await startS3({
    address: '127.0.64.10',
    bucket: 'backups',
    keys: { access_key: KEYS.BACKUP_ID, secret_key: KEYS.BACKUP_KEY },
  });
  cluster.project.env = { ...KEYS };
});

afterAll(() => s3?.stop());

it('a cluster with a canary is backed up and restored, and keeps the canary', async () => {
  const { address } = cluster.host(2);
  cluster.declare({
    version: '4.1.7',
    canary: { version: '4.1.8', hosts: [address] },
    more: {
      backup: {
        location: 's3://backups/beside/a/canary',
        properties: { 'aws.s3.endpoint': s3.endpoint },
        secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
      },
    },
  });
  await cluster.deploy();
  await sql('CREATE DATABASE sales');
  await sql('CREATE TABLE sales.orders (id BIGINT)');
  await sql('INSERT INTO sales.orders VALUES (7)');
  const before = await cluster.containers();

  expect(problemsOf(await cluster.run('backup'))).toEqual([]);
  expect(problemsOf(await cluster.project.restore('sales.orders'))).toEqual([]);

  const { backends } = await cluster.run('status');
  const ahead = backends.filter(row => releaseOf(row) === '4.1.8');
  expect([column(ahead, 'IP'), await cluster.touchedSince(before)]).toEqual([[address], []]);
  expect(column(await sql(allRowsOf('sales.orders_restored')), 'id')).toEqual(['7']);
});

epilogue(() => cluster);
