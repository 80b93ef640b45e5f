/** Reads the facts of `report_packet_filter` in observe.sh. */

import { isHostNameRatherThanIp, isIpv6 } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { isInRange, parseNetwork, plainAddress } from '#compiler/contract/network.ts';
import { jsonField } from '#compiler/contract/read-cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import type {
  FilterObstacle,
  InstalledFilter,
  MachineNetwork,
  PacketFilter,
  PortCaller,
} from '../../../planner/world/firewall/packet-filter.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { memoize } from '../../../planner/world/memoize.ts';
import { parseJsonOrNull } from '../session/command-output.ts';
import { FILTER_RECORD_FORMAT, filterFiles } from './filter-files.ts';

interface FilterFacts {
  /** The record, the checksum of the other files, and the output of `filter.sh list`; null without a record. */
  readonly filter: string | null;
  /** The output of `ip -o address`. */
  readonly addresses: string;
  /** Lines `PORT CALLER`, with the caller as `ss` prints it. */
  readonly connected: string;
  readonly obstacle: string | null;
}

export function parseFilterFacts(
  host: CompiledHost,
  cluster: ClusterJson,
  facts: FilterFacts,
): Pick<ObservedMachine, 'packet_filter' | 'network'> {
  return {
    ...(facts.filter !== null && { packet_filter: parseInstalledFilter(cluster, facts.filter) }),
    ...(cluster.firewall !== undefined && { network: parseMachineNetwork(host, facts) }),
  };
}

interface FilterRecord {
  readonly filter: PacketFilter | null;
  /** Of the other files that belong to this filter. */
  readonly checksum: string;
}

/** Each record lists all machines, and most machines have the same one. So a run reads each text once. */
const knownRecords = memoize((_cluster: ClusterJson) => new Map<string, FilterRecord>());

function readRecord(desired: ClusterJson, text: string): FilterRecord {
  // A map would compare long texts of one length with each other.
  const key = sha256(text);
  const known = knownRecords(desired).get(key);
  if (known !== undefined) return known;

  const filter = parseRecord(text);
  const { script, iptables_six, iptables, nftables } = filterFiles(filter);
  const checksum = sha256(`${script}\n${iptables_six}\n${iptables}\n${nftables}\n`);
  knownRecords(desired).set(key, { filter, checksum });
  return { filter, checksum };
}

function parseInstalledFilter(desired: ClusterJson, text: string): InstalledFilter {
  const { cluster } = desired;
  const [record = '', ...lines] = text.split('\n');
  const { filter, checksum } = readRecord(desired, record);
  // A deploy replaces a damaged record with the filter of cluster.yaml.
  if (filter === null) {
    const emptyFilter = { cluster, closed: [], watched: [], machines: {}, allow: [] };
    return { filter: emptyFilter, is_intact: false, refused: [], seen: [] };
  }

  const hasOwnFiles = lines[0]?.startsWith(checksum) === true;
  const callersOf = (kind: string): PortCaller[] =>
    lines.flatMap(line => {
      const [word, address = '', port = ''] = line.split(' ');
      return word === kind ? callerOf(address, port) : [];
    });

  return {
    filter,
    is_intact: hasOwnFiles && lines[1] === 'intact',
    refused: callersOf('refused'),
    seen: callersOf('seen'),
  };
}

/** The values of a record become rules again, so it counts only if each is a port or an address. */
function parseRecord(text: string): PacketFilter | null {
  const record = parseJsonOrNull<PacketFilter>(text);
  if (record === null || jsonField(record, 'format') !== FILTER_RECORD_FORMAT) return null;

  const { cluster, closed, watched, machines, allow, is_undecided } = record;
  const isListOf = (list: unknown, isValid: (entry: unknown) => boolean) =>
    Array.isArray(list) && list.every(isValid);
  const isRange = (entry: unknown) =>
    typeof entry === 'string' && parseNetwork(entry) !== undefined;

  const isValid =
    typeof cluster === 'string' &&
    [closed, watched].every(ports => isListOf(ports, Number.isInteger)) &&
    [allow, ...Object.values(machines ?? [null])].every(ranges => isListOf(ranges, isRange));
  return isValid
    ? { cluster, closed, watched, machines, allow, ...(is_undecided && { is_undecided }) }
    : null;
}

function callerOf(address: string, port: string): PortCaller[] {
  if (parseNetwork(address) === undefined) return [];

  const plain = plainAddress(address);
  const isLoopback = plain === '::1' || isInRange(plain, '127.0.0.0/8');
  return isLoopback ? [] : [{ address: plain, port: Number(port) }];
}

/** The bridges of containers and virtual machines lead to no other machine, and come and go. */
const LOCAL_BRIDGE = /^(docker\d|docker_gwbridge|br-[0-9a-f]{12}|virbr\d+|podman\d+|lx[cd]br\d+)$/;

function parseMachineNetwork(
  { address: declared }: CompiledHost,
  facts: FilterFacts,
): MachineNetwork {
  const isUsedByNodes = (address: string) =>
    isHostNameRatherThanIp(declared) || isIpv6(address) === isIpv6(declared);
  const own = [...facts.addresses.matchAll(/^\d+: (\S+)\s+inet6? ([\da-f.:]+)(.*)$/gm)]
    .map(([, device = '', address = '', flags = '']) => ({
      device,
      address,
      isTemporary: /\btemporary\b/.test(flags),
    }))
    .filter(({ device, address }) => !LOCAL_BRIDGE.test(device) && isUsedByNodes(address));

  const connected = facts.connected.split('\n').flatMap(line => {
    const [port = '', caller = ''] = line.split(' ');
    return callerOf(caller.replaceAll(/[[\]]|%.*/g, ''), port);
  });

  const hasChangingAddress = isIpv6(declared) && own.some(({ isTemporary }) => isTemporary);
  const obstacle = hasChangingAddress
    ? 'temporary-address'
    : (facts.obstacle as FilterObstacle | null);
  return {
    addresses: own.flatMap(({ address, isTemporary }) => (isTemporary ? [] : address)),
    connected,
    ...(obstacle !== null && { obstacle }),
  };
}
