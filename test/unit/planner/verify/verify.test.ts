import { expect, test } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { emptyMachine, withTabletTotals } from '../plan/worlds.ts';
import { beRow, desired, feRow, host, one, rows, three, two, withFe, world } from './cluster.ts';

const nobody = new Set<string>();
const leader = feRow(one, { role: 'LEADER', replayed_journal_id: 898 });

const brief = (findings: readonly Deviation[]) =>
  findings.map(({ kind, node, found }) => [kind, node, found]);

const look = (after: Parameters<typeof rows>[0], wanted = desired()) =>
  brief(verifyCluster(wanted, null, world(rows(after)), nobody));

test('a cluster that is as declared has no finding', () => {
  expect(verifyCluster(desired(), world(rows()), world(rows()), nobody)).toEqual([]);
});

test('if no leader answers, that is the only finding', () => {
  const after = {
    ...world(rows()),
    cluster: unknownWithReason('127.0.0.11: no answer within 20 s'),
  };
  expect(verifyCluster(desired(), null, after, nobody)).toEqual([
    {
      kind: 'unknown',
      severity: 'error',
      node: null,
      expected: "the leader's rows",
      found: '127.0.0.11: no answer within 20 s',
      message: '127.0.0.11: no answer within 20 s.',
      hint: expect.stringContaining('more than half'),
    },
  ]);
});

test('SHOW FRONTENDS without a LEADER is reported as no-leader', () => {
  const frontends = [feRow(one), feRow(two), feRow(three)];
  expect(look({ leader: null, frontends })).toEqual([['no-leader', null, 'no row says LEADER']]);
});

test('a declared FE or BE that is not registered is reported as missing', () => {
  expect(look({ frontends: [leader, feRow(two)], backends: [beRow(one), beRow(two)] })).toEqual([
    ['missing', `${three}/starrocks-fe`, 'none'],
    ['missing', `${three}/starrocks-be`, 'none'],
  ]);
});

test('the finding for a dead BE quotes its ErrMsg, and that for a dead FE does not', () => {
  const errMsg = 'Cannot invoke "String.length()" because "s" is null';
  expect(
    look({
      frontends: [
        leader,
        feRow(two),
        feRow(three, { alive: false, err_msg: errMsg, start_time: null }),
      ],
      backends: [
        beRow(one),
        beRow(two),
        beRow(three, { alive: false, err_msg: 'Unmatched cluster id' }),
      ],
    }),
  ).toEqual([
    ['dead', `${three}/starrocks-fe`, 'Alive false'],
    ['dead', `${three}/starrocks-be`, 'Alive false, ErrMsg Unmatched cluster id'],
  ]);
});

test('a dead node in maintenance is a warning', () => {
  const wanted = desired([host(one), host(two), host(three, { maintenance: true })]);
  const after = rows({ frontends: [leader, feRow(two), feRow(three, { alive: false })] });
  expect(verifyCluster(wanted, null, world(after), nobody)).toMatchObject([
    { kind: 'dead', severity: 'warning' },
  ]);
});

test('an FE that is alive and has not joined is reported as not-joined', () => {
  expect(look({ frontends: [leader, feRow(two, { join: false }), feRow(three)] })).toEqual([
    ['not-joined', `${two}/starrocks-fe`, 'Join false'],
  ]);
});

test('an FE is reported as lagging only if it is more than 10,000 journal entries behind the leader', () => {
  const at = (replayed_journal_id: number) => feRow(two, { replayed_journal_id });
  const ahead = feRow(one, { role: 'LEADER', replayed_journal_id: 30_000 });
  expect(
    look({
      frontends: [ahead, at(20_000), at(20_000)].map((row, i) => ({
        ...row,
        host: [one, two, three][i] ?? '',
      })),
    }),
  ).toEqual([]);
  expect(
    look({ frontends: [ahead, at(19_999), feRow(three, { replayed_journal_id: 30_000 })] }),
  ).toEqual([
    [
      'lagging',
      `${two}/starrocks-fe`,
      `The FE on ${two} is 10,001 journal entries behind the leader.`,
    ],
  ]);
});

