import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { escapeMarkdown } from '#deploy/report/markdown.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { sides, three, yaml } from './sides.ts';

const headlineOf = (base: string | null, head: string): string =>
  reviewChange(sides(base, head)).headline;

describe('the headline of a plan review', () => {
  const base = yaml(three);
  it.each<[string, string | null, string, string]>([
    [
      'a first cluster',
      null,
      base,
      'bootstraps the cluster on 3 machines, with 192.168.1.10 as its first FE',
    ],
    [
      'a new machine',
      base,
      yaml([...three, '192.168.1.13']),
      'adds 192.168.1.13 as FE follower and BE; restarts no node',
    ],
    [
      'a new BE machine',
      base,
      yaml([...three, '{ address: 192.168.1.13, fe: none }']),
      'adds 192.168.1.13 as BE; restarts no node',
    ],
    [
      'a changed conf of one BE',
      base,
      yaml([
        '192.168.1.10',
        '{ address: 192.168.1.11, be_conf: { load_process_max_memory_limit_percent: "5" } }',
        '192.168.1.12',
      ]),
      'restarts 1 BE on 192.168.1.11 (load_process_max_memory_limit_percent = 5)',
    ],
    [
      'a changed env of what runs beside',
      base,
      yaml(three, 'kafka_host: 10.0.0.9\n'),
      'changes files on 192.168.1.10, 192.168.1.11, 192.168.1.12; restarts no node',
    ],
    [
      'monitoring beside a node',
      base,
      yaml(three, 'monitoring: { host: 192.168.1.12 }\n'),
      'changes the monitoring on 192.168.1.12; restarts no node',
    ],
    [
      'monitoring on a machine of its own',
      base,
      yaml(
        [...three, '{ address: 192.168.1.13, fe: none, be: none }'],
        'monitoring: { host: 192.168.1.13 }\n',
      ),
      'adds 192.168.1.13 as monitoring; restarts no node',
    ],
    [
      'a release that cannot come next',
      base,
      base.replace('3.3.18', '3.5.6'),
      'would be refused: StarRocks 3.3.18 cannot change to 3.5.6: StarRocks goes from one minor release to the next, and leaves none out',
    ],
    [
      'another release',
      base,
      base.replace('3.3.18', '3.4.10'),
      'upgrades StarRocks from 3.3.18 to 3.4.10; restarts 3 FEs and 3 BEs',
    ],
    [
      'another role of an FE',
      yaml([...three, '{ address: 192.168.1.13, be: none }']),
      yaml([...three, '{ address: 192.168.1.13, be: none, fe: observer }']),
      'stops starrocks-fe on 192.168.1.13 to change its role',
    ],
    [
      'a second BE of a machine',
      base,
      yaml(['192.168.1.10', '192.168.1.11', '{ address: 192.168.1.12, be: { count: 2 } }']),
      'adds starrocks-be-1 on 192.168.1.12; restarts 1 BE on 192.168.1.12 (mem_limit 70% → 35%)',
    ],
    [
      'a BE that leaves a machine that stays',
      yaml([...three, '192.168.1.13']),
      yaml([...three, '{ address: 192.168.1.13, be: none }']),
      'takes starrocks-be on 192.168.1.13 out; restarts 1 FE on 192.168.1.13 (heap 4G → 8G)',
    ],
    ['nothing', base, `${base}# a comment\n`, 'changes nothing on any machine'],
  ])('summarises the change for %s', (_what, before, after, expected) => {
    expect(headlineOf(before, after)).toBe(expected);
  });
});

