import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { BeData } from '#deploy/planner/world/disks/node-data.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  deployed,
  plannedSteps,
  silent,
  stopped,
  withBackends,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';
import { A, B, C, FE, leaderless, three } from '../../rules/recovery/recoveries.ts';

const BE = 'starrocks-be';
const healthy = deployed(three);
const stateOf = (world: World) =>
  readOnlyView(three, world).backends.find(({ host }) => host.address === A)?.state;

describe('the process of a node', () => {
  const mute = silent(healthy, `${A}/${BE}`);
  const failing = withContainer(mute, A, BE, { health: 'unhealthy' });
  const dead = (world: World): World => withBackends(world, A, { alive: false });
  const unseen = (world: World): World => ({
    ...world,
    hosts: { ...world.hosts, [A]: unknownWithReason('cut off') },
  });

  it.each([
    ['serving', 'all witnesses agree', healthy],
    ['serving-unseen', 'its machine does not answer', unseen(healthy)],
    ['answering', 'there is no leader', leaderless(healthy)],
    ['answering', 'only the leader calls it dead', unseen(dead(healthy))],
    ['unknown', 'it is silent, and Docker calls it healthy', dead(mute)],
    ['unknown', 'it is silent and unhealthy, and the leader has its heartbeats', failing],
    ['not-ready', 'it is silent, unhealthy and dead', dead(failing)],
    [
      'not-ready',
      'Docker has restarted it once',
      withContainer(dead(failing), A, BE, { restarts: 1 }),
    ],
    [
      'crash-looping',
      'Docker has restarted it often',
      withContainer(dead(failing), A, BE, { restarts: 9 }),
    ],
    [
      'stopped',
      'it has exited after many restarts',
      withContainer(stopped(healthy, A, BE), A, BE, { restarts: 9 }),
    ],
    ['dead', 'its machine does not answer, and the leader calls it dead', unseen(dead(mute))],
  ])('is %s if %s', (process, _why, world) => {
    expect(stateOf(world)?.process).toBe(process);
  });

  it('keeps the vote of an FE that fails its health check while the leader has its heartbeats', () => {
    const world = withContainer(silent(stopped(healthy, C, FE), `${B}/${FE}`), B, FE, {
      health: 'unhealthy',
    });
    expect(
      plannedSteps(three, world, { intent: 'stop', hosts: new Set([B]), service: FE }),
    ).toEqual([]);
  });
});

describe('the data of a BE', () => {
  const emptied = (unmounted: boolean) => [{ path: '/data', unmounted }];

  it.each<[string, Partial<BeData>]>([
    ['current', {}],
    ['empty', { storage: 'empty', cluster_id: null, joined_cluster_id: null }],
    ['lost', { storage: 'empty', cluster_id: null }],
    ['partly-lost', { storage: 'partial', lost_folders: emptied(false) }],
    ['unmounted', { storage: 'empty', cluster_id: null, lost_folders: emptied(true) }],
    ['older', { possibly_older_folders: [{ path: '/data', evidence: 'stamp', epoch_seconds: 1 }] }],
    ['foreign', { cluster_id: 'another' }],
  ])('is %s with %j', (data, change) => {
    const world = withMachine(stopped(healthy, A, BE), A, machine => ({
      ...machine,
      be: { [BE]: { ...(machine.be[BE] as BeData), ...change } },
    }));
    expect(stateOf(world)?.data).toBe(data);
  });
});