test('an observer that is declared as a follower, or the reverse, is reported as wrong-role', () => {
  const wanted = desired([host(one), host(two), withFe(three, { role: 'observer' })]);
  expect(
    look({ frontends: [leader, feRow(two, { role: 'OBSERVER' }), feRow(three)] }, wanted),
  ).toEqual([
    ['wrong-role', `${two}/starrocks-fe`, 'OBSERVER'],
    ['wrong-role', `${three}/starrocks-fe`, 'FOLLOWER'],
  ]);
});

test("a node's version is compared without its commit suffix", () => {
  expect(
    look({
      frontends: [leader, feRow(two, { version: '3.3.15-b2be47a' }), feRow(three)],
      backends: [beRow(one), beRow(two), beRow(three, { version: '3.3.18-rc01-abcdef0' })],
    }),
  ).toEqual([
    ['wrong-version', `${two}/starrocks-fe`, '3.3.15-b2be47a'],
    ['wrong-version', `${three}/starrocks-be`, '3.3.18-rc01-abcdef0'],
  ]);
});

test('wrong ports are reported, and ports that StarRocks does not know yet are ignored', () => {
  expect(
    look({
      frontends: [leader, feRow(two, { query_port: 0 }), feRow(three, { query_port: 9031 })],
      backends: [
        beRow(one, { http_port: 8041, brpc_port: 8061 }),
        beRow(two, { be_port: -1 }),
        beRow(three),
      ],
    }),
  ).toEqual([
    ['wrong-ports', `${one}/starrocks-be`, 'be_http_port 8041, brpc_port 8061'],
    ['wrong-ports', `${three}/starrocks-fe`, 'query_port 9031'],
  ]);
});

test("a BE's location label is reported as wrong only if cluster.yaml declares one, or once did", () => {
  const wanted = desired([
    host(one, { location: 'rack:r1' }),
    host(two),
    host(three, { location: 'rack:r3' }),
  ]);
  const backends = [
    beRow(one),
    beRow(two, { location: 'rack:r9' }),
    beRow(three, { location: 'rack:r3' }),
  ];
  expect(look({ backends }, wanted)).toEqual([
    ['wrong-location', `${one}/starrocks-be`, 'no location'],
  ]);
  const after = { ...world(rows({ backends })), old_locations_by_host: { [two]: 'rack:r9' } };
  expect(brief(verifyCluster(wanted, null, after, nobody))).toContainEqual([
    'wrong-location',
    `${two}/starrocks-be`,
    'rack:r9',
  ]);
});

test.each(['system_decommissioned', 'cluster_decommissioned'])(
  'a BE with %s set is reported as decommissioning, with the tablets it has left',
  column => {
    const going = beRow(two, { [column]: true, tablet_num: 7 });
    expect(look({ backends: [beRow(one), going, beRow(three)] })).toEqual([
      ['decommissioned', `${two}/starrocks-be`, 'decommissioning, 7 tablets left'],
    ]);
  },
);

test('undeclared nodes are reported, alive or not, including a second BE on a declared host', () => {
  expect(
    look({
      frontends: [leader, feRow(two), feRow(three), feRow('127.0.0.99', { alive: false })],
      backends: [beRow(one), beRow(two), beRow(three), beRow(one, { heartbeat_port: 9051 })],
    }),
  ).toEqual([
    ['stranger', '127.0.0.99:9010', 'a registered FE, Alive false'],
    ['stranger', `${one}:9051`, 'a registered BE, Alive true'],
  ]);
});

test('an FE on a host that declares only a BE is reported as undeclared', () => {
  const wanted = desired([host(one), host(two), host(three, { fe: null })]);
  expect(look({}, wanted)).toEqual([['stranger', `${three}:9010`, 'a registered FE, Alive true']]);
});

const machine = (fe: string | null, be: string | null, clock_skew_ms = 0) =>
  knownValue({
    ...emptyMachine(),
    clock_skew_ms,
    fe: {
      metadata: 'whole',
      image_journal_id: null,
      cluster_id: fe,
      state: {
        joined_cluster_id: fe,
        joining: false,
        founding: false,
        metadata_refused: false,
        peers: [],
        settings_before_upgrade: null,
      },
    },
    be: { 'starrocks-be': { storage: 'whole', cluster_id: be, joined_cluster_id: be } },
    containers: [],
  } as unknown as ObservedMachine);