describe('cluster.yaml settings that change no file on a machine', () => {
  const host = (more: string) =>
    yaml([`{ address: 192.168.1.10, ${more} }`, '192.168.1.11', '192.168.1.12']);
  const ssh = (more: string) => host(`ssh: { ${more} }`);
  const [old, other] = [
    'SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA',
    'SHA256:GrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA2ZRVFw',
  ];
  const one = ['192.168.1.10'];

  it.each<[string, string, string, readonly string[], string, string, RegExp | null]>([
    [
      'allow_outage',
      yaml(three),
      yaml(three, 'allow_outage: true\n'),
      [],
      'false',
      'true',
      /^allow_outage is switched on/,
    ],
    ['allow_outage', yaml(three, 'allow_outage: true\n'), yaml(three), [], 'true', 'false', null],
    [
      'images.login',
      yaml(three, 'images: { login: { user: ci, password: TOKEN } }\n'),
      yaml(three, 'images: { login: { user: ci, password: ROOT_PASSWORD } }\n'),
      [],
      'ci with TOKEN at docker.io',
      'ci with ROOT_PASSWORD at docker.io',
      /^The deploy logs in to a registry as ci with ROOT_PASSWORD at docker\.io; before: ci with TOKEN/,
    ],
    [
      'accept_warnings',
      yaml(three),
      yaml(three, 'accept_warnings: [heap]\n'),
      [],
      'none',
      'heap',
      null,
    ],
    [
      'restart_window',
      yaml(three),
      yaml(three, 'restart_window: never\n'),
      [],
      'none',
      'never',
      null,
    ],
    [
      'interrupt_jobs',
      yaml(three),
      yaml(three, 'interrupt_jobs: true\n'),
      [],
      'false',
      'true',
      null,
    ],
    ['ssh.user', yaml(three), ssh('user: admin'), one, 'root', 'admin', null],
    ['ssh.port', yaml(three), ssh('port: 2222'), one, '22', '2222', null],
    ['ssh.sudo', yaml(three), ssh('sudo: true'), one, 'false', 'true', null],
    [
      'ssh.host_key',
      ssh(`host_key: "${old}"`),
      ssh(`host_key: "${other}"`),
      one,
      old,
      other,
      /192\.168\.1\.10 changes/,
    ],
    [
      'ssh.host_key',
      ssh(`host_key: "${old}"`),
      yaml(three),
      one,
      old,
      'none',
      /no longer pinned in cluster\.yaml/,
    ],
    [
      'ssh.ssh_host',
      yaml(three),
      ssh('ssh_host: 10.9.9.9'),
      one,
      '192.168.1.10',
      '10.9.9.9',
      /reached at 10\.9\.9\.9 instead of/,
    ],
    [
      'ssh.bastion',
      yaml(three),
      ssh('bastion: { host: jump, user: ada }'),
      one,
      'none',
      'ada@jump:22',
      /through ada@jump:22/,
    ],
    [
      'timeouts.drain',
      yaml(three),
      yaml(three, 'timeouts: { drain: 60 }\n'),
      [],
      '300 s',
      '60 s',
      null,
    ],
  ])(
    '%s: the review of a pull request that changes only this setting shows the old and new value',
    (name, before, after, hosts, was, is, danger) => {
      const found = reviewChange(sides(before, after));
      expect(found.settingChanges).toEqual([
        {
          name,
          hosts,
          oldValue: was,
          newValue: is,
          dangerWarning: danger === null ? null : expect.stringMatching(danger),
        },
      ]);
      expect([found.changesNothing, found.waves, found.fileChanges]).toEqual([false, [], []]);
      expect(found.headline).toMatch(
        new RegExp(`^changes ${name}[^;]*${hosts.join()}; restarts no node$`),
      );
      expect(found.dangers.length).toBe(danger === null ? 0 : 1);
      const text = planComment(found, { commit: 'a'.repeat(40), baseCommit: 'b'.repeat(40) });
      expect(text).not.toContain('✅');
      expect(text).toContain(
        `| \`${name}\` | ${hosts.length === 0 ? 'all' : hosts.join()} | ${escapeMarkdown(was)} | ${escapeMarkdown(is)} |`,
      );
      expect(text.includes('> [!WARNING]')).toBe(danger !== null);
    },
  );

  it('are listed once when they change for many machines', () => {
    const all = (user: string) => yaml(three, `defaults: { ssh: { user: ${user} } }\n`);
    expect(
      reviewChange(sides(all('ada'), all('bob'))).settingChanges.map(({ name, hosts }) => [
        name,
        hosts,
      ]),
    ).toEqual([['ssh.user', three]]);
  });

  it('are not listed as changes for a new machine or a new cluster', () => {
    expect(
      reviewChange(sides(yaml(three), yaml([...three, '192.168.1.13']))).settingChanges,
    ).toEqual([]);
    expect(reviewChange(sides(null, yaml(three, 'allow_outage: true\n'))).settingChanges).toEqual(
      [],
    );
  });
});

