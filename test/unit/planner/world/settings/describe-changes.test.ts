import { expect, test } from 'vitest';
import { describeSettingChanges } from '#deploy/planner/world/settings/describe-changes.ts';

test('a changed, added or removed setting is described by its name and values', () => {
  const named = (before: string, after: string) =>
    describeSettingChanges(`# why\nmeta_dir = /a\n${before}`, after);
  const rest = 'meta_dir = /a\n';
  expect(named('qe_max_connection = 4096', `${rest}qe_max_connection = 4097`)).toBe(
    'qe_max_connection 4096 → 4097',
  );
  expect(named('', `${rest}qe_max_connection = 4097`)).toBe('qe_max_connection = 4097');
  expect(named('qe_max_connection = 4097', rest)).toBe('qe_max_connection 4097 → default');
  expect(named('', `${rest}a = 1\nb = 2\nc = 3\nd = 4\ne = 5`)).toBe(
    'a = 1, b = 2, c = 3 and 2 more settings',
  );
  expect(named('', `# another comment\n${rest}`)).toBe('');
});

test('the description of a changed setting shows no secret and no long value, old or new', () => {
  const secret = describeSettingChanges(
    'ssl_keystore_password = 0ld-Secret',
    'ssl_keystore_password = n3w-Secret',
  );
  expect(secret).toBe('a change to ssl_keystore_password');
  for (const name of ['auth_token', 'default_master_key', 'starmgr_s3_sk'])
    expect(describeSettingChanges(`${name} = 0ld`, `${name} = n3w`)).toBe(`a change to ${name}`);
  expect(describeSettingChanges('url = http://me:0ld@a', 'url = http://a')).toBe('a change to url');
  expect(
    describeSettingChanges('JAVA_OPTS = "-Xmx1g"', `JAVA_OPTS = "${'-XX:+UseG1GC '.repeat(9)}"`),
  ).toBe('a change to JAVA_OPTS');
});

test('a variable of an env file is named by its key in cluster.yaml, and a new disk only once', () => {
  const disks = (paths: string) => `BE_STORAGE_ROOT_PATH=${paths}\nBE_STORAGE_PATHS=${paths}\n`;
  expect(describeSettingChanges(disks('/a'), disks('/a:/b'))).toBe('a change to be.storage');
  expect(describeSettingChanges('DEFAULT_REPLICATION_NUM=1', 'DEFAULT_REPLICATION_NUM=3')).toBe(
    'default_replication_num 1 → 3',
  );
});
