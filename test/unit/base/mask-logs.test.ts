import { expect, it } from 'vitest';
import { createLogMasker } from '#deploy/base/safe-text/mask-logs.ts';

const mask = createLogMasker([]);

it.each([
  `|Stmt=CREATE REPOSITORY r PROPERTIES ("aws.s3.access_key" = "hunter2", "aws.s3.secret_key"="a b;hunter2")|Digest=`,
  `SELECT * FROM FILES('azure.blob.shared_key' = 'it\\'s hunter2', 'aws.s3.session_token' = 'it''s hunter2')`,
  JSON.stringify({ stmt: 'PROPERTIES ("password" = "a \\" hunter2", "fs.s3a.secret.key" = "hunter2")' }),
  `CREATE USER a IDENTIFIED BY 'hunter2'`,
  `alter user a identified with mysql_native_password by "hunter2"`,
  `SET PASSWORD = PASSWORD('hunter2')`,
  `SET PASSWORD FOR 'root'@'%' = 'hunter2'`,
  `"property.sasl.password" = "a statement that was cut: hunter2`,
  'INFO set config ssl_keystore_password to two words hunter2',
  '# ssl_key_password = a;b hunter2',
  'JAVA_OPTS = "-Xmx1g -Djavax.net.ssl.trustStorePassword=hunter2"',
  "AwsCloudCredential{accessKey='hunter2', secretKey='hunter2'}",
  'jdbc:mysql://db/x?user=a&password=hunter2&ssl=true',
  'https://ann:hunter2@example.com/x',
  'Authorization: Basic hunter2==',
])('a secret that this run does not know is masked in %s', line => {
  expect(mask(`before\n${line}\nafter\n`)).toMatch(/^before\n(?!.*hunter2).*\*\*\*.*\nafter\n$/);
});

it.each([
  "|Time=9000|Stmt=SELECT * FROM orders WHERE o_orderkey = 7 AND passenger = 'Ann'|",
  "Access denied for user 'root' (using password: YES)",
  'enable_token_check = true',
  'GET http://10.0.0.1:8030/api/health',
])('a log keeps %s', line => {
  expect(mask(line)).toBe(line);
});

it('a password that is a part of a name does not uncover the value of that name', () => {
  expect(createLogMasker(['secret'])('"aws.s3.secret_key" = "hunter2"')).toBe('"aws.s3.***_key" = "***"');
});
