import { memoize } from '../world/memoize.ts';
import { choosesHost, type View, view } from '../world/situation.ts';
import { ofSingleMachines } from './refusals.ts';

/** Returns the view in which machines with a problem of their own are not selected, so that a deploy skips them. */
export const withoutHeldMachines = memoize((v: View): View => {
  const held = new Set(ofSingleMachines(v).map(({ host }) => host));
  if (held.size === 0) return v;
  const { desired, world, request, memory } = v;
  const all = [...desired.hosts, ...world.leaving].map(({ address }) => address);
  const hosts = all.filter(address => !held.has(address) && choosesHost(request, address));
  return view({ desired, world, memory, request: { ...request, hosts: new Set(hosts) } });
});
