import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { diagnose } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiledQuietly } from './reading.ts';

const bucket =
  '{ location: "s3://backups/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }';

/** `backup` is in line 5. */
const file = (backup = bucket, more = ''): string => `cluster: analytics
starrocks: { version: 4.1.8 }
master_host: 192.168.1.10
hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12]
backup: ${backup}
${more}`;

it('the `backup` settings go into cluster.json and change no file of any host', () => {
  const [without, having] = [
    compiledQuietly(file().replace(/^backup:.*$/m, '')),
    compiledQuietly(file()),
  ];
  expect(having.clusterJson.backup).toEqual({
    location: 's3://backups/a',
    properties: { 'aws.s3.region': 'eu-central-1' },
    secrets: { 'aws.s3.access_key': 'ID', 'aws.s3.secret_key': 'KEY' },
    every: '1d',
    prove: '7d',
    keep: 14,
    pause_loads: true,
  });
  expect(having.clusterJson.hosts).toEqual(without.clusterJson.hosts);
  const changed = [...having.texts]
    .filter(([path, text]) => without.texts.get(path) !== text)
    .map(([path]) => path);
  expect(changed.filter(path => path.startsWith('hosts/'))).toEqual([]);
});

it('backup.databases selects databases, drops duplicates, and may not be empty', () => {
  const choosing = (list: string) => file(bucket.replace('{ ', `{ databases: ${list}, `));
  expect(compiledQuietly(choosing('[sales, hr-2, sales]')).clusterJson.backup?.databases).toEqual([
    'sales',
    'hr-2',
  ]);
  expect(diagnose(choosing('[]'))).toHaveLength(1);
});

const at = (properties: string): string =>
  bucket.replace('aws.s3.region: eu-central-1', properties);

it.each([
  'aws.s3.endpoint: "http://minio:9000"',
  'aws.s3.endpoint: "https://minio:9000"',
  'aws.s3.endpoint: minio:9000, aws.s3.enable_ssl: false',
  'aws.s3.endpoint: minio:9000, aws.s3.enable_ssl: true',
  'aws.s3.endpoint: s3.eu-central-1.amazonaws.com',
])('a backup endpoint is accepted if it is clear whether it uses TLS: %s', properties => {
  expect(diagnose(file(at(properties)))).toEqual([]);
});

describe('the S3 endpoint under `shared_data`', () => {
  const fileWith = (properties: string): string => file(bucket, `shared_data: ${at(properties)}`);
  const findingsOf = (properties: string, previous?: unknown) =>
    diagnose(fileWith(properties), previous);
  const advisedLines = ([finding = '']: string[]): string[] =>
    [...finding.matchAll(/`(.+?)`/g)].map(([, line = '']) => line);

  /** Returns a cluster.json as 0.11.0 wrote it for these properties. */
  function compiledEarlier(properties: Record<string, string>): object {
    const { clusterJson } = compiledQuietly(fileWith('aws.s3.region: eu-central-1'));
    return { ...clusterJson, shared_data: { ...clusterJson.shared_data, properties } };
  }

  it.each(['minio:9000', 's3.eu-central-1.amazonaws.com', 'storage.example.com:443'])(
    'is refused without a scheme: %s',
    endpoint => {
      const findings = findingsOf(`aws.s3.endpoint: ${endpoint}`);
      expect(findings).toEqual([expect.stringContaining('E_SHARED_DATA')]);
      expect(advisedLines(findings).map(line => findingsOf(line))).toEqual([[], []]);
    },
  );

  it('only gets a warning with the lines to write if the cluster already has it, at every compile', () => {
    const line = 'aws.s3.endpoint: minio:9000';
    const earlier = compiledEarlier({ 'aws.s3.endpoint': 'minio:9000' });
    const { clusterJson } = compile({
      file: 'cluster.yaml',
      text: fileWith(line),
      previous: JSON.stringify(earlier),
    });
    expect(earlier).toMatchObject({ shared_data: clusterJson?.shared_data });

    for (const previous of [earlier, clusterJson]) {
      const findings = findingsOf(line, previous);
      expect(findings).toEqual([expect.stringMatching(/W_SHARED_DATA .*plain HTTP/)]);
      expect(advisedLines(findings).map(advised => findingsOf(advised, previous))).toEqual([
        [],
        [],
      ]);
    }
  });

  it.each([
    { 'aws.s3.endpoint': 'other:9000' },
    { 'aws.s3.endpoint': 'https://minio:9000' },
    { 'aws.s3.endpoint': 'minio:9000', 'aws.s3.enable_ssl': 'true' },
  ])('is refused without a scheme if the cluster had %j', properties => {
    const findings = findingsOf('aws.s3.endpoint: minio:9000', compiledEarlier(properties));
    expect(findings).toEqual([expect.stringContaining('E_SHARED_DATA')]);
  });

  it.each(['true', 'false'])('gets no warning with `aws.s3.enable_ssl: %s`', value => {
    expect(findingsOf(`aws.s3.endpoint: minio:9000, aws.s3.enable_ssl: ${value}`)).toEqual([]);
  });
});

describe('an unusable `backup` setting', () => {
  it.each([
    ['no keys', bucket.replace(/, secrets.*/, ' }'), '5:21 E_BACKUP'],
    ['one key', bucket.replace('aws.s3.access_key: ID, ', ''), '5:21 E_BACKUP'],
    ['no place', bucket.replace('aws.s3.region: eu-central-1', ''), '5:21 E_BACKUP'],
    ['another protocol', bucket.replace('s3:', 'hdfs:'), '5:21 E_BACKUP'],
    ['a folder', '{ location: /mnt/nfs/backups }', '5:21 E_BACKUP'],
    ['a sign that StarRocks takes for a pattern', bucket.replace('/a"', '/a[1]"'), '5:21 E_BACKUP'],
    ['no location', '{}', '5:9 E_MISSING_KEY'],
    [
      'a misspelt property',
      bucket.replace('region', 'regoin, aws.s3.region'),
      '5:53 E_UNKNOWN_KEY',
    ],
    ['an endpoint that may have no TLS', at('aws.s3.endpoint: minio:9000'), '5:70 E_BACKUP'],
    ['a secret in git', bucket.replace('KEY', 'wJalrXUtnFEMI/K7MDENG'), '5:137 E_PASSWORD'],
  ])('is refused: %s', (_, backup, expected) => {
    expectDiagnostics(diagnose(file(backup)), [expected]);
  });
});

it('a cluster with `shared_data` may also have a `backup` location', () => {
  expect(diagnose(file(bucket, `shared_data: ${bucket}`))).toEqual([]);
});
