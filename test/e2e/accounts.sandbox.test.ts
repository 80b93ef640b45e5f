import { execFileSync } from 'node:child_process';
import { afterAll, expect, it } from 'vitest';
import { startS3 } from '../sandbox/s3.ts';
import { tellAccountsStory } from './accounts.ts';
import { titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 1, env: { STANDIN_TABLES: 'none' } });
const s3 = await startS3({ address: '127.0.64.23', bucket: 'backups' });
afterAll(() => s3.stop());

it('a deploy drops a user that only uncommitted changes have declared', async () => {
  const git = (...words: string[]) => execFileSync('git', words, { cwd: cluster.project.folder });
  cluster.declare();
  cluster.declare({ more: { accounts: { users: { guest: { ldap: true } } } } });
  git('reset', '-q', '--soft', 'HEAD^');
  expect(titlesOf(await cluster.deploy())).toContain('create the user guest');

  git('reset', '-q', '--hard');
  expect(titlesOf(await cluster.deploy())).toEqual(['drop the user guest']);
  await cluster.wipe();
});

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
