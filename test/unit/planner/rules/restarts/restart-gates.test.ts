import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  tabletOn,
  uploaded,
  withBackends,
  withMachine,
  withoutFrontend,
  withoutRoom,
  withTablets,
} from '../../plan/worlds.ts';

/** Returns the title of the next wave for a node on 10.0.0.2, or else the whole decision. */
function nextFor(desired: ClusterJson, world: World, asked: Omit<RunRequest, 'hosts'>): string {
  const request = { ...asked, hosts: new Set(['10.0.0.2']) };
  const decision = decideNext(buildView({ desired, world, request, progress: EMPTY_RUN_PROGRESS }));
  return decision.kind === 'wave' ? decision.title : JSON.stringify(decision);
}

describe('a BE that answers, while tablets have become unhealthy', () => {
  const desired = cluster([{}, {}, {}]);
  const alive = deployed(desired);
  const dead = withBackends(alive, '10.0.0.2', { alive: false });
  const restart = (world: World, complete: readonly number[]) =>
    nextFor(desired, withTablets(world, tabletOn(complete, { wanted_replicas: 3 })), {
      intent: 'restart',
      service: 'starrocks-be',
    });

  it('waits for their repair if the leader calls it alive', () => {
    expect(restart(alive, [1, 3])).toContain('compared with 0 before this run');
  });

  it('restarts if the leader calls it dead, because nothing else ends its lag', () => {
    expect(restart(dead, [1, 3])).toBe('restart BEs');
  });

  it('does not restart if a tablet needs its complete replica, even if the leader calls it dead', () => {
    expect(restart(dead, [1, 2])).toContain('would be left without a quorum');
  });
});

describe('an observer', () => {
  const desired = cluster([{}, { fe: 'observer' }], { default_replication_num: 1 });
  const seen = deployed(desired);
  const withoutFirstMachine = (world: World): World => ({
    ...world,
    hosts: { ...world.hosts, '10.0.0.1': unknownWithReason('it does not answer') },
  });
  const alone = withoutFirstMachine(seen);

  it('restarts only if its clock can be compared with that of another FE', () => {
    const restart = { intent: 'restart', service: 'starrocks-fe' } as const;
    expect(nextFor(desired, seen, restart)).toBe('restart an FE');
    expect(nextFor(desired, alone, restart)).toContain('it is unknown whether their clocks agree');
  });

  it('becomes a follower only if its clock can be compared', () => {
    const promoted = cluster([{}, {}], { default_replication_num: 1 });
    const deploy = (world: World) =>
      nextFor(promoted, world, { intent: 'converge', service: 'starrocks-fe' });
    const ready = uploaded(promoted, seen);
    expect(deploy(ready)).toBe('stop an FE to change its role');
    expect(deploy(withoutFirstMachine(ready))).toContain(
      'it is unknown whether their clocks agree',
    );
  });

  it('restarts if the other machine is in maintenance, as the refusal advises', () => {
    const hosts = desired.hosts.map((host, at) => ({ ...host, maintenance: at === 0 }));
    expect(
      nextFor({ ...desired, hosts }, alone, { intent: 'restart', service: 'starrocks-fe' }),
    ).toBe('restart an FE');
  });

  it('can be stopped with an unknown clock, because `stop` promises no start', () => {
    expect(nextFor(desired, alone, { intent: 'stop', service: 'starrocks-fe' })).toBe('stop an FE');
  });
});

it('one of two voters does not restart while the clock of the other is unknown, even if an outage is allowed', () => {
  const desired = cluster([{}, {}], { default_replication_num: 1, allow_outage: true });
  const seen = deployed(desired);
  const alone = {
    ...seen,
    hosts: { ...seen.hosts, '10.0.0.1': unknownWithReason('it does not answer') },
  };
  const restart = { intent: 'restart', service: 'starrocks-fe' } as const;
  expect(nextFor(desired, seen, restart)).toBe('restart with an outage');
  expect(nextFor(desired, alone, restart)).toContain('it is unknown whether their clocks agree');
});

it('a dropped FE that runs on is not stopped while the free space for its metadata is unknown', () => {
  const desired = cluster([{}, {}, {}]);
  const dropped = withoutFrontend(deployed(desired), '10.0.0.2');
  const unread = withMachine(withoutRoom(desired, dropped, '10.0.0.2'), '10.0.0.2', machine => ({
    ...machine,
    disks: machine.disks.map(disk => ({ ...disk, free_bytes: 0, total_bytes: 0 })),
  }));
  const deploy = (world: World) => nextFor(desired, world, { intent: 'converge', service: null });
  expect(deploy(dropped)).toBe('move aside the metadata of a dropped FE');
  expect(deploy(unread)).toContain('E_CANNOT_START');
});
