import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withLine } from './diagnose.ts';

describe('a path in a conf file', () => {
  it.each([
    [
      'fe_conf: { small_file_dir: /data/small }',
      '`small_file_dir` is `/data/small`, but the container has no such file or folder. | Bring it from the machine: `fe_files: { /data/small: /data/small }`.',
    ],
    [
      'fe_conf: { ssl_keystore_location: /opt/starrocks/fe/conf/keystore.p12 }',
      '| Bring it from the machine: `fe_files: { keystore.p12: /path/on/the/machine }`.',
    ],
    ['fe_conf: { small_file_dir: /data/small/ }', '`fe_files: { /data/small: /data/small }`'],
    ['be_conf: { query_scratch_dirs: /tmp/a;/data/b }', '`query_scratch_dirs` is `/data/b`'],
    ['be_conf: { x: /opt/starrocks/fe/log }', '`x` is `/opt/starrocks/fe/log`'],
    ['be_conf: { x: "${STARROCKS_HOME}/mine" }', '`x` is `/opt/starrocks/be/mine`'],
    [
      'be_conf: { starlet_cache_dir: /opt/starrocks/cn/cache }',
      '| Delete the line: `cn: { cache: [/data/cache] }` names the folder on the machine.',
    ],
    [
      'be_conf: { small_file_dir: /opt/starrocks/be/small }',
      '| Delete the line, or bring a folder of the machine to another place: `be_conf: { small_file_dir: /data/small }, be_files: { /data/small: /data/small }`.',
    ],
    ['be_conf: { x: /opt/starrocks/be/storage-old }', '`x` is `/opt/starrocks/be/storage-old`'],
  ])('that no container has is refused: %s', (conf, message) => {
    expect(saidOf(conf)).toEqual([expect.stringMatching(/ E_CONF_PATH /)]);
    expect(saidOf(conf)[0]).toContain(message);
  });

  it.each([
    'fe_conf: { small_file_dir: /data/small/a }, fe_files: { /data/small: /data/small }',
    'fe_conf: { ssl_keystore_location: /opt/starrocks/fe/conf/k.p12 }, fe_files: { k.p12: /etc/k.p12 }',
    'fe_conf: { x: /opt/starrocks/fe/log/x }, be_conf: { x: /opt/starrocks/be/storage-1/x, y: /usr/lib/jvm, z: /tmp/z }',
    'be_conf: { x: /opt/starrocks/cn/storage/x }',
    'fe_conf: { x: a/b, y: "hdfs://ns/a" }',
    'fe_conf: { small_file_dir: "${STARROCKS_HOME}/small_files" }, be_conf: { user_function_dir: "${STARROCKS_HOME}/lib/udf" }',
  ])('that is mounted, or part of the image, passes: %s', conf => {
    expect(saidOf(conf)).toEqual([]);
  });
});

it.each(['brokers: []', 'defaults: { broker: {} }'])('a broker is refused with the reason: %s', line => {
  expect(diagnose(withLine(line))).toEqual([
    expect.stringMatching(
      / E_UNKNOWN_KEY .* has no key `brokers?`\. \| Delete it: since 2\.5, StarRocks reads and writes/,
    ),
  ]);
});
