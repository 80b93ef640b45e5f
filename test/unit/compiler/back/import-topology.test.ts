import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { importTopology } from '#compiler/import/import-topology.ts';
import { readCluster } from '#compiler/read.ts';

/** StarRocks' defaults, where the compiler keeps less. */
const FE_LOGS = {
  audit_log_roll_num: '90',
  internal_log_roll_num: '90',
  log_roll_size_mb: '1024',
  profile_log_roll_size_mb: '1024',
};
const BE_LOGS = { sys_log_roll_mode: 'SIZE-MB-1024' };

const stargo = `global: { user: sr, ssh_port: 2222 }
fe_servers:
  - { host: 10.0.0.1, query_port: 9031 }
be_servers:
  - { host: 10.0.0.1, webserver_port: 8041 }
  - { host: 10.0.0.2 }
`;
const ansible = `all:
  children:
    starrocks_fe: { hosts: { db1: { ansible_host: 10.0.0.1 } } }
    starrocks_be: { hosts: { 10.0.0.1: {}, 10.0.0.2: {} } }
`;

const ini = `# our cluster
[frontends]
db1 ansible_host=10.0.0.1

[backends]
10.0.0.1
10.0.0.2  ; the second
[backends:vars]
x=1
`;

it.each([
  ['an older inventory of Ansible', ini, { query: 9030, http: 8040, port: 22, user: 'root' }],
  ['a StarGo topology', stargo, { query: 9031, http: 8041, port: 2222, user: 'sr' }],
  ['an Ansible inventory', ansible, { query: 9030, http: 8040, port: 22, user: 'root' }],
])(
  'importing %s gives a cluster.yaml that compiles',
  (_what, text, { query, http, port, user }) => {
    const imported = importTopology(text, '4.1.8');
    const { cluster } = readCluster({
      file: 'cluster.yaml',
      text: imported.clusterYaml ?? '',
      previous: undefined,
    });
    expect(cluster?.hosts.map(({ address, fe, be }) => [address, fe !== null, be.length])).toEqual([
      ['10.0.0.1', true, 1],
      ['10.0.0.2', false, 1],
    ]);
    expect(cluster?.fe_ports.query_port).toBe(query);
    expect(cluster?.hosts[0]?.be[0]?.ports.be_http_port).toBe(http);
    expect(cluster?.hosts[0]?.ssh).toMatchObject({ port, user });
  },
);

it('importing a topology keeps its folders and settings, except those that the compiler writes itself', () => {
  const text = `fe_servers:
  - { host: 10.0.0.1, meta_dir: /data/fe/meta, log_dir: /data/fe/log, config: { qe_slow_log_ms: 777, http_port: 8030 } }
be_servers:
  - { host: 10.0.0.1, storage_dir: /data/be, log_dir: /data/be-log, priority_networks: 10.0.0.0/24, config: { create_tablet_worker_count: 4 } }
`;
  const { cluster } = readCluster({
    file: 'cluster.yaml',
    text: importTopology(text, '4.1.8').clusterYaml ?? '',
    previous: undefined,
  });
  const [host] = cluster?.hosts ?? [];
  expect(host?.folders).toMatchObject({ fe_meta: '/data/fe/meta', fe_log: '/data/fe/log' });
  expect(host?.fe?.conf).toEqual({ ...FE_LOGS, qe_slow_log_ms: '777' });
  expect(host?.be[0]).toMatchObject({
    storage: [{ path: '/data/be' }],
    conf: { create_tablet_worker_count: '4' },
    folders: { log: '/data/be-log' },
  });
});

const imported = (text: string) => {
  const found = importTopology(text, '4.1.8');
  if (found.clusterYaml === null) throw new Error(found.problems.join());
  const { cluster, diagnostics } = readCluster({
    file: 'cluster.yaml',
    text: found.clusterYaml,
    previous: undefined,
  });
  return { ...found, cluster, diagnostics, written: parse(found.clusterYaml) };
};

/** `address role BE…` for each machine of the compiled file. */
const machinesOf = (text: string): string[] | undefined =>
  imported(text).cluster?.hosts.map(({ address, fe, be }) =>
    [
      address,
      ...(fe === null ? [] : [fe.role]),
      ...be.map(({ index }) => (index === 'cn' ? 'cn' : 'be')),
    ].join(' '),
  );

/** One machine with an FE and a BE, and further keys of each. */
const topology = (fe: string, be = '', more = ''): string =>
  `fe_servers: [{ host: 10.0.0.1, ${fe} }]\nbe_servers: [{ host: 10.0.0.1, ${be} }]\n${more}`;

