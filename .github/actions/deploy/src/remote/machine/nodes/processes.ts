import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { PortListener } from '../../../planner/world/machines/observed-machine.ts';
import { splitIntoLineGroups } from '../session/command-output.ts';

export function parsePortListeners(
  host: CompiledHost,
  text: string,
  holders: string,
  pids: ReadonlyMap<string, string>,
): PortListener[] {
  const holdersByInode = new Map(
    splitIntoLineGroups(holders, 4).map(([inode = '', ancestors = '', cgroup = '', name = '']) => {
      const owner_process = `${name || '?'} (${ancestors.split(' ')[0]})`;
      return [inode, { owner_process, service: serviceOfProcess(ancestors, cgroup, pids) }];
    }),
  );
  const hostAddress = isHostNameRatherThanIp(host.address) ? host.ssh.host : host.address;

  return text.split('\n').flatMap(line => {
    const [socketAddress = '', port, inode = ''] = line.split(' ');
    if (port === undefined || !socketConflictsWithHostAddress(socketAddress, hostAddress))
      return [];

    return [
      {
        port: Number(port),
        ...(holdersByInode.get(inode) ?? { owner_process: '?', service: null }),
      },
    ];
  });
}

export const unmanagedStarRocksProcesses = (
  chains: string,
  pids: ReadonlyMap<string, string>,
): string[] =>
  splitIntoLineGroups(chains, 3).flatMap(([ancestors = '', cgroup = '', name = '']) => {
    // Skip processes of our services, and all processes in containers: the list of containers reports those.
    const isOurs = serviceOfProcess(ancestors, cgroup, pids) !== null;
    const isInContainer = containerIdsInCgroups(cgroup).length > 0;
    if (isOurs || isInContainer || name === '') return [];

    return [`the process ${name} (${ancestors.split(' ')[0]})`];
  });

/** Finds the service that a process belongs to, from its ancestors and cgroups (`chain` in observe.sh). */
function serviceOfProcess(
  ancestors: string,
  cgroup: string,
  pids: ReadonlyMap<string, string>,
): string | null {
  for (const pid of ancestors.split(' ')) {
    const service = pids.get(pid);
    if (service !== undefined) return service;
  }

  for (const id of containerIdsInCgroups(cgroup)) {
    const service = pids.get(id);
    if (service !== undefined) return service;
  }

  return null;
}

/**
 * Whether a listening socket keeps a node at `address` from using the same port. This is always true, except for test
 * hosts on 127.x.x.x: they share one machine, so only a socket on the host's own address or on all addresses counts.
 * @param hexadecimal the socket's local address, as /proc/net/tcp shows it
 */
export function socketConflictsWithHostAddress(hexadecimal: string, address: string): boolean {
  if (!address.startsWith('127.') || /^0+$/.test(hexadecimal)) return true;

  const hexBytes = address
    .split('.')
    .map(part => Number(part).toString(16).padStart(2, '0').toUpperCase());
  return hexadecimal.endsWith(hexBytes.reverse().join(''));
}

/**
 * Returns the container ids in the cgroup paths of a process. Docker, podman and containerd all put the 64 hex digits
 * into the path; the rest of the path depends on settings such as Docker's `cgroup-parent`.
 */
export const containerIdsInCgroups = (cgroups: string): readonly string[] =>
  cgroups.match(/[0-9a-f]{64}/g) ?? [];
