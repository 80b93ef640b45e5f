import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withDefaults, withHost, withHosts, withLine } from './diagnose.ts';
import { clusterOf, compiledQuietly, read } from './reading.ts';

const KEYS = 'secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY }';
const bucket = (
  location: string,
  properties = 'aws.s3.region: eu-central-1',
  owner = 'backup',
): string =>
  withLine(`${owner}: { location: "${location}", properties: { ${properties} }, ${KEYS} }`);
const endpoint = (url: string): string => bucket('s3://backups/a', `aws.s3.endpoint: "${url}"`);
const region = (name: string): string => bucket('s3://backups/a', `aws.s3.region: ${name}`);
const clients = (keys: string): string =>
  withLine(`clients: { hosts: [192.168.1.10, 192.168.1.11], ${keys} }`);
const alerts = (files: string): string =>
  withLine(`monitoring: { host: 192.168.1.10, alertmanager_files: { ${files} } }`);
const login = (user: string): string =>
  withLine(`images: { login: { user: '${user}', password: REGISTRY } }`);
const fourth = (address: string): string => withHost('').replace('192.168.1.13', address);
const named = (host: string): string =>
  withHosts('db-1', 'db-2', host).replace('192.168.1.10', 'db-1');

describe('a value in the wrong format for its key', () => {
  it.each([
    ['CPUs with a space between them', withHost('be: { cpuset: 1 2 }'), 'Write `"1,2"`'],
    ['two CPUs that may be a range', withHost('be: { cpuset: 0 15 }'), 'For example `0-15`'],
    ['a mask of CPUs', withHost('be: { cpuset: 0xff }'), ': CPUs are numbers'],
    [
      'a user and a group with a space between them',
      withHost('run_as: 1000 1000'),
      'Write `"1000:1000"`',
    ],
    [
      'servers with a space between them',
      withLine('kafka_host: a:9092 b:9092'),
      'commas between them',
    ],
    [
      'an address with a space between digits',
      fourth('192.168.1.1 4'),
      'neither an IP address nor',
    ],
    [
      'the API of a registry',
      withLine('images: { registry: mirror.internal/v2/ }'),
      'A registry is written as',
    ],
    ['a time as a clock shows it', withLine('timeouts: { drain: 1:30 }'), 'a time with units'],
    ['a network', fourth('192.168.1.16/28'), 'is a network'],
    ['the last address of a network', fourth('192.168.1.31/28'), 'is a network'],
    ['a name with another port', named('db-3:2222'), 'contains a port'],
    ['a range of names', named('db-[3:5].internal'), 'is 3 names'],
    [
      'the port of FEs behind the address of clients',
      clients('address: 192.168.1.100:9030'),
      '`clients.port`',
    ],
    [
      'the default port beside another one',
      clients('address: 192.168.1.100:3306, port: 13306'),
      '`clients.port`',
    ],
    [
      'the KiB of `free`',
      withDefaults('resources: { memory: 2113409252 }'),
      'with `M`, `G` or `T`',
    ],
    [
      'what may be months',
      withLine('monitoring: { host: 192.168.1.10, retention: 60M }'),
      'with a unit',
    ],
    ['two kinds of one disk', withHost('be: { storage: "/a,medium:SSD,medium:HDD" }'), 'is a list'],
    ['a role in brackets', withHost('').replace('none', '[observer]'), 'Write `fe: observer`'],
    [
      'a fraction of a thread',
      withDefaults('be_conf: { be_service_threads: 1.5 }'),
      'is a whole number',
    ],
    [
      'more than 16 bits',
      withDefaults('be_conf: { tablet_max_versions: 50000 }'),
      'Write 32767 or less',
    ],
    [
      'a number with two dots',
      withDefaults('be_conf: { dictionary_encoding_ratio: 0.7.1 }'),
      'is a number',
    ],
    [
      'an amount with a space in it',
      withDefaults('be_conf: { datacache_disk_size: 1 0G }'),
      'an amount of memory',
    ],
    [
      'a dash in a variable',
      withDefaults('fe_env: { OWNER: "Data – Platform" }'),
      'write `\\u2013` between',
    ],
    ['a comment of an ini file', `; sales\n${withLine('')}`, 'A comment begins with `#`'],
  ])('is refused: %s', (_what, text, said) => {
    expect(diagnose(text)).toEqual([expect.stringContaining(said)]);
  });
});

