import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { failuresAmongPostponedChanges } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, meets, withMachine } from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const halted = makePlan(three, deployed(three), { ...everything, intent: 'stop' }).worldAfter;

const pruned = (hosts: readonly string[]): World =>
  hosts.reduce(
    (world, host) => withMachine(world, host, machine => ({ ...machine, containers: [] })),
    halted,
  );

function start(desired: ClusterJson, world: World, ...hosts: string[]) {
  const plan = makePlan(desired, world, {
    intent: 'start',
    service: null,
    hosts: hosts.length > 0 ? new Set(hosts) : null,
  });
  const failures = [...plan.problems, ...failuresAmongPostponedChanges(plan.postponed)];
  return {
    started: plan.problems.length > 0 ? 0 : plan.waves.flatMap(({ steps }) => steps).length,
    failures: [...new Set(failures.map(({ code, host }) => `${code} ${host}`))],
    worldAfter: plan.worldAfter,
  };
}

it.each([
  [['10.0.0.3'], 4],
  [['10.0.0.2', '10.0.0.3'], 1],
  [['10.0.0.1', '10.0.0.2', '10.0.0.3'], 0],
])(
  'without containers on %j, `start` starts %i nodes and fails, and a deploy starts the rest',
  (hosts, started) => {
    const { worldAfter, ...result } = start(three, pruned(hosts));
    expect(result).toEqual({ started, failures: hosts.map(host => `E_NO_CONTAINER ${host}`) });
    expect(start(three, makePlan(three, worldAfter, everything).worldAfter)).toMatchObject({
      started: 0,
      failures: [],
    });
  },
);

it('`start` does not fail for a machine that was not chosen', () => {
  expect(start(three, pruned(['10.0.0.3']), '10.0.0.1', '10.0.0.2')).toMatchObject({
    started: 4,
    failures: [],
  });
});

it('`start` fails for a machine before its first deploy only if it was chosen alone', () => {
  const four = cluster([{}, {}, {}, { fe: null }]);
  expect(start(four, meets(four, halted))).toMatchObject({ started: 6, failures: [] });
  expect(start(four, meets(four, deployed(three)), '10.0.0.4').failures).toEqual([
    'E_NO_CONTAINER 10.0.0.4',
  ]);
});
