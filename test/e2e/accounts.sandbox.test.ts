import { afterAll } from 'vitest';
import { startS3 } from '../sandbox/s3.ts';
import { tellAccountsStory } from './accounts.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 1, env: { STANDIN_TABLES: 'none' } });
const s3 = await startS3({ address: '127.0.64.23', bucket: 'backups' });
afterAll(() => s3.stop());

tellAccountsStory(() => ({
  cluster,
  backup: {
    location: 's3://backups/accounts',
    properties: { 'aws.s3.endpoint': s3.endpoint },
    secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
  },
  bucketKeys: { BACKUP_ID: s3.keys.access_key, BACKUP_KEY: s3.keys.secret_key },
}));

epilogue(() => cluster);
