import { expect, test } from 'vitest';
import { describeSettingChanges } from '#deploy/planner/world/describe-changes.ts';

test('a changed, added or removed setting is described by its name and values', () => {
  const named = (before: string, after: string) => describeSettingChanges(`# why\nmeta_dir = /a\n${before}`, after);
  const rest = 'meta_dir = /a\n';
  expect(named('qe_max_connection = 4096', `${rest}qe_max_connection = 4097`)).toBe('qe_max_connection 4096 → 4097');
  expect(named('', `${rest}qe_max_connection = 4097`)).toBe('qe_max_connection = 4097');
  expect(named('qe_max_connection = 4097', rest)).toBe('qe_max_connection 4097 → default');
  expect(named('', `${rest}a = 1\nb = 2\nc = 3\nd = 4\ne = 5`)).toBe('a = 1, b = 2, c = 3 and 2 more settings');
  expect(named('', `# another comment\n${rest}`)).toBe('');
});

test('the description of a changed setting shows no secret and no long value, old or new', () => {
  const secret = describeSettingChanges('ssl_keystore_password = 0ld-Secret', 'ssl_keystore_password = n3w-Secret');
  expect(secret).toBe('another ssl_keystore_password');
  for (const name of ['auth_token', 'default_master_key', 'starmgr_s3_sk'])
    expect(describeSettingChanges(`${name} = 0ld`, `${name} = n3w`)).toBe(`another ${name}`);
  expect(describeSettingChanges('url = http://me:0ld@a', 'url = http://a')).toBe('another url');
  expect(describeSettingChanges('JAVA_OPTS = "-Xmx1g"', `JAVA_OPTS = "${'-XX:+UseG1GC '.repeat(9)}"`)).toBe(
    'another JAVA_OPTS',
  );
});
