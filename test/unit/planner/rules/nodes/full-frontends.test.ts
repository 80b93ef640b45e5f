import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { allFull, atConnectionLimit } from '../../plan/full-frontends.ts';
import {
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  prepared,
  stopped,
  story,
  withMachine,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const raised = cluster([1, 2, 3].map(() => ({ fe_conf: 'more connections' })));
const restart: RunRequest = { hosts: null, service: 'starrocks-fe', intent: 'restart' };
const restarts = (...hosts: number[]) =>
  hosts.map(host => [`restart starrocks-fe on 10.0.0.${host}`]);
const refusals = (desired: ClusterJson, world: World, request = restart) =>
  makePlan(desired, world, request).problems.map(
    ({ code, message }) => `${code} ${message.replace(/.*: /, '')}`,
  );

describe('while every FE is at its connection limit', () => {
  const full = allFull(deployed(three));

  it('a restart begins with a follower, and restarts each FE once', () => {
    expect(story(three, full, restart)).toEqual(restarts(2, 3, 1));
    expect(makePlan(three, full, restart).waves[0]?.worldBefore.cluster.known).toBe(false);
    expect(provePlan(three, full, restart, makePlan(three, full, restart)).problem).toBeNull();
  });

  it('a deploy that changes the FEs still restarts them one by one, the leader last', () => {
    const world = meets(raised, full);
    expect(story(raised, world)).toEqual([prepared(1, 2, 3), ...restarts(2, 3, 1)]);
    expect(
      provePlan(raised, world, everything, makePlan(raised, world, everything)).problem,
    ).toBeNull();
  });

  it('an observer restarts first, and the leader restarts first only if no other FE is selected', () => {
    const four = cluster([{}, {}, {}, { fe: 'observer' }]);
    expect(story(four, allFull(deployed(four)), restart)[0]).toEqual(restarts(4)[0]);
    expect(story(three, full, { ...restart, hosts: new Set(['10.0.0.1']) })).toEqual(restarts(1));
  });

  it('no FE restarts that the run would not restart anyway', () => {
    expect(story(three, full)).toEqual([]);
    expect(story(three, full, { ...restart, service: 'starrocks-be' })).toEqual([]);
  });

  it('no FE is upgraded ahead of its turn', () => {
    const newer = cluster([{}, {}, {}], { version: '3.3.19' });
    expect(
      plannedSteps(newer, meets(newer, full)).filter(({ action }) => action !== 'prepare'),
    ).toEqual([]);
  });

  it.each([
    ['is stopped', stopped(full, '10.0.0.3', 'starrocks-fe')],
    ['has lost touch with the leader', atConnectionLimit(full, '10.0.0.3', undefined)],
  ])('no FE restarts if another follower %s', (_, world) => {
    expect(refusals(three, world)).toEqual([
      'E_GATE 1 of 3 followers would remain, but a quorum needs 2.',
    ]);
    const step = plannedSteps(three, full, restart).slice(0, 1);
    expect(invariantViolations(three, { world, downMachinesByAddress: {} }, step)).toEqual([
      expect.stringMatching(/quorum/),
    ]);
  });

  it('an FE without room for its metadata neither restarts nor counts for the majority', () => {
    const path = three.hosts[1]?.fe?.folders.find(({ use }) => use === 'meta')?.host ?? '';
    const disks = [{ path, free_bytes: 1e9, total_bytes: 1e11, access: 'writable' as const }];
    const world = withMachine(full, '10.0.0.2', machine => ({ ...machine, disks }));
    const chosen = (host: string) =>
      plannedSteps(three, world, { ...restart, hosts: new Set([host]) });
    expect([chosen('10.0.0.2'), chosen('10.0.0.3')]).toEqual([[], []]);
  });

  it('no FE restarts while two say that they lead', () => {
    expect(refusals(three, atConnectionLimit(full, '10.0.0.3', 'LEADER'))).toEqual([
      'E_GATE 2 FEs say that they lead.',
    ]);
  });

  it('the only FE restarts if cluster.yaml allows the outage', () => {
    const one = cluster([{}], { allow_outage: true });
    const world = allFull(deployed(one));
    const plan = makePlan(one, world, restart);
    expect(plan.waves[0]?.steps).toMatchObject([
      { service: 'starrocks-fe', outage: expect.any(String) },
    ]);
    expect([plan.problems, provePlan(one, world, restart, plan).problem]).toEqual([[], null]);
  });

  it('the only FE does not restart, and the refusal names a way out that needs no login', () => {
    const one = cluster([{}]);
    const world = allFull(deployed(one));
    expect(makePlan(one, world, restart).problems).toMatchObject([
      { code: 'E_GATE', hint: expect.stringContaining('repair -- stop') },
    ]);
    const stop = makePlan(one, world, { ...everything, intent: 'stop' });
    expect(story(one, stop.worldAfter).flat()).toEqual([
      'start starrocks-fe on 10.0.0.1',
      'start starrocks-be on 10.0.0.1',
    ]);
  });

  it('the next run waits for the FE that a killed run has restarted', () => {
    const starting = {
      ...full,
      node_answers: {
        ...full.node_answers,
        '10.0.0.2/starrocks-fe': { known: true, value: false },
      },
    };
    const { waves, problems, waitsForRecovery } = makePlan(three, starting as World, restart);
    expect([waitsForRecovery, problems, waves[0]?.worldBefore.cluster.known]).toEqual([
      true,
      [],
      true,
    ]);
  });
});

it('FEs at their connection limit count toward the quorum while the leader gets their heartbeats', () => {
  const world = atConnectionLimit(
    atConnectionLimit(deployed(three), '10.0.0.1', 'LEADER'),
    '10.0.0.3',
    'FOLLOWER',
  );
  expect(story(three, world, restart)).toEqual(restarts(2, 3, 1));
});
