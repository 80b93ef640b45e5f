import { plural } from '../base/message-text.ts';
import { countOfBackends, lacksLabelsForWaves } from '../contract/max-unavailable.ts';
import type { ClusterYamlFinding, DiagnosticCode } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import {
  addressKind,
  allAddressesValid,
  hasNoAddressRanges,
  isMachineAddress,
} from './addresses.ts';
import {
  storageBackendsOfHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/** Checks that master_host is one of the hosts and has a follower, because an observer cannot bootstrap a cluster. */
export function checkMasterHost({ master_host, hosts }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (master_host === undefined || !isMachineAddress(master_host.value) || hosts.length === 0)
    return [];

  const { value, at } = master_host;
  const host = hosts.find(({ address }) => address?.value === value);
  // `checkHostAddresses` already reports a mix of names, IPv4 and IPv6.
  const hasHostOfSameKind = hosts.some(
    ({ address }) => addressKind(address?.value ?? '') === addressKind(value),
  );
  if (host === undefined && !(allAddressesValid(hosts) && hasHostOfSameKind)) return [];

  if (host === undefined) {
    const addresses = hosts.flatMap(({ address }) => address?.value ?? []);
    const nearest = nearestMatch(value, addresses);
    const fix =
      nearest === undefined
        ? 'Write the address of one of the hosts, or add this one to `hosts`.'
        : `Did you mean ${nearest}?`;
    const hint = `${fix} If you are removing that machine, name any follower that stays: no node restarts for it.`;
    return [
      {
        code: 'E_MASTER_HOST',
        at,
        message: `\`master_host\` is ${value}, which is not among the hosts.`,
        hint,
      },
    ];
  }

  if (host.fe === 'follower') return [];

  const why = host.fe === null ? 'has no FE' : 'has an observer, which does not vote';
  return [
    {
      code: 'E_MASTER_HOST',
      at,
      message: `\`master_host\` is ${value}, but that host ${why}.`,
      hint: 'Give it `fe: follower`, or name a host that has it.',
      related: [{ at: host.at, message: 'this host' }],
    },
  ];
}

/**
 * Warns about an even number of followers, because the cluster survives no more failures than with one less, and about
 * more than seven, because every change of the metadata waits for a majority.
 */
export function checkFollowers({ hosts, hostsKeyAt }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (!hasNoAddressRanges(hosts)) return [];

  const followers = hosts.filter(({ fe }) => fe === 'follower').length;
  const findings: ClusterYamlFinding[] = [];
  if (followers > 0 && followers % 2 === 0) {
    findings.push({
      code: 'W_FOLLOWERS_EVEN',
      at: hostsKeyAt,
      message: `The cluster has ${followers} followers and survives the loss of ${Math.ceil(followers / 2) - 1}, no more than with ${followers - 1}.`,
      hint: 'Use an odd number, three or five; an FE with `fe: observer` answers queries without a vote.',
    });
  }
  if (followers > 7) {
    findings.push({
      code: 'W_FOLLOWERS_MANY',
      at: hostsKeyAt,
      message: `The cluster has ${followers} followers, and every metadata change waits for a majority of them.`,
      hint: 'Three followers suffice, five survive the loss of two: write `defaults: { fe: none }` and `fe: follower` at those.',
    });
  }
  return findings;
}

/**
 * Warns if the followers outside one location have no quorum, because the labels then protect the data but not the
 * service. A single follower, or a cluster in a single location, promises no such protection.
 */
export function checkFollowerLocations({ hosts }: UnvalidatedCluster): ClusterYamlFinding[] {
  const followers = hosts.filter(({ fe }) => fe === 'follower');
  const locations = new Set(hosts.flatMap(({ labels }) => labels.location?.value ?? []));
  if (locations.size < 2 || !hasNoAddressRanges(hosts)) return [];

  return [...locations].flatMap((location): ClusterYamlFinding[] => {
    const followerLabels = followers.flatMap(({ labels }) =>
      labels.location?.value === location ? labels.location : [],
    );
    const [, second] = followerLabels;
    const othersHaveQuorum = 2 * followerLabels.length < followers.length;
    if (second === undefined || othersHaveQuorum) return [];

    return [
      {
        code: 'W_FOLLOWERS_LOCATION',
        at: second.at,
        message: `${followerLabels.length} of ${followers.length} followers are in ${location}: if that location fails, the cluster has no quorum and stops.`,
        hint: 'Spread the followers over three locations, with fewer than half in each. A machine with `be: none` suffices for the third.',
      },
    ];
  });
}

/**
 * Refuses a cluster with fewer BEs than `default_replication_num`, because every CREATE TABLE would fail. The compiler
 * never lowers the number by itself; the hint tells the user which number to write.
 */
export function checkReplication({
  hosts,
  hostsKeyAt,
  default_replication_num,
  isSharedData,
}: UnvalidatedCluster): ClusterYamlFinding[] {
  if (isSharedData || hosts.length === 0 || !hasNoAddressRanges(hosts)) return [];

  const { value, at } = default_replication_num;
  const backends = hosts.reduce((sum, host) => sum + storageBackendsOfHost(host).length, 0);
  const machines = hosts.filter(host => storageBackendsOfHost(host).length > 0).length;

  if (backends === 0) {
    return [
      {
        code: 'E_NO_BE',
        at: hostsKeyAt,
        message: 'No host has a BE, so the cluster cannot store data.',
        hint: 'Remove `be: none` from a host or from `defaults`.',
      },
    ];
  }

  if (value > backends) {
    return [
      {
        code: 'E_REPLICATION',
        at,
        message: `\`default_replication_num\` is ${value}${at === hostsKeyAt ? ' by default' : ''}, but the cluster has only ${plural(backends, 'BE')}.`,
        hint: `Write \`default_replication_num: ${backends}\`, or add hosts.`,
      },
    ];
  }

  if (value <= machines) return [];

  // StarRocks puts the replicas of a tablet on different machines, even if a machine has several BEs.
  return [
    {
      code: 'W_REPLICATION_HOSTS',
      at,
      message: `\`default_replication_num\` is ${value}, but the BEs run on ${plural(machines, 'machine')}: StarRocks puts each replica on another machine.`,
      hint: `Write \`default_replication_num: ${machines}\`, or add hosts.`,
    },
  ];
}

/** Warns if no label lets as many BEs stop together as `max_unavailable` says. */
export function checkMaxUnavailable({
  max_unavailable,
  default_replication_num,
  hosts,
}: UnvalidatedCluster): ClusterYamlFinding[] {
  if (max_unavailable === undefined) return [];

  const locations = hosts.flatMap(host =>
    storageBackendsOfHost(host).map(() => host.labels.location?.value ?? null),
  );
  const count = countOfBackends(max_unavailable.value, locations.length);
  if (!lacksLabelsForWaves(count, default_replication_num.value, locations)) return [];

  return [
    {
      code: 'W_MAX_UNAVAILABLE',
      at: max_unavailable.at,
      message: `No label lets ${count} BEs stop together, so expect restarts to take as long as without \`max_unavailable\`.`,
      hint: 'Give the hosts of each rack one label, such as `labels: { location: "rack:r1" }`. Or delete the line.',
    },
  ];
}

/** Refuses a host that runs no service, and reports settings for a BE that the host does not have. */
export function checkServices({
  hosts,
  monitoring,
  clients,
  shared_data,
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const toolHosts = new Set([monitoring?.host, ...(clients?.hosts ?? [])].map(host => host?.value));
  return hosts.flatMap(host => [
    ...refuseSurplusInstances(host),
    ...(toolHosts.has(host.address?.value) ? [] : checkHasService(host)),
    // If the file has `shared_data`, `checkSharedData` already refuses BE ports.
    ...(shared_data === undefined ? checkPortsWithoutBe(host) : []),
  ]);
}

function checkPortsWithoutBe(host: UnvalidatedHost): ClusterYamlFinding[] {
  if (host.ports === undefined || storageBackendsOfHost(host).length > 0) return [];

  const message = `\`ports\` has no effect: ${host.address?.value ?? 'this host'} has no BE.`;
  const hint =
    host.be.length > 0
      ? 'Write the ports of the compute node under `cn.ports`.'
      : 'Delete the line.';
  return [{ code: 'W_PORTS', at: host.ports, message, hint }];
}

function refuseSurplusInstances(host: UnvalidatedHost): ClusterYamlFinding[] {
  const { surplusInstanceAt } = host;
  if (surplusInstanceAt === undefined) return [];

  const count = storageBackendsOfHost(host).length;
  const message = `\`instances\` has an entry for BE ${count}, but \`count\` is ${count}, and the first BE is BE 0.`;
  return [
    {
      code: 'E_BE_INSTANCES',
      at: surplusInstanceAt,
      message,
      hint: 'Raise `count`, or delete the entry.',
    },
  ];
}

function checkHasService({ fe, be, at, address }: UnvalidatedHost): ClusterYamlFinding[] {
  if (fe !== null || be.length > 0) return [];

  const message = `${address?.value ?? 'This host'} has no FE, no BE and no compute node.`;
  return [{ code: 'E_NO_SERVICE', at, message, hint: 'Give it one of them, or delete the entry.' }];
}

/** The codes of findings that depend on counting machines or adding up memory. */
const CLUSTER_WIDE_CODES: ReadonlySet<DiagnosticCode> = new Set<DiagnosticCode>([
  'E_REPLICATION',
  'W_REPLICATION_HOSTS',
  'E_NO_BE',
  'W_MAX_UNAVAILABLE',
  'W_FOLLOWERS_EVEN',
  'W_FOLLOWERS_MANY',
  'W_FOLLOWERS_LOCATION',
  'E_MEMORY',
  'W_MEMORY_SHARED',
]);

/** The codes of errors that mean that the compiler could not understand a line. */
const UNREADABLE_LINE_CODES: ReadonlySet<DiagnosticCode> = new Set<DiagnosticCode>([
  'E_YAML_SYNTAX',
  'E_UNKNOWN_KEY',
  'E_MISSING_KEY',
  'E_TYPE',
  'E_VALUE',
  'E_FORMAT',
  'E_ADDRESS',
]);

/**
 * Drops the findings about replica counts, follower counts and memory if any line of the file was not understood. They
 * may be caused by that line, and a user who followed them would lower replicas or memory because of a typo.
 */
export const suppressFollowOnSizingFindings = (
  findings: readonly ClusterYamlFinding[],
): readonly ClusterYamlFinding[] =>
  findings.some(({ code }) => UNREADABLE_LINE_CODES.has(code))
    ? findings.filter(({ code }) => !CLUSTER_WIDE_CODES.has(code))
    : findings;
