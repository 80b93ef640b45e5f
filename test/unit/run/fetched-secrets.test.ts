import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import { withPasswordPrompt } from '#deploy/cli/cluster-access.ts';
import { checkLocalSetup } from '#deploy/cli/commands/doctor.ts';
import { loadUserSshKeys } from '#deploy/cli/user-keys.ts';
import { prepareRunWithoutSql } from '#deploy/run/prepare-run.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

const project = new Project(keyPair().private);
project.compile(`cluster: analytics
starrocks: { version: 4.1.8, password: true }
master_host: 192.0.2.1
hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
images: { login: { user: ci, password: REGISTRY_TOKEN } }
defaults: { fe_secrets: { authentication_ldap_simple_bind_root_pwd: LDAP_PASSWORD } }
backup:
  location: s3://backups/analytics
  properties: { aws.s3.endpoint: 'https://s3.example.com' }
  secrets: { aws.s3.access_key: ACCESS_KEY, aws.s3.secret_key: SECRET_KEY }
`);
const NAMES = ['STARROCKS_PASSWORD', 'REGISTRY_TOKEN', 'LDAP_PASSWORD', 'ACCESS_KEY', 'SECRET_KEY'];
const log = `${project.folder}/fetched`;
const fetchedNames = (): string[] => readFileSync(log, 'utf8').match(/\w+/g) ?? [];

beforeEach(() => {
  writeFileSync(log, '');
  project.env = Object.fromEntries(
    NAMES.map(name => [`${name}_COMMAND`, `echo ${name} >> ${log}; echo value of ${name}`]),
  );
});
afterEach(() => vi.unstubAllEnvs());
afterAll(() => project.remove());

it.each([
  ['plan', ['STARROCKS_PASSWORD', 'LDAP_PASSWORD']],
  ['deploy', ['STARROCKS_PASSWORD', 'LDAP_PASSWORD', 'REGISTRY_TOKEN']],
  ['backup', ['STARROCKS_PASSWORD', 'ACCESS_KEY', 'SECRET_KEY']],
  ['stop', ['STARROCKS_PASSWORD']],
  ['drift', ['STARROCKS_PASSWORD', 'LDAP_PASSWORD', 'ACCESS_KEY', 'SECRET_KEY']],
  ['logs', ['STARROCKS_PASSWORD', 'LDAP_PASSWORD', 'ACCESS_KEY', 'SECRET_KEY']],
] as const)(
  '`%s` fetches only its secrets, once with its dry run, and masks them',
  async (mode, names) => {
    await project.prepare(mode, { dryRun: true });
    const { password, service_secrets, secrets } = await project.prepare(mode, {
      reason: 'a test',
    });

    const values = names.map(name => `value of ${name}`);
    expect(fetchedNames()).toEqual(names);
    expect([...new Set([password, ...Object.values(service_secrets ?? {})])]).toEqual(values);
    expect(secrets).toEqual(expect.arrayContaining(values));
  },
);

it('a run without SQL does not fetch the password', async () => {
  await prepareRunWithoutSql(project.input('backup'), project.env);
  expect(fetchedNames()).toEqual(['ACCESS_KEY', 'SECRET_KEY']);
});

it("a cluster's own command wins over the shared variable, also if it fails", async () => {
  project.env = { STARROCKS_PASSWORD: 'shared', STARROCKS_PASSWORD__ANALYTICS_COMMAND: 'echo own' };
  expect((await project.prepare('stop', { dryRun: true })).password).toBe('own');

  project.env = { STARROCKS_PASSWORD: 'shared', STARROCKS_PASSWORD__ANALYTICS_COMMAND: 'exit 1' };
  await expect(project.prepare('stop', { dryRun: true })).rejects.toMatchObject({
    problem: { code: 'E_SECRET_MISSING' },
  });
});

it('`sql` and `look` log in with the password of a command', async () => {
  vi.stubEnv('STARROCKS_PASSWORD_COMMAND', 'echo for a login');
  const login = { user: 'root', host: 'analytics' };
  expect(await withPasswordPrompt(login, async ({ password }) => password)).toBe('for a login');
});

it('the SSH key can come from a file', async () => {
  vi.stubEnv('SSH_PRIVATE_KEY__FETCHED_FILE', project.keepKey());
  const { keys } = await loadUserSshKeys(undefined, 'fetched');
  expect(keys.map(({ state }) => state)).toEqual(['open']);
});

it('`doctor` reports a command that fails, and goes on', async () => {
  vi.stubEnv('STARROCKS_PASSWORD_COMMAND', 'exit 7');
  const found = await checkLocalSetup({
    cluster: `${project.folder}/cluster.yaml`,
    knownHosts: `${project.folder}/known_hosts`,
    generated: project.generated,
    identity: project.keepKey(),
  });
  expect(found).toContainEqual(
    expect.objectContaining({ level: 'fail', seen: expect.stringContaining('exit code 7') }),
  );
});