describe('importing a StarGo topology or an Ansible inventory', () => {
  it.each([
    [
      'an observer and a compute node of StarGo',
      'fe_servers: [{ host: b, role: OBSERVER }, { host: a }]\nbe_servers: [{ host: a }]\ncn_servers: [{ host: c }]',
      ['b observer', 'a follower be', 'c cn'],
    ],
    [
      'two BEs of one machine',
      'fe_servers: [a]\nbe_servers: [{ host: a }, { host: a }]',
      ['a follower be be'],
    ],
    ['merge keys', 'fe_servers: [&a { host: a }]\nbe_servers: [{ <<: *a }]', ['a follower be']],
    [
      'groups of observers and compute nodes',
      '[fe]\na\nb\n[fe_observer]\nb\n[starrocks_observer]\nc\n[be]\na\n[starrocks_cn]\nd',
      ['a follower be', 'b observer', 'c observer', 'd cn'],
    ],
    [
      'groups that only begin like a role',
      '[fe]\na\n[be]\na\n[backup]\nb\n[bench]\nc\n[fe_proxy]\nd',
      ['a follower be'],
    ],
    [
      'groups of a named cluster',
      '[eu.frontends]\na\n[eu.backends]\nb\n[eu.scale_be]\nc',
      ['a follower', 'b be'],
    ],
    ['children', '[fe:children]\nx\n[x]\na\n[be:children]\nssd\n[ssd]\nb', ['a follower', 'b be']],
    [
      'groups that hold each other',
      '[fe:children]\nx\n[x:children]\nfe\n[x]\na\n[be]\na',
      ['a follower be'],
    ],
    [
      'a name whose address is in another group',
      '[be]\nx\n[fe]\nx ansible_host=10.0.0.1',
      ['10.0.0.1 follower be'],
    ],
    ['a range', '[fe]\na\n[be]\nb[08:10].x', ['a follower', 'b08.x be', 'b09.x be', 'b10.x be']],
    [
      'a range of letters with a step',
      'fe: { hosts: { a: } }\nbe: { hosts: { "b[a:c:2]": } }',
      ['a follower', 'ba be', 'bc be'],
    ],
    [
      'groups that are named like the lists of StarGo',
      '[fe_servers]\na\n[be_servers]\nb',
      ['a follower', 'b be'],
    ],
    [
      'the same in YAML',
      'fe_servers: { hosts: { a: } }\nbe_servers: { hosts: { b: } }',
      ['a follower', 'b be'],
    ],
    [
      'the name of the cluster behind the role',
      '[fe_prod]\na\n[be_prod]\nb\n[be_old]\nc',
      ['a follower', 'b be'],
    ],
    [
      'no-break spaces',
      'fe_servers:\n  - host:\u00a0a\n    meta_dir:\u00a0/m\nbe_servers: [a]',
      ['a follower be'],
    ],
    [
      'groups of other programs beside those of StarRocks',
      '[frontend]\nweb\n[backend]\napi\n[master]\nk8s\n[compute]\nspark\n[starrocks_fe]\na\n[starrocks_be]\nb',
      ['a follower', 'b be'],
    ],
    [
      'the same with a group above those of StarRocks',
      '[frontend]\nweb\n[starrocks:children]\nfe\nbe\n[fe]\na\n[be]\nb',
      ['a follower', 'b be'],
    ],
    [
      'machines that are to come',
      '[c1.frontends]\na\n[c1.master]\na\n[c1.backends]\nb\n[c1.scale_fe]\nc\n[c1.scale_be]\nc',
      ['a follower', 'b be'],
    ],
    ['comments behind a group', '[fe] # all\r\na\r\n[be] ; all\r\na', ['a follower be']],
  ])('assigns the right FEs, BEs and CNs to each machine with %s', (_what, text, machines) => {
    expect(machinesOf(text)).toEqual(machines);
  });

  it.each([
    ['[fe]\na\nb\nc\n[master]\nb\n[be]\na', 'b'],
    ['[follower]\na\nc\n[leader]\nb\n[be]\na', 'b'],
    ['fe_servers: [{ host: a, role: observer }, { host: b }]\nbe_servers: [a]', 'b'],
  ])('of %j chooses %s as master_host', (text, founder) => {
    expect(imported(text).cluster?.master_host).toBe(founder);
  });

  it.each([
    ['[fe]\na\n[be]\nb[1:3]', 3, []],
    [
      'fe_servers: [a]\nbe_servers: [a, a, b]',
      2,
      ['`default_replication_num` is 2, because only 2 machines have a BE.'],
    ],
    [topology('config: { default_replication_num: 1 }'), 1, []],
  ])('of %j sets default_replication_num to %i', (text, replicas, notes) => {
    const found = imported(text);
    expect(found.cluster?.default_replication_num).toBe(replicas);
    expect(found.notes.filter(note => note.includes('replication'))).toEqual(notes);
  });
});