test('metadata or storage with another cluster id is reported, even if all nodes look healthy', () => {
  const hosts = {
    [one]: machine('2053836187', '2053836187'),
    [two]: machine('919351034', null),
    [three]: machine(null, '7'),
  };
  expect(brief(verifyCluster(desired(), null, world(rows(), { hosts }), nobody))).toEqual([
    ['second-cluster', `${two}/starrocks-fe`, 'metadata of cluster 919351034'],
    ['second-cluster', `${three}/starrocks-be`, 'storage of cluster 7'],
  ]);
});

test('a container that runs another image than its digest label implies is reported as wrong-image', () => {
  const wanted = desired();
  const [, { address, fe, be }] = wanted.hosts as [unknown, (typeof wanted.hosts)[number]];
  const containers = [
    { service: 'starrocks-fe', digest: fe?.digest, image: 'mirror/fe:patched' },
    { service: 'starrocks-be', digest: be[0]?.digest, image: be[0]?.image },
  ];
  const found = machine(null, null);
  if (!found.known) throw new Error(found.reason);
  const hosts = {
    [address]: knownValue({ ...found.value, containers } as unknown as ObservedMachine),
  };
  expect(brief(verifyCluster(wanted, null, world(rows(), { hosts }), nobody))).toEqual([
    ['wrong-image', `${address}/starrocks-fe`, 'mirror/fe:patched'],
  ]);
});

test('balancing settings that an interrupted upgrade never restored are reported', () => {
  const noted = knownValue({
    ...emptyMachine(),
    fe: {
      metadata: 'whole',
      cluster_id: null,
      state: {
        joined_cluster_id: null,
        settings_before_upgrade: { tablet_sched_disable_balance: 'false' },
      },
    },
    be: {},
    containers: [],
  } as unknown as ObservedMachine);
  expect(
    brief(verifyCluster(desired(), null, world(rows(), { hosts: { [two]: noted } }), nobody)),
  ).toEqual([
    ['balance-held', null, `its old settings are saved on ${two}, and nobody has restored them`],
  ]);
});

test('a wrong clock is a warning for a machine with only a BE, and an error for one with an FE', () => {
  const hosts = {
    [one]: machine(null, null, 60_000),
    [two]: machine(null, null, 64_000),
    [three]: machine(null, null, 372_000),
  };
  const clocks = (wanted = desired()) =>
    verifyCluster(wanted, null, world(rows(), { hosts }), nobody).filter(
      ({ kind }) => kind === 'wrong-clock',
    );
  expect(clocks(desired([host(one), host(two), host(three, { fe: null })]))).toMatchObject([
    {
      severity: 'warning',
      node: three,
      found: `The clock of ${three} is 312.0 s away from that of ${one}.`,
    },
  ]);
  expect(clocks()).toMatchObject([{ severity: 'error', node: three }]);
});

test('replicas of one tablet that differ are a warning', () => {
  expect(
    verifyCluster(desired(), null, withTabletTotals(world(rows({})), { inconsistent: 1 }), nobody),
  ).toMatchObject([
    {
      kind: 'replicas-differ',
      severity: 'warning',
      node: null,
      found: '1 tablet has replicas with different data.',
    },
  ]);
  expect(verifyCluster(desired(), null, withTabletTotals(world(rows({}))), nobody)).toEqual([]);
});

test('FEs with two different cluster ids are reported as a second cluster', () => {
  expect(
    look({ frontends: [leader, feRow(two, { cluster_id: '919351034' }), feRow(three)] }),
  ).toEqual([['second-cluster', null, 'FEs with 2053836187, 919351034']]);
});

test('a node that the leader shows alive is reported if it does not answer a direct probe', () => {
  const answers = {
    [`${two}/starrocks-be`]: knownValue(false),
    [`${three}/starrocks-fe`]: unknownWithReason('no way to it'),
  };
  expect(
    verifyCluster(desired(), null, world(rows(), { node_answers: answers }), nobody),
  ).toMatchObject([
    { kind: 'silent', severity: 'error', node: `${two}/starrocks-be` },
    { kind: 'silent', severity: 'warning', node: `${three}/starrocks-fe`, found: 'no way to it' },
  ]);
});

