/** Prometheus' own tool checks the compiled rules and the queries of the overview, with the times of production. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import type { Cluster } from '#compiler/model/cluster.ts';
import { healthAlertRules } from '#compiler/monitoring/alerts.ts';
import {
  MONITORING_PATHS,
  standaloneMonitoringFiles,
} from '#compiler/monitoring/standalone-files.ts';
import { cluster } from './sample.ts';
import { scratch } from './scratch.ts';

const { root, save } = scratch();

const PROGRAM = 'promtool';
const promtool = (...args: string[]) => spawnSync(PROGRAM, args, { encoding: 'utf8' });
const there = promtool('--version').status === 0;

/** `series{labels}` → values in promtool's notation: `0+10x60` is 0, 10, 20 … at each of 61 minutes. */
type Input = Readonly<Record<string, string>>;

const [first, second, third] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const labels = (host: string, service: string): string =>
  `cluster="analytics", host="${host}", service="${service}"`;
const MINUTES = 120;

function ofFe(host: string): Input {
  const own = labels(host, 'starrocks-fe');
  const leads = host === first;
  const metrics: Readonly<Record<string, string>> = {
    [`up{${own}, role="follower"}`]: '1x120',
    ...(leads ? { [`node_info{${own}, type="is_master"}`]: '1x120' } : {}),
    [`node_info{${own}, type="be_node_num", state="total"}`]: '3x120',
    [`node_info{${own}, type="be_node_num", state="alive"}`]: '3x120',
    [`node_info{${own}, type="be_node_num", state="decommissioned"}`]: '0x120',
    [`node_info{${own}, type="cn_node_num", state="total"}`]: '0x120',
    [`node_info{${own}, type="cn_node_num", state="alive"}`]: '0x120',
    [`starrocks_fe_max_journal_id{${own}}`]: '1000+100x120',
    [`starrocks_fe_edit_log_read{${own}}`]: leads ? '7x120' : '0+100x120',
    [`starrocks_fe_txn_begin{${own}}`]: leads ? '0+100x120' : '0x120',
    [`starrocks_fe_txn_failed{${own}}`]: leads ? '0+1x120' : '0x120',
    [`starrocks_fe_meta_log_count{${own}}`]: '60000x120',
    [`starrocks_fe_connection_total{${own}}`]: '3000x120',
    [`jvm_heap_size_bytes{${own}, type="max"}`]: '1000x120',
    // A busy heap is nearly full before each collection.
    [`jvm_heap_size_bytes{${own}, type="used"}`]: '950 950 950 300 '.repeat(31).trim(),
    [`starrocks_fe_routine_load_jobs{${own}, state="PAUSED"}`]: '0x120',
    [`starrocks_fe_routine_load_jobs{${own}, state="CANCELLED"}`]: '1x120',
    [`starrocks_fe_scheduled_pending_tablet_num{${own}, type="REPAIR"}`]: '0x120',
    [`starrocks_fe_scheduled_running_tablet_num{${own}, type="REPAIR"}`]: '0x120',
  };
  const tablets = [first, second, third].map(be => [
    `starrocks_fe_tablet_num{${own}, backend="${be}:9050"}`,
    leads ? '50x120' : '0x120',
  ]);
  return { ...metrics, ...Object.fromEntries(tablets) };
}

function ofBe(host: string): Input {
  const own = `${labels(host, 'starrocks-be')}, role="be", backend="${host}:9050"`;
  const disk = `{${own}, path="/opt/starrocks/be/storage"}`;
  return {
    [`up{${own}}`]: '1x120',
    [`starrocks_be_disks_total_capacity${disk}`]: `${2 ** 40}x120`,
    [`starrocks_be_disks_avail_capacity${disk}`]: `${2 ** 39}x120`,
    [`starrocks_be_disks_state${disk}`]: '1x120',
    [`starrocks_be_max_tablet_rowset_num{${own}}`]: '499x120',
  };
}

const healthy: Input = Object.assign(
  {},
  ...[first, second, third].flatMap(host => [ofFe(host), ofBe(host)]),
);

/** Changes the values of all series whose text has each of these parts; null: the series ends to exist. */
function but(parts: readonly string[], values: string | null, of: Input = healthy): Input {
  const hit = Object.keys(of).filter(name => parts.every(part => name.includes(part)));
  if (hit.length === 0) throw new Error(`no series has ${parts.join(' and ')}`);
  const rest = Object.entries(of).filter(([name]) => !hit.includes(name));
  return Object.fromEntries([...rest, ...(values === null ? [] : hit.map(name => [name, values]))]);
}