describe('a plan review', () => {
  it('warns that a higher default copies the existing tables', () => {
    const one = yaml(three, 'default_replication_num: 1\n');
    const warning = expect.stringContaining('gives the existing tables 3 replicas');
    expect(reviewChange(sides(one, yaml(three, 'allow_outage: true\n'))).dangers).toContainEqual(
      warning,
    );
    expect(reviewChange(sides(one, yaml(three))).dangers.join()).toContain(
      'loads into the others would fail',
    );
    expect(reviewChange(sides(yaml(three), one)).dangers).not.toContainEqual(warning);
  });

  it('warns of tablets that have to move, also where the machine stays', () => {
    const { dangers } = reviewChange(
      sides(
        yaml([...three, '192.168.1.13']),
        yaml([...three, '{ address: 192.168.1.13, be: none }']),
      ),
    );
    expect(dangers).toMatchSnapshot();
  });

  it('says what is lost during an outage, not what one more failure would lose', () => {
    const alone = 'default_replication_num: 1\nallow_outage: true\n';
    const changed = `${alone}defaults: { fe_conf: { qe_max_connection: "2048" }, be_conf: { load_process_max_memory_limit_percent: "5" } }\n`;
    const { waves } = reviewChange(
      sides(yaml(['192.168.1.10'], alone), yaml(['192.168.1.10'], changed)),
    );
    expect(waves.flatMap(wave => wave.impact?.next_failure ?? [])).toMatchSnapshot();
  });

  it('says for each machine what happens, and which are unchanged', () => {
    const { hosts } = reviewChange(sides(yaml(three), yaml([...three, '192.168.1.13'])));
    const ports = 'FE 8030 9020 9030 9010; BE 9060 8040 9050 8060 9070';
    expect(
      hosts.map(one => [one.address, one.change, one.rolesText, one.portsText, one.stepClauses]),
    ).toEqual([
      ['192.168.1.10', 'unchanged', 'FE follower, BE', ports, []],
      ['192.168.1.11', 'unchanged', 'FE follower, BE', ports, []],
      ['192.168.1.12', 'unchanged', 'FE follower, BE', ports, []],
      [
        '192.168.1.13',
        'new',
        'FE follower, BE',
        ports,
        ['join starrocks-fe: it is new', 'add starrocks-be: it is not registered'],
      ],
    ]);
  });

  it('says that a setting is applied live, without a restart', () => {
    const conf = (ms: number) => yaml(three, `defaults: { fe_conf: { qe_slow_log_ms: ${ms} } }\n`);
    expect(reviewChange(sides(conf(4000), conf(3000))).headline).toBe(
      'sets qe_slow_log_ms 4000 → 3000 live on 3 FEs; restarts no node',
    );
  });

  it('warns of a restart of the leader, and of an outage that cluster.yaml allows', () => {
    const conf = 'defaults: { fe_conf: { qe_max_connection: "1000" } }\n';
    const { dangers, waves } = reviewChange(sides(yaml(three), yaml(three, conf)));
    expect([dangers, waves.at(-1)?.impact?.clients[0]]).toEqual([
      [],
      expect.stringContaining('elect a new leader'),
    ]);
    const one = ['192.168.1.10'];
    const alone = 'default_replication_num: 1\nallow_outage: true\n';
    expect(reviewChange(sides(yaml(one, alone), yaml(one, `${alone}${conf}`))).dangers).toEqual([
      expect.stringContaining('causes an outage of the whole cluster'),
    ]);
  });

  describe('refuses only what the change itself makes impossible', () => {
    const codes = (base: string, head: string) => {
      const { problems, postponed, changesNothing, headline } = reviewChange(sides(base, head));
      return {
        refused: problems.map(one => one.code),
        later: postponed.map(one => one.code),
        nothing: changesNothing,
        headline,
      };
    };
    const conf = 'defaults: { fe_conf: { qe_max_connection: "1000" } }\n';

    it('so a restart that needs allow_outage is postponed, not refused', () => {
      const one = ['192.168.1.10'];
      const alone = 'default_replication_num: 1\n';
      expect(codes(yaml(one, alone), yaml(one, `${alone}${conf}`))).toEqual({
        refused: [],
        later: ['E_OUTAGE'],
        nothing: false,
        headline: 'changes nothing on any machine; leaves 1 change for later',
      });
    });

    it('so moving data into its own subfolder is refused', () => {
      const on = (path: string) =>
        yaml([
          ...three.slice(0, 2),
          `{ address: ${three[2]}, be: { storage: [{ path: ${path} }] } }`,
        ]);
      expect(codes(on('/data/a'), on('/data/a/b'))).toMatchObject({
        refused: ['E_DATA_MOVED'],
        later: [],
      });
      expect(codes(on('/data/a'), on('/data/b'))).toMatchObject({ refused: [], later: [] });
    });

    it('so removing one of two followers is accepted, whichever of them leads', () => {
      const [one, two] = ['192.168.1.10', '192.168.1.11'];
      const replicas = 'default_replication_num: 2\n';
      const without = yaml([one, `{ address: ${two}, fe: none }`], replicas);
      expect(codes(yaml([one, two], replicas), without).refused).toEqual([]);
      const founder = yaml([`{ address: ${one}, fe: none }`, two], replicas).replace(
        `master_host: ${one}`,
        `master_host: ${two}`,
      );
      expect(codes(yaml([one, two], replicas), founder).refused).toEqual([]);
    });
  });

  it('leaves a machine in maintenance alone', () => {
    const resting = yaml([
      '192.168.1.10',
      '192.168.1.11',
      '{ address: 192.168.1.12, maintenance: true }',
    ]);
    const { hosts } = reviewChange(sides(yaml(three), resting));
    expect(hosts.map(host => host.change)).toEqual(['unchanged', 'unchanged', 'maintenance']);
  });

  it('refuses a change while half of the FE machines are in maintenance, because no deploy could lock the cluster', () => {
    const hosts = [
      '192.168.1.10',
      '{ address: 192.168.1.11, maintenance: true }',
      '{ address: 192.168.1.12, fe: none }',
    ];
    const grown = yaml([...hosts, '{ address: 192.168.1.13, fe: none }']);
    expect(reviewChange(sides(yaml(hosts), yaml(hosts))).problems).toEqual([]);
    expect(reviewChange(sides(yaml(hosts), grown)).problems).toMatchObject([
      {
        code: 'E_NO_MAJORITY',
        hint: expect.stringContaining(
          'Bring 192.168.1.11 back, remove its `maintenance: true`, and deploy.',
        ),
      },
    ]);
  });

  it('shows thirty equal diffs once, without digests', () => {
    const many = Array.from({ length: 30 }, (_, at) => `10.0.0.${at + 1}`);
    const text = (conf: string) =>
      `cluster: analytics\nstarrocks: { version: 3.3.18 }\nmaster_host: 10.0.0.1\ndefaults: { fe: none${conf} }\nhosts:\n${many.map((host, at) => (at < 3 ? `  - { address: ${host}, fe: follower }\n` : `  - ${host}\n`)).join('')}`;
    const { fileChanges, waves } = reviewChange(
      sides(text(''), text(', be_conf: { load_process_max_memory_limit_percent: "5" }')),
    );
    expect(fileChanges.map(({ path, hosts }) => [path, hosts.length])).toEqual([
      ['conf/be/be.conf', 30],
    ]);
    expect(waves.filter(wave => wave.title === 'restart BEs').length).toBe(30);
  });
});

