import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { digestsOf } from './sample.ts';

const CLUSTER = `cluster: sales
starrocks: { version: 3.5.20 }
master_host: 10.0.0.1
defaults:
  fe_conf: { qe_max_connection: 2048, max_query_retry_time: 3 }
  fe_env: { TZ: UTC, KRB5CCNAME: /tmp/krb5 }
  be_env: { TZ: UTC, LD_PRELOAD: /lib/jemalloc.so }
  fe_files: { /etc/krb5.conf: /etc/krb5.conf, core-site.xml: "<configuration/>" }
  extra_hosts: { hive: 10.0.0.9, kafka: 10.0.0.8 }
  ulimits: { nofile: 100000, core: 0, memlock: -1 }
  be: { mem_limit: 50G }
  deploy_dir: /srv/starrocks
  folders: { fe_meta: /data/fe/meta }
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;

interface Generated {
  readonly 'cluster.json': string;
  readonly 'digests.txt': string | null;
}

function compiled(text: string, before: Generated | null = null): Generated {
  const { files, diagnostics } = compile({
    file: 'cluster.yaml',
    text,
    previous: before?.['cluster.json'] ?? null,
    digestsFileText: before?.['digests.txt'] ?? null,
  });
  const of = (path: string): string => files?.get(path)?.text ?? JSON.stringify(diagnostics);
  return { 'cluster.json': of('cluster.json'), 'digests.txt': of('digests.txt') };
}

const digests = ({ 'cluster.json': json }: Generated): Record<string, string> =>
  digestsOf(JSON.parse(json));

/** The services that a deploy would restart. */
const restarted = (before: Generated, after: Generated): string[] => {
  const [old, now] = [digests(before), digests(after)];
  return Object.keys(now).filter(name => old[name] !== now[name]);
};

const ALL = [1, 2, 3].flatMap(last => [
  `10.0.0.${last} starrocks-fe`,
  `10.0.0.${last} starrocks-be`,
]);

/** As another release leaves it, which gives other digests to the same cluster.yaml, and finds other effects. */
function byAnotherRelease(text: string, release: string): Generated {
  const { 'cluster.json': json, 'digests.txt': known } = compiled(text);
  const other = (line: string): string =>
    line.replace(/(\S+ \S+ )(\S{60})\S{4} (\S{12})\S{4}/, (_, service, digest, effect) => {
      return `${service}${digest}${release} ${effect}${release}`;
    });
  return {
    'cluster.json': json.replace(/("digest": "\w{60})\w{4}/g, (_, digest) => `${digest}${release}`),
    'digests.txt': (known ?? '').split('\n').map(other).join('\n'),
  };
}

describe('compiling after an update of starrocks-ha', () => {
  const before = byAnotherRelease(CLUSTER, '0000');
  const updated = compiled(CLUSTER, before);

  it('keeps the digest of every service, and a second compile changes nothing', () => {
    expect(restarted(compiled(CLUSTER), updated)).toEqual(ALL);
    expect(restarted(before, updated)).toEqual([]);
    expect(compiled(CLUSTER, updated)).toEqual(updated);
  });

  it('keeps the digests even after several updates without a deploy', () => {
    const next = {
      ...updated,
      'digests.txt':
        updated['digests.txt']?.replace(/ \w{16} (\w{16})/g, ` ${'1'.repeat(16)} $1`) ?? '',
    };
    expect(restarted(before, compiled(CLUSTER, next))).toEqual([]);
  });

  it('restarts the service of a changed setting, and restores the old digest when the change is reverted', () => {
    const changed = compiled(CLUSTER.replace('2048', '4096'), updated);
    expect(restarted(updated, changed)).toEqual(ALL.filter(name => name.endsWith('fe')));
    expect(compiled(CLUSTER, changed)).toEqual(updated);
  });

  it('restarts nothing for a changed setting that no container reads', () => {
    const slower = compiled(`${CLUSTER}timeouts: { ssh: 60 }\n`, updated);
    expect(restarted(updated, slower)).toEqual([]);
    expect(restarted(updated, compiled(`${CLUSTER}allow_outage: true\n`, before))).toEqual([]);
  });

  it.each(['true', 'false', '{ allow: [10.0.5.0/24] }'])(
    'restarts nothing if the same compile decides on the ports with `firewall: %s`',
    value => {
      expect(restarted(before, compiled(`${CLUSTER}firewall: ${value}\n`, before))).toEqual([]);
    },
  );

  it('restarts only the services of the machine whose setting changes in the same compile', () => {
    const text = CLUSTER.replace(
      '10.0.0.3]',
      '{ address: 10.0.0.3, fe_conf: { qe_max_connection: 9 } }]',
    );
    expect(restarted(before, compiled(text, before))).toEqual(ALL.slice(4));
  });

  it('changes the digest of a service whose allocated ports differ, although cluster.yaml is the same', () => {
    const json = before['cluster.json'].replace('"be_port": 9060', '"be_port": 19060');
    expect(restarted(before, compiled(CLUSTER, { ...before, 'cluster.json': json }))).toEqual([
      '10.0.0.1 starrocks-be',
    ]);
  });

  it('resolves a merge conflict in digests.txt without restarting anything', () => {
    const other = byAnotherRelease(CLUSTER.replace('2048', '4096'), 'ffff');
    const text = `<<<<<<< HEAD\n${other['digests.txt']}=======\n${before['digests.txt']}>>>>>>> main\n`;
    expect(restarted(before, compiled(CLUSTER, { ...before, 'digests.txt': text }))).toEqual([]);
  });

  it('does not miss a change when cluster.json and digests.txt come from different compiles', () => {
    const changed = CLUSTER.replace('2048', '4096');
    const torn = {
      'cluster.json': before['cluster.json'],
      'digests.txt': compiled(changed)['digests.txt'],
    };
    expect(restarted(before, compiled(changed, torn))).toEqual(ALL);
  });
});

describe("the hash of a service's declared settings in digests.txt", () => {
  it('never changes between releases, or every service of every user would restart', () => {
    const lines = compiled(CLUSTER)['digests.txt']?.split('\n').slice(3, 6) ?? [];
    expect(lines.map(line => line.split(' ').at(-1))).toEqual([
      'f4a04c3bc534e112',
      'c8808a93d0db458a',
      'fc70314c6d11e287',
    ]);
  });
});

describe('an edit of cluster.yaml', () => {
  const before = compiled(CLUSTER);
  const changes: Readonly<Record<string, readonly [string, string]>> = {
    'the order of fe_conf': [
      'qe_max_connection: 2048, max_query_retry_time: 3',
      'max_query_retry_time: 3, qe_max_connection: 2048',
    ],
    'the order of fe_env': ['TZ: UTC, KRB5CCNAME: /tmp/krb5', 'KRB5CCNAME: /tmp/krb5, TZ: UTC'],
    'the order of be_env': [
      'TZ: UTC, LD_PRELOAD: /lib/jemalloc.so',
      'LD_PRELOAD: /lib/jemalloc.so, TZ: UTC',
    ],
    'the order of fe_files': [
      '/etc/krb5.conf: /etc/krb5.conf, core-site.xml: "<configuration/>"',
      'core-site.xml: "<configuration/>", /etc/krb5.conf: /etc/krb5.conf',
    ],
    'the order of extra_hosts': [
      'hive: 10.0.0.9, kafka: 10.0.0.8',
      'kafka: 10.0.0.8, hive: 10.0.0.9',
    ],
    'the order of ulimits': [
      'nofile: 100000, core: 0, memlock: -1',
      'memlock: -1, core: 0, nofile: 100000',
    ],
    'a slash at the end of a folder': [
      '/srv/starrocks\n  folders: { fe_meta: /data/fe/meta',
      '/srv/starrocks/\n  folders: { fe_meta: /data//fe/meta/',
    ],
    'a comment': ['cluster: sales', '# Ours.\n\ncluster:   sales # yes'],
    'a default of StarRocks': [
      'qe_max_connection: 2048',
      'qe_max_connection: 2048, qe_slow_log_ms: 5000',
    ],
    'variables for other programs': [
      'fe_env: { TZ: UTC',
      'fe_env: { LOCAL_HOST: 10.0.0.1, KAFKA_HOST: 10.0.0.8, TZ: UTC',
    ],
    'a script that nothing starts': [
      'fe_files: {',
      'fe_files: { /opt/start-fe.sh: /root/start-fe.sh,',
    ],
    'ports as they are': [
      'hosts: [10.0.0.1,',
      'hosts: [{ address: 10.0.0.1, ports: { be_port: 9060 } },',
    ],
  };

  it.each(Object.entries(changes))(
    'restarts no service if it only concerns %s',
    (_, [from, to]) => {
      const text = CLUSTER.replace(from, to);
      expect(text).not.toBe(CLUSTER);
      const after = compiled(text, before);
      expect(restarted(before, after)).toEqual([]);
      expect(restarted(before, compiled(CLUSTER, after))).toEqual([]);
    },
  );

  it.each<[string, string, string]>([
    [
      'a script that an option of the JVM starts',
      'fe_conf',
      'fe_java_options: -XX:OnError=/opt/a.sh\n  fe_conf',
    ],
  ])('restarts the FEs if it removes %s', (_, from, to) => {
    const named = CLUSTER.replace(from, to);
    const there = named.replace('fe_files: {', 'fe_files: { /opt/a.sh: /root/a.sh,');
    expect(restarted(compiled(there), compiled(named, compiled(there)))).toEqual(
      ALL.filter(name => name.endsWith('fe')),
    );
  });
});
