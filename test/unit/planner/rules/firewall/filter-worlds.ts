/** Clusters with packet filters, and what a test reads from their plans. */
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import {
  type InstalledFilter,
  type MachineNetwork,
  rulesOfFilter,
} from '#deploy/planner/world/firewall/packet-filter.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, everything, type HostSketch, machineOf, withMachine } from '../../plan/worlds.ts';

export const [A, B, C, D] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'] as const;
export const THREE: HostSketch[] = [{}, {}, {}];
export const FOUR: HostSketch[] = [...THREE, { fe: null }];
export const OF_NODES = [9010, 9020, 9050, 9070];
export const ALL = [8040, 8060, 9010, 9020, 9050, 9060, 9070];

export const byDefault = (sketches = THREE, more: Partial<ClusterJson> = {}) =>
  cluster(sketches, { firewall: { allow: [], by_default: true }, ...more });
export const allowing = (...allow: string[]) => cluster(THREE, { firewall: { allow } });
export const unfiltered = cluster(THREE);

export const plan = (desired: ClusterJson, world: World, request: Partial<RunRequest> = {}) =>
  makePlan(desired, world, { ...everything, ...request });
export const steps = ({ waves }: Plan) => waves.flatMap(wave => wave.steps);
export const titles = (made: Plan) => steps(made).map(stepTitle);
export const filtered = (...hosts: string[]) =>
  hosts.map(host => `set the packet filter on ${host}`);
export const questions = (desired: ClusterJson, world: World) =>
  verifyCluster(desired, null, world, new Set()).filter(({ needs_decision }) => needs_decision);

export function rulesOn(world: World, host: string) {
  const { packet_filter } = machineOf(world, host);
  return packet_filter && rulesOfFilter(packet_filter.filter);
}

export const withNetwork = (world: World, host: string, network: Partial<MachineNetwork>): World =>
  withMachine(world, host, machine => ({
    ...machine,
    network: { addresses: [host], connected: [], ...network },
  }));

export const withFilter = (world: World, host: string, change: Partial<InstalledFilter>): World =>
  withMachine(world, host, ({ packet_filter, ...machine }) => ({
    ...machine,
    ...(packet_filter && { packet_filter: { ...packet_filter, ...change } }),
  }));

export const unreached = (world: World, host: string): World => ({
  ...world,
  hosts: { ...world.hosts, [host]: unknownWithReason('no answer') },
});
