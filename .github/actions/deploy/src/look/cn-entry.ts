import { hostPort } from '#compiler/contract/address.ts';
import { bePortNames, defaultPort } from '#compiler/ports/names.ts';
import type { WrittenHost } from '#compiler/schema/written.ts';
import { runningPorts } from './be-entry.ts';
import { type HostEntrySource, runningConf } from './entry-source.ts';

/** Describes the compute node of a machine. cluster.yaml allows only one for each machine. */
export function cnEntry({ machine, seen, note }: HostEntrySource): Partial<WrittenHost> {
  const [row, ...others] = machine.compute_nodes;
  if (row === undefined) return {};
  for (const { heartbeat_port } of others)
    note(
      `the CN ${hostPort(machine.address, heartbeat_port)} has no place in cluster.yaml: a machine has one compute node`,
    );
  const node = seen?.nodes.find(({ kind }) => kind === 'cn');
  const conf = runningConf(node);
  if (conf === null) note(`the memory limit and the cache of the CN on ${machine.address} are not known`);
  const is = runningPorts(row, conf?.get('starlet_port'));
  // Beside a BE, the compiler would assign new ports to the compute node, so the entry names the ports in use.
  const named = bePortNames.filter(
    name => (is[name] ?? 0) > 0 && (machine.backends.length > 0 || is[name] !== defaultPort(name)),
  );
  const ports = Object.fromEntries(named.map(name => [name, is[name]]));
  const mem_limit = conf?.get('mem_limit');
  const cn = {
    ...(mem_limit === undefined ? {} : { mem_limit }),
    ...(named.length === 0 ? {} : { ports }),
  };
  return { cn: Object.keys(cn).length === 0 ? true : cn };
}