describe('an implausible value in cluster.yaml', () => {
  it.each([
    ['62 MB for a machine', withDefaults('resources: { memory: 62M }'), 'less than 1 GiB'],
    ['a heap of 8 MB', withDefaults('resources: { fe_heap: 8M }'), 'less than 128 MiB'],
    ['a range of CPUs backwards', withHost('be: { cpuset: 7-0 }'), 'Write 0-7'],
    ['a mask of CPUs as a number', withHost('be: { cpuset: 65535 }'), 'not a bit mask'],
    ['a user by name', withHost('run_as: deploy'), 'that `id deploy` prints on the machine'],
    [
      'a group by name',
      withHost('run_as: "1000:staff"'),
      'does not know the users and groups of its machine',
    ],
    ['root as another user', withHost('run_as: root'), 'Delete `run_as`'],
    ['a user beyond 32 bits', withHost('run_as: 9999999999'), 'above 4294967294'],
    [
      'too few open files for a BE',
      withHost('ulimits: { nofile: 20000 }'),
      '`min_file_descriptor_number: 20000`',
    ],
    ['a registry of one word', withLine('images: { registry: harbor }'), 'Without a dot or a port'],
    ['a variable as the user of a registry', login('$REGISTRY_USER'), 'the character $'],
    [
      'a server as a bucket',
      bucket('s3://minio.internal:9000/backups'),
      'goes into `aws.s3.endpoint`',
    ],
    ['a space in a location', bucket('s3://backups/star rocks'), 'has a space'],
    ['the folder above in a location', bucket('s3://backups/../a'), 'the plain path'],
    ['a folder without a name', bucket('s3://backups/a//b'), 'the plain path'],
    ['a login in a location', bucket('s3://id:a/b@backups/a'), 'E_CONF_SECRET'],
    ['a login in an endpoint', endpoint('admin:Winter@minio.internal:9000'), 'E_CONF_SECRET'],
    ['a bucket as an endpoint', endpoint('s3://backups'), 'is a bucket'],
    [
      'a bucket behind an endpoint',
      endpoint('http://minio:9000/backups'),
      'Write `http://minio:9000`',
    ],
    [
      'a bucket before an endpoint',
      endpoint('backups.s3.amazonaws.com'),
      'Write `s3.amazonaws.com`',
    ],
    ['an endpoint with two ports', endpoint('http://minio:9000:9001'), 'not the URL'],
    [
      'a region as the console shows it',
      region('Europe (Frankfurt) eu-central-1'),
      'Write `eu-central-1`',
    ],
    ['a zone as a region', region('eu-central-1a'), 'Write `eu-central-1`'],
    [
      'a bucket as a property',
      bucket('s3://a1/b', 'aws.s3.region: us-east-1, aws.s3.bucket: c'),
      'in `location`',
    ],
    [
      'a property that no volume has',
      bucket('s3://lake/a', 'aws.s3.region: us-east-1, aws.s3.colour: red', 'shared_data'),
      'an FE refuses a volume',
    ],
    [
      'almost the file of Alertmanager',
      alerts('alert-manager.yml: /etc/a.yml'),
      'Write `alertmanager.yml`',
    ],
    [
      'almost a file of Hadoop',
      withHost('be_files: { hdfs_site.xml: /etc/a.xml }'),
      'Write `hdfs-site.xml`',
    ],
    [
      'a file below conf twice',
      withHost('be_files: { be/conf/hdfs-site.xml: /etc/a.xml }'),
      'Write `hdfs-site.xml`',
    ],
    ['an image of compute nodes', withLine('images: { cn: a.b/cn:3.3.18 }'), '`images.be`'],
  ])('is refused: %s', (_what, text, said) => {
    expect(diagnose(text)).toEqual([expect.stringContaining(said)]);
  });

  it('is refused: a clients.address that would float between more than 100 machines', () => {
    const many = Array.from({ length: 101 }, (_, index) => `192.168.1.${index + 10}`);
    const text = `${withHosts(...many)}clients: { hosts: [${many}], address: 192.168.1.9 }\n`;
    expect(diagnose(text)).toContainEqual(expect.stringContaining('at most 100 machines'));
  });
});

