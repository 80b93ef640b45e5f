import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { keepsItsSecrets } from '#deploy/planner/due/now/what-runs-now.ts';
import { withClosedWindow } from '#deploy/planner/due/waiting-work.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { exploreStates, provePlan } from '#deploy/planner/prove/prove.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import {
  manuallyChangedSettingWarnings,
  unreadableSettingDeviations,
} from '#deploy/planner/verify/service-deviations.ts';
import { FULL_DEPLOY, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { RunningSetting } from '#deploy/planner/world/settings/conf-sources.ts';
import { findSettingDrift, groupDrift } from '#deploy/planner/world/settings/setting-drift.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  desiredAndDeployedFileReaders,
  diffSettingsAgainstMachines,
} from '#deploy/remote/repository/settings-diff.ts';
import { withContainer } from '../../plan/worlds.ts';
import { Compiled } from '../../world/compiled.ts';

const hosts = ['192.168.1.10', '192.168.1.11', '192.168.1.12'];
const withFeConf = (lines: string) => new Compiled(`defaults: { fe_conf: { ${lines} } }\n`);
const declared = withFeConf('max_running_txn_num_per_db: 1500');
const shows = (name: string, value: string, more: Partial<RunningSetting> = {}) => ({
  name,
  value,
  aliases: [],
  ...more,
});

/** The world in which each FE has logged a change of these settings. */
function withChangesLogged(world: World, changed_settings: readonly string[]): World {
  const machines = Object.entries(world.hosts).map(([address, machine]) => {
    if (!machine.known) return [address, machine] as const;
    const { fe } = machine.value;
    return [
      address,
      knownValue({ ...machine.value, fe: { ...fe, state: { ...fe.state, changed_settings } } }),
    ] as const;
  });
  return { ...world, hosts: Object.fromEntries(machines) };
}

/** The world in which all nodes of one kind show these settings. With `logged` null, FEs keep no list of changes. */
function meets(
  to: Compiled,
  settings: readonly RunningSetting[],
  {
    from = to,
    kind = 'fe',
    logged = settings.map(({ name }) => name) as readonly string[] | null,
  } = {},
): World {
  const seen = logged === null ? to.runningAs(from) : withChangesLogged(to.runningAs(from), logged);
  const world = { ...seen, ...diffSettingsAgainstMachines(to.desired, seen) };
  const running = Object.fromEntries(
    hosts.map(host => [`${host}/starrocks-${kind}`, knownValue(settings)]),
  );
  return {
    ...world,
    setting_drift_by_node: findSettingDrift(
      to.desired.cluster,
      world,
      desiredAndDeployedFileReaders(to.desired, world),
      running,
    ),
  };
}

const planOf = ({ desired }: Compiled, world: World) =>
  makePlan(desired.cluster, world, FULL_DEPLOY);
const told = (to: Compiled, world: World): string[] =>
  planOf(to, world).waves.flatMap(({ steps }) =>
    steps.map(({ action, reason }) => `${action}: ${reason}`),
  );
const byHand = (to: Compiled, world: World) =>
  manuallyChangedSettingWarnings(readOnlyView(to.desired.cluster, world));

describe('a setting whose value in the running nodes differs from cluster.yaml', () => {
  const world = meets(declared, [shows('max_running_txn_num_per_db', '5000')]);

  it('is set back without a restart, whatever fails meanwhile', () => {
    expect(told(declared, world)).toEqual(
      hosts.map(() => 'set: max_running_txn_num_per_db 5000 → 1500'),
    );
    expect(told(declared, planOf(declared, world).worldAfter)).toEqual([]);
    expect(
      exploreStates(declared.desired.cluster, world, FULL_DEPLOY, {
        maxFaults: 1,
        maxStates: 10_000,
      }).counterexample,
    ).toBeNull();
  });

  it('is set back also if the running value is the default of StarRocks', () => {
    const to = new Compiled('defaults: { be_conf: { streaming_load_max_mb: 10240 } }\n');
    const shown = shows('streaming_load_max_mb', '102400', { defaultValue: '102400' });
    expect(told(to, meets(to, [shown], { kind: 'be' }))[0]).toBe(
      'set: streaming_load_max_mb 102400 → 10240',
    );
  });

  it('is not set live if the declared value would delete data at once', () => {
    const to = withFeConf('catalog_trash_expire_second: 60');
    const { waves, postponed } = planOf(
      to,
      meets(to, [shows('catalog_trash_expire_second', '999999')]),
    );
    expect(waves).toEqual([]);
    expect(postponed).toMatchSnapshot([{ code: 'E_SETTING_DRIFT' }]);
  });

  it('is not set on one FE if the others are to keep another value', () => {
    const own = '{ address: 192.168.1.12, fe_conf: { qe_slow_log_ms: 3000 } }';
    const to = new Compiled('', { hosts: [...hosts.slice(0, 2), own] });
    const { waves, postponed } = planOf(to, meets(to, [shows('qe_slow_log_ms', '5000')]));
    expect([waves, postponed.map(({ code, host }) => `${code} ${host}`)]).toEqual([
      [],
      ['E_SETTING_DRIFT 192.168.1.12'],
    ]);
  });
});

