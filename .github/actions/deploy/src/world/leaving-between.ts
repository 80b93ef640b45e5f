import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nodeServicesOf } from './place.ts';

/** Returns the hosts of `before`, each with only those services that `after` no longer declares. */
export function removedServicesByHost(before: ClusterJson, after: ClusterJson): CompiledHost[] {
  return before.hosts.flatMap(host => {
    const now = after.hosts.find(one => one.address === host.address);
    const stays = new Set(now === undefined ? [] : nodeServicesOf(now).map(one => one.name));
    const fe = host.fe === null || stays.has(host.fe.name) ? null : host.fe;
    const be = host.be.filter(one => !stays.has(one.name));
    const watched = now === undefined && host.tools !== undefined;
    return fe === null && be.length === 0 && !watched ? [] : [{ ...(now ?? host), fe, be }];
  });
}
