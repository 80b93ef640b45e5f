import { describe, expect, it } from 'vitest';
import { diagnose } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiledQuietly } from './reading.ts';

const volume =
  '{ location: "s3://lake/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }';

/** `shared_data` is in line 5; `more` begins in line 6. */
const file = (shared = volume, more = '', version = '4.1.8'): string => `cluster: lake
starrocks: { version: ${version} }
master_host: 192.168.1.20
hosts: [192.168.1.20, 192.168.1.21, 192.168.1.22]
shared_data: ${shared}
${more}`;

it.each([
  ['aws_s3_endpoint', 'aws.s3.endpoint'],
  ['aws.s3.endpiont', 'aws.s3.endpoint'],
  ['aws.s3.use_ssl', 'aws.s3.enable_ssl'],
  ['aws.s3.path_style_access', 'aws.s3.enable_path_style_access'],
  ['azure_adls2_oauth2_client_id', 'azure.adls2.oauth2_client_id'],
])(
  'a misspelt storage volume property is an error that suggests the right name: %s',
  (wrong, right) => {
    expect(
      diagnose(file(volume.replace('{ aws.s3.region', `{ ${wrong}: true, aws.s3.region`))),
    ).toEqual([
      expect.stringContaining(
        `E_UNKNOWN_KEY A storage volume has no property \`${wrong}\`. | Write \`${right}\`.`,
      ),
    ]);
  },
);

it('a misspelt property beside the correct one gets a hint to delete the line', () => {
  expect(
    diagnose(file(volume.replace('{ aws.s3.region', '{ aws.s3.regoin: a, aws.s3.region'))),
  ).toEqual([expect.stringContaining('| Delete the line: `aws.s3.region` is there too.')]);
});

it('with `shared_data`, BE ports are refused, because compute nodes have their own under `cn.ports`', () => {
  expectDiagnostics(
    diagnose(
      file(volume, 'defaults: { ports: { query_port: 9031, heartbeat_service_port: 9051 } }'),
    ),
    ['6:64 E_SHARED_DATA'],
  );
  const { clusterJson: cluster } = compiledQuietly(
    file(volume, 'defaults: { cn: { ports: { heartbeat_service_port: 9051 } } }'),
  );
  expect(cluster.hosts[0]?.be[0]?.ports.heartbeat_service_port).toBe(9051);
});

it.each([
  ['aws.s3.enable_ssl', '4.1.8'],
  ['aws.s3.something_new', '4.2.0'],
])(
  'a cluster.yaml with the storage volume property %s compiles without errors for StarRocks %s',
  (name, release) => {
    const text = file(volume.replace('{ aws.s3.region', `{ ${name}: true, aws.s3.region`));
    expect(
      diagnose(text.replace(/\d\.\d\.\d+(?= \})/, release)).filter(said => / E_/.test(said)),
    ).toEqual([]);
  },
);