describe('a setting that was changed at runtime and is not in cluster.yaml', () => {
  const shown = [shows('max_routine_load_task_num_per_be', '64')];
  const toKeep =
    'To keep it, write `max_routine_load_task_num_per_be: 64` under `fe_conf` in cluster.yaml.';

  it('is sent to `fe_secrets` if it is a secret', () => {
    const name = 'authentication_ldap_simple_bind_root_pwd';
    const [warning] = byHand(declared, meets(declared, [shows(name, 'hunter2')]));
    expect(warning?.hint).toContain(`\`${name}: ${name.toUpperCase()}\` under \`fe_secrets\``);
  });

  it('is left alone, and one warning shows the cluster.yaml line that would keep it', () => {
    const world = meets(declared, shown);
    expect(told(declared, world)).toEqual([]);
    expect(byHand(declared, world)).toMatchObject([
      {
        expected: 'max_routine_load_task_num_per_be at its default of 16',
        found: `64 on 3 FEs (${hosts.join(', ')})`,
        message: `max_routine_load_task_num_per_be was changed from its default of 16 to 64 on 3 FEs (${hosts.join(', ')}), and is not in cluster.yaml.`,
        hint: `The next restart reverts it. ${toKeep}`,
      },
    ]);
  });

  it('is lost with a restart, and the plan says so', () => {
    const to = withFeConf('max_running_txn_num_per_db: 1500, qe_max_connection: 2000');
    const world = meets(to, shown, { from: declared });
    const { waves, worldAfter } = planOf(to, world);
    expect(rolloutDangers(to.desired.cluster, world, waves)).toContain(
      `max_routine_load_task_num_per_be = 64 is not in cluster.yaml, and is lost with the restart of 3 FEs (${hosts.join(', ')}). ${toKeep}`,
    );
    expect(byHand(to, worldAfter)).toEqual([]);
  });

  it('is not reported as drift if the FE has logged no change of it since its start', () => {
    expect(meets(declared, shown, { logged: ['qe_slow_log_ms'] }).setting_drift_by_node).toEqual(
      {},
    );
  });

  it('is reported also if it was changed under its old name', () => {
    const renamed = [
      shows('tablet_sched_disable_balance', 'true', { aliases: ['disable_balance'] }),
    ];
    expect(
      byHand(declared, meets(declared, renamed, { logged: ['disable_balance'] })),
    ).toHaveLength(1);
  });

  it.each([
    ['keeps no list of changes', '', null],
    ['logs no changes', 'sys_log_level: WARN, ', []],
  ])(
    'causes no warning if the FE %s, but a plan that restarts the FE names it',
    (_, line, logged) => {
      const [from, to] = [
        withFeConf(`${line}qe_max_connection: 1000`),
        withFeConf(`${line}qe_max_connection: 2000`),
      ];
      const world = meets(to, shown, { from, logged });
      expect(byHand(to, world)).toEqual([]);
      expect(rolloutDangers(to.desired.cluster, world, planOf(to, world).waves)).toContainEqual(
        expect.stringMatching(
          /^max_routine_load_task_num_per_be = 64 .* Unless that is the default of its release, /,
        ),
      );
    },
  );

  it('is reported without its value if it is a secret', () => {
    const [found] = byHand(
      declared,
      meets(declared, [shows('authentication_ldap_simple_bind_root_pwd', 'hunter2')]),
    );
    expect(found?.expected).toContain('authentication_ldap_simple_bind_root_pwd');
    expect(JSON.stringify(found)).not.toContain('hunter2');
  });
});

it.each([
  [
    'a fraction',
    'tablet_sched_balance_load_score_threshold: 0.00005',
    shows('tablet_sched_balance_load_score_threshold', '5.0E-5'),
  ],
  ['a list', "authentication_chain: 'native,x'", shows('authentication_chain', '[native, x]')],
  [
    'a word for false',
    'default_mv_refresh_immediate: no',
    shows('default_mv_refresh_immediate', 'false'),
  ],
  [
    'an old name',
    'disable_balance: true',
    shows('tablet_sched_disable_balance', 'true', { aliases: ['disable_balance'] }),
  ],
  [
    'a line of the compiler that waits for a restart',
    '',
    shows('drop_backend_after_decommission', 'true'),
  ],
  ['a value that the FE adjusts itself', '', shows('publish_version_max_threads', '7')],
])('%s is not reported as setting drift', (_, lines, shown) => {
  expect(meets(withFeConf(lines), [shown]).setting_drift_by_node).toEqual({});
});

it('a run names the nodes whose runtime settings it could not read', () => {
  const world = {
    ...meets(declared, []),
    setting_drift_by_node: { '192.168.1.11/starrocks-be': unknownWithReason('no FE answers') },
  };
  expect(unreadableSettingDeviations(readOnlyView(declared.desired.cluster, world))).toMatchObject([
    { node: '192.168.1.11/starrocks-be', found: 'none, because no FE answers' },
  ]);
});