test('a root user without a password is reported only if cluster.yaml configures a password', () => {
  const after = rows({ root_lacks_password: true });
  expect(verifyCluster(desired(), null, world(after), nobody)).toEqual([]);
  const wanted = { ...desired(), password_env: 'STARROCKS_PASSWORD' };
  expect(verifyCluster(wanted, null, world(after), nobody)).toMatchObject([
    {
      kind: 'root-open',
      severity: 'error',
      message: 'root logs in with no password, although cluster.yaml asks for one.',
    },
  ]);
});

const compare = (
  after: Parameters<typeof rows>[0],
  named: ReadonlySet<string> = nobody,
  before = rows(),
) => brief(verifyCluster(desired(), world(before), world(rows(after)), named));

test('a node that restarted although the plan had no step for it is reported', () => {
  const backends = [
    beRow(one),
    beRow(two, { last_start_time: '2026-11-23 13:00:00' }),
    beRow(three),
  ];
  expect(compare({ backends })).toEqual([
    ['changed-although-not-named', `${two}/starrocks-be`, 'LastStartTime 2026-11-23 13:00:00'],
  ]);
  expect(compare({ backends }, new Set([`${two}/starrocks-be`]))).toEqual([]);
});

test('a restart by an earlier, killed run is not reported, even if the leader noticed it only later', () => {
  const backends = [
    beRow(one),
    beRow(two, { last_start_time: '2026-11-23 13:00:02' }),
    beRow(three),
  ];
  const since = (started_at: string) => {
    const container = { service: 'starrocks-be', started_at };
    const hosts = {
      [two]: knownValue({
        ...emptyMachine(),
        containers: [container],
      } as unknown as ObservedMachine),
    };
    return brief(
      verifyCluster(desired(), world(rows(), { hosts }), world(rows({ backends })), nobody),
    );
  };
  expect(since('2026-11-23T13:00:00.123456789Z')).toEqual([]);
  expect(since('2026-11-23T12:22:33.9Z')).toHaveLength(1);
});

test('an FE that was dropped and added again outside the plan is detected by its new name', () => {
  const frontends = [leader, feRow(two, { name: `${two}_9010_2` }), feRow(three)];
  expect(compare({ frontends })).toEqual([
    ['changed-although-not-named', `${two}/starrocks-fe`, `Name ${two}_9010_2`],
  ]);
});

test('a leader election is not reported as an unplanned change', () => {
  const frontends = [feRow(one), feRow(two, { role: 'LEADER' }), feRow(three)];
  expect(compare({ frontends, leader: two, answering_fe: two })).toEqual([]);
});

test('an unplanned restart is reported for a follower, but not for an FE that lost the leadership in the run', () => {
  const start_time = '2026-11-23 13:00:00';
  const [was, also] = [feRow(one, { start_time }), feRow(two, { start_time })];
  const after = {
    frontends: [was, also, feRow(three, { role: 'LEADER' })],
    leader: three,
    answering_fe: three,
  };
  expect(compare({ ...after, leaders_during_run: [one, two, three] })).toEqual([]);
  expect(compare({ ...after, leaders_during_run: [one, three] })).toEqual([
    ['changed-although-not-named', `${two}/starrocks-fe`, `StartTime ${start_time}`],
  ]);
  // Nobody else has led: the leader did not lose its place, and yet it was restarted.
  const restarted = {
    frontends: [{ ...leader, start_time }, feRow(two), feRow(three)],
    leaders_during_run: [one],
  };
  expect(compare(restarted)).toHaveLength(1);
});

test('newer heartbeats, journal ids and tablet counts are not reported as unplanned changes', () => {
  const frontends = [
    leader,
    feRow(two, { last_heartbeat: '2026-11-23 13:00:00', replayed_journal_id: 897 }),
    feRow(three),
  ];
  expect(
    compare({ frontends, backends: [beRow(one, { tablet_num: 70 }), beRow(two), beRow(three)] }),
  ).toEqual([]);
});

test('a dead node that has come back is not reported as an unplanned change', () => {
  const before = rows({
    backends: [beRow(one, { alive: false, last_start_time: null }), beRow(two), beRow(three)],
  });
  expect(compare({}, nobody, before)).toEqual([]);
});

