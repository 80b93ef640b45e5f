import { expect, test } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { textWidth } from '#compiler/base/text-columns.ts';
import { assessCluster, renderClusterAssessment } from '#deploy/features/look/assessment.ts';
import type {
  MachineInventory,
  RunningNode,
} from '#deploy/remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '#deploy/remote/starrocks/survey-types.ts';
import { tableWith } from '../../planner/plan/worlds.ts';
import { backend, cluster, frontend } from './seen.ts';

const shown = (seen: ClusterSurvey): string =>
  renderClusterAssessment(assessCluster(seen), 'never');
const widest = (text: string): number => Math.max(...text.split('\n').map(textWidth));

test('the assessment of three machines fits on a screen, and lists what the next release requires', () => {
  const seen = cluster(3, {
    fe_settings: { '10.0.0.12': unknownWithReason('10.0.0.12:9030 cannot be reached') },
  });
  expect(shown(seen)).toMatchSnapshot();
});

test('the assessment explains how to move StarRocks from plain processes into containers', () => {
  const node = (kind: 'fe' | 'be', systemdUnit: string): RunningNode => ({
    kind,
    systemdUnit,
    starRocksHome: `/home/sr/${kind}`,
    container: null,
    confText: null,
    env: {},
    metadataFolder: null,
    limits: { nofile: '655350', nproc: '65535' },
    user: '0:0',
    cpuset: '',
    memory_nodes: '',
  });
  const machine = (unit: string) =>
    knownValue({
      probeFactsByName: {},
      ranAsRoot: true,
      nodes: [node('fe', unit), node('be', '')],
    } satisfies MachineInventory);
  const machines = {
    '10.0.0.11': machine('starrocks-fe.service'),
    '10.0.0.12': machine('starrocks-fe.service'),
  };
  const text = renderClusterAssessment(assessCluster(cluster(3), machines), 'never');
  expect(text.slice(text.indexOf('From processes'))).toMatchSnapshot();
});

test('without an FE majority, the assessment shows an FE that does not answer as unknown', () => {
  const silent = unknownWithReason('10.0.0.12:9030 cannot be reached');
  const { fe_settings } = cluster(3);
  const seen = cluster(3, {
    has_leader: false,
    fe_settings: { ...fe_settings, '10.0.0.12': silent, '10.0.0.13': silent },
  });
  const text = renderClusterAssessment(
    assessCluster(seen, { '10.0.0.12': unknownWithReason('no route to host') }),
    'never',
  );
  expect(text).toMatch(/^10\.0\.0\.12 +unknown +unknown .+ not known: no answer$/m);
  // Its machine may still run the BE.
  expect(text).toMatch(/^10\.0\.0\.13 +unknown +1 /m);
  expect(text).toContain('✗ The FE on 10.0.0.13 does not answer.');
});

test('the assessment groups thirty similar machines into one line per kind', () => {
  const seen = cluster(30);
  const one = {
    ...seen,
    backends: seen.backends.map((row, at) => (at === 20 ? { ...row, alive: false } : row)),
  };
  expect(shown(one).split('\n').slice(0, 14)).toMatchSnapshot();
});

test('the assessment is at most 80 columns wide, and escapes control characters in table names', () => {
  const long = `shop.${'äußerst_lang_'.repeat(12)}`;
  const text = shown({
    ...cluster(3),
    table_replication: knownValue([
      ...[long, 'shop.\u001b[2J', 'a.b'].map(name => tableWith(name, 1)),
      tableWith('数据库.订单', 2),
    ]),
    backends: [
      backend('10.0.0.11'),
      backend('warehouse-node-17.frankfurt.example.com', { alive: false }),
    ],
  });
  expect(widest(text)).toBeLessThanOrEqual(80);
  expect(text).not.toContain('\u001b');
  expect(text).toContain('shop.\\x1b[2J');
  expect(text).toContain('数据库.订单');
});

test('the assessment shows both releases during an upgrade', () => {
  const [, ...others] = cluster(3).frontends;
  const text = shown({
    ...cluster(3),
    frontends: [frontend('10.0.0.11', { role: 'LEADER', version: '4.2.0-1234567' }), ...others],
  });
  expect(text).toMatch(/^StarRocks 4\.1\.8 and 4\.2\.0 at /);
  expect(text).toMatch(/^10\.0\.0\.11 {2}leader {4}1 {3}FE 4\.2\.0, BE 4\.1\.8 /m);
});

test('the assessment counts compute nodes separately, and not as substitutes for BEs', () => {
  const compute_nodes = ['10.0.0.11', '10.0.0.12'].map(host =>
    backend(host, { is_compute_node: true, tablet_num: 0 }),
  );
  const text = shown(cluster(3, { compute_nodes }));
  expect(text).toMatch(/: 3 FEs, 3 BEs, 2 CNs; all run\.\n/);
  expect(text).toMatch(/^10\.0\.0\.12 +follower +1 \+ 1 CN /m);
  const dead = compute_nodes.map(row => ({ ...row, alive: false }));
  expect(shown(cluster(3, { compute_nodes: dead }))).toMatch(
    /^10\.0\.0\.12 +follower +1 \+ CN down /m,
  );
  const [first] = assessCluster(
    cluster(3, { compute_nodes, backends: [backend('10.0.0.11')] }),
  ).machines;
  expect(first?.if_it_fails.why).toBe('outage: no other BEs run');
});

test('a blacklisted BE beside a dead one stops the writes, and an unread blacklist allows no promise', () => {
  const seen = cluster(3);
  const ids = knownValue(seen.backends.slice(1, 2).map(({ id }) => id));
  const outage = {
    ...seen,
    backends: seen.backends.map((row, at) => (at === 2 ? { ...row, alive: false } : row)),
    blacklists_by_fe: Object.fromEntries(seen.frontends.map(({ host }) => [host, ids])),
  };
  expect(shown(outage)).toMatch(/^The cluster cannot take writes: /);
  expect(
    shown({ ...seen, blacklists_by_fe: { '10.0.0.12': unknownWithReason('no answer') } }),
  ).not.toContain('survives');
});

test('a new cluster with one BE has no outage for lack of three replicas, but one without a BE has', () => {
  const empty = { table_replication: knownValue([]) };
  expect(assessCluster(cluster(1, empty, 1)).assessment.verdict).toEqual([]);
  expect(assessCluster(cluster(1, { ...empty, backends: [] }, 1)).assessment.verdict).toEqual([
    'The cluster cannot take reads or writes: no BE has joined.',
  ]);
});