it('the import lists each machine with its nodes and the group or variable that they came from', () => {
  const text = '[fe]\na\nb role=observer\n[be:children]\nssd\n[ssd]\na\n[starrocks_cn]\nc';
  expect(imported(text).machines).toEqual([
    { address: 'a', nodesDescription: 'bootstrap FE (group fe), BE (group ssd in be)' },
    { address: 'b', nodesDescription: 'observer FE (its variable for the role)' },
    { address: 'c', nodesDescription: 'CN (group starrocks_cn)' },
  ]);
});

describe('importing a topology or inventory', () => {
  it.each([
    ['java_heap_mem: 32768', '', { resources: { fe_heap: '32768M' } }],
    ['java_heap_mem: 16g', '', { resources: { fe_heap: expect.stringMatching(/^16g$/i) } }],
    ['', 'config: { mem_limit: 80% }', { be: { mem_limit: '80%' } }],
    ['', 'be_http_port: 18040', { ports: { be_http_port: 18040 } }],
    ['', 'config: { brpc_port: "18060" }', { ports: { brpc_port: 18060 } }],
    ['', 'storage_dir: "/d1,medium:SSD"', { be: { storage: [{ path: '/d1', medium: 'SSD' }] } }],
    [
      '',
      'storage_dir: "/d1, medium: ssd; /d2"',
      { be: { storage: [{ path: '/d1', medium: 'SSD' }, { path: '/d2' }] } },
    ],
    ['', 'config: { storage_root_path: /d1 }', { be: { storage: [{ path: '/d1' }] } }],
    [
      'config: { meta_dir: /d/meta, x_ratio: 1.10 }',
      '',
      { folders: { fe_meta: '/d/meta' }, fe_conf: { x_ratio: '1.10' } },
    ],
  ])('carries the setting over into cluster.yaml: %s%s', (fe, be, entry) => {
    const { written, notes, cluster } = imported(topology(fe, be));
    expect(written.hosts).toMatchObject([{ address: '10.0.0.1', ...entry }]);
    expect([cluster !== null, notes.filter(note => note.startsWith('Not'))]).toEqual([true, []]);
  });

  it('keeps separate settings for each BE of a machine and for its compute node', () => {
    const { cluster } = imported(`fe_servers: [a]
be_servers:
  - { host: a, storage_dir: /d1, be_port: 9061, config: { max_compaction_concurrency: 2 } }
  - { host: a, storage_dir: /d2, be_port: 9060 }
cn_servers: [{ host: a, thrift_port: 9160 }]`);
    expect(
      cluster?.hosts[0]?.be.map(({ storage, ports, conf }) => [
        storage[0]?.path,
        ports.be_port,
        conf,
      ]),
    ).toEqual([
      ['/d1', 9061, { ...BE_LOGS, max_compaction_concurrency: '2' }],
      ['/d2', 9060, BE_LOGS],
      [null, 9160, BE_LOGS],
    ]);
  });

  it.each([
    [
      'global: { ssh_port: 2200, user: sr }\nfe_servers: [a]\nbe_servers: [{ host: a, ssh_port: 2222 }, b]',
    ],
    ['[fe]\na ansible_port=2222\n[be]\na\nb\n[all:vars]\nansible_port = 2200\nansible_user="sr"'],
    [
      '[fe]\na:2222\n[be]\na\nb\n[be:vars]\nansible_ssh_port=2200\nansible_user=sr\n[all:vars]\nansible_user=x',
    ],
    [
      'all: { vars: { ansible_user: sr, ansible_port: 2200 }, children: { fe: { hosts: { a: }, vars: { ansible_port: 2222 } } } }\nbe: { hosts: { b: } }',
    ],
  ])('carries over the SSH user and port of each machine: %j', text => {
    expect(imported(text).cluster?.hosts.map(({ ssh }) => [ssh.user, ssh.port, ssh.sudo])).toEqual([
      ['sr', 2222, true],
      ['sr', 2200, true],
    ]);
  });

  it('reads storage_root_path as a list of disks', () => {
    const { cluster } = imported(
      '[fe]\na\n[be]\na\n[be:vars]\nstorage_root_path=["/d1", "/d2,medium:ssd"]',
    );
    expect(cluster?.hosts[0]?.be[0]?.storage).toMatchObject([
      { path: '/d1' },
      { path: '/d2', medium: 'SSD' },
    ]);
  });

  it("takes each node's log_dir from its own group if a machine has both an FE and a BE", () => {
    const { written } = imported(
      '[fe]\na\n[be]\na\n[fe:vars]\nlog_dir=/log/fe\n[be:vars]\nlog_dir=/log/be',
    );
    expect(written.hosts[0].folders).toEqual({ fe_log: '/log/fe', be_log: '/log/be' });
  });

  it('drops a setting that the compiler would refuse, and says so', () => {
    const { notes, cluster } = imported(
      topology('config: { qe_slow_log_ms: 777, sys_log_level: "`id`" }'),
    );
    expect(cluster?.hosts[0]?.fe?.conf).toEqual({ ...FE_LOGS, qe_slow_log_ms: '777' });
    expect(notes).toContainEqual(
      expect.stringMatching(/^Not imported: fe_conf\.sys_log_level of 10\.0\.0\.1\. /),
    );
  });

  it('replaces a secret with the name of an environment variable', () => {
    const { clusterYaml, notes, cluster } = imported(
      topology('config: { ssl_key_password: hunter2 }'),
    );
    expect(cluster?.hosts[0]?.fe?.secrets).toEqual({ SECRET_SSL_KEY_PASSWORD: 'SSL_KEY_PASSWORD' });
    expect(notes).toContain('Give the deploy the secrets of the FEs as SSL_KEY_PASSWORD.');
    expect(clusterYaml + notes.join()).not.toContain('hunter2');
  });

  it('fails on run_mode: shared_data instead of writing a cluster with BEs', () => {
    expect(importTopology(topology('config: { run_mode: shared_data }'), null)).toEqual({
      clusterYaml: null,
      problems: [expect.stringContaining('under `shared_data`')],
      uncompilableText: expect.stringContaining('master_host: 10.0.0.1\n'),
    });
  });
});

