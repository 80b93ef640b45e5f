import { expect, it } from 'vitest';
import { clockOffsetFromFrontends } from '#deploy/planner/world/health/health-facts.ts';
import { reachedMachines } from '#deploy/planner/world/world.ts';
import { cluster, deployed } from '../plan/worlds.ts';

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
  expect(hosts.map(({ address }) => clockOffsetFromFrontends(address, fleet))).toEqual([null, null, null]);
  expect(reads).toBe(2);
});
