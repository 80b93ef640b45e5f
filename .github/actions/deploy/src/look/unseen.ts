import type { InventoryByAddress } from '../machine/machine-seen.ts';
import { addressRangeText } from '../report/address-range.ts';
import type { ClusterSurvey } from '../starrocks/cluster-seen.ts';
import { type Known, unknown } from '../world/world.ts';

/** Something that `look` could not see, and therefore does not judge. */
export interface BlindSpot {
  readonly what: string;
  readonly why: string;
}

type NamedAnswer = readonly [what: string, answer: Known<unknown>];

/** Lists everything that could not be read, with one entry for each reason. */
export function blindSpots(cluster: ClusterSurvey, machines: InventoryByAddress): BlindSpot[] {
  const { tablets, thin_tables, be_settings, disks, fe_settings, backends } = cluster;
  const hosts = new Map(backends.map(({ id, host }) => [id, host]));
  const all: NamedAnswer[] = [
    ['missing replicas', tablets],
    ['tables with few replicas', thin_tables],
    ['settings of BEs', be_settings],
    ...onHosts(
      'disks of BEs',
      Object.entries(disks).map(([id, answer]) => [hosts.get(id) ?? id, answer]),
    ),
    ...onHosts('settings of FEs', Object.entries(fe_settings)),
    ...onHosts('the machines themselves', Object.entries(machines)),
    ...onHosts('StarRocks processes', Object.entries(machines).map(processesVisible)),
  ];
  return [...byReason(all)].map(([why, whats]) => ({ what: whats.join(', '), why }));
}

const processesVisible = ([host, machine]: MachinesEntry): NamedAnswer => [
  host,
  machine.known && !machine.value.root ? unknown('only root sees them, and sudo asks for a password') : KNOWN,
];

type MachinesEntry = readonly [host: string, machine: InventoryByAddress[string]];

const KNOWN: Known<null> = { known: true, value: null };

/** Joins the hosts with the same reason: `disks of BEs on 10.0.0.11–13`. */
const onHosts = (what: string, answers: readonly NamedAnswer[]): NamedAnswer[] =>
  [...byReason(answers)].map(([why, hosts]) => [`${what} on ${addressRangeText(hosts)}`, unknown(why)]);

function byReason(all: readonly NamedAnswer[]): Map<string, string[]> {
  const reasons = new Map<string, string[]>();
  for (const [what, answer] of all)
    if (!answer.known) reasons.set(answer.reason, [...(reasons.get(answer.reason) ?? []), what]);
  return reasons;
}
