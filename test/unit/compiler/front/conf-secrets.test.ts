import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { diagnose, saidOf, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiledQuietly } from './reading.ts';
import { wayOut } from './to-the-end.ts';

const AT = '192.168.1.10';
const line = 'defaults: { fe_secrets: { ssl_keystore_password: KEYSTORE } }';

describe('a conf value that contains a shell variable', () => {
  it('is refused, because StarRocks would not start, with a hint to use fe_secrets', () => {
    const [only, ...more] = saidOf('fe_conf: { bind_pattern: "uid=${USER},ou=people" }');
    expect(only).toMatch(
      / E_CHARACTER StarRocks would look for `\$\{USER\}` .* `fe_secrets: { bind_pattern: BIND_PATTERN }`\.$/,
    );
    expect(more).toEqual([]);
  });
});

describe('a conf key under fe_secrets or be_secrets', () => {
  it('gets a placeholder that a script fills at startup, so git has only the name of the variable', () => {
    const { fileOf, servicesOf, clusterJson } = compiledQuietly(withLine(line));
    expect(fileOf(AT, 'conf/fe/fe.conf')).toContain(
      '\nssl_keystore_password = ${SECRET_SSL_KEYSTORE_PASSWORD}\n',
    );

    expect(servicesOf(AT)['starrocks-fe'].command).toEqual([
      'bash',
      '/opt/starrocks/run/bin/with-secrets.sh',
      '/opt/starrocks/run/state/fe/secrets',
      'bash',
      '/opt/starrocks/run/bin/fe-entrypoint.sh',
    ]);
    expect(clusterJson.hosts[0]?.fe?.secrets).toEqual({ SECRET_SSL_KEYSTORE_PASSWORD: 'KEYSTORE' });
    expect(clusterJson.hosts[0]?.be[0]).not.toHaveProperty('secrets');
  });

  it('must name a variable: the secret itself is refused and not repeated', () => {
    const [said, ...more] = diagnose(withLine(line.replace('KEYSTORE', 'hunter22')));
    expect(more).toEqual([]);
    expect(said).toContain(
      'E_PASSWORD `ssl_keystore_password` must name an environment variable of the run',
    );
    expect(said).not.toContain('hunter22');
  });

  it('is refused if the compiler writes that key itself or fe_conf has it too', () => {
    expect(saidOf('be_secrets: { be_port: A }')).toEqual([
      expect.stringContaining('E_CONF_KEY `be_port` is written by the compiler'),
    ]);
    const twice = 'defaults: { fe_conf: { ldap: a }, fe_secrets: { ldap: A } }';
    expect(diagnose(withLine(twice))).toEqual([
      '8:49 E_DUPLICATE_KEY `ldap` is in `fe_conf` too. | Delete that line. @ 8:24',
    ]);
  });
});

describe('a secret environment variable', () => {
  const variables = withLine(
    'defaults: { be_env: { TZ: UTC }, be_secrets: { AWS_SECRET_ACCESS_KEY: S3_KEY } }',
  );

  it('appears in neither docker-compose.yml nor be.conf', () => {
    const { fileOf, servicesOf, clusterJson } = compiledQuietly(variables);
    expect(servicesOf(AT)['starrocks-be']).toMatchObject({
      command: expect.arrayContaining(['/opt/starrocks/run/state/be/secrets']),
      environment: ['TZ=UTC'],
    });
    expect(fileOf(AT, 'conf/be/be.conf')).not.toMatch(/AWS|S3_KEY/);
    expect(clusterJson.hosts[0]?.be[0]?.secrets).toEqual({ AWS_SECRET_ACCESS_KEY: 'S3_KEY' });
  });

  it.each([
    ['HTTP_PORT: A', '8:27 E_ENVIRONMENT'],
    ['JAVA_TOOL_OPTIONS: A', '8:27 E_ENVIRONMENT'],
    ['AWS_SESSION_TOKEN: eyJhbGciOi', '8:46 E_PASSWORD'],
  ])(
    'is refused if its name is reserved or its value is the secret itself: %s',
    (written, expected) => {
      expectDiagnostics(saidOf(`fe_secrets: { ${written} }`), [expected]);
    },
  );

  it('is refused in be_env, with a hint to use be_secrets', () => {
    const [said] = saidOf('be_env: { AWS_SECRET_ACCESS_KEY: geheim }');
    expect(said).toContain('E_CONF_SECRET `AWS_SECRET_ACCESS_KEY` holds a secret');
    expect(said).toContain(
      'Write `be_secrets: { AWS_SECRET_ACCESS_KEY: AWS_SECRET_ACCESS_KEY }` instead.',
    );
  });
});

describe('a plain-text secret in fe_conf', () => {
  const open = withLine('defaults: { fe_conf: { ssl_keystore_password: Geheim123 } }');

  it('is refused, and following the hint gives a file that compiles', () => {
    const { files, diagnostics } = compile({ file: 'cluster.yaml', text: open, previous: null });
    expect(files).toBeNull();
    expect(JSON.stringify(diagnostics)).not.toContain('Geheim123');
    expect(wayOut(open)).toEqual([
      expect.stringContaining('`fe_secrets: { ssl_keystore_password: SSL_KEYSTORE_PASSWORD }`'),
      'compiled',
    ]);
  });

  it('is only a warning if the generated fe.conf has it already', () => {
    const conf = () => 'priority_networks = 10.0.0.1/32\nssl_keystore_password = Geheim123\n';
    const old = compile({
      file: 'cluster.yaml',
      text: open,
      previous: null,
      readPreviousConf: conf,
    });
    expect(old.diagnostics.map(({ code }) => code)).toEqual(['W_CONF_SECRET']);
    expect(old.files).not.toBeNull();
  });

  it('is an error again once the generated fe.conf takes it from a variable', () => {
    const conf = () => 'ssl_keystore_password = ${SECRET_SSL_KEYSTORE_PASSWORD}\n';
    expect(
      compile({ file: 'cluster.yaml', text: open, previous: null, readPreviousConf: conf }).files,
    ).toBeNull();
  });

  it.each([
    'AKIAIOSFODNN7EXAMPLE',
    'ghp_0123456789abcdefghijklmnopqrstuvwxyz',
    'http://ops:geheim@proxy.internal:3128',
  ])('is recognised by its format under any key: %s', value => {
    const [said] = saidOf(`fe_conf: { some_setting: "${value}" }`).filter(line => / E_/.test(line));
    expect(said).toContain('E_CONF_SECRET `some_setting` holds a secret');
    expect(said).not.toContain(value);
  });
});
