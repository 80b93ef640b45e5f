import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { clockOffsetFromFrontends } from '#deploy/planner/world/machines/clocks.ts';
import { reachedMachines, type World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, withMachine, withoutFrontend, withWrongClock } from '../plan/worlds.ts';

it('the clock check scans the host list for FEs once, not once per machine', () => {
  const desired = cluster([{}, { fe: null }, { fe: null }]);
  const machines = reachedMachines(deployed(desired).hosts);
  let reads = 0;
  const hosts = desired.hosts.map(({ fe, ...host }) => ({
    ...host,
    get fe() {
      reads += fe === null ? 1 : 0;
      return fe;
    },
  }));
  const fleet = { desired: { ...desired, hosts }, machines };
  expect(hosts.map(({ address }) => clockOffsetFromFrontends(address, fleet))).toEqual([
    null,
    null,
    null,
  ]);
  expect(reads).toBe(2);
});

function comparedWith(desired: ClusterJson, world: World) {
  const view = readOnlyView(desired, world);
  return desired.hosts.map(({ address }) => clockOffsetFromFrontends(address, view)?.comparedWith);
}

it('observers that agree with each other do not put the clocks of the voters in doubt', () => {
  const desired = cluster([{}, { fe: 'observer' }, { fe: 'observer' }]);
  const world = withWrongClock(withWrongClock(deployed(desired), '10.0.0.2'), '10.0.0.3');
  expect(comparedWith(desired, world)).toEqual([undefined, '10.0.0.1', '10.0.0.1']);
});

it('followers that have not joined do not outvote the clock of the leader', () => {
  const desired = cluster([{}, {}, {}]);
  const members = withoutFrontend(withoutFrontend(deployed(desired), '10.0.0.2'), '10.0.0.3');
  const world = withWrongClock(withWrongClock(members, '10.0.0.2'), '10.0.0.3');
  expect(comparedWith(desired, world)).toEqual([undefined, '10.0.0.1', '10.0.0.1']);
});

it('no clock is right unless most voters agree with it', () => {
  const desired = cluster([{}, {}, {}, {}]);
  const world = withMachine(withWrongClock(deployed(desired), '10.0.0.1'), '10.0.0.2', machine => ({
    ...machine,
    clock_skew_ms: -40_000,
  }));
  expect(comparedWith(desired, world)).not.toContain(undefined);
});