it.each([
  [
    'few open files that a BE accepts',
    withHost('ulimits: { nofile: 4096 }, be_conf: { min_file_descriptor_number: 1024 }'),
  ],
  [
    'few open files, and a least number that only the run knows',
    withHost('ulimits: { nofile: 4096 }, be_secrets: { min_file_descriptor_number: LEAST_FILES }'),
  ],
  [
    'few open files without a BE',
    withHost('be: none, ulimits: { nofile: 4096 }').replace('none', 'observer'),
  ],
  ['a robot of Harbor', login('robot$hub+deploy')],
  ['a user in the group of root', withHost('run_as: "1000:0"')],
  [
    'a bucket that is called as its server',
    bucket('s3://minio/a', 'aws.s3.endpoint: "http://minio:9000", aws.s3.region: home'),
  ],
  [
    'data in the file system that Hadoop is set up for',
    bucket('hdfs:///starrocks/', undefined, 'shared_data'),
  ],
  ['a bucket with dots', bucket('s3://backups.example.com/a')],
  [
    'a similar file beside the one that counts',
    alerts('alertmanager.yml: /etc/a.yml, alertmanager2.yml: /etc/b.yml'),
  ],
  ['a machine in a network of two', fourth('192.168.1.16/31')],
])('an unusual but valid setting compiles: %s', (_what, text) => {
  compiledQuietly(text);
});

it.each(['s3://lake/a/../b', 's3://lake/./b', 's3://lake/a//b', 'hdfs://namenode:8020/a//b'])(
  'the odd shared_data location %s is only a warning, because a running cluster cannot change it',
  location => {
    const text = bucket(location, undefined, 'shared_data');
    expect(diagnose(text)).toEqual([
      expect.stringMatching(/W_SHARED_DATA .* Write the plain path before the first/),
    ]);
  },
);

it('an environment variable keeps a non-ASCII character that is written as a Unicode escape', () => {
  const [host] = clusterOf(withDefaults('fe_env: { OWNER: "Data \\u2013 Platform" }')).hosts;
  expect(host?.fe_env).toEqual({ OWNER: 'Data – Platform' });
});

it('`no` is written as `false` for a conf key that takes only true and false, without a spelling notice', () => {
  const [key, other] = ['http_request_ssl_verification_required', 'enable_auth_check'];
  const text = withDefaults(`fe_conf: { ${key}: no, ${other}: no }`);
  expect(clusterOf(text).hosts[0]?.fe?.conf).toEqual({ [key]: 'false', [other]: 'no' });
  expect(read(text).spellingFixes).toEqual([]);
});

it('with `run_mode: shared_data` in fe_conf, the hints for other conf keys point to `shared_data` and `cn.cache`', () => {
  const conf =
    'fe_conf: { run_mode: shared_data }, be_conf: { storage_root_path: /cache, aws_s3_endpoint: minio }';
  expect(saidOf(`cn: true, ${conf}`)).toEqual([
    expect.stringContaining('under `shared_data`'),
    expect.stringContaining('as `cn.cache`'),
    expect.stringContaining('under `shared_data`'),
  ]);
});
