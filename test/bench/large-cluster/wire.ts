/** Gives the site of the judge of words what grows with a cluster: the proof, and the reading of each filter's record. */
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import type { PacketFilter } from '#deploy/planner/world/firewall/packet-filter.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { filterFiles } from '#deploy/remote/machine/firewall/filter-files.ts';
import { parseFilterFacts } from '#deploy/remote/machine/firewall/observed-filter.ts';
import type { ProbeAnswer, ProbeQuestion } from '#deploy/remote/machine/observation/probe.ts';
import { parseObservedMachine as machineAtSite } from '../../worlds/words/wire.ts';

export { provePlan } from '#deploy/planner/prove/prove.ts';
export { probeCommand, readMachineStateCommand } from '../../worlds/words/wire.ts';

const printedByPorts = new Map<string, Buffer>();

/** Returns what a machine with this filter prints. A real machine does that work, so it is done once for all of a kind. */
function printedFor(filter: PacketFilter, { hosts }: ClusterJson): string {
  const kind = `${hosts.length} ${filter.closed}`;
  if (!printedByPorts.has(kind)) {
    const { record, script, iptables_six, iptables, nftables } = filterFiles(filter);
    const checksum = sha256(`${script}\n${iptables_six}\n${iptables}\n${nftables}\n`);
    printedByPorts.set(kind, Buffer.from(`${record}\n${checksum}\nintact\n`));
  }
  return String(printedByPorts.get(kind));
}

export function parseObservedMachine(host: CompiledHost, cluster: ClusterJson): ObservedMachine {
  const machine = machineAtSite(host, cluster);
  const { filter } = machine.packet_filter ?? {};
  if (filter === undefined) throw new Error(`${host.address} has no filter`);

  const facts = {
    filter: printedFor(filter, cluster),
    addresses: `2: eth0 inet ${host.address}/16`,
    connected: '',
    obstacle: null,
    stamped: null,
  };
  return { ...machine, ...parseFilterFacts(host, cluster, facts) };
}

/** Every port of a healthy cluster is open. */
export const parseProbeAnswer = (questions: readonly ProbeQuestion[]): ProbeAnswer => ({
  containers: {},
  logs: [],
  connectResultsByTarget: Object.fromEntries(
    questions.flatMap(one => (one.kind === 'tcp' ? [[`${one.address}:${one.port}`, 'open']] : [])),
  ),
  machineFacts: {},
});
