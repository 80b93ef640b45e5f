import { describe, expect, it } from 'vitest';
import { renderFeConf } from '#compiler/emit/conf.ts';
import { saidOf, withHost } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { read } from './reading.ts';

const said = (release: string, conf: string): string[] => saidOf(conf, release);

describe('a conf key that would lock the deploy out', () => {
  it.each([
    ['fe_conf', 'ssl_force_secure_transport', 'true', 'without a keystore'],
    ['fe_conf', 'enable_http_auth', 'true', 'no FE joins'],
    ['fe_conf', 'enable_http_auth', 'TRUE', 'no FE joins'],
    ['fe_conf', 'enable_http_auth', '1', 'no FE joins'],
  ])('%s: %s is refused as %s, and says why', (file, key, value, why) => {
    const findings = said('4.1.8', `${file}: { ${key}: ${value} }`);
    expect(findings).toEqual([
      expect.stringMatching(
        new RegExp(`E_CONF_KEY .*\`${key}\` .*${why}.* \\| (Delete the line|Write \`ssl_keystore)`),
      ),
    ]);
  });

  it('is accepted for a BE, whose health check needs no login', () => {
    expect(said('4.1.8', 'be_conf: { enable_http_auth: true }')).toEqual([]);
  });

  it('is accepted if it forces TLS and the FE has a keystore, because the deploy then uses TLS', () => {
    const keystore = 'ssl_keystore_location: /opt/starrocks/fe/conf/k.p12';
    const files = 'fe_files: { k.p12: /etc/k.p12 }';
    expect(
      said('4.1.8', `fe_conf: { ${keystore}, ssl_force_secure_transport: true }, ${files}`),
    ).toEqual([]);
  });

  it.each(['ssl_force_secure_transport', 'enable_http_auth'])(
    'is accepted when it is switched off: %s: false',
    key => {
      expect(said('4.1.8', `fe_conf: { ${key}: false }`)).toEqual([]);
    },
  );
});

it('a conf key that prevents a downgrade causes a warning, but only if it is on and the release knows it', () => {
  const written = (release: string, value: boolean) =>
    said(release, `be_conf: { enable_binary_plain_delta_offset: ${value} }`);
  expect(written('4.2.0', true)).toEqual([
    expect.stringMatching(
      /W_CONF_KEY With `enable_binary_plain_delta_offset`, .* before 4\.2 cannot read: .*cannot roll back/,
    ),
  ]);
  expect([...written('4.2.0', false), ...written('4.1.8', true)]).toEqual([]);
});

describe('a folder in a conf file', () => {
  it.each([
    ['be_conf', 'spill_local_storage_dir', '/data/starrocks/spill'],
    ['fe_conf', 'plugin_dir', '/data/plugins'],
  ])('%s: %s is refused: no such folder is in the container', (file, key, path) => {
    expect(said('4.1.8', `${file}: { ${key}: ${path} }`)).toEqual([
      expect.stringContaining(`E_CONF_KEY \`${key}\``),
    ]);
  });

  // Written under `be.storage` or `folders`, these paths would be new folders of the machine.
  it.each([
    ['fe_conf', 'meta_dir', '/opt/starrocks/fe/meta'],
    ['be_conf', 'storage_root_path', '/opt/starrocks/be/storage'],
    ['be_conf', 'sys_log_dir', '"${STARROCKS_HOME}/log"'],
  ])(
    '%s: %s is refused without suggesting another key if its path is inside the container',
    (file, key, path) => {
      expectDiagnostics(said('4.1.8', `${file}: { ${key}: ${path} }`), ['8:24 E_CONF_KEY']);
    },
  );
});

describe('a conf key that StarRocks has removed', () => {
  it.each([
    ['be_conf', 'block_cache_disk_path', '3.5.20', '4.0.16', 'since 4.0. | Delete the line.'],
    [
      'be_conf',
      'datacache_disk_high_level',
      '3.5.20',
      '4.1.8',
      'since 4.0. | Write `disk_high_level` instead.',
    ],
    ['be_conf', 'datacache_disk_path', '3.3.22', '3.4.10', 'since 3.4. | Delete the line.'],
    ['fe_conf', 'mysql_service_nio_enabled', '3.4.10', '3.5.20', 'since 3.5. | Delete the line.'],
  ])('%s: %s is accepted in %s, and a warning in %s', (file, key, before, after, words) => {
    const value = key.endsWith('_enabled') ? 'true' : '1';
    expect(said(before, `${file}: { ${key}: ${value} }`)).toEqual([]);
    expect(said(after, `${file}: { ${key}: ${value} }`)).toEqual([
      expect.stringMatching(
        new RegExp(`W_CONF_KEY .*\`${key}\` ${words.replace(/[.|]/g, '\\$&')}$`),
      ),
    ]);
  });
});

