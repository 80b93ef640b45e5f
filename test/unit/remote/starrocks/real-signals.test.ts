/**
 * Feeds answers of real StarRocks in trouble through the parsers, and sees each signal fire.
 *
 * These signals of gates and waits have no recorded bad state:
 * - a running Broker Load or Spark Load in the leader's metrics: the recorded BEs have no readers for external storage;
 * - an FE that is alive with an old heartbeat: a real one that was cut off was dead in the first row with an old one.
 */

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { HEALTH_CHECKS, healthMetricNames } from '#compiler/health/health-checks.ts';
import { CANARY_METRIC_NAMES } from '#deploy/planner/world/canary/canary-figures.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { healthFindingsOf } from '#deploy/planner/world/health/cluster-health.ts';
import { shouldListConnections } from '#deploy/planner/world/health/vitals.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { isVoter } from '#deploy/planner/world/nodes/member-rows.ts';
import type { NodeVitals } from '#deploy/planner/world/world.ts';
import { parseFeData } from '#deploy/remote/machine/disks/stored-data.ts';
import { readOpenTransactions } from '#deploy/remote/starrocks/loads/open-transactions.ts';
import {
  countJobsInMetrics,
  countRunningBackups,
} from '#deploy/remote/starrocks/loads/running-jobs.ts';
import { readBlacklist } from '#deploy/remote/starrocks/nodes/blacklist.ts';
import { parseMetricSamples, readBeMetrics } from '#deploy/remote/starrocks/nodes/read-metrics.ts';
import { readUserConnections } from '#deploy/remote/starrocks/nodes/user-connections.ts';
import { parseBackendRows, parseFrontendRows } from '#deploy/remote/starrocks/session/rows.ts';
import { classifySqlError } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { RECORDED_BE_METRICS } from '../../../contract/record.ts';
import { emptyMachine } from '../../planner/plan/worlds.ts';
import { desired, host, rows, world } from '../../planner/verify/cluster.ts';
import { recordedConnection, recordedRows, recordedText } from './recorded-troubles.ts';

const LEADER = '10.99.0.1';
const [LAGS, DEAD] = ['the FE on 10.99.0.2 does not replay', 'the FE on 10.99.0.2 is dead'];
const USER_FULL = 'a user has all its connections';
const [BE_HANGS, BE_FULL] = ['the BE on 10.99.0.3 hangs', 'the disks of 10.99.0.2 are nearly full'];
const settings = { qe_max_connection: '50', edit_log_roll_num: '3000', tablet_max_versions: '10' };

const frontendsIn = (state: string) => parseFrontendRows(recordedRows(state, 'SHOW FRONTENDS'));

/** Every node answers, so that only the recorded answer can be the trouble. */
const answering = (addresses: readonly string[], service: string, ofLeader = emptyMachine()) => ({
  hosts: Object.fromEntries(
    addresses.map(one => [one, knownValue(one === LEADER ? ofLeader : emptyMachine())]),
  ),
  node_answers: Object.fromEntries(addresses.map(one => [`${one}/${service}`, knownValue(true)])),
});

/** The recorded FEs, with these facts of the leader and its machine. */
function viewOf(state: string, vitals: NodeVitals = {}, machine?: ObservedMachine) {
  const frontends = frontendsIn(state);
  const addresses = frontends.map(row => row.host);
  const seen = world(rows({ leader: LEADER, frontends, backends: [] }), {
    ...answering(addresses, 'starrocks-fe', machine),
    vitals_by_node: Object.fromEntries(
      addresses.map(one => [`${one}/starrocks-fe`, { settings, ...(one === LEADER && vitals) }]),
    ),
  });
  return readOnlyView(desired(addresses.map(address => host(address))), seen);
}

function viewOfBackends(state: string, vitals_by_node: Record<string, NodeVitals> = {}) {
  const backends = parseBackendRows(recordedRows(state, 'SHOW BACKENDS'));
  const addresses = backends.map(row => row.host);
  return readOnlyView(
    { ...desired(addresses.map(address => host(address))), default_replication_num: 1 },
    world(rows({ backends }), { ...answering(addresses, 'starrocks-be'), vitals_by_node }),
  );
}

const metricsIn = (state: string) =>
  knownValue(parseMetricSamples(recordedText(state, 'GET /metrics'), healthMetricNames('fe')));