interface Case {
  readonly when: string;
  readonly input: Input;
  readonly alert: string | null;
  /** The last minute at which it does not fire yet, and the first at which it does. */
  readonly minutes?: readonly [number, number];
  /** The input has a value for each hour, and `minutes` are hours. */
  readonly isHourly?: true;
  /** By default, a cluster with BEs. */
  readonly cluster?: Cluster;
}

const WITH_LOGIN = cluster({
  hosts: cluster().hosts.map(host => ({
    ...host,
    be: host.be.map(be => ({ ...be, release: '4.1.10' })),
  })),
});
const LAKE = cluster({ shared_data: { location: 's3://lake', properties: {}, secrets: {} } });

const withScore = (score: number): Input => ({
  ...healthy,
  ...Object.fromEntries(
    [first, second, third].map(host => [
      `starrocks_fe_max_tablet_compaction_score{${labels(host, 'starrocks-fe')}}`,
      `${host === first ? score : 0}x120`,
    ]),
  ),
});

/** The scrapes of the series `up` with these parts fail where `up` has a 0, each after so many seconds. */
function failedScrapes(
  parts: readonly string[],
  up: string,
  seconds: number,
  of: Input = healthy,
): Input {
  const input = but(['up{', ...parts], up, of);
  const failing = Object.keys(input).filter(name =>
    ['up{', ...parts].every(part => name.includes(part)),
  );
  const durations = up.replace(/(?<![x\d])[01]/g, value =>
    value === '0' ? String(seconds) : '0.1',
  );
  return {
    ...input,
    ...Object.fromEntries(
      failing.map(name => [name.replace('up{', 'scrape_duration_seconds{'), durations]),
    ),
  };
}

const THREE_FAILURES = '1x110 0 1 0 1 0 1x5';

/** The leader's metrics fail from minute 119 on: long enough for the alert of a lost leader, but for no other. */
const silentLeader = (seconds: number): Input =>
  failedScrapes([first, 'starrocks-fe'], '1x118 0 0', seconds, but(['is_master'], '1x118 stale'));

const leaving = but(
  ['be_node_num', 'decommissioned'],
  '1x120',
  but(['up', third, 'role="be"'], null),
);

const paused = but(['PAUSED'], '1x120');

/** A disk of 1,000 GiB for ten days. StarRocks loads into it until 50 GiB are left. */
function diskByHour(freeGibibytes: (hour: number) => number): Pick<Case, 'input' | 'isHourly'> {
  const disk = `{${labels(second, 'starrocks-be')}, path="/opt/starrocks/be/storage"}`;
  const values = Array.from({ length: 241 }, (_, hour) =>
    Math.round(freeGibibytes(hour) * 2 ** 30),
  );
  return {
    isHourly: true,
    input: {
      [`starrocks_be_disks_total_capacity${disk}`]: `${1000 * 2 ** 30}x240`,
      [`starrocks_be_disks_avail_capacity${disk}`]: values.join(' '),
    },
  };
}

const forecastCases: readonly Case[] = [
  {
    // From hour 108 on, less than a week is left.
    when: 'a disk loses 2 GiB an hour',
    ...diskByHour(hour => 599 - 2 * hour),
    alert: 'StarRocksDiskFullSoon',
    minutes: [112, 114],
  },
  {
    when: 'each night loads 60 GiB',
    ...diskByHour(hour => 700 - 60 * Math.floor(hour / 24)),
    alert: 'StarRocksDiskFullSoon',
    minutes: [101, 103],
  },
  { when: 'a disk has room for two more weeks', ...diskByHour(hour => 630 - hour), alert: null },
  { when: 'a disk gets emptier', ...diskByHour(hour => 200 + hour), alert: null },
  {
    when: 'a single load takes half of a disk',
    ...diskByHour(hour => (hour < 100 ? 800 : 300) - hour / 10),
    alert: null,
  },
  {
    when: 'a new BE gets its tablets within six hours',
    ...diskByHour(hour => 990 - 100 * Math.min(6, Math.max(0, hour - 60))),
    alert: null,
  },
  {
    when: 'each day loads 400 GiB, and each night drops them',
    ...diskByHour(hour => 600 - (400 * (hour % 24)) / 24),
    alert: null,
  },
];

