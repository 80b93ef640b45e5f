import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { createLogMasker, createLogStreamMasker } from '#deploy/base/safe-text/mask-logs.ts';

const mask = createLogMasker([]);

it.each([
  `|Stmt=CREATE REPOSITORY r PROPERTIES ("aws.s3.access_key" = "hunter2", "aws.s3.secret_key"="a b;hunter2")|Digest=`,
  `SELECT * FROM FILES('azure.blob.shared_key' = 'it\\'s hunter2', 'aws.s3.session_token' = 'it''s hunter2')`,
  JSON.stringify({
    stmt: 'PROPERTIES ("password" = "a \\" hunter2", "fs.s3a.secret.key" = "hunter2")',
  }),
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
  'key=Authorization, value=Basic hunter2',
  'catalog [{user=etl, password=x& }y, z;hunter2, type=jdbc}]',
  'catalog [{type=jdbc, password=it\'s "hunter2"}]',
  'failed with azure.blob.sas_token=sv=1&sp=rl&se=hunter2 at once',
  'GET https://a.blob.core.windows.net/c?sv=1&sig=hunter2%3D',
  'jdbc:sqlserver://db;password=a&hunter2;user=b',
  'jdbc:oracle:thin:ann/hunter2@db:1521',
  'https://ann:a@b:c/hunter2@example.com/x',
  '"aws.s3.secret_key"\t= "hunter2"',
  JSON.stringify({ stmt: '("aws.s3.secret_key" =\n\t"hunter2")' }),
  JSON.stringify({ stmt: "('password' = 'it\\'s hunter2')" }),
  '"fs.azure.account.key.mine.dfs.core.windows.net" = "hunter2"',
  '<name>fs.s3a.secret.key</name><value>hunter2</value>',
])('a secret that this run does not know is masked in %s', line => {
  expect(mask(`before\n${line}\nI0101 00:00 after\n`)).toMatch(
    /^before\n(?!.*hunter2).*\*\*\*.*\nI0101 00:00 after\n$/,
  );
});

it.each([
  "|Time=9000|Stmt=SELECT * FROM orders WHERE o_orderkey = 7 AND passenger = 'Ann'|",
  "Access denied for user 'root' (using password: YES)",
  'enable_token_check = true',
  'GET http://10.0.0.1:8030/api/health',
  'GET http://10.0.0.1:8030/api/x?user=ann@example.com',
  'abfss://container@account.dfs.core.windows.net/x',
  '\tat com.starrocks.authentication.TokenManager.check(TokenManager.java:51)',
  'org.apache.hadoop.NoCredentialsException: nothing was found',
  '{tokenizer=english, primary_key=id, oauth2_token_server_url=https://a/b}',
  'ssl_key_password =\nhttp_port = 8030',
])('a log keeps %s', line => {
  expect(mask(line)).toBe(line);
});

it('a password that is a part of a name does not uncover the value of that name', () => {
  expect(createLogMasker(['3.secret'])('"aws.s3.secret_key" = "hunter2"')).toBe(
    '"aws.s***_key" = "***"',
  );
});

it.each([
  ['[{a=1, password=x y, b=2}] failed', '[{a=1, password=***, b=2}] failed'],
  [
    '("password" = ***,"oauth2.token"="x","a"="b")',
    '("password" = ***,"oauth2.token"="***","a"="b")',
  ],
  ['[{a=1, password=x y}] failed', '[{a=1, password=***}] failed'],
  ['("password" = "x\\\\", "user" = "ann")', '("password" = "***", "user" = "ann")'],
  [
    'at "jdbc:mysql://db/?password=x&ssl=true", next',
    'at "jdbc:mysql://db/?password=***&ssl=true", next',
  ],
])('the text around the secret stays in %s', (line, masked) => expect(mask(line)).toBe(masked));

const COMMENTS = [
  '/* rotated in May */',
  '/* Ann\'s key for s3://lake/* = "a" */ /**/',
  "-- Ann's key\n",
  '/* two\nlines */ -- and one more\r\n',
  `/* ${'long '.repeat(1000)}*/`,
];