test('an undeclared BE that disappears during the run is reported as an unplanned change', () => {
  const before = rows({ backends: [beRow(one), beRow(two), beRow(three), beRow('127.0.0.99')] });
  expect(compare({}, nobody, before)).toEqual([
    ['changed-although-not-named', '127.0.0.99:9050', 'row gone'],
  ]);
});

test('no unplanned change is reported if the nodes could not be listed before the run', () => {
  const before = { ...world(rows()), cluster: unknownWithReason('no leader yet') };
  const after = rows({ backends: [beRow(one, { id: '9' }), beRow(two), beRow(three)] });
  expect(verifyCluster(desired(), before, world(after), nobody)).toEqual([]);
});

test('every finding says what to do', () => {
  const after = rows({
    frontends: [leader],
    backends: [beRow(one, { system_decommissioned: true })],
    root_lacks_password: true,
  });
  const findings = verifyCluster(
    { ...desired(), password_env: 'P' },
    world(rows()),
    world(after),
    nobody,
  );
  expect(findings.map(finding => finding.kind)).toContain('missing');
  expect(
    findings.filter(({ hint, expected, found }) => hint === '' || expected === '' || found === ''),
  ).toEqual([]);
});

const withContainer = (
  state: 'exited' | 'running' | 'restarting',
): Record<string, ReturnType<typeof knownValue<ObservedMachine>>> => {
  const container = {
    service: 'starrocks-be',
    digest: 'd',
    image: 'starrocks:3.3.18',
    image_id: '',
    health: 'none',
  };
  const rest = { started_at: '', restarts: 0, mount_sources_by_target: {} };
  return {
    [three]: knownValue({
      ...emptyMachine(),
      containers: [{ ...container, ...rest, state }],
      fe: { state: {} },
      be: {},
    } as unknown as ObservedMachine),
  };
};

test.each([
  ['exited', 'Alive false: it was stopped on purpose', /maintenance: true/],
  ['restarting', 'Alive false', /diagnose/],
] as const)(
  'the finding for a dead BE has the cause and hint that fit a container that is %s',
  (state, found, hint) => {
    const dead = rows({ backends: [beRow(one), beRow(two), beRow(three, { alive: false })] });
    const after = world(dead, { hosts: withContainer(state) });
    expect(verifyCluster(desired(), null, after, nobody)).toMatchObject([
      { kind: 'dead', node: `${three}/starrocks-be`, found, hint: expect.stringMatching(hint) },
    ]);
  },
);

test.each([
  [
    'back',
    null,
    /^Alive false: a run stopped it to reboot the machine, and ended too early$/,
    /deploy starts it.*reboot/,
  ],
  [
    'due',
    { run: '7' },
    /^Alive false: a run stopped it to reboot the machine$/,
    /deploy starts it/,
  ],
  ['done', null, /^Alive false: it was stopped on purpose$/, /maintenance: true/],
] as const)(
  'the finding for a stopped node has the cause and hint that fit the reboot state "%s"',
  (reboot, lock, found, hint) => {
    const dead = rows({ backends: [beRow(one), beRow(two), beRow(three, { alive: false })] });
    const [machine] = Object.values(withContainer('exited'));
    const rebooted = {
      [three]: knownValue({
        ...(machine?.known && machine.value),
        reboot_phase: reboot,
        lock,
      } as ObservedMachine),
    };
    expect(verifyCluster(desired(), null, world(dead, { hosts: rebooted }), nobody)).toMatchObject([
      { kind: 'dead', found: expect.stringMatching(found), hint: expect.stringMatching(hint) },
    ]);
  },
);

test('without a leader, the findings still name the nodes that were stopped on purpose', () => {
  const answers = {
    [`${three}/starrocks-be`]: knownValue(false),
    [`${three}/starrocks-fe`]: knownValue(false),
  };
  const after = {
    ...world(rows(), { hosts: withContainer('exited'), node_answers: answers }),
    cluster: unknownWithReason('nobody answers'),
  };
  expect(brief(verifyCluster(desired(), null, after, nobody))).toEqual([
    ['unknown', null, 'nobody answers'],
    ['silent', `${three}/starrocks-be`, 'none: it was stopped on purpose'],
  ]);
});