describe('the cluster.yaml of a shared-data cluster', () => {
  it('gives every host a compute node and no BE', () => {
    const { clusterJson: cluster } = compiledQuietly(file());
    for (const host of cluster.hosts) expect(host.be.map(({ index }) => index)).toEqual(['cn']);
    expect(cluster.hosts).toHaveLength(3);
    expect(cluster.default_replication_num).toBe(1);
    expect(cluster.shared_data).toEqual({
      location: 's3://lake/a',
      properties: { 'aws.s3.region': 'eu-central-1' },
      secrets: { 'aws.s3.access_key': 'ID', 'aws.s3.secret_key': 'KEY' },
    });
  });

  it('gets run_mode = shared_data in fe.conf, but no bucket settings', () => {
    const conf = compiledQuietly(file()).fileOf('192.168.1.20', 'conf/fe/fe.conf');
    for (const line of ['run_mode = shared_data', 'cloud_native_meta_port = 6090']) {
      expect(conf.split('\n')).toContain(line);
    }
    expect(conf).not.toContain('s3');
  });

  it('may have machines without a compute node', () => {
    const hosts = 'hosts: [{ address: 192.168.1.20, cn: none }, 192.168.1.21, 192.168.1.22]';
    const { clusterJson: cluster } = compiledQuietly(file().replace(/^hosts:.*$/m, hosts));
    expect(cluster.hosts.map(({ be }) => be.length)).toEqual([0, 1, 1]);
  });

  it("lists the ports 6090 and 9070 in the README's firewall table, open only to the nodes that need them", () => {
    const page = compiledQuietly(file()).texts.get('README.md') ?? '';
    expect(page.split('\n').filter(line => line.includes('6090'))).toEqual([
      expect.stringContaining('FE machines | FE machines'),
      expect.stringContaining('CN machines | FE machines'),
    ]);
    expect(page).toContain('| FE machines | CN machines | 9050, 9060, 8060, 8040, 9070 |');
    expect(page).toContain('| CN machines | CN machines | 8060 |');
  });

  it.each([
    ['s3://lake/a without a region', '{ location: "s3://lake/a" }', '4.1.8', '5:26 E_SHARED_DATA'],
    [
      's3://lake/a without keys',
      '{ location: "s3://lake/a", properties: { aws.s3.region: eu-central-1 } }',
      '4.1.8',
      '5:26 E_SHARED_DATA',
    ],
    [
      'Data Lake Storage before 3.4.1',
      '{ location: "adls2://a/b" }',
      '3.4.0',
      '5:26 E_SHARED_DATA',
    ],
    [
      'Google Cloud Storage before 3.5.1',
      '{ location: "gs://a/b" }',
      '3.4.10',
      '5:26 E_SHARED_DATA',
    ],
    [
      'a secret in git',
      '{ location: "hdfs://a/b", properties: { aws.s3.secret_key: geheim } }',
      '4.1.8',
      '5:54 E_CONF_SECRET',
    ],
    [
      'a volume that nobody can use',
      '{ location: "hdfs://a/b", properties: { enabled: false } }',
      '4.1.8',
      '5:63 E_SHARED_DATA',
    ],
    ['another protocol', '{ location: "ftp://a/b" }', '4.1.8', '5:26 E_FORMAT'],
  ])('is refused if `shared_data` is unusable: %s', (_, shared, version, expected) => {
    expectDiagnostics(diagnose(file(shared, '', version)), [expected]);
  });

  it.each([
    ['BEs', 'defaults: { be: { mem_limit: 80% } }', '6:17 E_SHARED_DATA'],
    [
      'a second description',
      'defaults: { fe_conf: { aws_s3_path: lake/b } }',
      '6:24 E_SHARED_DATA',
    ],
    ['replicas', 'default_replication_num: 3', '6:26 E_SHARED_DATA'],
    ['no compute node at all', 'defaults: { cn: none }', '4:1 E_NO_BE'],
  ])('is refused if another setting conflicts with `shared_data`: %s', (_, more, expected) => {
    expectDiagnostics(diagnose(file(volume, more)), [expected]);
  });

  it('accepts a redundant `be: none`', () => {
    compiledQuietly(file(volume, 'defaults: { be: none }'));
  });
});

describe('a storage volume that could not work', () => {
  const withProperty = (line: string): string =>
    volume.replace('{ aws.s3.region', `{ ${line}, aws.s3.region`);
  const ROLE = 'aws.s3.iam_role_arn: "arn:aws:iam::111122223333:role/lake"';
  const PREFIXES = 'aws.s3.enable_partitioned_prefix';
  const codesOf = (text: string) => diagnose(text).map(line => line.split(' ')[1]);

  it.each([
    ['a session token', volume.replace('KEY }', 'KEY, aws.s3.session_token: TOKEN }')],
    ['a role beside keys', withProperty(ROLE)],
    [
      'a role beside keys, with the instance profile off',
      withProperty(`${ROLE}, aws.s3.use_instance_profile: false`),
    ],
    ['partitioned prefixes below a folder', withProperty(`${PREFIXES}: true`)],
  ])('is refused for the data and for the snapshots: %s', (_what, bucket) => {
    expect(codesOf(file(bucket))).toEqual(['E_SHARED_DATA']);
    expect(codesOf(file(volume, `backup: ${bucket.replace('lake/a', 'backups/a')}`))).toContain(
      'E_BACKUP',
    );
  });

  it.each([
    ['a role that the machines assume', withProperty(`${ROLE}, aws.s3.use_instance_profile: true`)],
    [
      'partitioned prefixes in a whole bucket',
      withProperty(`${PREFIXES}: true`).replace('lake/a', 'lake'),
    ],
    ['partitioned prefixes that are off', withProperty(`${PREFIXES}: false`)],
  ])('is not mistaken for %s', (_what, bucket) =>
    expect(codesOf(file(bucket))).not.toContain('E_SHARED_DATA'),
  );

  it.each([
    ['3.4.1', true],
    ['3.4.2', false],
  ])('`backup` on StarRocks %s is refused for want of snapshots: %s', (version, isRefused) => {
    const codes = codesOf(
      file(volume, `backup: ${volume.replace('lake/a', 'backups/a')}`, version),
    );
    expect(codes.includes('E_BACKUP')).toBe(isRefused);
  });
});