const cases: readonly Case[] = [
  ...forecastCases,
  { when: 'all is well', input: healthy, alert: null },
  {
    when: 'no FE leads',
    input: but(['is_master'], null),
    alert: 'StarRocksNoLeader',
    minutes: [0, 1],
  },
  {
    when: 'an FE is down',
    input: but(['up{', second, 'starrocks-fe'], '0x120'),
    alert: 'StarRocksFeDown',
    minutes: [1, 2],
  },
  {
    when: 'an FE crashes again and again',
    input: but(['up{', second, 'starrocks-fe'], '1 0 1 0 1 0 1x120'),
    alert: 'StarRocksFeCrashes',
    minutes: [5, 6],
  },
  {
    when: 'a BE crashes again and again',
    input: but(['up{', second, 'role="be"'], '1 0 1 0 1 0 1x120'),
    alert: 'StarRocksBeCrashes',
    minutes: [5, 6],
  },
  {
    when: 'the metrics of an FE and a BE time out three times',
    input: failedScrapes([second], THREE_FAILURES, 10),
    alert: null,
  },
  {
    when: 'an FE refuses the connection three times',
    input: failedScrapes([second, 'starrocks-fe'], THREE_FAILURES, 0.001),
    alert: 'StarRocksFeCrashes',
    minutes: [115, 116],
  },
  {
    when: "the leader's metrics time out, and the journal grows",
    input: silentLeader(10),
    alert: null,
  },
  {
    when: "the leader's metrics time out, and the journal has stopped",
    input: but(['max_journal_id'], '1000+100x118 12800 12800', silentLeader(10)),
    alert: 'StarRocksNoLeader',
    minutes: [119, 120],
  },
  {
    when: 'the leader refuses the connection, and a follower still replays',
    input: silentLeader(0.001),
    alert: 'StarRocksNoLeader',
    minutes: [119, 120],
  },
  { when: 'all is well on object storage', input: withScore(100), alert: null, cluster: LAKE },
  {
    when: 'compaction falls behind on object storage',
    input: withScore(101),
    alert: 'StarRocksCompactionBehind',
    minutes: [9, 10],
    cluster: LAKE,
  },
  {
    when: 'a cache has filled its disk on object storage',
    input: but(['avail_capacity'], '1x120', withScore(0)),
    alert: null,
    cluster: LAKE,
  },
  { when: 'a cluster with BEs has a high compaction score', input: withScore(5000), alert: null },
  {
    when: 'two deploys restart the nodes of a machine',
    input: but(['up{', second], '1x100 0 1x5 0 1x20'),
    alert: null,
  },
  {
    when: 'the leader writes no image',
    input: but(['meta_log_count', first], '100001x120'),
    alert: 'StarRocksCheckpointStandsStill',
    minutes: [29, 30],
  },
  {
    when: 'a heap stays full',
    input: but(['type="used"', second], '850x120'),
    alert: 'StarRocksHeapFull',
    minutes: [4, 5],
  },
  {
    when: 'few connections are left',
    input: but(['connection_total', third], '3300x120'),
    alert: 'StarRocksConnectionsScarce',
    minutes: [1, 2],
  },
  {
    when: 'a tablet has many versions',
    input: but(['rowset_num', third], '500x120'),
    alert: 'StarRocksTooManyVersions',
    minutes: [1, 2],
  },
  {
    when: 'a follower gets no journal',
    input: but(['max_journal_id', third], '1000x120'),
    alert: 'StarRocksFollowerBehind',
    minutes: [10, 12],
  },
  {
    when: 'a follower does not apply the journal',
    input: but(['edit_log_read', third], '5x120'),
    alert: 'StarRocksFollowerBehind',
    minutes: [5, 7],
  },
  {
    when: 'a BE is down',
    input: but(['up{', second, 'role="be"'], '0x120'),
    alert: 'StarRocksBeDown',
    minutes: [4, 5],
  },
  {
    when: 'no leader checks the login for the metrics of a BE',
    input: but(['up{', second, 'role="be"'], '0x120', but(['is_master'], null)),
    alert: 'StarRocksNoLeader',
    minutes: [0, 5],
    cluster: WITH_LOGIN,
  },
  {
    when: 'three short elections keep a BE from checking the login',
    input: but(
      ['up{', second, 'role="be"'],
      THREE_FAILURES,
      but(['is_master'], '1x110 stale 1 stale 1 stale 1x5'),
    ),
    alert: null,
    cluster: WITH_LOGIN,
  },
  {
    when: 'a BE with a login crashes again and again',
    input: but(['up{', second, 'role="be"'], '1 0 1 0 1 0 1x120'),
    alert: 'StarRocksBeCrashes',
    minutes: [5, 6],
    cluster: WITH_LOGIN,
  },
  {
    when: 'a BE with a login is down',
    input: but(['up{', second, 'role="be"'], '0x120'),
    alert: 'StarRocksBeDown',
    minutes: [4, 5],
    cluster: WITH_LOGIN,
  },
  {
    when: 'the leader does not hear a BE that answers',
    input: but(['be_node_num', 'alive'], '2x120'),
    alert: 'StarRocksBeWithoutHeartbeat',
    minutes: [4, 5],
  },
  {
    when: 'the leader hears no compute node, although all answer',
    input: but(['cn_node_num', 'total'], '2x120'),
    alert: 'StarRocksBeWithoutHeartbeat',
    minutes: [4, 5],
  },
  {
    when: 'object storage holds the data, and the leader hears each compute node',
    input: but(['be_node_num'], '0x120', but(['cn_node_num'], '3x120')),
    alert: null,
  },
  {
    when: 'a disk is 91 % full',
    input: but(['avail_capacity', second], `${Math.round(2 ** 40 * 0.09)}x120`),
    alert: 'StarRocksDiskFilling',
    minutes: [14, 15],
  },
  {
    when: 'a disk of 100 TiB is 96 % full, so that StarRocks still writes there',
    input: but(
      ['avail_capacity', second],
      `${2 ** 42}x120`,
      but(['total_capacity', second], `${100 * 2 ** 40}x120`),
    ),
    alert: 'StarRocksDiskFilling',
    minutes: [14, 15],
  },
  {
    when: 'a disk of 1 TiB has 40 GiB left',
    input: but(['avail_capacity', second], `${40 * 2 ** 30}x120`),
    alert: 'StarRocksDiskFull',
    minutes: [0, 1],
  },
  {
    when: 'a disk fails',
    input: but(['disks_state', second], '0x120'),
    alert: 'StarRocksDiskBroken',
    minutes: [4, 5],
  },
  {
    when: 'tablets lack replicas',
    input: but(['scheduled_pending', first], '12x120'),
    alert: 'StarRocksUnhealthyTablets',
    minutes: [29, 30],
  },
  {
    when: 'the release does not report tablets in repair',
    input: but(['starrocks_fe_scheduled'], null),
    alert: null,
  },
  {
    when: 'every fifth load fails',
    input: but(['txn_failed', first], '0+20x120'),
    alert: 'StarRocksLoadsFail',
    minutes: [5, 7],
  },
  {
    when: 'a routine load is paused',
    input: paused,
    alert: 'StarRocksRoutineLoadPaused',
    minutes: [14, 15],
  },
  {
    when: 'a further routine load is cancelled',
    input: but(['CANCELLED'], '1x69 2x50'),
    alert: 'StarRocksRoutineLoadPaused',
    minutes: [84, 85],
  },
  {
    when: 'a BE drains',
    input: but(['tablet_num', first, `${third}:9050`], '120-1x120', leaving),
    alert: null,
  },
  { when: 'a drain is stuck', input: leaving, alert: 'StarRocksDrainStuck', minutes: [34, 35] },
  {
    when: 'a machine is in maintenance, and down',
    input: Object.fromEntries(
      Object.entries(but(['up{', second], '0x120')).map(([name, values]) => [
        name.startsWith('up{') && name.includes(second)
          ? name.replace('}', ', maintenance="true"}')
          : name,
        values,
      ]),
    ),
    alert: null,
  },
];