const findingsWithMetrics = (state: string) =>
  healthFindingsOf(viewOf('healthy', { metrics: metricsIn(state) }));
const usersIn = (state: string) =>
  readUserConnections(
    recordedConnection(state),
    frontendsIn(USER_FULL).find(row => row.host === LEADER)?.name ?? '',
  );

/** The recording did not wait for the image to grow old, so the clock is an hour later here. */
function findingsWithStuckImage() {
  const state = 'the leader cannot write its image';
  const fe = parseFeData(
    recordedText(state, '(the image on its machine)'),
    Date.parse('2026-12-28T11:10:35Z') / 1000,
  );
  return healthFindingsOf(viewOf(state, {}, { ...emptyMachine(), fe }));
}

async function findingsWithBeMetrics(state: string) {
  const recorded =
    (await readBeMetrics(recordedConnection(state), RECORDED_BE_METRICS)).get('10001') ?? [];
  // A run gets only the metrics that the checks name.
  const samples = recorded.filter(({ name }) => healthMetricNames('be').includes(name));
  const vitals = { settings, metrics: knownValue(samples) };
  return healthFindingsOf(viewOfBackends(BE_HANGS, { '10.99.0.2/starrocks-be': vitals }));
}

/** Returns the names of all `starrocks_be_` metrics that a real BE has listed. */
function metricNamesOfRealBackend(): string[] {
  const transcript = readFileSync('test/stand-in/transcripts/4.1/metrics-be.txt', 'utf8');
  const [samples = '', otherNames = ''] = transcript.split('# All other family names:');

  return [
    ...(samples.match(/(?<=^# TYPE )\S+/gm) ?? []),
    ...(otherNames.match(/\S+/g) ?? []).map(name => `starrocks_be_${name}`),
  ];
}

const RECORDED = [
  [
    'tablet-versions',
    'fail',
    '11 of at most 10',
    () => findingsWithBeMetrics('one of two disks is read-only'),
  ],
  ['lagging', 'fail', '10,451 journal entries behind', () => healthFindingsOf(viewOf(LAGS))],
  ['journal-kept', 'warn', 'missed 10,459', () => healthFindingsOf(viewOf(DEAD))],
  ['checkpoint', 'warn', '10,532 journal entries since', findingsWithStuckImage],
  ['heap', 'warn', '45 of 512 MiB', () => findingsWithMetrics('the heap is nearly full')],
  ['connections', 'fail', '0 of 50', () => findingsWithMetrics('all connections are taken')],
  [
    'user-connections',
    'warn',
    'app has 0 of 5',
    async () =>
      healthFindingsOf(
        viewOf(USER_FULL, { user_connections: knownValue(await usersIn(USER_FULL)) }),
      ),
  ],
] as const;

type Test = readonly [file: string, words: string];

const story = (name: string, words: string): Test => [`test/e2e/${name}.lab.test.ts`, words];
const replicas = (words: string): Test => [
  'test/unit/remote/starrocks/replicas/live-replicas.test.ts',
  words,
];

/**
 * Health checks that another test provokes. The stories run on real nodes: their signals are facts of a machine, a TLS
 * handshake, or the absence of a row.
 */
const CHECKS_SEEN_ELSEWHERE: Readonly<Record<string, Test>> = {
  'meta-disk': story('wear', 'fail meta-disk'),
  'disk-filling': story('wear', 'warn disk-filling'),
  'disk-full': story('wear', 'fail disk-full'),
  certificate: story('wear', 'warn certificate'),
  'unknown-fe-setting': story('wear', 'warn unknown-fe-setting'),
  'unknown-be-setting': story('wear', 'warn unknown-be-setting'),
  'unreadable-tablets': story('wear', 'fail unreadable-tablets'),
  canary: story('canary-verdict', 'killed again and again'),
  'two-leaders': story('recover', 'fail two-leaders'),
  'older-metadata': story('snapshot', 'older-metadata'),
  'recovery-setting': story('recover', 'fail recovery-setting'),
  'no-authentication': story('recover', 'warn no-authentication'),
  'routine-load-paused': story('kafka', 'shop.totals is paused'),
  'materialized-view-stale': [
    'test/unit/remote/starrocks/loads/load-jobs.test.ts',
    'a real view that a person has deactivated',
  ],
  'wrong-clock': story('diagnose', 'D_CLOCK'),
  // The story reads the same stamps, but of nodes that are down.
  'older-copy': story('missing-disks', 'a stale copy of its data'),
  // Its signal is the answer of a real S3 server.
  bucket: [
    'test/e2e/shared-data.sandbox.test.ts',
    'fails its health check while the bucket refuses',
  ],
  'missing-replicas': replicas("'missing-replicas', 'bad: marked'"),
  'few-replicas': replicas('name the tables that keep fewer replicas'),
  'replica-error-state': replicas("'replica-error-state', 'in error state'"),
  'replicas-differ': replicas("'replicas-differ', 'inconsistent'"),
};

const CHECKS_NOT_SEEN: Readonly<Record<string, string>> = {
  'fe-crashes':
    "no story kills a real FE three times: it reads only Docker's count, and the kernel's log",
  'be-crashes': 'the same for a BE',
  'cache-full': 'no story has a real compute node: it reads the same `df` as disk-filling',
  compaction: 'the score rises only with loads into real compute nodes',
  'missing-mount':
    'no story removes a mount of a real node that runs: it reads only facts of the machine',
  'changed-file': 'the same for a file that is replaced',
  'disk-broken':
    'it needs a disk that gives EIO, and a higher max_percentage_of_error_disk: a read-only disk stays in use',
};

const GATE_SIGNALS_SEEN_ELSEWHERE: Readonly<Record<string, Test>> = {
  'a node that does not answer': story('hardship', 'while another one hangs'),
  'a leader that the followers do not confirm': story('hardship', 'the leader is cut off'),
  'no leader': story('diagnose', 'names a lost FE majority'),
  'the roles that full FEs name over HTTP': story(
    'connections',
    'does not block the deploy that raises',
  ),
  'a row with another name than the metadata': story('fault', 'dropped and added again'),
  'traces of an earlier cluster': story('fault', 'creates no new cluster'),
  'an emptied disk, and a leader that does not know of it yet': story(
    'missing-disks',
    'whose disk was emptied',
  ),
  'a BE that a person has blacklisted': story('blacklist', 'stops no other BE while it exists'),
  'a replica that is bad, in error state or behind': replicas(
    "'bad: reported', 'in error state', 'lagging'",
  ),
  'a BE that has counted an error state': replicas('a write has met a damaged replica'),
  'a missing replica': replicas('are missing if'),
};

describe('the health checks, on answers of real StarRocks,', () => {
  it.each(RECORDED)('report %s as %s: %s', async (name, level, words, find) => {
    expect((await find()).filter(({ check }) => check.name === name)).toMatchObject([
      { level, message: expect.stringContaining(words) },
    ]);
  });

  it.each(['healthy', 'ZGC'])('report nothing of FEs in the state "%s"', state => {
    expect(findingsWithMetrics(state)).toEqual([]);
  });

  it.each([...healthMetricNames('be'), ...CANARY_METRIC_NAMES])(
    'read %s, which a real BE has',
    name => {
      expect(metricNamesOfRealBackend()).toContain(name);
    },
  );

  it('advise a query that names the table with too many versions first', () => {
    const advice = JSON.stringify(
      HEALTH_CHECKS.find(({ name }) => name === 'tablet-versions')?.advice,
    );
    const [first] = recordedRows(
      'a tablet has too many versions',
      /SELECT [^`]+/.exec(advice)?.[0] ?? '',
    );
    expect(Object.values(first ?? {})).toEqual(['d', 't', '11']);
  });

  it('have each been seen to fire, or have a reason: record the trouble of a new one', () => {
    const listed = [
      ...RECORDED.map(([name]) => name),
      ...Object.keys({ ...CHECKS_SEEN_ELSEWHERE, ...CHECKS_NOT_SEEN }),
    ];
    expect(listed.sort()).toEqual(
      HEALTH_CHECKS.flatMap(({ name, judge }) => (judge === undefined ? [] : name)).sort(),
    );
  });
});

describe('the connections of a real FE', () => {
  it('are counted without those of other FEs, also by a user who may not read the limits of others', async () => {
    expect(await usersIn('the same, asked with only')).toMatchObject([
      { user: 'app', open: 5, limit: { known: false, reason: expect.stringContaining('GRANT') } },
      { user: 'root', open: 1, limit: { known: false } },
      { user: 'dep', open: 1, limit: knownValue(40) },
    ]);
  });

  it('are listed beside a dead FE, for which the list waits, only if they are many', () => {
    const lists = (state: string, value: number) => {
      const v = viewOf(state);
      const metrics = knownValue([{ name: 'starrocks_fe_connection_total', labels: {}, value }]);
      return v.frontends.some(node => shouldListConnections(v, node, metrics));
    };
    expect([lists('healthy', 5), lists(DEAD, 5), lists(DEAD, 900)]).toEqual([true, false, true]);
  });

  it.each([
    [USER_FULL, 'app'],
    ['all connections are taken', 'root'],
  ])('are known as the cause of a refused login if %s', (state, user) => {
    expect(classifySqlError(recordedText(state, `(login as ${user})`))).toBe('connection-limit');
  });
});

describe('the gates, on answers of real StarRocks,', () => {
  const whyFollowerStays = (state: string) =>
    whyGateFails({ kind: 'quorum-without', node: '10.99.0.3/starrocks-fe' }, viewOf(state));

  it('keep a follower running while another one lags or is dead', () => {
    expect(whyFollowerStays('healthy')).toBeNull();
    expect(whyFollowerStays(LAGS)).toContain('lagging');
    expect(whyFollowerStays(DEAD)).toContain('not healthy: 10.99.0.2');
  });

  it('count no vote for a follower that has not joined', () => {
    expect(frontendsIn('two FEs were added').filter(isVoter)).toMatchObject([{ host: LEADER }]);
  });

  it.each([
    ['a BE is dead', '10.213.125.13'],
    ['a BE shuts down', '10.213.145.11'],
    [BE_HANGS, '10.99.0.3'],
  ])('close if %s', (state, address) => {
    expect(whyGateFails({ kind: 'others-healthy', nodes: [] }, viewOfBackends(state))).toBe(
      `${address}/starrocks-be is not healthy`,
    );
  });

  it('see a backup and a restore that run', async () => {
    expect(
      Object.fromEntries(await countRunningBackups(recordedConnection('a backup runs'))),
    ).toEqual({
      backup: 1,
      restore: 1,
    });
  });

  it('see a backup by its tasks if the user may not list it', async () => {
    expect([...(await countRunningBackups(recordedConnection('a backup uploads')))]).toEqual([
      ['backup', 1],
    ]);
  });

  it('see a schema change and a rollup once they convert data', () => {
    const jobsIn = (state: string) =>
      Object.fromEntries(countJobsInMetrics(recordedText(state, 'GET /metrics')));
    expect(['a load is open', 'the load has ended'].map(jobsIn)).toEqual([
      {},
      { 'schema change': 1, rollup: 1 },
    ]);
  });

  it('see that an FE has blacklisted a BE by itself', async () => {
    expect(await readBlacklist(recordedConnection('a query has met a killed BE'), 'be')).toEqual([
      { backend_id: '10001', automatic: true },
    ]);
  });

  it('see an open load', async () => {
    const query = async (text: string) =>
      recordedRows(text === 'SHOW FRONTENDS' ? 'healthy' : 'a load is open', text);
    const open = await readOpenTransactions({ query, close: () => undefined }, [
      { id: '10003', name: 'd' },
    ]);
    expect(open).toMatchObject([{ id: '15', is_prepared: false }]);
  });

  it('begin a drain only if the other BEs have room', () => {
    const whyStays = (address: string) =>
      whyGateFails(
        { kind: 'backends-without', nodes: [`${address}/starrocks-be`] },
        viewOfBackends(BE_FULL),
      );
    expect(['10.99.0.2', '10.99.0.3'].map(whyStays)).toEqual([
      null,
      expect.stringContaining('of data must move'),
    ]);
  });

  it('keep a draining BE that still holds tablets', () => {
    expect(
      whyGateFails(
        { kind: 'drained', node: '10.213.145.13/starrocks-be' },
        viewOfBackends('a BE drains'),
      ),
    ).toContain('still holds 110 tablets');
  });
});

it.each(Object.entries({ ...CHECKS_SEEN_ELSEWHERE, ...GATE_SIGNALS_SEEN_ELSEWHERE }))(
  'the test that provokes %s still exists',
  (_, [file, words]) => {
    expect(readFileSync(file, 'utf8').includes(words)).toBe(true);
  },
);
