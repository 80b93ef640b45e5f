import { diffLines } from 'diff';
import { beforeAll, describe, expect, it } from 'vitest';
import { type CompileResult, compile } from '#compiler/compile.ts';
import { compilerOf, hasCommit } from './released-compiler.ts';
import { digestsOf } from './sample.ts';

/**
 * A changed file restarts nodes of every cluster at the next deploy after an update. So this compares what the released
 * version compiled with what this one compiles, and names each difference with the reason that is worth a restart.
 */
const RELEASED = '3f5fd8f';

/** The release since which an update of the program restarts nothing. */
const WITHOUT_RESTART = '5cab4ed';

const PREVIOUS = 'ab063c03';

const CLUSTERS: Readonly<Record<string, string>> = {
  'with defaults': `cluster: analytics
starrocks: { version: 3.3.18 }
master_host: 192.168.1.10
hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12]
`,
  'with settings': `cluster: sales
starrocks: { version: 3.3.18 }
master_host: 10.0.0.1
default_replication_num: 2
defaults: { deploy_dir: /srv/starrocks, fe_conf: { qe_max_connection: 2048 }, be_conf: { scanner_thread_pool_thread_num: 64 } }
hosts:
  - { address: 10.0.0.1, be: none }
  - { address: 10.0.0.2, fe: observer, be: { count: 2 } }
  - { address: 10.0.0.3, fe: none }
`,
};

/** Reasons for changed lines of a host's files, comments and digests apart. `+` is new, `-` is gone. */
const INTENDED: Readonly<Record<string, readonly RegExp[]>> = {
  'Containers see the names that the machine itself knows, and write their own name into /etc/hosts.':
    [
      /^\.env: -HOST_(IP|NAME)=/,
      /^docker-compose\.yml: - {4,6}(extra_hosts:|- \$\{HOST_NAME\}:\$\{HOST_IP\})$/,
    ],
  'Java UDFs and lake catalogs work with Java 17.': [
    /^conf\/be(-1)?\/be\.conf: -JAVA_OPTS = /,
    /^conf\/be(-1)?\/be\.conf: \+JAVA_OPTS_FOR_JDK_9_AND_LATER = /,
  ],
  'Queries spill to a disk of the BE, and not into its container.': [
    /^conf\/be(-1)?\/be\.conf: \+spill_local_storage_dir = /,
  ],
  'Backups keep names in every language.': [
    /^conf\/fe\/fe\.conf: (-JAVA_OPTS = "\S+|\+JAVA_OPTS = "\S+ -Dfile\.encoding=UTF-8) -Xmx/,
  ],
  'Replicas catch up sooner after a restart.': [
    /^conf\/fe\/fe\.conf: \+tablet_sched_checker_interval_seconds = /,
  ],
  "The audit log keeps StarRocks' 30 days.": [/^conf\/fe\/fe\.conf: [-+]audit_log_delete_age = /],
  'Without a cleaner, those 30 days cannot fill the disk.': [
    /^conf\/fe\/fe\.conf: [-+]audit_log_roll_num = /,
  ],
  'A retried load is recognised for longer.': [/^conf\/fe\/fe\.conf: \+label_keep_max_num = /],
  'Plugins of an FE survive a new container.': [
    /^docker-compose\.yml: \+ +- \.\/data\/fe\/plugins:/,
  ],
  "Statements and profiles do not push the FE's own lines out of its log.": [
    /^conf\/fe\/fe\.conf: \+(sys_log_to_console|sys_log_enable_compress|audit_log_enable_compress|profile_log_roll_size_mb) = /,
  ],
  'StarRocks 3.5 has no such setting any more, and before it was the default.': [
    /^conf\/fe\/fe\.conf: -mysql_service_nio_enabled = true$/,
  ],
  'A node sees only its own state, and can neither change our programs nor gain privileges.': [
    /^docker-compose\.yml: \+ +(security_opt:|- no-new-privileges:true)$/,
    /^docker-compose\.yml: - +- \.\/(state|run\/bin|conf\/[\w-]+):[\w/]+$/,
    /^docker-compose\.yml: \+ +- \.\/(state\/[\w-]+:[\w/-]+|(run\/bin|conf\/[\w-]+):[\w/]+:ro)$/,
  ],
  "A node cannot read the traffic of its machine's other programs.": [
    /^docker-compose\.yml: \+ +(cap_drop:|- NET_RAW)$/,
  ],
  'A proxy of the machine does not make a container unhealthy.': [
    /^docker-compose\.yml: \+ +- (--noproxy|"\*")$/,
  ],
};

