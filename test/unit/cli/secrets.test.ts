import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { withPasswordPrompt } from '#deploy/cli/cluster-access.ts';
import { checkLocalSetup } from '#deploy/cli/commands/doctor.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

const project = new Project(keyPair().private);
const { generated } = project;
project.compile(`cluster: analytics
starrocks: { version: 4.1.8, password: true }
master_host: 192.0.2.1
hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
defaults: { fe_secrets: { authentication_ldap_simple_bind_root_pwd: LDAP_PASSWORD } }
backup:
  location: s3://backups/analytics
  properties: { aws.s3.endpoint: 'https://s3.example.com' }
  secrets: { aws.s3.access_key: BACKUP_ID, aws.s3.secret_key: BACKUP_KEY }
`);
afterEach(() => vi.unstubAllEnvs());
afterAll(() => project.remove());

it('an interactive login strips the trailing line break from STARROCKS_PASSWORD, as a deploy does', async () => {
  vi.stubEnv('STARROCKS_PASSWORD', 'a secret\r\n');
  expect(
    await withPasswordPrompt({ user: 'root', host: 'analytics' }, async ({ password }) => password),
  ).toBe('a secret');
});

it('`doctor` treats a STARROCKS_PASSWORD that is only a line break as not set, as a deploy does', async () => {
  vi.stubEnv('STARROCKS_PASSWORD', '\n');
  const files = {
    cluster: `${project.folder}/cluster.yaml`,
    knownHosts: `${project.folder}/known_hosts`,
  };
  const found = await checkLocalSetup({ ...files, generated, identity: project.keepKey() });
  expect(found).toContainEqual(
    expect.objectContaining({ level: 'fail', seen: 'STARROCKS_PASSWORD is not set' }),
  );
});

it('`logs` masks every secret in the environment, even those that the command does not use', async () => {
  project.env = {
    STARROCKS_PASSWORD: 'of root',
    BACKUP_KEY: 'sesame-street',
    LDAP_PASSWORD: 'a directory\n',
  };
  const { secrets } = await project.prepare('logs');
  expect(secrets).toEqual(expect.arrayContaining(['of root', 'sesame-street', 'a directory']));
});