describe('a value that a file does not name', () => {
  it.each([
    ['a topology', stargo],
    ['an inventory in YAML', ansible],
    ['an inventory in INI', ini],
  ])("of %s is StarRocks' default, and the import names what changes", (_kind, text) => {
    const { cluster, notes } = imported(text);
    expect(
      cluster?.hosts.map(({ fe, be }) => [fe?.heap_mib, fe?.conf, be[0]?.mem_limit, be[0]?.conf]),
    ).toEqual([
      [8192, FE_LOGS, '90%', BE_LOGS],
      [undefined, undefined, '90%', BE_LOGS],
    ]);
    for (const said of [
      'no heap',
      'no memory limit',
      'no time zone',
      'audit_log_enable_compress false → true',
    ])
      expect(notes.join()).toContain(said);
  });

  it('is named if two BEs cannot both keep it', () => {
    const { cluster, notes } = imported('fe_servers: [a]\nbe_servers: [b, b]');
    expect(cluster?.hosts[1]?.be.map(({ mem_limit }) => mem_limit)).toEqual(['45%', '45%']);
    expect(notes.join()).toContain("cannot each keep StarRocks' `mem_limit` of 90%");
  });
});

describe('a setting that is not imported', () => {
  const groups = '[fe]\na\n[be]\na\n';
  it.each([
    [
      topology('', '', 'broker_servers: [{ host: hunter2 }]'),
      'Not imported from the file: broker_servers.',
    ],
    [topology('', '', 'global: { password: hunter2 }'), 'Not imported from global: password.'],
    [
      topology('deploy_dir: /hunter2, x: [1]'),
      'Not imported from fe_servers (10.0.0.1): deploy_dir, x.',
    ],
    [topology('role: hunter2'), 'Not imported from fe_servers (10.0.0.1): role.'],
    [
      topology('config: { JAVA_OPTS: hunter2 }'),
      'Not imported from fe_servers (10.0.0.1): config.JAVA_OPTS.',
    ],
    [
      topology('', 'storage_dir: hunter2, be_port: x'),
      'Not imported from be_servers (10.0.0.1): storage_dir, be_port.',
    ],
    [
      topology('', 'be_port: 1111, config: { be_port: 2222 }'),
      'Not imported from be_servers (10.0.0.1): config.be_port.',
    ],
    [
      'fe_servers: [a, { host: b, http_port: 8031 }]\nbe_servers: [a]',
      'Not imported from fe_servers (b): http_port.',
    ],
    [
      'fe_servers: [a, a]\nbe_servers: [a]',
      'Not imported: the second FE of a. A machine carries one.',
    ],
    [`${groups}[backup]\na\nb`, expect.stringContaining('Not imported: b of the group backup.')],
    [`b\n${groups}`, expect.stringContaining('Not imported: b of the group ungrouped.')],
    [`${groups}[brokers]\na`, 'Not imported from the groups: brokers.'],
    [
      `${groups}[all:vars]\nansible_ssh_pass=hunter2\nuser=x`,
      'Not imported from the group all: ansible_ssh_pass, user.',
    ],
    [
      `${groups}a motd="hunter2 # 2" ansible_user="{{ x }}"`,
      'Not imported from the machines (a): motd, ansible_user.',
    ],
  ])('is named in a note, without its value: %j', (text, note) => {
    const { clusterYaml: written, notes } = imported(text);
    expect(notes).toContainEqual(note);
    expect(written + notes.join()).not.toContain('hunter2');
  });
});