type RulesTest = Readonly<Record<string, unknown>> & { readonly interval: string };

const FIRING = 'count by (alertname) (ALERTS{alertstate="firing"})';

function testOf({ input, alert, minutes = [0, 0], isHourly }: Case): RulesTest {
  const unit = isHourly ? 'h' : 'm';
  const at = (minute: number, fires: boolean): object => ({
    expr: FIRING,
    eval_time: `${minute}${unit}`,
    exp_samples: fires ? [{ labels: `{alertname="${alert}"}`, value: 1 }] : [],
  });
  const quietTimes = isHourly ? Array.from({ length: 241 }, (_, hour) => hour) : [MINUTES];
  return {
    interval: `1${unit}`,
    input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
    promql_expr_test:
      alert === null
        ? quietTimes.map(time => at(time, false))
        : [at(minutes[0], false), at(minutes[1], true)],
  };
}

/** The query of a panel must return these values. It runs at the last minute of the input and looks back for an hour. */
interface Shown {
  readonly panel: string;
  readonly when: string;
  readonly input: Input;
  /** Values by labels. */
  readonly finds: Readonly<Record<string, number>>;
  /** The choice in the dashboard of the nodes. */
  readonly host?: string;
  readonly cluster?: Cluster;
}

const inCluster = 'cluster="analytics"';
const leaderless = but(['is_master'], null);

