import { expect, test } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { MachineFailureImpact } from '#deploy/diagnose/assessment/next-failure.ts';
import { assessCluster } from '#deploy/features/look/assessment.ts';
import { newBackendRow } from '#deploy/planner/world/build-world.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import type { ClusterSurvey } from '#deploy/remote/starrocks/survey-types.ts';
import { tableWith } from '../../planner/plan/worlds.ts';
import { backend, cluster, frontend } from './seen.ts';

const losses = (seen: ClusterSurvey): string[] =>
  assessCluster(seen).machines.map(({ if_it_fails }) => worded(if_it_fails));
const worded = ({ severity, why }: MachineFailureImpact): string => `${severity}: ${why}`;

const PAUSE = 'pause: about 60 s without a leader';
const NOTHING = 'none: nothing stops';
const thin = (one: readonly string[], two: readonly string[] = []): Partial<ClusterSurvey> => ({
  table_replication: knownValue([
    ...one.map(name => tableWith(name, 1)),
    ...two.map(name => tableWith(name, 2)),
  ]),
});

const DOWN = 'none: it is down already';
const unhealthy = (count: number, own = 0): Partial<ClusterSurvey> => ({
  tablets: knownValue({ total: 144, unhealthy: count, unhealthy_internal: own }),
});
const withBackends = (
  seen: ClusterSurvey,
  chosen: readonly number[],
  change: Partial<BackendRow>,
): ClusterSurvey => ({
  ...seen,
  backends: seen.backends.map((row, at) => (chosen.includes(at) ? { ...row, ...change } : row)),
});

const three = cluster(3);

test.each<[string, ClusterSurvey, string[]]>([
  ['three healthy machines bear the loss of each', three, [PAUSE, NOTHING, NOTHING]],
  [
    'of two followers none may fail',
    cluster(3, {}, 2),
    ['outage: outage: 1 of 2 voting FEs left', 'outage: outage: 1 of 2 voting FEs left', NOTHING],
  ],
  [
    'one FE leads alone',
    cluster(3, {}, 1),
    ['outage: outage: no other FE can lead', NOTHING, NOTHING],
  ],
  [
    'a dead follower takes the reserve',
    {
      ...three,
      frontends: three.frontends.map((row, at) => (at === 2 ? { ...row, alive: false } : row)),
    },
    ['outage: outage: 1 of 3 voting FEs left', 'outage: outage: 1 of 3 voting FEs left', NOTHING],
  ],
  [
    'a follower that has never joined does not vote, and observers never do',
    {
      ...three,
      frontends: [
        frontend('10.0.0.11', { role: 'LEADER' }),
        frontend('10.0.0.12', { join: false, alive: false, last_heartbeat: null }),
        frontend('10.0.0.13', { role: 'OBSERVER' }),
      ],
    },
    ['outage: outage: no other FE can lead', NOTHING, NOTHING],
  ],
  [
    'a table with one replica is lost with its BE',
    cluster(3, thin(['a.b'], ['a.c'])),
    Array.from({ length: 3 }, () => 'outage: outage possible: a.b'),
  ],
  [
    'with two replicas loads stop, and queries go on',
    cluster(3, thin([], ['a.c', 'a.d'])),
    Array.from({ length: 3 }, () => 'loads: loads may fail: a.c and 1 more'),
  ],
  [
    'unhealthy tablets allow no promise, and are no outage',
    cluster(3, unhealthy(3)),
    Array(3).fill('unknown: not known: 3 unhealthy tablets'),
  ],
  ["StarRocks' own tables do not count", cluster(3, unhealthy(50, 50)), [PAUSE, NOTHING, NOTHING]],
  [
    'a drain counts each tablet that is to move as unhealthy',
    withBackends(cluster(4, unhealthy(107, 79)), [3], { system_decommissioned: true }),
    Array(4).fill('unknown: not known while a BE drains'),
  ],
  [
    'a table with one replica is named beside unhealthy tablets too',
    cluster(3, { ...unhealthy(3), ...thin(['a.b']) }),
    Array(3).fill('outage: outage possible: a.b'),
  ],
  [
    'while the tablets of a dead BE are not repaired, they may lose their majority',
    withBackends(cluster(4, unhealthy(90)), [3], { alive: false }),
    [...Array(3).fill('loads: loads may fail: a BE is down'), DOWN],
  ],
  [
    'with two dead BEs, they may lose their last replica',
    withBackends(cluster(5, unhealthy(90)), [3, 4], { alive: false }),
    [...Array(3).fill('outage: outage possible: 2 BEs are down'), DOWN, DOWN],
  ],
  [
    'a dead BE whose tablets are repaired costs nothing',
    withBackends(cluster(4), [3], { alive: false, tablet_num: 0 }),
    [PAUSE, NOTHING, NOTHING, DOWN],
  ],
  [
    'a BE that has just died counts, although StarRocks still calls its tablets healthy',
    withBackends(cluster(4), [3], { alive: false }),
    [...Array(3).fill('loads: loads may fail: a BE is down'), DOWN],
  ],
  [
    'tables that nobody saw allow no promise',
    cluster(3, { table_replication: unknownWithReason('slow') }),
    Array.from({ length: 3 }, () => 'unknown: not known: tables not seen'),
  ],
  [
    'a BE without tablets may go, whatever the tables are',
    {
      ...cluster(3, thin(['a.b'])),
      backends: three.backends.map(row => ({ ...row, tablet_num: 0 })),
    },
    [PAUSE, NOTHING, NOTHING],
  ],
  [
    'the last BE that runs is needed',
    { ...three, backends: [backend('10.0.0.11', { alive: false }), backend('10.0.0.13')] },
    [
      'loads: writes fail even now',
      'loads: writes fail even now',
      'outage: outage: no other BEs run',
    ],
  ],
  [
    'compute nodes hold no data: one must stay',
    {
      ...three,
      backends: [],
      volume: knownValue(null),
      compute_nodes: ['10.0.0.21', '10.0.0.22'].map(host => ({
        ...newBackendRow(host, 9050, 'cn'),
        alive: host.endsWith('1'),
      })),
    },
    [PAUSE, NOTHING, NOTHING, 'outage: outage: no other CNs run', 'none: it is down already'],
  ],
  [
    'without a leader nothing works now',
    {
      ...three,
      has_leader: false,
      frontends: three.frontends.map(row => ({ ...row, role: 'FOLLOWER' })),
    },
    Array.from({ length: 3 }, () => 'outage: no FE leads even now'),
  ],
  [
    'a leader that has not answered in time may still lead',
    { ...three, has_leader: false },
    Array.from({ length: 3 }, () => 'unknown: not known: no FE shows a leader'),
  ],
])(
  'the predicted impact of losing each machine is right for this case: %s',
  (_name, seen, wanted) => {
    expect(losses(seen)).toEqual(wanted);
  },
);
