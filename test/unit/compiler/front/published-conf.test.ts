/** Lines as the conf files of running clusters have them, copied into cluster.yaml. */
import { describe, expect, it } from 'vitest';
import { diagnose, three, withDefaults, withVersion } from './diagnose.ts';

const said = (defaults: string, more = ''): string[] =>
  diagnose(withDefaults(defaults, '4.1.8') + more);

/** Returns the first text that the hint of a diagnostic tells to write. */
const proposed = (diagnostic = ''): string =>
  /\| .*?(?:Write|machine:) `([^`]+)`/.exec(diagnostic)?.[1] ?? '';

const bucket = (
  properties: string,
  secrets = 'aws.s3.access_key: ID, aws.s3.secret_key: KEY',
): string =>
  `shared_data: { location: s3://lake/a, properties: { aws.s3.region: eu-west-1, ${properties} }, secrets: { ${secrets} } }\n`;

describe('object storage settings in fe_conf', () => {
  it.each([
    [
      'aws_s3_path: lake/a, aws_s3_region: eu-west-1, aws_s3_use_instance_profile: true',
      '{ location: s3://lake/a, properties: { aws.s3.region: eu-west-1, aws.s3.use_instance_profile: true } }',
    ],
    [
      'aws_s3_path: lake/a, aws_s3_endpoint: "http://minio:9000", aws_s3_access_key: hunter2, aws_s3_secret_key: hunter2',
      '{ location: s3://lake/a, properties: { aws.s3.endpoint: http://minio:9000 }, secrets: { aws.s3.access_key: AWS_S3_ACCESS_KEY, aws.s3.secret_key: AWS_S3_SECRET_KEY } }',
    ],
    ...[
      [', aws_s3_path: a/b', '/a/b'],
      [', aws_s3_path: lake/a', '/a'],
      ['', ''],
    ].map(([path, folder]): [string, string] => [
      `aws_s3_bucket: lake${path}, aws_s3_region: eu-west-1, aws_s3_use_instance_profile: true`,
      `{ location: s3://lake${folder}, properties: { aws.s3.region: eu-west-1, aws.s3.use_instance_profile: true } }`,
    ]),
    ...[
      'aws_s3_use_ssl: false, aws_s3_url_protocol: http',
      'aws_s3_enable_ssl: false, aws_s3_use_ssl: true',
    ].map((ssl): [string, string] => [
      `aws_s3_path: lake, aws_s3_regoin: eu-west-1, aws_s3_use_instance_profile: true, ${ssl}`,
      '{ location: s3://lake, properties: { aws.s3.region: eu-west-1, aws.s3.use_instance_profile: true, aws.s3.enable_ssl: false } }',
    ]),
    [
      'cloud_native_storage_type: HDFS, cloud_native_hdfs_url: "hdfs://nn:9000/a"',
      '{ location: hdfs://nn:9000/a }',
    ],
  ])('get a hint with an equivalent `shared_data` block that compiles: %s', (lines, shared) => {
    const [first, ...others] = said(`fe_conf: { run_mode: shared_data, ${lines} }`);
    expect(proposed(first)).toBe(`shared_data: ${shared}`);
    expect([first, ...others].join()).not.toMatch(/hunter2|fe_secrets/);
    expect(said('', proposed(first))).toEqual([]);
  });

  it.each([
    'aws_s3_path: lake',
    'aws_s3_path: lake, aws_s3_endpoint: "minio:9000", aws_s3_url_protocol: http',
  ])('get a hint that names all that the compiler will say about its proposal: %s', lines => {
    const [first] = said(`fe_conf: { run_mode: shared_data, ${lines} }`);
    const next = said('', proposed(first)).map(one =>
      one.replace(/^\S+ \S+ /, '').replace(' | ', ' '),
    );
    expect(next).not.toEqual([]);
    for (const one of next) expect(first).toContain(one);
  });

  it.each([
    ['aws_s3_region: EU_WEST_1', /corrected `aws.s3.region`.*Write `eu-west-1`/],
    [
      'aws_s3_endpoint: "http://minio:9000/lake"',
      /corrected `aws.s3.endpoint`.*Write `http:..minio:9000`/,
    ],
  ])(
    'get a hint that proposes no wrong value, and says how to correct it: %s',
    (line, correction) => {
      const [first] = said(`fe_conf: { run_mode: shared_data, aws_s3_path: lake, ${line} }`);
      expect(proposed(first)).toBe('shared_data: { location: s3://lake }');
      expect(first).toMatch(correction);
    },
  );

  it('get a hint that names the lines that it leaves out, and proposes no unknown secret', () => {
    const all = said(
      'fe_conf: { run_mode: shared_data, aws_s3_path: lake, aws_s3_proxy_password: hunter2 }',
    ).join();
    expect(all).toContain('no property for `aws_s3_proxy_password`');
    expect(all).not.toMatch(/aws\.s3\.proxy|hunter2/);
  });

  it.each([
    ['azure_blob_sas_token', 'azure.blob.sas_token: AZURE_BLOB_SAS_TOKEN'],
    ['aws_s3_access_key', 'aws.s3.access_key: AWS_S3_ACCESS_KEY'],
  ])('the secret %s is refused, with a hint to use `shared_data.secrets`', (name, entry) => {
    expect(said(`fe_conf: { ${name}: hunter2 }`)).toEqual([
      expect.stringMatching(`E_CONF_SECRET .*\`shared_data.secrets\` takes \`${entry}\``),
      expect.stringContaining('W_CONF_KEY'),
    ]);
  });

  it.each([
    ['shared_nothing', ''],
    ['shared_data', bucket('')],
  ])(
    '`run_mode: %s` gets a hint to delete the line if cluster.yaml implies that mode already',
    (mode, more) => {
      expect(said(`fe_conf: { run_mode: ${mode} }`, more)).toEqual([
        expect.stringContaining('| Delete the line:'),
      ]);
    },
  );

  it.each(['shared_data', 'SHARED_DATA', 'shared-data'])(
    '`run_mode: %s` without `shared_data` never gets a hint to just delete the line',
    mode => {
      expect(said(`fe_conf: { run_mode: ${mode} }`)).toEqual([
        expect.not.stringMatching(/delete/i),
      ]);
    },
  );

  it.each([
    [
      'fe_conf: { cloud_native_storage_type: S3, aws_s3_path: lake/a }',
      '`cloud_native_storage_type` and 1 more line',
    ],
    ['fe_conf: { gcp_gcs_path: lake/a }', 'location: gs://lake/a'],
    ['fe_secrets: { aws_s3_secret_key: KEY }', '`aws_s3_secret_key` describes object storage'],
  ])('cause a warning without `shared_data`: %s', (lines, part) => {
    expect(said(lines)).toEqual([expect.stringMatching(/W_CONF_KEY .* keeps its tables on BEs\./)]);
    expect(said(lines)[0]).toContain(part);
  });

  it.each([
    [
      'fe_conf: { aws_s3_endpoint: minio }',
      'Write `aws.s3.endpoint: minio` under `shared_data.properties`',
    ],
    [
      'fe_conf: { aws_s3_secret_key: hunter2 }',
      'Write `aws.s3.secret_key: AWS_S3_SECRET_KEY` under `shared_data.secrets`',
    ],
    [
      'fe_secrets: { aws_s3_secret_key: KEY }',
      'Write `aws.s3.secret_key: AWS_S3_SECRET_KEY` under `shared_data.secrets`',
    ],
    ['fe_conf: { aws_s3_use_ssl: false }', 'Write `aws.s3.enable_ssl: false` under'],
    ['fe_conf: { aws_s3_url_protocol: http }', 'Delete the line: a storage volume has no such'],
    [
      'fe_conf: { aws_s3_region: us-east-1 }',
      '`aws.s3.region` of `shared_data` has another value.',
    ],
    ['fe_conf: { aws_s3_path: lake/b }', '`shared_data.location` is not s3://lake/b.'],
    ['fe_conf: { aws_s3_region: eu-west-1 }', 'Delete the line'],
    ['fe_conf: { aws_s3_path: lake/a/ }', 'Delete the line'],
    ['fe_conf: { cloud_native_storage_type: S3 }', 'Delete the line'],
  ])('beside `shared_data`, %s gets the hint: %s', (line, hint) => {
    expect(said(line, bucket('aws.s3.use_instance_profile: true', ''))).toEqual([
      expect.stringContaining(`| ${hint}`),
    ]);
  });
});

it.each(['shared_data', 'backup'])(
  'a boolean S3 property under `%s` must be true or false',
  key => {
    expect(
      said('', bucket('aws.s3.enable_path_style_access: maybe').replace('shared_data', key)),
    ).toEqual([expect.stringContaining('| Write `true` or `false`.')]);
  },
);

it.each([
  ['aws.s3.use_instance_profile: false', 1],
  ['aws.s3.use_instance_profile: No, aws.s3.use_aws_sdk_default_behavior: "false"', 1],
  ['aws.s3.use_instance_profile: false, aws.s3.use_aws_sdk_default_behavior: true', 0],
  ['aws.s3.use_instance_profile: false, aws.s3.use_web_identity_token_file: true', 0],
])(
  'an S3 login method that is set to false does not count as a login: %s',
  (properties, errors) => {
    const refusal = expect.stringContaining('Nothing says how the cluster logs in');
    expect(said('', bucket(properties, ''))).toEqual(Array(errors).fill(refusal));
  },
);

it.each([
  ['be: none', [expect.stringMatching(/W_SHARED_DATA .* \| Write `cn: none`/)]],
  ['be: none, cn: none', []],
  ['be: none, cn: true', []],
])(
  'with `shared_data`, `be: none` on a host causes a warning only if `cn` is not set: %s',
  (keys, expected) => {
    const text = three.replace('- 192.168.1.12', `- { address: 192.168.1.12, ${keys} }`);
    expect(diagnose(text + bucket(''))).toEqual(expected);
  },
);

it.each([
  ['fe_conf: { meta_dir: /opt/starrocks/fe/meta }', 'folders.fe_meta'],
  ['fe_conf: { audit_log_dir: "${STARROCKS_HOME}/log" }', 'folders.fe_log'],
  ['fe_conf: { LOG_DIR: /data/log }', 'folders.fe_log'],
  ['be_conf: { sys_log_dir: /opt/starrocks/be/log }', 'folders.be_log'],
  ['be_conf: { storage_root_path: /opt/starrocks/be/storage }', 'be.storage'],
  ['be_conf: { spill_local_storage_dir: /opt/starrocks/be/spill }', 'folders.be_spill'],
])('the conf line %s gets a hint to set the folder on the machine as %s', (line, key) => {
  expect(said(line)).toEqual([expect.stringContaining(`the folder on the machine as \`${key}\`.`)]);
});

describe('JVM options with several faults get one message with the line to write', () => {
  const stock = '-Xlog:gc*:${LOG_DIR}/gc.$DATE:time -XX:ErrorFile=${LOG_DIR}/e.log';
  const policy = '-Djava.security.policy=${STARROCKS_HOME}/conf/udf_security.policy';
  it.each([
    ['fe', `-Xmx8g -XX:+UseG1GC -Xss4m ${stock} ${policy}`, '-Xss4m'],
    [
      'fe',
      '-XX:+UseConcMarkSweepGC -XX:+UseMembar -Xloggc:$LOG_DIR/gc -XX:SurvivorRatio=8',
      '-XX:SurvivorRatio=8',
    ],
    ['fe', '-XX:HeapDumpPath=${LOG_DIR}/heap', '-XX:HeapDumpPath=/opt/starrocks/fe/log/heap'],
    ['fe', '-Xss4m, -ea', '-Xss4m -ea'],
    ['fe', '-xss4m', '-Xss4m'],
    ['fe', "JAVA_OPTS='-Xss4m -ea'", '-Xss4m -ea'],
    ['be', '-Xmx 2g', '-Xmx2g'],
    ['fe', '-Xmx8g -XX:+UseZGC -Xss4m', '-Xss4m'],
    [
      'be',
      '-Xmx2g --add-opens java.base/java.lang=ALL-UNNAMED',
      '-Xmx2g --add-opens=java.base/java.lang=ALL-UNNAMED',
    ],
  ])('for the %s: %s', (kind, options, right) => {
    const key = `${kind}_java_options`;
    for (const line of [`${key}: "${options}"`, `${kind}_conf: { JAVA_OPTS: "${options}" }`]) {
      expect(said(line).map(proposed)).toEqual([`${key}: ${right}`]);
      expect(said(line)[0]?.includes('Write the heap, 8g, as')).toBe(options.includes('-Xmx8g'));
    }
    expect(said(`${key}: ${right}`)).toEqual([]);
  });

  it('and the message names an option that it had to drop, and hides passwords', () => {
    expect(said('fe_conf: { JAVA_OPTS: "-Dx.password=hunter2 -Da=b|c" }')).toEqual([
      expect.stringMatching(
        /`fe_java_options: -Dx\.password=…`.* leaves out `-Da=b\|c`.*`JAVA_TOOL_OPTIONS`/,
      ),
    ]);
  });
});

describe('a file that a JVM option names', () => {
  it.each([
    ['fe', '-Djava.security.auth.login.config=/etc/jaas.conf'],
    [
      'be',
      '-Djava.security.auth.login.config==/etc/jaas.conf -Djava.security.krb5.conf=/etc/krb5.conf',
    ],
    ['fe', '-Djavax.net.ssl.trustStore=/opt/starrocks/fe/conf/trust.jks'],
    ['fe', '-javaagent:/opt/agent.jar=8080:x'],
    ['fe', '-XX:CompileCommandFile=/etc/jit'],
    ['fe', '-Djava.io.tmpdir=/data/tmp'],
    ['fe', '-Dcom.sun.management.jmxremote.access.file=/etc/jmx.access'],
    ['be', '-Xbootclasspath/a:/opt/more.jar'],
  ])('causes a warning unless it is mounted into the container: %s %s', (kind, options) => {
    const line = `${kind}_java_options: ${options}`;
    expect(said(line)).toEqual([expect.stringContaining('W_CONF_PATH')]);
    expect(said(`${line}, ${proposed(said(line)[0])}`)).toEqual([]);
  });

  it.each(['fe', 'be'])(
    'causes a warning if it is an unmounted heap dump path of the %s, and the suggested log folder causes none',
    kind => {
      const [warning = ''] = said(`${kind}_java_options: -XX:HeapDumpPath=/data/dumps/a.hprof`);
      const proposal = `-XX:HeapDumpPath=/opt/starrocks/${kind}/log`;
      expect([warning.includes('W_CONF_PATH'), warning.includes(proposal)]).toEqual([true, true]);
      expect(said(`${kind}_java_options: ${proposal}`)).toEqual([]);
    },
  );

  it.each([
    ['-Xloggc:DIR/gc.log', 'does not start'],
    ['-Xlog:safepoint:DIR/pauses.log', 'does not start'],
    ['-Xlog:gc+heap=debug:file=DIR/gc.log:time,uptime:filecount=5', 'does not start'],
    ['-XX:StartFlightRecording=duration=60s,filename=DIR/a.jfr,disk=true', 'does not start'],
    ['-XX:ErrorFile=DIR/hs_err_%p.log -XX:HeapDumpPath=DIR', 'would be lost'],
  ])(
    'causes a warning if the JVM writes it into a folder that is not mounted: %s',
    (options, effect) => {
      const line = (folder: string) => `fe_java_options: "${options.replaceAll('DIR', folder)}"`;
      const all = said(line('/data/jvm'));
      expect(all).toEqual([expect.stringMatching(`W_CONF_PATH .*${effect}`)]);
      expect(`fe_java_options: "${proposed(all[0])}"`).toBe(line('/opt/starrocks/fe/log'));
      expect(said(line('/opt/starrocks/fe/log'))).toEqual([]);
      expect(said(`${line('/data/jvm')}, fe_files: { /data/jvm: /data/jvm }`)).toEqual([]);
    },
  );

  it.each([
    '-Xlog:gc:stdout:time',
    '-Djavax.net.ssl.trustStore=/etc/ssl/certs/java/cacerts',
    '-Dzookeeper.root=/hbase',
  ])('causes no warning if the image has it or the value is not a file: %s', option => {
    expect(said(`fe_java_options: ${option}`)).toEqual([]);
  });
});

it.each([
  ['4.0-latest', '4.0.18'],
  ['3.5.x', '3.5.21'],
  ['4.0', '4.0.18'],
  ['"v3.4"', '3.4.10'],
  ['latest', '4.1.8'],
])(
  'the inexact version %s is refused with a matching release as the example: %s',
  (written, release) => {
    expect(diagnose(withVersion(written))).toEqual([
      expect.stringContaining(`for example \`${release}\`.`),
    ]);
  },
);

it.each([
  ['fe_env', '[TZ=UTC, A=1]', '{ TZ: UTC, A: 1 }'],
  ['fe_conf', 'qe_max_connection = 10', '{ qe_max_connection: 10 }'],
  ['be_java_options', '[-Xss4m, -ea]', '"-Xss4m -ea"'],
])(
  '%s: %s is refused with a hint that has the same values in the right syntax',
  (key, wrong, right) => {
    expect(said(`${key}: ${wrong}`).map(proposed)).toEqual([right]);
    expect(said(`${key}: ${right}`)).toEqual([]);
  },
);