const upOf = (host: string): string => `up{${labels(host, 'starrocks-be')}}`;
const eleven = Array.from({ length: 11 }, (_, index) => `10.0.0.${index + 1}`);
const six = eleven.slice(0, 6);
/** The disk of the first BE is the fullest, and the BE is down for the last 20 minutes. */
const freeEighths = (host: string, index: number): Input =>
  but(
    ['avail_capacity'],
    `${(index + 1) * 2 ** 37}x${index === 0 ? '100 _x20' : MINUTES}`,
    ofBe(host),
  );

const wholeCluster = `{${inCluster}}`;

const IPV6 = 'fd9e::3';
const withIpv6 = (input: Input): Input =>
  Object.fromEntries(
    Object.entries(input).map(([name, values]) => [
      name.replace(`${third}:`, `[${IPV6}]:`),
      values,
    ]),
  );

const shown: readonly Shown[] = [
  { panel: 'Is it well?', when: 'all is well', input: healthy, finds: { [wholeCluster]: 0 } },
  {
    panel: 'Is it well?',
    when: 'there is only a warning',
    input: paused,
    finds: { [wholeCluster]: 1 },
  },
  {
    panel: 'Is it well?',
    when: 'a BE is down, and there is a warning',
    input: but(['up{', second, 'role="be"'], '0x120', paused),
    finds: { [wholeCluster]: 2 },
  },
  {
    panel: 'Compaction score',
    when: 'an FE leads',
    input: withScore(250),
    finds: { [wholeCluster]: 250 },
    cluster: LAKE,
  },
  {
    panel: 'Compaction score',
    when: 'no FE leads',
    input: but(['is_master'], null, withScore(0)),
    finds: {},
    cluster: LAKE,
  },
  {
    panel: 'Leader',
    when: 'an FE leads',
    input: healthy,
    finds: { [`node_info{${labels(first, 'starrocks-fe')}, type="is_master"}`]: 1 },
  },
  { panel: 'Leader', when: 'no FE leads', input: leaderless, finds: { '{host="none seen"}': 0 } },
  { panel: 'Tablet repairs', when: 'all is well', input: healthy, finds: { [wholeCluster]: 0 } },
  { panel: 'Tablet repairs', when: 'no FE leads, and all say 0', input: leaderless, finds: {} },
  {
    panel: 'Tablet repairs',
    when: 'a BE is down, and no other one can take its tablets',
    input: but(['up{', second, 'role="be"'], '0x120'),
    finds: {},
  },
  {
    panel: 'Tablet repairs',
    when: 'a BE is down, and others take its tablets',
    input: but(['up{', second, 'role="be"'], '0x120', but(['scheduled_pending', first], '12x120')),
    finds: { [wholeCluster]: 12 },
  },
  {
    panel: 'BE: tablets',
    when: 'a host with an IPv6 address is chosen',
    input: withIpv6(healthy),
    host: IPV6,
    finds: { [`{${inCluster}, backend="[${IPV6}]:9050"}`]: 50 },
  },
  {
    panel: 'BE: tablets',
    when: 'a host with an IPv4 address is chosen',
    input: healthy,
    host: third,
    finds: { [`{${inCluster}, backend="${third}:9050"}`]: 50 },
  },
  {
    panel: 'What is wrong',
    when: 'the alert names a BE with an IPv6 address',
    input: withIpv6(leaving),
    finds: {
      [`{${inCluster}, severity="warning", alertname="StarRocksDrainStuck", host="${IPV6}"}`]: 1,
    },
  },
  {
    panel: 'What is wrong',
    when: 'the alert names a BE and no host',
    input: leaving,
    finds: {
      [`{${inCluster}, severity="warning", alertname="StarRocksDrainStuck", host="${third}"}`]: 1,
    },
  },
  {
    panel: 'Nodes that were down',
    when: 'all is well',
    input: healthy,
    finds: { [`{${inCluster}, host="none"}`]: 1 },
  },
  {
    panel: 'Nodes that were down',
    when: 'a BE was down, and runs again',
    input: but(['up{', second, 'role="be"'], '1x90 0x10 1x20'),
    finds: { [`up{${labels(second, 'starrocks-be')}, role="be", backend="${second}:9050"}`]: 1 },
  },
  {
    panel: 'Nodes that were down',
    when: 'a BE was down before that hour',
    input: but(['up{', second, 'role="be"'], '1x10 0x10 1x100'),
    finds: { [`{${inCluster}, host="none"}`]: 1 },
  },
  {
    panel: 'Nodes that were down',
    when: 'eleven BEs were down, the first for the shortest time',
    input: Object.fromEntries(eleven.map((host, index) => [upOf(host), `1x80 0x${index} 1x40`])),
    finds: Object.fromEntries(eleven.slice(1).map(host => [upOf(host), 1])),
  },
  {
    panel: 'Fullest disks',
    when: 'there are six BEs, and the one with the fullest disk is down',
    input: Object.assign({}, ...six.map(ofBe), ...six.map(freeEighths)),
    finds: Object.fromEntries(
      six
        .slice(1, 5)
        .map((host, index) => [`{host="${host}", service="starrocks-be"}`, (6 - index) / 8]),
    ),
  },
];