/** Scripts change as a whole. */
const SCRIPTS: Readonly<Record<string, string>> = {
  'run/bin/fe-entrypoint.sh':
    'the log of the container holds the lines of the FE alone; an FE that lost its *.jdb files joins again; a downgrade reads the newer journal; a missing name server costs no minutes',
  'run/bin/be-entrypoint.sh':
    'comments alone; BEs restart for their health check and conf file anyway',
  'run/bin/be-health-check.sh': 'a proxy of the machine does not make a BE unhealthy',
};

const there = [RELEASED, WITHOUT_RESTART, PREVIOUS].every(hasCommit);
let released: typeof compile;
let withoutRestart: typeof compile;
let previous: typeof compile;

beforeAll(async () => {
  if (!there) return;
  released = await compilerOf(RELEASED);
  withoutRestart = await compilerOf(WITHOUT_RESTART);
  previous = await compilerOf(PREVIOUS);
});

const filesOf = ({
  files,
  diagnostics,
}: CompileResult): ReadonlyMap<string, { readonly text: string }> => {
  if (files === null) throw new Error(JSON.stringify(diagnostics));
  return files;
};

/** Returns the changed lines of each file of a host, without comments and digests. */
function changes(text: string): Map<string, Set<string>> {
  const input = { file: 'cluster.yaml', text, previous: null };
  const [before, after] = [filesOf(released(input)), filesOf(compile(input))];
  const found = new Map<string, Set<string>>();
  for (const path of new Set([...before.keys(), ...after.keys()])) {
    const file = /^hosts\/[^/]+\/(.+)$/.exec(path)?.[1];
    const [old = '', now = ''] = [before, after].map(files => files.get(path)?.text);
    if (file === undefined || old === now) continue;
    const lines = diffLines(old, now).flatMap(({ added, removed, value }) =>
      added || removed
        ? value
            .trimEnd()
            .split('\n')
            .map(line => `${added ? '+' : '-'}${line}`)
        : [],
    );
    const own = found.get(file) ?? new Set();
    for (const line of lines) if (!/^[+-]\s*(#|$|\w+_DIGEST=)/.test(line)) own.add(line);
    found.set(file, own);
  }
  return found;
}

// A shallow clone does not have the commit.
describe.skipIf(!there)('compared with the compiler of the released version', () => {
  const found = new Set<string>();

  it.each(Object.entries(CLUSTERS))(
    'the generated files of a cluster %s differ only in the intended ways',
    (_, text) => {
      const files = changes(text);
      for (const [file, lines] of files)
        for (const line of lines) if (!(file in SCRIPTS)) found.add(`${file}: ${line}`);
      expect(
        [...files.keys()].filter(file => file.startsWith('run/') && !(file in SCRIPTS)),
      ).toEqual([]);
      const reasons = Object.values(INTENDED).flat();
      expect([...found].filter(line => !reasons.some(reason => reason.test(line)))).toEqual([]);
    },
  );

  it.each(Object.entries(INTENDED))(
    'this intended change appears in the generated files: %s',
    (_, lines) => {
      expect(lines.filter(line => ![...found].some(one => line.test(one)))).toEqual([]);
    },
  );
});

/** As people write them, with everything that reaches a service. */
const SETTINGS: Readonly<Record<string, string>> = {
  'with defaults': 'hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]',
  'with settings': `allow_outage: true
defaults:
  fe_conf: { qe_max_connection: 2048 }
  be_conf: { scanner_thread_pool_thread_num: 64 }
  fe_java_options: -Djava.security.krb5.conf=/etc/krb5.conf
  be_java_options: -Xmx2g
  fe_env: { TZ: UTC }
  be_env: { TZ: UTC }
  fe_files: { /etc/krb5.conf: /etc/krb5.conf, core-site.xml: "<configuration/>" }
  fe_secrets: { ssl_keystore_password: KEYSTORE }
  extra_hosts: { hive: 10.0.0.9 }
  resources: { memory: 64G, fe_cpus: 4 }
monitoring: { host: 10.0.0.3 }
images: { prometheus: "prom/prometheus:v3.13.7", grafana: "grafana/grafana:13.3.3" }
hosts:
  - { address: 10.0.0.1, be: none }
  - { address: 10.0.0.2, fe: observer, be: { count: 2 }, folders: { be_spill: /fast/spill } }
  - { address: 10.0.0.3, fe: none, be: { storage: [{ path: /disk1/be, medium: SSD }, { path: /disk2/be }] } }
  - { address: 10.0.0.4, fe: none, be: none, cn: { cache: [/ssd/cn] } }`,
  'on object storage': `shared_data:
  location: s3://analytics/starrocks
  properties: { aws.s3.region: eu-central-1, aws.s3.endpoint: "https://s3.eu-central-1.amazonaws.com" }
  secrets: { aws.s3.access_key: S3_ACCESS_KEY, aws.s3.secret_key: S3_SECRET_KEY }
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]`,
};

const RELEASES = ['3.3.18', '3.4.10', '3.5.20', '4.0.16', '4.1.8', '4.2.0'];

const digests = (compiled: CompileResult): Record<string, string> => {
  if (compiled.clusterJson === null) throw new Error(JSON.stringify(compiled.diagnostics));
  return digestsOf(compiled.clusterJson);
};

/** The first compile of this release in a repository that another one has compiled. */
const afterUpdate = (before: CompileResult, text: string): CompileResult =>
  compile({
    file: 'cluster.yaml',
    text,
    previous: filesOf(before).get('cluster.json')?.text ?? null,
  });

describe.skipIf(!there)('an update from starrocks-ha 0.2.0 restarts nothing', () => {
  it.each(Object.entries(SETTINGS))('in a cluster %s', (_, rest) => {
    for (const release of RELEASES) {
      const text = `cluster: sales\nstarrocks: { version: ${release} }\nmaster_host: 10.0.0.1\n${rest}\n`;
      const before = withoutRestart({ file: 'cluster.yaml', text, previous: null });
      const keptOpen = text.replace(
        'monitoring: {',
        'monitoring: { open: [grafana, prometheus, alertmanager],',
      );
      expect(digests(afterUpdate(before, keptOpen)), release).toEqual(digests(before));
    }
  });

  it('but the monitoring, which it closes unless cluster.yaml keeps it open', () => {
    const text = `cluster: sales\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\n${SETTINGS['with settings']}\n`;
    const before = withoutRestart({ file: 'cluster.yaml', text, previous: null });
    const [old = {}, now = {}] = [before, afterUpdate(before, text)].map(digests);
    expect(Object.keys(old).filter(name => old[name] !== now[name])).toEqual(
      ['prometheus', 'alertmanager', 'grafana'].map(kind => `10.0.0.3 starrocks-${kind}`),
    );
  });
});

describe.skipIf(!there)('an update from starrocks-ha 0.11.0 restarts nothing', () => {
  const clusters = {
    ...SETTINGS,
    'with another user': `defaults: { run_as: "1000:1000" }\n${SETTINGS['with defaults']}`,
    'with a proxy': `clients: { hosts: [10.0.0.1] }\n${SETTINGS['with defaults']}`,
  };

  it.each(Object.entries(clusters))(
    'with the edits of the changelog, in a cluster %s',
    (_, rest) => {
      const text = `cluster: sales\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\n${rest}\n`;
      const before = previous({ file: 'cluster.yaml', text, previous: null });
      const edited = `${text}firewall: true\n`
        .replace('4.1.8', '4.1.8, password: true')
        .replace('monitoring: {', 'monitoring: { open: [grafana, prometheus, alertmanager],');

      const after = compile({
        file: 'cluster.yaml',
        text: edited,
        previous: filesOf(before).get('cluster.json')?.text ?? null,
        digestsFileText: filesOf(before).get('digests.txt')?.text ?? null,
      });

      expect(digests(after)).toEqual(digests(before));
    },
  );
});

describe.skipIf(!there)('an update from starrocks-ha 0.1.0 restarts nothing', () => {
  const MORE: Readonly<Record<string, string>> = {
    ...CLUSTERS,
    'with settings that this release writes itself': `${CLUSTERS['with defaults']}defaults:
  fe_conf: { mysql_service_nio_enabled: true, qe_max_connection: 2048 }
  be_conf: { sys_log_level: WARNING }
`,
    'with several disks': `cluster: sales
starrocks: { version: 3.4.10 }
master_host: 10.0.0.1
defaults: { ulimits: { nofile: 100000 }, resources: { memory: 64G } }
hosts:
  - { address: 10.0.0.1, be: { storage: [{ path: /disk1/be, medium: SSD }, { path: /disk2/be }] } }
  - { address: 10.0.0.2, ports: { be_port: 19060 } }
  - 10.0.0.3
`,
  };

  it.each(Object.entries(MORE))('in a cluster %s', (_, text) => {
    const before = released({ file: 'cluster.yaml', text, previous: null });
    expect(digests(afterUpdate(before, text))).toEqual(digests(before));
  });

  it('but restarts a service whose settings change at the same time', () => {
    const text = CLUSTERS['with settings'] ?? '';
    const before = released({ file: 'cluster.yaml', text, previous: null });
    const [old, now] = [before, afterUpdate(before, text.replace('2048', '4096'))].map(digests);
    const changed = Object.keys(old ?? {}).filter(name => old?.[name] !== now?.[name]);
    expect(changed).toEqual(['10.0.0.1 starrocks-fe', '10.0.0.2 starrocks-fe']);
  });
});

describe.skipIf(!there)('a setting that starrocks-ha 0.1.0 accepted', () => {
  const compiled = (by: typeof compile, line: string): CompileResult =>
    by({
      file: 'cluster.yaml',
      text: `${CLUSTERS['with defaults']}defaults: { ${line} }\n`,
      previous: null,
    });
  const errors = ({ diagnostics }: CompileResult) =>
    diagnostics.filter(({ severity }) => severity === 'error');

  it.each([
    'be_conf: { spill_local_storage_dir: /opt/starrocks/be/storage/spill }',
    'fe_conf: { plugin_dir: /opt/starrocks/fe/plugins, profile_log_dir: /opt/starrocks/fe/log }',
    'fe_conf: { enable_statistic_collect: no, enable_auth_check: TRUE }',
    'fe_conf: { ssl_force_secure_transport: 0, enable_http_auth: no, custom_config_dir: /conf }',
  ])('is still accepted if it is harmless, and the update restarts nothing: %s', line => {
    const before = compiled(released, line);
    expect(errors(before)).toEqual([]);
    expect(errors(compiled(compile, line))).toEqual([]);
    const text = `${CLUSTERS['with defaults']}defaults: { ${line} }\n`;
    expect(digests(afterUpdate(before, text))).toEqual(digests(before));
  });

  it('is still accepted if it is a secret that is already in generated/, but refused if it is new', () => {
    const line = 'fe_conf: { ssl_keystore_password: Geheim123 }';
    const before = filesOf(compiled(released, line));
    const input = {
      file: 'cluster.yaml',
      text: `${CLUSTERS['with defaults']}defaults: { ${line} }\n`,
    };
    const previous = before.get('cluster.json')?.text ?? null;
    const conf = () => before.get('hosts/192.168.1.10/conf/fe/fe.conf')?.text ?? '';
    expect(errors(compile({ ...input, previous, readPreviousConf: conf }))).toEqual([]);
    expect(
      errors(compile({ ...input, previous, readPreviousConf: () => '' })).map(({ code }) => code),
    ).toEqual(['E_CONF_SECRET']);
  });

  it('changes no file if it repeats a value that the compiler writes anyway', () => {
    const conf = (line: string) =>
      filesOf(compiled(compile, line)).get('hosts/192.168.1.10/conf/be/be.conf')?.text;
    expect(conf('be_conf: { spill_local_storage_dir: /opt/starrocks/be/storage/spill }')).toBe(
      conf('be_conf: {}'),
    );
  });

  it('with the value `yes` or `no` is now written as true or false, which StarRocks understands', () => {
    const files = filesOf(
      compiled(
        compile,
        'fe_conf: { enable_auth_check: yes }, be_conf: { disable_storage_page_cache: no }',
      ),
    );
    const conf = (path: string) => files.get(`hosts/192.168.1.10/conf/${path}`)?.text;
    expect(conf('fe/fe.conf')).toContain('enable_auth_check = true\n');
    expect(conf('be/be.conf')).toContain('disable_storage_page_cache = false\n');
  });

  // `migrate` shows these lines with their hints.
  it.each<[string, string, RegExp]>([
    [
      'a BE spills into its container',
      'be_conf: { spill_local_storage_dir: /data/spill }',
      /`folders\.be_spill`/,
    ],
    [
      'a BE deletes its data',
      'be_conf: { spill_local_storage_dir: /opt/starrocks/be/storage }',
      /Delete the line/,
    ],
    ['plugins go with the container', 'fe_conf: { plugin_dir: /data/plugins }', /delete the line/],
    ['files fill the disk of Docker', 'fe_conf: { small_file_dir: /data/small }', /`fe_files: /],
    ['a BE does not start', 'be_conf: { sys_log_level: WARN }', /Write `WARNING`/],
    ['a BE does not start', 'be_conf: { query_cache_capacity: 10G }', /Write 10737418240/],
    ['two services want a port', 'be_conf: { arrow_flight_port: 9030 }', /another port/],
    ['no FE joins', 'fe_conf: { enable_http_auth: true }', /Delete the line/],
    ['nobody gets in', 'fe_conf: { ssl_force_secure_transport: true }', /`ssl_keystore_location`/],
    [
      'no machine has such a name',
      'ssh: { bastion: { host: "jump.internal:2222" } }',
      /host: jump\.internal, port: 2222/,
    ],
  ])('is now refused with a hint if it is harmful (%s): %s', (_, line, hint) => {
    expect(errors(compiled(released, line))).toEqual([]);
    const [first] = errors(compiled(compile, line));
    expect(first?.line).toBe(5);
    expect(first?.hint).toMatch(hint);
  });
});
