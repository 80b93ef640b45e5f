import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Cluster } from '#compiler/model/cluster.ts';
import { three, withHost, withLine, withVersion } from './diagnose.ts';
import { places } from './meanings.ts';
import * as oracle from './oracles.ts';
import { read } from './reading.ts';
import { slipped } from './slipped.ts';

interface Kind {
  readonly clean: fc.Arbitrary<string>;
  readonly file: ((value: string) => string) | undefined;
  /** The value as the compiler has read it. */
  readonly found: (cluster: Cluster) => unknown;
  readonly meaning: (text: string) => unknown;
  /** The meaning of what was found, if that is written in another way. */
  readonly ofFound?: (text: string) => unknown;
}

const upTo = (max: number, min = 1): fc.Arbitrary<string> => fc.integer({ min, max }).map(String);
const oneOf = (...texts: string[]): fc.Arbitrary<string> => fc.constantFrom(...texts);
const joined = (...parts: (string | fc.Arbitrary<string>)[]): fc.Arbitrary<string> =>
  fc
    .tuple(...parts.map(part => (typeof part === 'string' ? fc.constant(part) : part)))
    .map(all => all.join(''));

const last = ({ hosts }: Cluster) => hosts.at(-1);
const ofBe = (key: string): Pick<Kind, 'file' | 'found'> => ({
  file: value => withHost(`be_conf: { ${key}: ${value} }`),
  found: cluster => last(cluster)?.be[0]?.conf[key],
});
const time = fc.oneof(
  joined(upTo(99), oneOf('m', 'h', 'd')),
  joined(upTo(9), 'h', upTo(59), 'min'),
);
const address = joined('10.1.', upTo(9), '.', oneOf('16', '17', '20', '31', '100'));
const truth = (text: string): boolean | undefined =>
  ({ true: true, yes: true, false: false, off: false })[text.trim()];
const KEYS = 'secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY }';