describe('the review of a follower that leaves', () => {
  const [first = '', second = ''] = three;
  function reviewOf(
    before: readonly string[],
    after: readonly string[],
    version = '4.1.8',
    more = '',
  ) {
    const file = (hosts: readonly string[]) =>
      `cluster: lab\nstarrocks: { version: ${version} }\nmaster_host: ${hosts[0]}\ndefault_replication_num: 1\nhosts: [${hosts}]\n${more}`;
    const { dangers, waves } = reviewChange(sides(file(before), file(after)));
    return [...dangers, ...waves.map(({ impact }) => impact?.next_failure)].join('\n');
  }

  it('says that one of two needs an outage only if it is the leader', () => {
    const told = reviewOf([first, second], [first]);
    expect(told).toMatch(
      /If the FE on 192.168.1.11 is the leader, .* unless you give it `--allow-outage`/,
    );
    expect(told).not.toContain('There is no leader');
  });

  it('still announces the outage if the leader of two leaves', () => {
    expect(reviewOf([first, second], [second], '4.1.8', 'allow_outage: true')).toContain(
      'There is no leader',
    );
  });

  it.each([
    ['a third follower votes during the handover', three, [first], '4.1.8'],
    ['the leader hands over without a restart', [first, second], [first], '4.2.0'],
    ['the leader itself leaves without a restart', [first, second], [second], '4.2.0'],
  ])('announces no outage if %s', (_, before, after, version) => {
    expect(reviewOf(before, after, version)).not.toMatch(/is the leader|There is no leader/);
  });
});

