import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, three, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiled, compiledQuietly } from './reading.ts';

const xml = `<configuration>
  <!-- $HOME, "quotes" and 'others' # stay -->
  <property><name>dfs.nameservices</name><value>\${ns}</value></property>
</configuration>
`;

const inDefaults = (key: string, name: string, text: string): string =>
  `${three}defaults:\n  ${key}:\n    ${name}: |\n${text.replace(/^(?=.)/gm, '      ')}`;

const AT = '192.168.1.10';

describe('an extra file in fe_files or be_files', () => {
  it('gets its exact text from cluster.yaml, and is mounted only into its own service', () => {
    const { fileOf, servicesOf, clusterJson } = compiledQuietly(
      inDefaults('fe_files', 'hdfs-site.xml', xml),
    );
    expect(fileOf(AT, 'files/fe/conf/hdfs-site.xml')).toBe(xml);
    const mount = './files/fe/conf/hdfs-site.xml:/opt/starrocks/fe/conf/hdfs-site.xml:ro';
    expect(servicesOf(AT)['starrocks-fe'].volumes).toContain(mount);
    expect(JSON.stringify(servicesOf(AT)['starrocks-be'])).not.toContain('hdfs-site');
    expect(clusterJson.hosts[0]?.files.find(({ path }) => path.startsWith('files/'))?.service).toBe(
      'starrocks-fe',
    );
  });

  it('is bind-mounted from the machine if given as a path, and must exist there', () => {
    const { servicesOf, texts } = compiled(
      withLine(
        'defaults: { fe_files: { keystore.p12: /etc/sr/k.p12 }, be_files: { /etc/krb5.conf: /etc/krb5.conf } }',
      ),
    );
    const of = (source: string, target: string) => ({
      type: 'bind',
      source,
      target,
      bind: { create_host_path: false },
    });
    expect(servicesOf(AT)['starrocks-fe'].volumes.at(-1)).toEqual(
      of('/etc/sr/k.p12', '/opt/starrocks/fe/conf/keystore.p12'),
    );
    expect(servicesOf(AT)['starrocks-be'].volumes.at(-1)).toEqual(
      of('/etc/krb5.conf', '/etc/krb5.conf'),
    );
    expect(texts.get(`hosts/${AT}/files/fe/conf/keystore.p12`)).toBeUndefined();
  });

  it('may be a single jar where StarRocks loads it, and cluster.json names its path on the machine', () => {
    const [ofFe, ofBe] = [
      '/opt/starrocks/fe/lib/a.jar',
      '/opt/starrocks/be/lib/jni-packages/a.jar',
    ];
    const { clusterJson } = compiled(
      withLine(
        `defaults: { fe_files: { ${ofFe}: /srv/a.jar, a.xml: a b }, be_files: { ${ofBe}: /srv/a.jar } }`,
      ),
    );
    expect(clusterJson.hosts[0]?.fe?.machine_files).toEqual([
      { host: '/srv/a.jar', container: ofFe },
    ]);
    expect(clusterJson.hosts[0]?.be[0]?.machine_files).toEqual([
      { host: '/srv/a.jar', container: ofBe },
    ]);
  });

  it('is shared by all BEs of a machine, and its text changes the digest of each', () => {
    const digests = (text: string) => {
      const file = inDefaults('be_files', '/etc/krb5.conf', text).replace(
        'defaults:\n',
        'defaults:\n  be: { count: 2 }\n',
      );
      return compiled(file).clusterJson.hosts[0]?.be.map(({ digest }) => digest);
    };
    const [before, after] = [digests('[a]\n'), digests('[b]\n')];
    expect(before?.filter((digest, index) => digest === after?.[index])).toEqual([]);
  });

  it.each([
    ['fe.conf: a b', '8:25 E_FILE_PLACE'],
    ['/etc/hosts: a b', '8:25 E_FILE_PLACE'],
    ['/opt/starrocks/fe/meta: /data', '8:25 E_FILE_PLACE'],
    ['/opt/starrocks/run/state/fe: /data', '8:25 E_FILE_PLACE'],
    ['/opt/starrocks/fe/lib: /srv/jars', '8:25 E_FILE_PLACE'],
    ['/opt/starrocks/fe/meta/a.jar: /srv/a.jar', '8:25 E_FILE_PLACE'],
    ['../fe.conf: a b', '8:25 E_FILE_PLACE'],
    ['a.xml: ""', '8:32 E_FILE_CONTENT'],
    ['a.xml: conf/a.xml', '8:32 E_FILE_CONTENT'],
    ['a.xml: ./a.xml', '8:32 E_FILE_CONTENT'],
    ['a.xml: /etc/../a.xml', '8:32 E_FILE_CONTENT'],
    ['a.xml: "/etc/a b:c"', '8:32 E_FILE_CONTENT'],
  ])(
    'is refused if its entry is invalid, with a hint at what to write instead: %s',
    (line, expected) => {
      expectDiagnostics(saidOf(`fe_files: { ${line} }`), [expected]);
    },
  );

  it.each([
    '-----BEGIN PRIVATE KEY-----\nAAAA\n',
    '<property><name>a.password</name><value>x</value></property>\n',
    'fs.s3a.secret.key = x\n',
  ])('causes a warning if its text contains a secret: %s', text => {
    expect(diagnose(inDefaults('fe_files', 'a.txt', text))).toEqual([
      expect.stringContaining('W_CONF_SECRET `a.txt`'),
    ]);
  });
});

describe('a jar under a relative name', () => {
  it.each([
    ['fe_files: { driver.jar: /srv/a.jar }', '/opt/starrocks/fe/lib/driver.jar'],
    ['be_files: { lib/driver.jar: /srv/a.jar }', '/opt/starrocks/be/lib/jni-packages/driver.jar'],
  ])('gets a warning with its place on the class path: %s', (keys, place) =>
    expect(saidOf(keys)).toEqual([expect.stringMatching(`W_FILE_UNUSED .* Write \`${place}\``)]),
  );

  it('gets no warning if a JVM option names it', () =>
    expect(
      saidOf(
        'fe_files: { agent.jar: /srv/a.jar }, fe_java_options: "-javaagent:/opt/starrocks/fe/conf/agent.jar"',
      ),
    ).toEqual([]));
});
