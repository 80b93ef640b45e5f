/**
 * A deploy removes a storage folder only if it holds no tablet, and only the machine knows that. So the review shows
 * the restart that a deploy may carry out, and warns of the refusal.
 */

import { mapKnown } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { undeclaredStorageFolders } from '../world/nodes/placement.ts';
import { findReachedMachine, type World } from '../world/world.ts';

function removedFoldersOf({ address, be }: CompiledHost, world: World): string[] {
  const containers = findReachedMachine(world.hosts, address)?.containers ?? [];
  return be.flatMap(service =>
    containers.flatMap(container =>
      container.service === service.name ? undeclaredStorageFolders(service, container) : [],
    ),
  );
}

export function withRemovedDisksEmpty(world: World, head: ClusterJson): World {
  const hosts = head.hosts.flatMap(host => {
    const answer = world.hosts[host.address];
    const undeclared_empty_folders = removedFoldersOf(host, world);
    if (answer === undefined || undeclared_empty_folders.length === 0) return [];
    return [
      [
        host.address,
        mapKnown(answer, machine => ({ ...machine, undeclared_empty_folders })),
      ] as const,
    ];
  });
  return { ...world, hosts: { ...world.hosts, ...Object.fromEntries(hosts) } };
}

export function removedDisksWarning(world: World, head: ClusterJson): string[] {
  const places = head.hosts.flatMap(host =>
    removedFoldersOf(host, world).map(path => `${path} on ${host.address}`),
  );
  if (places.length === 0) return [];

  return [
    `The deploy refuses to remove a disk that holds tablets. Only the machine can tell: ${abbreviateList(places, 2)}.`,
  ];
}
