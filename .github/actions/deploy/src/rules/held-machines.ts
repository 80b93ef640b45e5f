import { memoize } from '../world/memoize.ts';
import { buildView, type ClusterView, selectsHost } from '../world/situation.ts';
import { singleMachineProblems } from './refusals.ts';

/** Returns the view in which machines with a problem of their own are not selected, so that a deploy skips them. */
export const withoutBlockedMachines = memoize((v: ClusterView): ClusterView => {
  const held = new Set(singleMachineProblems(v).map(({ host }) => host));
  if (held.size === 0) return v;
  const { desired, world, request, memory } = v;
  const all = [...desired.hosts, ...world.leaving].map(({ address }) => address);
  const hosts = all.filter(address => !held.has(address) && selectsHost(request, address));
  return buildView({ desired, world, memory, request: { ...request, hosts: new Set(hosts) } });
});