describe('the review of an FE that restarts', () => {
  const MOVED = ', folders: { fe_meta: /data1/fe }';
  const RESTARTED = ', fe_conf: { sys_log_roll_num: 7 }';

  /** @param edits for each follower, of which the first has bootstrapped the cluster */
  function warningsOf(edits: readonly string[], allowsOutage = true) {
    const file = (own: readonly string[]) =>
      `cluster: lab\nstarrocks: { version: 4.1.8 }\nmaster_host: ${three[0]}\ndefault_replication_num: 1\nallow_outage: ${allowsOutage}\nhosts: [${own.map((edit, at) => `{ address: ${three[at]}${edit} }`)}]\n`;
    const { dangers } = reviewChange(sides(file(edits.map(() => '')), file(edits)));
    return dangers.filter(one => one.includes('is the leader'));
  }

  it.each([MOVED, RESTARTED])(
    'says that the other of two followers restarts too if it leads%s',
    edit => {
      expect(warningsOf([edit, ''])).toEqual([
        expect.stringContaining('192.168.1.11 is the leader, it must restart too'),
      ]);
    },
  );

  it.each([
    ['both restart anyway', [RESTARTED, RESTARTED], true],
    ['its steps already stop the leader first', ['', RESTARTED], true],
    ['there are three followers', [RESTARTED, '', ''], true],
    ['the restart is left for later', [RESTARTED, ''], false],
  ])('does not say so if %s', (_, edits, allowsOutage) => {
    expect(warningsOf(edits, allowsOutage)).toEqual([]);
  });
});

it('the review warns when a service of the monitoring opens, and when it closes', () => {
  const closed = yaml(three, 'monitoring: { host: 192.168.1.12 }\n');
  const open = yaml(three, 'monitoring: { host: 192.168.1.12, open: [alertmanager] }\n');
  const dangersOf = (before: string, after: string) =>
    reviewChange(sides(before, after)).dangers.join();

  expect(dangersOf(closed, open)).toContain('Other computers reach alertmanager without a login');
  expect(dangersOf(open, closed)).toMatch(/no longer reach alertmanager.*`open: \[alertmanager\]`/);
  expect(dangersOf(yaml(three), closed) + dangersOf(open, yaml(three))).not.toContain(
    'Other computers',
  );
});
