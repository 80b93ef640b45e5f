import { type Caller, listeningNodesOf, neededPorts } from '#compiler/ports/connections.ts';
import { bePortNames, defaultPort, fePortNames } from '#compiler/ports/names.ts';
import { META_PORT } from '#compiler/rules/shared-data.ts';
import type { BePorts, FePorts } from '#compiler/schema/cluster-yaml.ts';
import { table } from './markdown-table.ts';

const CALLERS: Readonly<Record<Caller, string>> = {
  clients: 'clients',
  fe: 'FEs',
  be: 'BEs',
  cn: 'compute nodes',
  haproxy: 'HAProxy',
  prometheus: 'Prometheus',
};

const defaults = (names: readonly Parameters<typeof defaultPort>[0][]): object =>
  Object.fromEntries(names.map(name => [name, defaultPort(name)]));

/** Who needs which port, with the default numbers. */
export function portsTable(): string {
  const onDisks = { fe_ports: defaults(fePortNames) as FePorts };
  const nodes = listeningNodesOf(onDisks, {
    fe: { conf_ports: { cloud_native_meta_port: META_PORT } },
    be: ([0, 'cn'] as const).map(index => ({ index, ports: defaults(bePortNames) as BePorts })),
  });
  const rows = (Object.keys(CALLERS) as Caller[]).map(caller => [
    CALLERS[caller],
    ...nodes.map(node => {
      const portsOf = (shape: Parameters<typeof neededPorts>[0]): number[] =>
        neededPorts(shape, [caller], [node]).map(({ port }) => port);
      const always = portsOf(onDisks);
      // A cluster on object storage has no BEs.
      const all =
        caller === 'be' || node.kind === 'be' ? always : portsOf({ ...onDisks, shared_data: {} });
      return all
        .sort((a, b) => a - b)
        .map(port => (always.includes(port) ? port : `${port}\\*`))
        .join(', ');
    }),
  ]);
  return `${table(['from', ...nodes.map(({ kind }) => `to ${CALLERS[kind]}`)], rows)}\n\n\\* Only on [object storage](object-storage.md).`;
}