function testOfPanel({ panel, input, finds, host, cluster: shown = cluster() }: Shown): RulesTest {
  const { panels } = JSON.parse(
    standaloneMonitoringFiles(shown).get(
      host === undefined ? MONITORING_PATHS.overview : MONITORING_PATHS.nodes,
    ) ?? '',
  );
  const { targets } = panels.find(({ title }: { readonly title: string }) => title === panel);
  return {
    interval: '1m',
    input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: targets[0].expr.replaceAll('$__range', '1h').replaceAll('$host', host ?? ''),
        eval_time: `${MINUTES}m`,
        exp_samples: Object.entries(finds).map(([found, value]) => ({ labels: found, value })),
      },
    ],
  };
}

describe.skipIf(!there)('promtool', () => {
  for (const [path, text] of standaloneMonitoringFiles(cluster())) save(path, text);

  it('accepts the configuration and the rules', () => {
    const checked = promtool('check', 'config', join(root, MONITORING_PATHS.config));
    expect(checked).toMatchObject({ status: 0, stderr: '' });
    expect(promtool('check', 'rules', join(root, MONITORING_PATHS.alerts))).toMatchObject({
      status: 0,
      stderr: '',
    });
  });

  function passes(test: RulesTest, watched: Cluster = cluster()): void {
    const rules = save(
      'tested-rules.yml',
      standaloneMonitoringFiles(watched).get(MONITORING_PATHS.alerts) ?? '',
    );
    const file = save(
      'test.yml',
      stringify({ rule_files: [rules], evaluation_interval: test.interval, tests: [test] }),
    );
    expect(promtool('test', 'rules', file)).toMatchObject({ status: 0, stderr: '' });
  }

  it.each(cases.map(one => [one.when, one.alert ?? 'no alert', one] as const))(
    'confirms that when %s, the rules fire %s',
    (_when, _alert, one) => passes(testOf(one), one.cluster),
  );

  it.each(shown.map(one => [one.panel, one.when, one] as const))(
    'confirms that the dashboard panel "%s" shows the right value when %s',
    (_panel, _when, one) => passes(testOfPanel(one), one.cluster),
  );
});

it('every alert rule has a promtool test case', () => {
  const tried = new Set(cases.flatMap(({ alert }) => alert ?? []));
  const names = [cluster(), LAKE].flatMap(healthAlertRules).map(({ name }) => name);
  expect(names.filter(name => !tried.has(name))).toEqual([]);
});