describe('default_replication_num', () => {
  const [one, three] = [1, 3].map(count => new Compiled(`default_replication_num: ${count}\n`)) as [
    Compiled,
    Compiled,
  ];
  const warnings = (world: World): string[] =>
    rolloutDangers(three.desired.cluster, world, planOf(three, world).waves).filter(text =>
      text.includes('is lost'),
    );

  it('is not called lost when cluster.yaml raises it', () => {
    const world = meets(three, [shows('default_replication_num', '1')], { from: one });
    expect(told(three, world)).toContain('set: default_replication_num 1 → 3');
    expect(warnings(world)).toEqual([]);
  });

  it('gets no advice that compile refuses if somebody has set it by hand', () => {
    const world = meets(three, [shows('default_replication_num', '1')]);
    expect(groupDrift(readOnlyView(three.desired.cluster, world), () => true)).toMatchObject([
      { howToKeepValue: 'The compiler writes this setting, so `fe_conf` cannot keep it.' },
    ]);
  });
});

describe('while a restart waits for the window', () => {
  const closed = withClosedWindow(FULL_DEPLOY);
  const running = [
    shows('qe_slow_log_ms', '5000'),
    shows('authentication_ldap_simple_bind_root_dn', 'blue'),
    shows('mv_plan_cache_expire_interval_sec', '86400'),
  ];
  const larger = (conf: string, more = '') =>
    new Compiled(`defaults: { fe_conf: { ${conf} }, resources: { fe_heap: 1G }${more} }\n`);
  const atNoon = ({ desired }: Compiled, world: World) => makePlan(desired.cluster, world, closed);
  const setAtNoon = (to: Compiled, world: World): string[] =>
    atNoon(to, world).waves.flatMap(({ steps }) =>
      steps.flatMap(({ action, reason }) => (action === 'set' ? reason : [])),
    );
  const from = new Compiled();

  it.each([
    ['a larger heap', larger('qe_slow_log_ms: 3000')],
    [
      'an upgrade',
      new Compiled('defaults: { fe_conf: { qe_slow_log_ms: 3000 } }\n', { version: '4.1.9' }),
    ],
  ])('a live setting does not wait behind %s, and is set once', (_name, to) => {
    const world = meets(to, running, { from, logged: [] });

    expect(setAtNoon(to, world)).toEqual(hosts.map(() => 'qe_slow_log_ms 5000 → 3000'));
    expect(setAtNoon(to, atNoon(to, world).worldAfter)).toEqual([]);
    expect(setAtNoon(to, meets(to, [shows('qe_slow_log_ms', '3000')], { from }))).toEqual([]);
    expect(provePlan(to.desired.cluster, world, closed, atNoon(to, world)).problem).toBeNull();
  });

  it('the same setting comes with the restart while the window is open', () => {
    const to = larger('qe_slow_log_ms: 3000');
    expect(
      told(to, meets(to, running, { from, logged: [] })).filter(step => step.startsWith('set')),
    ).toEqual([]);
  });

  it('the revert of that setting sets it back, and blames nobody', () => {
    const to = larger('');
    const seen = hosts.reduce(
      (world, host) =>
        withContainer(world, host, 'starrocks-fe', { settings_being_changed: ['qe_slow_log_ms'] }),
      to.runningAs(from),
    );
    const shown = hosts.map(host => [
      `${host}/starrocks-fe`,
      knownValue([shows('qe_slow_log_ms', '3000')]),
    ]);
    const texts = desiredAndDeployedFileReaders(to.desired, seen);
    const setting_drift_by_node = findSettingDrift(
      to.desired.cluster,
      seen,
      texts,
      Object.fromEntries(shown),
    );
    const world = { ...seen, setting_drift_by_node };

    expect([setAtNoon(to, world), byHand(to, world)]).toEqual([
      hosts.map(() => 'qe_slow_log_ms 3000 → 5000'),
      [],
    ]);
  });

  it.each([
    [
      'its secret',
      larger(
        'authentication_ldap_simple_bind_root_dn: green',
        ', fe_secrets: { authentication_ldap_simple_bind_root_pwd: LDAP }',
      ),
    ],
    [
      'a line of its topic that needs the restart',
      larger('mv_plan_cache_expire_interval_sec: 9, mv_plan_cache_max_size: 10'),
    ],
  ])('a live setting waits with %s', (_name, to) => {
    expect(setAtNoon(to, meets(to, running, { from, logged: [] }))).toEqual([]);
  });

  it.each([
    [false, 'its heap', larger('')],
    [false, 'its release', new Compiled('', { version: '4.1.9' })],
    [true, 'a setting', larger('qe_max_connection: 2048')],
    [
      true,
      'a mounted file',
      new Compiled('defaults: { fe_files: { keystore.p12: /etc/ssl/two.p12 } }\n'),
    ],
    [true, 'a variable', new Compiled('defaults: { fe_env: { KEY_ID: two } }\n')],
  ])(
    'it is %s that a node keeps its secrets at a restart by hand if it lacks %s',
    (keeps, _name, to) => {
      const view = readOnlyView(to.desired.cluster, meets(to, [], { from }));
      expect(view.frontends.map(keepsItsSecrets)).toEqual(hosts.map(() => keeps));
    },
  );
});
