import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

describe('a path in a conf file', () => {
  it.each([
    ['fe_conf: { small_file_dir: /data/small }', '8:40 E_CONF_PATH'],
    ['fe_conf: { ssl_keystore_location: /opt/starrocks/fe/conf/keystore.p12 }', '8:47 E_CONF_PATH'],
    ['fe_conf: { small_file_dir: /data/small/ }', '8:40 E_CONF_PATH'],
    ['be_conf: { query_scratch_dirs: /tmp/a;/data/b }', '8:44 E_CONF_PATH'],
    ['be_conf: { x: /opt/starrocks/fe/log }', '8:27 E_CONF_PATH'],
    ['be_conf: { x: "${STARROCKS_HOME}/mine" }', '8:27 E_CONF_PATH'],
    ['be_conf: { starlet_cache_dir: /opt/starrocks/cn/cache }', '8:43 E_CONF_PATH'],
    ['be_conf: { small_file_dir: /opt/starrocks/be/small }', '8:40 E_CONF_PATH'],
    ['be_conf: { x: /opt/starrocks/be/storage-old }', '8:27 E_CONF_PATH'],
  ])('is refused if it does not exist in the container: %s', (conf, expected) => {
    expectDiagnostics(saidOf(conf), [expected]);
  });

  it.each([
    'fe_conf: { small_file_dir: /data/small/a }, fe_files: { /data/small: /data/small }',
    'fe_conf: { ssl_keystore_location: /opt/starrocks/fe/conf/k.p12 }, fe_files: { k.p12: /etc/k.p12 }',
    'fe_conf: { x: /opt/starrocks/fe/log/x }, be_conf: { x: /opt/starrocks/be/storage-1/x, y: /usr/lib/jvm, z: /tmp/z }',
    'be_conf: { x: /opt/starrocks/cn/storage/x }',
    'fe_conf: { x: a/b, y: "hdfs://ns/a" }',
    'fe_conf: { small_file_dir: "${STARROCKS_HOME}/small_files" }, be_conf: { user_function_dir: "${STARROCKS_HOME}/lib/udf" }',
  ])('causes no diagnostic if it is mounted or part of the image: %s', conf => {
    expect(saidOf(conf)).toEqual([]);
  });
});

it.each(['brokers: []', 'defaults: { broker: {} }'])(
  'a cluster.yaml key for StarRocks brokers is refused with an explanation: %s',
  line => {
    expect(diagnose(withLine(line))).toEqual([
      expect.stringMatching(
        / E_UNKNOWN_KEY .* has no key `brokers?`\. \| Delete it: since 2\.5, StarRocks reads and writes/,
      ),
    ]);
  },
);