const kinds: Readonly<Record<string, Kind>> = {
  truth: {
    clean: oneOf('true', 'false', 'yes', 'off'),
    file: places['truth'],
    found: one => one.allow_outage,
    meaning: truth,
  },
  'a whole number': {
    clean: upTo(999_999, 60_000),
    file: value => withHost(`ulimits: { nofile: ${value} }`),
    found: one => last(one)?.ulimits.nofile,
    meaning: oracle.count,
  },
  seconds: {
    clean: fc.oneof(upTo(900), time),
    file: places['seconds'],
    found: one => one.timeouts.fe_ready,
    meaning: oracle.seconds,
  },
  'a period': {
    clean: time,
    file: places['period'],
    found: one => one.hosts[0]?.monitoring?.retention,
    meaning: oracle.duration,
  },
  memory: {
    clean: joined(upTo(512, 4), oneOf('G', '.5G', ' GiB')),
    file: places['size'],
    found: one => last(one)?.resources.memory,
    meaning: oracle.mebibytes,
  },
  'a share': {
    clean: fc.oneof(joined(upTo(90), '%'), joined('0.', upTo(90)), joined(upTo(64), 'G')),
    file: places['share'],
    found: one => last(one)?.be[0]?.mem_limit,
    meaning: text =>
      oracle.percent(text) === undefined ? oracle.mebibytes(text) : `${oracle.percent(text)} %`,
  },
  'a count of CPUs': {
    clean: fc.oneof(upTo(64), joined(upTo(9), '.5'), joined(upTo(9), '00m')),
    file: places['count of CPUs'],
    found: one => last(one)?.resources.be_cpus,
    meaning: oracle.cpus,
  },
  'a set of CPUs': {
    clean: joined(upTo(7, 0), oneOf('-', ','), upTo(15, 8), oneOf('', ',16-23')),
    file: places['CPUs'],
    found: one => last(one)?.be[0]?.cpuset,
    meaning: oracle.cpuset,
  },
  'a user': {
    clean: joined(upTo(2000), oneOf('', ':0', ':1000')),
    file: places['user'],
    found: one => last(one)?.run_as,
    meaning: text => (/^[\d :]+$/.test(text) ? oracle.separated(text, ':') : undefined),
  },
  servers: {
    clean: joined('kafka', upTo(9), oneOf('', ':9092', ':9092,kafka.internal:9092')),
    file: value => withLine(`kafka_host: ${value}`),
    found: one => one.kafka_host,
    meaning: text => oracle.separated(text, ','),
  },
  'a registry': {
    clean: joined(oneOf('', 'https://'), 'mirror.internal', oneOf('', ':5000'), oneOf('', '/hub')),
    file: places['registry'],
    found: one => one.images.fe.replace('/starrocks/fe-ubuntu:3.3.18', ''),
    meaning: oracle.url,
  },
  'an image': {
    clean: joined(oneOf('', 'mirror.internal:5000/'), 'starrocks/be-ubuntu:3.3.', upTo(20)),
    file: places['image'],
    found: one => one.images.be,
    meaning: text => oracle.separated(text, '/'),
  },
  'an address': {
    clean: address,
    file: value => withHost('').replace('192.168.1.13', value),
    found: one => last(one)?.address,
    meaning: text => oracle.machine(text, ['22', '9030']),
  },
  'the address of clients': {
    clean: address,
    file: places['address of clients'],
    found: one => one.hosts[0]?.proxy?.address,
    meaning: text => oracle.machine(text, ['3306']),
  },
  'an SSH server': {
    clean: fc.oneof(address, oneOf('db-3.internal')),
    file: places['SSH server'],
    found: one => last(one)?.ssh.host,
    meaning: text => oracle.separated(text.replace(/[./]$/, ''), '.'),
  },
  'a release': {
    clean: joined(oneOf('', 'v'), '3.3.', upTo(18, 10)),
    file: withVersion,
    found: one => one.version,
    meaning: text => oracle.separated(text.trim().replace(/^v/, ''), '.'),
  },
  'a name': {
    clean: oneOf('analytics', 'sales-eu-2'),
    file: value => three.replace('analytics', value),
    found: one => one.name,
    meaning: text => text.toLowerCase().match(/[^ ._-]+/g),
  },
  'a label': {
    clean: joined('rack:r', upTo(20)),
    file: places['location'],
    found: one => last(one)?.labels.location,
    meaning: text => oracle.separated(text, ':'),
  },
  'a folder': {
    clean: joined('/srv/star-rocks', upTo(20)),
    file: places['path'],
    found: one => last(one)?.deploy_dir,
    meaning: text => text.trim().match(/[^/]+/g),
  },
  'a variable': {
    clean: oneOf('S3_KEY', '$S3_KEY'),
    file: places['name of a variable'],
    found: one => Object.values(last(one)?.fe?.secrets ?? {})[0],
    meaning: text => text.trim().replace(/^\$/, ''),
  },
  'the location of a bucket': {
    clean: oneOf('s3://backups', 's3://our-backups/sales/eu'),
    file: value =>
      withLine(`backup: { location: ${value}, properties: { aws.s3.region: us-east-1 }, ${KEYS} }`),
    found: one => one.backup?.location,
    meaning: text =>
      /^s3:\/+[^/]*:\d+(\/|$)/.test(text) ? undefined : text.trim().match(/[^/]+/g),
  },
  'an endpoint': {
    clean: joined(oneOf('', 'http://'), 'minio.internal', oneOf('', ':9000')),
    file: value =>
      withLine(
        `backup: { location: s3://backups, properties: { aws.s3.endpoint: ${value}, aws.s3.enable_ssl: false }, ${KEYS} }`,
      ),
    found: one => one.backup?.properties['aws.s3.endpoint'],
    meaning: oracle.url,
  },
  'a whole number of a BE': {
    ...ofBe('be_service_threads'),
    clean: upTo(9999),
    meaning: text => (Number.isInteger(oracle.count(text)) ? oracle.count(text) : undefined),
  },
  'a fraction of a BE': {
    ...ofBe('dictionary_encoding_ratio'),
    clean: joined('0.', upTo(99)),
    meaning: oracle.count,
  },
  'seconds of a BE': {
    ...ofBe('base_compaction_check_interval_seconds'),
    clean: time,
    meaning: oracle.seconds,
    ofFound: Number,
  },
  'bytes of a BE': {
    ...ofBe('storage_flood_stage_left_capacity_bytes'),
    clean: joined(upTo(4000), oneOf('K', 'MB', 'G')),
    meaning: oracle.bytes,
    ofFound: Number,
  },
  'memory of a BE': {
    ...ofBe('datacache_disk_size'),
    clean: joined(upTo(999), oneOf('G', 'GB')),
    meaning: oracle.bytes,
  },
};

it.each(Object.entries(kinds))(
  'a value (%s) with a random typo is either refused or read as a person would read it',
  async (_name, kind) => {
    const { clean, file = String, found, meaning, ofFound = meaning } = kind;
    let taken = 0;
    await fc.assert(
      fc.property(fc.oneof({ arbitrary: slipped(clean), weight: 9 }, clean), text => {
        const { cluster } = read(file(JSON.stringify(text)));
        if (cluster === null) return;
        taken += 1;
        // A comma or a semicolon at the end is left from a list.
        const meant = meaning(text.replace(/[ ,;]+$/, ''));
        expect(meant).toBeDefined();
        expect(ofFound(String(found(cluster)))).toEqual(meant);
      }),
      { numRuns: 100 },
    );
    expect(taken).toBeGreaterThan(0);
  },
);
