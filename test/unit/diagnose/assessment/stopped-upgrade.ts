import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { OpenRun } from '#deploy/planner/world/runs/open-runs.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { withMachine } from '../../planner/plan/worlds.ts';

const UPGRADE: OpenRun = {
  mode: 'deploy',
  run: 'ada@laptop',
  actor: 'ada',
  commit: '4f2a9c1',
  started: '2026-12-24T09:00:00.000Z',
  updated: '2026-12-24T09:03:00.000Z',
  cluster_json: '',
  scope: {},
  goal: { kind: 'upgrade', release: '4.1.8' },
  planned_hosts: [],
  changed_hosts: [],
  has_changed_cluster: true,
  position: { noun: 'node', first: 3, last: 3, total: 6 },
  last_steps: [],
  stopped_nodes: {},
  joining_nodes: [],
};

/** The same world, whose first machine has the record of an upgrade that was killed. */
export const withStoppedUpgrade = ({ cluster }: ClusterJson, world: World): World =>
  withMachine(world, '10.0.0.1', machine => ({
    ...machine,
    open_runs: { format: 1, cluster, generation: 1, revision: 1, runs: [UPGRADE] },
  }));
