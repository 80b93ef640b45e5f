import type { MachinesSeen } from '../machine/machine-seen.ts';
import { addressRange } from '../report/address-range.ts';
import type { ClusterSeen } from '../starrocks/cluster-seen.ts';
import { type Known, unknown } from '../world/world.ts';

/** Something that `look` could not see, and therefore does not judge. */
export interface Unseen {
  readonly what: string;
  readonly why: string;
}

type Missing = readonly [what: string, answer: Known<unknown>];

/** Lists everything that could not be read, with one entry for each reason. */
export function unseen(cluster: ClusterSeen, machines: MachinesSeen): Unseen[] {
  const { tablets, thin_tables, be_settings, disks, fe_settings, backends } = cluster;
  const hosts = new Map(backends.map(({ id, host }) => [id, host]));
  const all: Missing[] = [
    ['missing replicas', tablets],
    ['tables with few replicas', thin_tables],
    ['settings of BEs', be_settings],
    ...onHosts(
      'disks of BEs',
      Object.entries(disks).map(([id, answer]) => [hosts.get(id) ?? id, answer]),
    ),
    ...onHosts('settings of FEs', Object.entries(fe_settings)),
    ...onHosts('the machines themselves', Object.entries(machines)),
    ...onHosts('StarRocks processes', Object.entries(machines).map(asRoot)),
  ];
  return [...byReason(all)].map(([why, whats]) => ({ what: whats.join(', '), why }));
}

const asRoot = ([host, machine]: MachinesEntry): Missing => [
  host,
  machine.known && !machine.value.root ? unknown('only root sees them, and sudo asks for a password') : KNOWN,
];

type MachinesEntry = readonly [host: string, machine: MachinesSeen[string]];

const KNOWN: Known<null> = { known: true, value: null };

/** Joins the hosts with the same reason: `disks of BEs on 10.0.0.11–13`. */
const onHosts = (what: string, answers: readonly Missing[]): Missing[] =>
  [...byReason(answers)].map(([why, hosts]) => [`${what} on ${addressRange(hosts)}`, unknown(why)]);

function byReason(all: readonly Missing[]): Map<string, string[]> {
  const reasons = new Map<string, string[]>();
  for (const [what, answer] of all)
    if (!answer.known) reasons.set(answer.reason, [...(reasons.get(answer.reason) ?? []), what]);
  return reasons;
}
