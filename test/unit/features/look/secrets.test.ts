import { describe, expect, test } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { compile } from '#compiler/compile.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { assessCluster } from '#deploy/features/look/assessment.ts';
import { importRunningCluster } from '#deploy/features/look/cluster-yaml.ts';
import { describeSettingChanges } from '#deploy/planner/world/settings/describe-changes.ts';
import type { RunningNode } from '#deploy/remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '#deploy/remote/starrocks/survey-types.ts';
import { backend, cluster, container, node } from './seen.ts';

const codes = (text: string): string[] =>
  compile({ file: 'cluster.yaml', text, previous: null })
    .diagnostics.filter(({ severity, code }) => severity === 'error' || code.endsWith('_SECRET'))
    .map(({ code }) => code);

const imported = (fe: Partial<RunningNode>, more: Partial<ClusterSurvey> = {}): string =>
  importRunningCluster(
    cluster(1, more, 1),
    {
      '10.0.0.11': knownValue({
        probeFactsByName: {},
        ranAsRoot: true,
        nodes: [node('fe', fe), node('be')],
      }),
    },
    null,
  ).clusterYaml;

describe.each([
  ['a login in a URL', 'https://ldap:hunter2@sso.example/keys'],
  ['a token as the user of a URL', 'https://hunter2@sso.example/keys'],
  ['a password among the parameters of a URL', 'https://sso.example/keys?user=sr&password=hunter2'],
])('on import, %s', (_, url) => {
  const told = { fe_settings: { '10.0.0.11': knownValue({ jwt_jwks_url: url }) } };

  test('in a conf file becomes a secret variable', () => {
    const text = imported({ confText: `jwt_jwks_url = ${url}\n` });
    expect(text).not.toContain('hunter2');
    expect(text).toContain('fe_secrets:\n      jwt_jwks_url: JWT_JWKS_URL\n');
    expect(codes(text)).toEqual([]);
  });

  test('in a setting that the FE reports becomes a secret variable', () => {
    expect(imported({ confText: null }, told)).toContain(
      'fe_secrets:\n      jwt_jwks_url: JWT_JWKS_URL\n',
    );
  });

  test("in the container's environment becomes a secret variable", () => {
    const text = imported({ container: container({ env: { KEYS_URL: url } }) });
    expect(text).not.toContain('hunter2');
    expect(text).toContain('fe_secrets:\n      KEYS_URL: KEYS_URL\n');
  });

  test('among the properties of the storage volume becomes a secret variable', () => {
    const volume = knownValue({
      location: 's3://lake/a',
      properties: {
        'aws.s3.endpoint': url,
        'aws.s3.region': 'eu-central-1',
        'aws.s3.use_instance_profile': 'true',
      },
    });
    const compute_nodes = [backend('10.0.0.11', { is_compute_node: true })];
    const { clusterYaml } = importRunningCluster(
      cluster(1, { backends: [], compute_nodes, volume }, 1),
      {},
      null,
    );
    expect(clusterYaml).not.toContain('hunter2');
    expect(clusterYaml).toContain('secrets:\n    aws.s3.endpoint: AWS_S3_ENDPOINT\n');
  });

  test('that was set at run time is named in a note without its value', () => {
    const text = imported({}, told);
    expect(text).not.toContain('hunter2');
    expect(text).toContain('runs with jwt_jwks_url = ***');
  });

  test('in a JVM option is left out', () => {
    const text = imported({
      confText: `JAVA_OPTS="-Xmx4096m -Dkeys.url=${url} -Duser.timezone=UTC"\n`,
    });
    expect(text).not.toContain('hunter2');
    expect(text).toContain('fe_java_options: -Duser.timezone=UTC\n');
  });

  test('in a variable that every JVM prints is left out, and the file compiles', () => {
    const text = imported({
      container: container({ env: { JAVA_TOOL_OPTIONS: `-Dkeys.url=${url}` } }),
    });
    expect(text).not.toContain('hunter2');
    expect(text).toContain('Not imported: fe_secrets.JAVA_TOOL_OPTIONS of 10.0.0.11.');
    expect(codes(text)).toEqual([]);
  });

  test('is hidden in reports of differing FEs and of changed settings', () => {
    const fe_settings = { ...told.fe_settings, '10.0.0.12': knownValue({ jwt_jwks_url: '' }) };
    const page = JSON.stringify(assessCluster(cluster(3, { fe_settings })));
    expect(page).toContain('jwt_jwks_url: a secret on 10.0.0.11');
    expect(page).not.toContain('hunter2');
    expect(describeSettingChanges('', `jwt_jwks_url = ${url}`)).toBe('a change to jwt_jwks_url');
  });
});

test.each([
  ['AWS_SESSION_TOKEN', 'abc', true],
  ['GOOGLE_APPLICATION_CREDENTIALS', '/etc/gcp.json', false],
  ['JAVA_OPTS', '-javaagent:/opt/jolokia.jar=port=8778,password=abc', true],
  ['JAVA_OPTS', '-Dfs.s3a.secret.key=abc', true],
  ['JAVA_OPTS', '-Djava.security.krb5.conf=/etc/krb5.conf', false],
  ['location', 'abfss://container@account.dfs.core.windows.net/a', false],
  ['jwt_jwks_url', 'https://sso.example:8443/users/a@b', false],
])('secret detection for the setting %s = %s returns %s', (name, value, expected) => {
  expect(holdsSecret(name, value)).toBe(expected);
});

test.each([
  [{}, 'http'],
  [{ 'aws.s3.enable_ssl': 'false' }, 'http'],
  [{ 'aws.s3.enable_ssl': 'true' }, 'https'],
])(
  "import writes the scheme that a volume's endpoint lacks, so that the file compiles: %j",
  (ssl, scheme) => {
    const properties = {
      'aws.s3.endpoint': 'minio:9000',
      'aws.s3.use_instance_profile': 'true',
      ...ssl,
    };
    const volume = knownValue({ location: 's3://lake/a', properties });
    const compute_nodes = [backend('10.0.0.11', { is_compute_node: true })];
    const { clusterYaml } = importRunningCluster(
      cluster(1, { backends: [], compute_nodes, volume }, 1),
      {},
      null,
    );
    expect(clusterYaml).toContain(`${scheme}://minio:9000`);
    expect(codes(clusterYaml)).toEqual([]);
  },
);

test("compile refuses a password in a bucket's endpoint URL, but allows a plain user name", () => {
  const file = (endpoint: string): string =>
    `cluster: lake
master_host: 10.0.0.11
starrocks: { version: 4.1.8 }
shared_data:
  location: s3://lake/a
  properties: { aws.s3.endpoint: "${endpoint}", aws.s3.use_instance_profile: true }
hosts: [10.0.0.11]
`;
  expect(codes(file('https://sr:hunter2@s3.example'))).toEqual(['E_CONF_SECRET']);
  expect(codes(file('https://sr@s3.example'))).toEqual([]);
});

test.each(['jwt_jwks_url: https://sr:hunter2@sso.example', 'aws_s3_secret_key: hunter2'])(
  'a YAML syntax error does not quote the secret in the line %s',
  line => {
    const text = `defaults:\n  fe_conf:\n    ${line}\n    - qe_max_connection: 1\n`;
    const [first] = compile({ file: 'cluster.yaml', text, previous: null }).diagnostics;
    expect(first?.message).toContain(`\`${line.split(' ')[0]} …\` above it`);
  },
);