it.each([
  '("path" = "s3://lake/*", "aws.s3.secret_key" # = # "hunter2", "type" = "kept")',
  "CREATE USER a IDENTIFIED # BY # 'hunter2' kept",
  "ALTER USER a IDENTIFIED # WITH # mysql_native_password # AS # 'hunter2' kept",
  "CREATE USER a IDENTIFIED BY # PASSWORD # 'hunter2' kept",
  "SET PASSWORD # FOR # 'a'@'%' # = # 'hunter2' kept",
  "SET PASSWORD = PASSWORD # ( # 'hunter2') kept",
])('a comment at any # does not uncover the secret in %s', statement => {
  const texts = COMMENTS.flatMap(comment => [comment, ` ${comment} `]).flatMap(gap => [
    statement.replaceAll(' # ', gap),
    ...[...statement.matchAll(/ # /g)].map(({ index }) =>
      `${statement.slice(0, index)}${gap}${statement.slice(index + 3)}`.replaceAll(' # ', ' '),
    ),
  ]);
  const shown = [...texts, ...texts.map(stmt => JSON.stringify({ stmt }))].map(text => mask(text));
  expect(shown.filter(text => text.includes('hunter2') || !text.includes('kept'))).toEqual([]);
});

it.each([
  ['"password" = /* "old" */ "new", "user" = "ann"', '"password" = ***"***", "user" = "ann"'],
  ['{password=--x y, user=ann}', '{password=***, user=ann}'],
  ['with password=/*x and "quotes"', 'with password=*** and "quotes"'],
  ["IDENTIFIED BY 'cut IDENTIFIED BY ''' x' kept", "IDENTIFIED BY '***' kept"],
])('a comment or a quote at the start of a value is masked with it in %s', (line, masked) =>
  expect(mask(line)).toBe(masked),
);

it.each([
  ["('user=1, token=ab12, page=home'), ", ''],
  ["IDENTIFIED BY 'a", ''],
  ['token=PASSWORD(', ''],
  ['token /* ', ''],
  ['-- password --\n', ''],
  ['token=/* ', `*/ ${"'".repeat(100_000)}`],
])('the work grows only with the length of an entry that repeats %j', (part, end) => {
  const processorSecondsFor = (length: number): number => {
    const before = process.cpuUsage();
    mask(part.repeat(length / part.length) + end);
    return process.cpuUsage(before).user / 1e6;
  };

  // A search from each match would take 256 times as long. The floor covers the garbage collector.
  const limit = Math.max(1.5, 64 * processorSecondsFor(2 ** 15));
  expect(processorSecondsFor(2 ** 19)).toBeLessThan(limit);
});

const KIND = 'PRIVATE KEY-----';
const PEM = `-----BEGIN ${KIND}\nhunter2\nhunter2\n-----END ${KIND}`;

it.each([
  '("azure.blob.sas_token"\n=\n  "hunter2", "type" = "kept")',
  "('password' = 'one\nhunter2\nhunter2', 'type' = 'kept')",
  "CREATE USER a IDENTIFIED\r\nBY\r\n'hunter2' kept",
  `[{gcp.gcs.service_account_private_key=${PEM}\n, type=kept}]`,
  `cannot parse ${PEM} kept`,
  '("password" = "cut\nhunter2\n\tat kept',
])('a secret of several lines is masked, also if they arrive one by one: %j', statement => {
  const log = `2027-01-01 00:00:00.000Z WARN ${statement}\n`;
  expect(mask(log)).toMatch(/^(?!.*hunter2).*kept/s);
  expect(
    log
      .split(/(?<=\n)/)
      .map(createLogStreamMasker([]))
      .join(''),
  ).toBe(mask(log));
});

it.each(['  "hunter2");', `${'Zhunter2'.repeat(8)}\nhunter2=\n`, `hunter2=\n-----END ${KIND}`])(
  'a text that begins after the name of a secret hides its value: %j',
  text => expect(mask(text)).not.toContain('hunter2'),
);

it('a known secret with a space is masked whole after its name', () => {
  expect(createLogMasker(['two words'])('with password=two words here')).toBe(
    'with password=*** here',
  );
});

const transcript = (name: string) => readFileSync(`test/stand-in/transcripts/4.1/${name}`, 'utf8');

it('every name that StarRocks hides is known', () => {
  const names = transcript('secret-names.txt').trim().split('\n');
  expect(names.length).toBeGreaterThan(50);
  expect(
    names.filter(name => mask(`("${name}" = "hunter2") {${name}=hunter2}`).includes('hunter2')),
  ).toEqual([]);
});

it('the secrets that a real FE has logged are masked, also in single lines', () => {
  const log = transcript('logged-secrets.txt');
  expect(new Set(log.match(/ZZ\d\d/g)).size).toBeGreaterThanOrEqual(7);
  expect([mask(log), ...log.split('\n').map(mask)].join().match(/ZZ\d\d/g)).toBeNull();
});