describe('a plain-text secret in cluster.yaml', () => {
  it.each([
    ['fe_conf: { ssl_keystore_password: a }', 'ssl_keystore_password', 'fe_secrets'],
    [
      'fe_conf: { authentication_ldap_simple_bind_root_pwd: a }',
      'authentication_ldap_simple_bind_root_pwd',
      'fe_secrets',
    ],
    [
      'be_conf: { object_storage_secret_access_key: a }',
      'object_storage_secret_access_key',
      'be_secrets',
    ],
    ['fe_conf: { lake_sas_token: a }', 'lake_sas_token', 'fe_secrets'],
    [
      'fe_java_options: -Djavax.net.ssl.trustStorePassword=a',
      '-Djavax.net.ssl.trustStorePassword',
      '',
    ],
  ])(
    'is an error if fe_secrets or be_secrets can hold it, and otherwise a warning: %s',
    (line, name, key) => {
      const way =
        key === ''
          ? 'Keep the repository private.'
          : `Write \`${key}: { ${name}: ${name.toUpperCase()} }\` instead.`;
      expect(said('4.1.8', line)).toEqual([
        expect.stringContaining(
          `${key === '' ? 'W' : 'E'}_CONF_SECRET \`${name}\` holds a secret, and everybody who can read this repository can read it. | ${way} If other people could read it before, change the secret.`,
        ),
      ]);
    },
  );

  it('is not suspected in a harmless key such as enable_validate_password', () => {
    expect(said('4.1.8', 'fe_conf: { enable_validate_password: true }')).toEqual([]);
  });
});

describe('JVM options', () => {
  it("go into the conf of their own service, and a host's options replace those of `defaults`", () => {
    const { cluster } = read(
      `${withHost('be_java_options: -Xmx2g')}defaults: { fe_java_options: -Da=b   -Dc=d, be_java_options: -Xmx1g }\n`,
    );
    expect(renderFeConf({}, cluster?.hosts[0]?.fe_java_options)).toContain(' -Da=b -Dc=d"\n');
    expect(cluster?.hosts.map(host => host.be_java_options)).toEqual([
      '-Xmx1g',
      '-Xmx1g',
      '-Xmx1g',
      '-Xmx2g',
    ]);
  });

  // `*`, `~`, `{a,b}` and `&` would be words of the shell that reads the line.
  it.each([
    '-Da=*',
    '-Da=~',
    '-Da={a,b}',
    '-Da=b&',
    '-Da=b;id',
    '-Da=(b)',
    '-Da=<b',
    '-Da=b|c',
    '-Da=b#',
    'Xmx1g',
    '@file',
  ])('%s is refused as malformed in both fe_java_options and be_java_options', option => {
    for (const key of ['fe_java_options', 'be_java_options'])
      expect(said('4.1.8', `${key}: "-Dx=y ${option}"`)).toEqual([
        expect.stringContaining(`E_CHARACTER \`${option}\` is not a JVM option`),
      ]);
  });

  it.each([
    ['-Xmx4g', 'Write it as `resources.fe_heap`.'],
    ['-XX:MaxHeapSize=4g', 'Write it as `resources.fe_heap`.'],
    ['-XX:+UseZGC', 'Delete it.'],
  ])('%s is refused for an FE only', (option, hint) => {
    expect(said('4.1.8', `fe_java_options: ${option}`)).toEqual([
      expect.stringContaining(`| ${hint}`),
    ]);
    expect(said('4.1.8', `be_java_options: ${option}`)).toEqual([]);
  });

  it.each(['-Xms16g', '-Xms2g -Xms16384M', '-Xms17179869184'])(
    '%s is refused with a heap of 4 GiB, because the JVM would not start',
    option => {
      expect(said('4.1.8', `fe_java_options: ${option}`)).toEqual([
        expect.stringMatching(
          /E_MEMORY .*the FE would not start: `-Xms` \(16 GiB\) is more than its heap \(4 GiB\)\. \| Write `resources\.fe_heap: 16G`/,
        ),
      ]);
      expect(said('4.1.8', `resources: { fe_heap: 16g }, fe_java_options: ${option}`)).toEqual([]);
    },
  );

  it('that are in common use are accepted', () => {
    const options =
      '-XX:+HeapDumpOnOutOfMemoryError -XX:MaxGCPauseMillis=200 --add-opens=java.base/java.lang=ALL-UNNAMED -javaagent:/opt/agent.jar=8090:/opt/agent.yaml -Dfile.encoding=UTF-8';
    expect(
      said('4.1.8', `fe_java_options: "${options}", fe_files: { /opt/agent.jar: /opt/agent.jar }`),
    ).toEqual([]);
  });
});
