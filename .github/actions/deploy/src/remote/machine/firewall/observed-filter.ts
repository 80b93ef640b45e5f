/** Reads the facts of `report_packet_filter` in observe.sh. */

import { isHostNameRatherThanIp, isIpv6 } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { isInRange, parseNetwork, plainAddress } from '#compiler/contract/network.ts';
import { jsonField } from '#compiler/contract/read-cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import {
  type FilterObstacle,
  filterWithoutPorts,
  type InstalledFilter,
  type MachineNetwork,
  NO_CLUSTER,
  type PacketFilter,
  type PortCaller,
} from '../../../planner/world/firewall/packet-filter.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { memoize } from '../../../planner/world/memoize.ts';
import { isEarlierFilterRecord, todaysFilterRecord } from '../../../stored/machine-records.ts';
import { parseJsonOrNull } from '../session/command-output.ts';
import { FILTER_RECORD_FORMAT, filterFiles } from './filter-files.ts';

interface FilterFacts {
  /** The record, the checksum of the other files, and the output of `filter.sh list`; `no-record` for rules without a record, and null without either. */
  readonly filter: string | null;
  /** The output of `ip -o address`. */
  readonly addresses: string;
  /** Lines `PORT CALLER`, with the caller as `ss` prints it. */
  readonly connected: string;
  readonly obstacle: string | null;
  /** Not null if a data folder has a stamp. */
  readonly stamped: string | null;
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
  /** The cluster that the record names, also if the rest cannot be read; ours if it names none. */
  readonly owner: string;
  readonly filter: PacketFilter | null;
  /** Of the other files that belong to this filter; null if an earlier version has written them, which a deploy replaces. */
  readonly checksum: string | null;
}

/** Each record lists all machines, and most machines have the same one. So a run reads each text once. */
const knownRecords = memoize((_cluster: ClusterJson) => new Map<string, FilterRecord>());

function readRecord(desired: ClusterJson, text: string): FilterRecord {
  // A map would compare long texts of one length with each other.
  const key = sha256(text);
  const known = knownRecords(desired).get(key);
  if (known !== undefined) return known;

  const stored = parseJsonOrNull<StoredFilter>(text);
  const filter = validFilterOf(stored);
  const record = {
    owner: typeof stored?.cluster === 'string' ? stored.cluster : desired.cluster,
    filter,
    checksum: stored === null || isEarlierFilterRecord(stored) ? null : checksumOf(filter),
  };
  knownRecords(desired).set(key, record);
  return record;
}

function parseInstalledFilter(desired: ClusterJson, text: string): InstalledFilter {
  const [record = '', ...lines] = text.split('\n');
  const { owner, filter, checksum } = readRecord(desired, record);
  // A deploy replaces a damaged record of its own cluster with the filter of cluster.yaml.
  if (filter === null) {
    const cluster = text === 'no-record' ? NO_CLUSTER : owner;
    return { filter: filterWithoutPorts(cluster), is_intact: false, refused: [], seen: [] };
  }

  const hasOwnFiles = checksum === null || lines[0]?.startsWith(checksum) === true;
  return {
    filter,
    is_intact: hasOwnFiles && lines[1] === 'intact',
    ...(lines[1] === 'bypassed' && { is_bypassed: true }),
    ...parseCallers(filter, lines),
  };
}

function checksumOf(filter: PacketFilter | null): string {
  const { script, iptables_six, iptables, nftables } = filterFiles(filter);
  return sha256(`${script}\n${iptables_six}\n${iptables}\n${nftables}\n`);
}

/** Reads the output of `filter.sh list`. Most callers in `latest` are in one of the other lists too. */
function parseCallers(
  { watched }: PacketFilter,
  lines: readonly string[],
): Pick<InstalledFilter, 'refused' | 'seen' | 'is_full'> {
  const entries = lines.map(line => {
    const kindOfLatest = watched.includes(Number(line.split(' ')[2])) ? 'seen' : 'refused';
    return line.replace(/^latest/, kindOfLatest);
  });
  const callersOf = (kind: string): PortCaller[] =>
    [...new Set(entries)].flatMap(entry => {
      const [word, address = '', port = ''] = entry.split(' ');
      return word === kind ? callerOf(address, port).filter(isRemote) : [];
    });

  return {
    ...(lines.includes('full') && { is_full: true }),
    refused: callersOf('refused'),
    seen: callersOf('seen'),
  };
}