it.each([
  [
    'services: {}',
    'This is a Docker Compose file, which `import` does not read. If that cluster runs,',
  ],
  ['apiVersion: v1', 'This is a Kubernetes manifest'],
  ['[web]\na', 'The file names no FE that votes'],
  ['[observers]\na', 'The file names no FE that votes'],
  ['[eu_fe]\na\n[us_fe]\nb', 'The groups eu_fe and us_fe belong to two clusters.'],
  [
    '[fe_eu]\na\n[be_eu]\na\n[fe_us]\nb\n[be_us]\nb',
    'The groups fe_eu and fe_us belong to two clusters.',
  ],
  [
    '[fe:children]\neu_fe\nus_fe\n[be:children]\neu_be\n[eu_fe]\na\n[eu_be]\na\n[us_fe]\nb',
    'The groups eu_fe and us_fe belong to two clusters.',
  ],
  [
    'eu: { children: { fe: { hosts: a }, be: { hosts: a } } }\nus: { children: { fe: { hosts: b } } }',
    'The groups eu and us belong to two clusters.',
  ],
  ['[frontend]\nweb\n[fe]\na\n[be]\na', 'The group frontend has machines that fe has not'],
  [
    '[frontend]\nweb\n[backend]\napi\n[eu_fe]\na\n[eu_be]\na',
    'The group frontend has machines that eu_fe has not',
  ],
  [
    '[master]\nk8s\n[frontends]\na\n[be]\na',
    'The group master has machines that frontends has not',
  ],
  ['[fe]\nb\n[starrocks_fe]\na\n[be]\na', 'The group fe has machines that starrocks_fe has not'],
  ['[fe]\na\n[be]\na:2222', 'Ansible ignores the port in a:2222'],
  ['fe_servers: [a]', 'No host has a BE'],
  ['[master]\na\n[observer]\na', 'a is an observer and a leader'],
  ['[fe]\na[3:1]', 'The range a[3:1] must have 1 to 1000 machines.'],
  ['[fe]\na[1:9999][1:9999]', 'must have 1 to 1000 machines.'],
  ['[fe]\na b', 'Line 2 has a variable that is not `name=value`.'],
  ['[fe]\na ansible_host="{{ ip }}"', 'The address of a is an Ansible template.'],
  ['fe_servers: [{ ip: a }]', 'Entry 1 of fe_servers has no `host`.'],
  ['fe_servers: [a\nbe_servers: b', 'is not valid YAML'],
  [
    'fe_servers: [a]\nbe_servers: [a]\nbe_servers: [b]\nbe_servers: [c]',
    'The key `be_servers` appears 3 times, in lines 2, 3, 4. Write `be_servers` once, with all of its entries below it.',
  ],
  [
    'fe_servers:\n  - host: a\n    role: x\n    role: y',
    'The key `role` appears 2 times, in lines 3, 4. Keep the line',
  ],
  ['fe_servers: [*a]', 'An alias cannot be resolved'],
])('importing %j is refused with: %s', (text, problem) => {
  expect(importTopology(text, null)).toMatchObject({
    clusterYaml: null,
    problems: [expect.stringContaining(problem)],
  });
});

it.each([
  ['colon', stargo, stargo.replace('query_port: ', 'query_port：')],
  ['comment sign', ini, ini.replace('; the second', '＃ 第二台')],
])(
  'a full-width %s in an imported file is read as its ASCII form, as in cluster.yaml',
  (_sign, plain, typed) => {
    expect(typed).not.toBe(plain);
    expect(importTopology(typed, '4.1.8')).toEqual({
      ...importTopology(plain, '4.1.8'),
      clusterYaml: expect.any(String),
    });
    expect(importTopology(typed, '4.1.8').clusterYaml).toBe(
      importTopology(plain, '4.1.8').clusterYaml,
    );
  },
);
