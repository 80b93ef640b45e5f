import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { checkout } from '#deploy/cli/checkout.ts';
import { secretsOf } from '#deploy/cli/follow-logs.ts';
import { withPassword } from '#deploy/cli/starrocks-login.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

const project = new Project(keyPair().private);
const { generated } = project;
project.compile(`cluster: analytics
starrocks: { version: 4.1.8, password: true }
master_host: 192.0.2.1
hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
backup:
  location: s3://backups/analytics
  properties: { aws.s3.endpoint: 'https://s3.example.com' }
  secrets: { aws.s3.access_key: BACKUP_ID, aws.s3.secret_key: BACKUP_KEY }
`);
afterEach(() => vi.unstubAllEnvs());
afterAll(() => project.remove());

it('a person logs in without the line break at the end of the password, as a deploy does', async () => {
  vi.stubEnv('STARROCKS_PASSWORD', 'a secret\r\n');
  expect(await withPassword({ user: 'root', host: 'analytics' }, async ({ password }) => password)).toBe('a secret');
});

it('doctor takes a line break for no password, as a deploy does', async () => {
  vi.stubEnv('STARROCKS_PASSWORD', '\n');
  const files = { cluster: `${project.folder}/cluster.yaml`, knownHosts: `${project.folder}/known_hosts` };
  const found = await checkout({ ...files, generated, identity: project.keepKey() });
  expect(found).toContainEqual(expect.objectContaining({ level: 'fail', seen: 'STARROCKS_PASSWORD is not set' }));
});

it('a log that is followed hides the keys of the backups, as one that is read does', async () => {
  vi.stubEnv('BACKUP_KEY', 'sesame-street');
  expect(await secretsOf({ generated })).toContain('sesame-street');
});
