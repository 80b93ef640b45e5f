import { spellCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { compareAddresses, isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import { allServicesOf } from '../world/nodes/placement.ts';
import {
  automaticFix,
  conditionFromShellProbes,
  type MachineChange,
  type MachineCheckInput,
  runCommandChange,
} from './condition.ts';
import { addToEtcHosts, CLOUD_INIT_HOSTS_TEMPLATE_PROBE } from './next-boot.ts';

/** The answers that one machine gets when it looks up a name. */
export interface NameLookup {
  readonly name: string;
  /** The IP that the name resolves to; null if it does not resolve. */
  readonly address: string | null;
  /** The name that a reverse lookup of `address` gives; null if there is none. */
  readonly reverseName: string | null;
}

/** Reads `db-1.internal=10.0.0.1=db-1.internal db-2.internal=?=?`, as `known_names` in probe-facts.sh prints it. */
const parseNameLookups = (printed: string): NameLookup[] =>
  printed
    .split(' ')
    .filter(entry => entry !== '')
    .map(entry => {
      const [name, address, reverseName] = entry
        .split('=')
        .map(word => (word === '?' ? null : word));
      return { name: name ?? '', address: address ?? null, reverseName: reverseName ?? null };
    })
    .toSorted((a, b) => compareAddresses(a.name, b.name));

const parseAddressesByName = (printed = ''): ReadonlyMap<string, string | null> =>
  new Map(parseNameLookups(printed).map(({ name, address }) => [name, address]));

/** The probe whose output `parseNameLookups` reads. */
const NAME_LOOKUPS_FACT = { known_names: 'known_names "$host_names"' } as const;

/** Name of a fact that is collected from all machines: the address that each one resolves for its own name. */
export const SELF_RESOLVED_IPS_PROBE_NAME = 'self_resolved_ips';

const LOOPBACK_ADDRESS = /^127\.0\.[01]\.1$/;

interface NameFault {
  readonly message: string;
  /**
   * Whether the fault keeps nodes from finding each other. Otherwise it breaks a rule of StarRocks, which still runs.
   */
  readonly breaksCluster: boolean;
  /** Lines for the machine's /etc/hosts, for the names whose addresses are known. */
  readonly etcHostsLines: readonly string[];
}

/** Returns the first fault in how the machine resolves the cluster's host names, because it may explain all others. */
function firstNameFault(
  facts: Readonly<Record<string, string>>,
  { host }: MachineCheckInput,
): NameFault | null {
  const lookups = parseNameLookups(facts['known_names'] ?? '');
  const trueAddresses = parseAddressesByName(facts[SELF_RESOLVED_IPS_PROBE_NAME]);
  const linesFor = (faulty: readonly NameLookup[]): string[] =>
    faulty.flatMap(({ name }) =>
      trueAddresses.get(name) == null ? [] : [`${trueAddresses.get(name)} ${name}`],
    );

  const own = lookups.find(({ name }) => name === host.address);
  if (own?.address != null && LOOPBACK_ADDRESS.test(own.address)) {
    const message = `${host.address} is ${own.address} on that machine itself, where no other machine reaches it.`;
    return { message, breaksCluster: true, etcHostsLines: linesFor([own]) };
  }

  const unresolved = lookups.filter(({ address }) => address === null);
  if (unresolved.length > 0) {
    const message = `${host.address} knows no address of ${unresolved.map(({ name }) => name).join(', ')}.`;
    return { message, breaksCluster: true, etcHostsLines: linesFor(unresolved) };
  }

  const wrong = lookups.find(
    ({ name, address }) => trueAddresses.get(name) != null && trueAddresses.get(name) !== address,
  );
  if (wrong !== undefined) {
    const message = `On ${host.address}, ${wrong.name} is ${wrong.address}, but that machine has ${trueAddresses.get(wrong.name)}.`;
    return { message, breaksCluster: true, etcHostsLines: [] };
  }

  const wrongInReverse = lookups.find(
    ({ name, reverseName }) => name !== host.address && reverseName !== name,
  );
  if (wrongInReverse === undefined) return null;

  const { name, address, reverseName } = wrongInReverse;
  return {
    message: `On ${host.address}, ${address} has ${reverseName ?? 'no name'}, not ${name}.`,
    breaksCluster: false,
    etcHostsLines: [],
  };
}

const factsOf = ({ probeAnswer }: MachineCheckInput) => probeAnswer?.machineFacts ?? {};

/** Host names must resolve correctly if cluster.yaml uses them: StarRocks then addresses nodes by name (FQDN mode). */
export const HOST_NAMES_RESOLVE = conditionFromShellProbes({
  name: 'names of the machines',
  appliesTo: 'named',
  checkedBefore: 'start',
  refusalCode: examined =>
    firstNameFault(factsOf(examined), examined)?.breaksCluster ? 'E_NAMES' : null,
  factCommands: NAME_LOOKUPS_FACT,
  findFault: (_, examined) => firstNameFault(factsOf(examined), examined)?.message ?? false,
  whyItMatters:
    'The nodes of this cluster find each other by the names of their machines, and by the names of their addresses.',
  factCommandsOfFix: CLOUD_INIT_HOSTS_TEMPLATE_PROBE,
  fix: examined => {
    const { etcHostsLines = [] } = firstNameFault(factsOf(examined), examined) ?? {};
    return automaticFix(
      'On every machine, write a line `ADDRESS NAME` for each machine into /etc/hosts, above all others with that address, or correct the name server',
      addToEtcHosts(examined, etcHostsLines),
    );
  },
});

/** Returns the address that a machine resolves for its declared name; null if it knows none that others could use. */
export function selfResolvedIp(examined: MachineCheckInput): string | null {
  const lookups = parseNameLookups(factsOf(examined)['known_names'] ?? '');
  const own = lookups.find(({ name }) => name === examined.host.address);
  return own?.address == null || LOOPBACK_ADDRESS.test(own.address) ? null : own.address;
}

/** Returns the address that each machine resolves for its own name, in the format of `parseNameLookups`. */
export const formatSelfResolvedIps = (machines: readonly MachineCheckInput[]): string =>
  machines
    .flatMap(examined => {
      const ip = selfResolvedIp(examined);
      return ip === null ? [] : [`${examined.host.address}=${ip}`];
    })
    .join(' ');

/** Returns the IPs of the other machines, for firewall rules; null if one of their names does not resolve. */
export function resolvedPeerIps(
  peers: readonly string[],
  examined: MachineCheckInput,
): readonly string[] | null {
  const addressesByName = parseAddressesByName(factsOf(examined)['known_names']);
  const ips = peers.map(peer =>
    isHostNameRatherThanIp(peer) ? (addressesByName.get(peer) ?? null) : peer,
  );
  return ips.every(ip => ip !== null) ? ips : null;
}

/** A running container whose copy of /etc/hosts has other addresses than the machine resolves. */
interface OutdatedHostsCopy {
  readonly containerName: string;
  /** Path of the copy on the machine. */
  readonly pathOnMachine: string;
  /** The outdated names, each with the address that the machine resolves. */
  readonly outdatedNames: readonly { readonly name: string; readonly address: string }[];
}

/** Reads `CONTAINER PATH NAME=ADDRESS …;`, as `copied_names` in probe-facts.sh prints it. */
function oldCopies({ host, probeAnswer, files }: MachineCheckInput): OutdatedHostsCopy[] {
  const { known_names = '', copied_names = '' } = probeAnswer?.machineFacts ?? {};
  const addressesByName = parseAddressesByName(known_names);
  const compose = files?.get('docker-compose.yml')?.toString() ?? '';

  return copied_names.split(';').flatMap(record => {
    const [container = '', path = '', ...differing] = record.split(' ');
    const names = parseNameLookups(differing.join(' ')).flatMap(({ name, address: copied }) => {
      const address = addressesByName.get(name) ?? null;
      // Ignore the machine's own name and those in `extra_hosts`: the start scripts write these into the container.
      const isWritten = name === host.address || compose.includes(`- ${copied} ${name}\n`);
      return isWritten || address === null || address === copied ? [] : [{ name, address }];
    });

    const isOurs = allServicesOf(host).some(({ name }) => name === container);
    return isOurs && names.length > 0
      ? [{ containerName: container, pathOnMachine: path, outdatedNames: names }]
      : [];
  });
}

const oldNames = (examined: MachineCheckInput): string[] => [
  ...new Set(
    oldCopies(examined).flatMap(({ outdatedNames }) => outdatedNames.map(({ name }) => name)),
  ),
];

/**
 * Shell script with the arguments FILE NAMES LINE…, which replaces the lines for NAMES in a hosts file. It writes in
 * place, because a container has this very file mounted.
 */
const REPLACE_LINES = `file=$1 names=$2; shift 2
others=$(awk -v names=" $names " '{ for (i = 2; i <= NF && $i !~ /^#/; i++) if (index(names, " " $i " ")) next } 1' "$file") &&
  printf '%s\\n' "$@" "$others" >"$file"`;

const updateHostsCopy = ({ pathOnMachine, outdatedNames }: OutdatedHostsCopy): MachineChange =>
  runCommandChange(
    'sh',
    '-c',
    REPLACE_LINES,
    'sh',
    pathOnMachine,
    outdatedNames.map(({ name }) => name).join(' '),
    ...outdatedNames.map(({ name, address }) => `${address} ${name}`),
  );

export const CONTAINER_HOSTS_FILE_IS_CURRENT = conditionFromShellProbes({
  name: 'names in running containers',
  appliesTo: 'named',
  checkedBefore: 'change',
  // Refuse only if an outdated name belongs to a new machine, which then could not join. Otherwise only warn, because
  // this deploy may be needed to bring a node back.
  refusalCode: examined =>
    oldNames(examined).some(name => examined.fleet.machines.get(name)?.containers.length === 0)
      ? 'E_NAMES'
      : null,
  factCommands: { ...NAME_LOOKUPS_FACT, copied_names: 'copied_names "$host_names"' },
  findFault: (_, examined) => {
    const containers = oldCopies(examined).map(({ containerName }) => containerName);
    const names = abbreviateList(oldNames(examined), 5);
    const fault = `On ${examined.host.address}, the address of ${names} is old or missing in ${containers.join(', ')}.`;
    return containers.length > 0 && fault;
  },
  whyItMatters: 'A container keeps the copy of /etc/hosts that it got at its start.',
  fix: examined => ({
    todo: 'Write the new addresses into the running containers, without a restart',
    command: spellCommand('doctor --fix'),
    changes: oldCopies(examined).map(updateHostsCopy),
  }),
});