type StoredFilter = PacketFilter & { readonly format?: unknown };

/** The values of a record become rules again, so it counts only if each is a port or an address. */
function validFilterOf(stored: StoredFilter | null): PacketFilter | null {
  if (stored === null) return null;

  const { format, ...filter } = todaysFilterRecord(stored);
  if (format !== FILTER_RECORD_FORMAT) return null;

  const isListOf = (list: unknown, isValid: (entry: unknown) => boolean) =>
    Array.isArray(list) && list.every(isValid);
  const isRange = (entry: unknown) =>
    typeof entry === 'string' && parseNetwork(entry) !== undefined;
  const isCaller = (entry: unknown) =>
    isRange(jsonField(entry, 'address')) && Number.isInteger(jsonField(entry, 'port'));

  const { cluster, closed, watched, loader_ports, reader_ports, machines, kept = [] } = filter;
  const { loaders, allow, trusted } = filter;
  const isValid =
    typeof cluster === 'string' &&
    [closed, watched, loader_ports, reader_ports].every(ports =>
      isListOf(ports, Number.isInteger),
    ) &&
    [loaders, allow, trusted, ...Object.values(machines ?? [null])].every(ranges =>
      isListOf(ranges, isRange),
    ) &&
    isListOf(kept, isCaller);
  return isValid ? filter : null;
}

const callerOf = (address: string, port: string): PortCaller[] =>
  parseNetwork(address) === undefined
    ? []
    : [{ address: plainAddress(address), port: Number(port) }];

const isRemote = ({ address }: PortCaller): boolean =>
  address !== '::1' && !isInRange(address, '127.0.0.0/8');

/** Reads lines `PORT CALLER`, with the caller as `ss` prints it. */
export const parseSocketCallers = (text: string): PortCaller[] =>
  text.split('\n').flatMap(line => {
    const [port = '', caller = ''] = line.split(' ');
    return callerOf(caller.replaceAll(/[[\]]|%.*/g, ''), port);
  });

/** The bridges of containers and virtual machines lead to no other machine, and come and go. */
const LOCAL_BRIDGE = /^(docker\d|docker_gwbridge|br-[0-9a-f]{12}|virbr\d+|podman\d+|lx[cd]br\d+)$/;

/** Kubernetes puts the address of each Service here, and no packet comes from one. */
const SERVICES_DEVICE = 'kube-ipvs0';

function parseMachineNetwork(
  { address: declared }: CompiledHost,
  facts: FilterFacts,
): MachineNetwork {
  const isUsedByNodes = (address: string) =>
    isHostNameRatherThanIp(declared) || isIpv6(address) === isIpv6(declared);
  const all = [...facts.addresses.matchAll(/^\d+: (\S+)\s+inet6? ([\da-f.:]+)(\/\d+)?(.*)$/gm)].map(
    ([, device = '', address = '', prefix = '', flags = '']) => ({
      device,
      address,
      prefix,
      isTemporary: /\btemporary\b/.test(flags),
    }),
  );
  const own = all.filter(
    ({ device, address }) =>
      !LOCAL_BRIDGE.test(device) && device !== SERVICES_DEVICE && isUsedByNodes(address),
  );
  const bridges = all
    .filter(({ device }) => LOCAL_BRIDGE.test(device))
    .flatMap(({ address, prefix }) => parseNetwork(address + prefix)?.range ?? []);

  const connected = parseSocketCallers(facts.connected).filter(isRemote);

  const hasChangingAddress = isIpv6(declared) && own.some(({ isTemporary }) => isTemporary);
  const obstacle = hasChangingAddress
    ? 'temporary-address'
    : (facts.obstacle as FilterObstacle | null);
  return {
    addresses: own.flatMap(({ address, isTemporary }) => (isTemporary ? [] : address)),
    connected,
    ...(bridges.length > 0 && { bridges }),
    ...(facts.stamped !== null && { has_stamped_data: true }),
    ...(obstacle !== null && { obstacle }),
  };
}
