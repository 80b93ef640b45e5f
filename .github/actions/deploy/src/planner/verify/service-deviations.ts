import { joinWithAnd } from '#compiler/base/message-text.ts';
import { anyOf, command, way } from '#compiler/base/way-out.ts';
import { hostPort, isIpv6 } from '#compiler/contract/address.ts';
import type { AuxiliaryService, ClusterJson } from '#compiler/contract/cluster-json.ts';
import { sqlReconcilers } from '../world/by-sql/reconcilers.ts';
import {
  type BeNode,
  blacklistedBackends,
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  readOnlyView,
} from '../world/cluster-view.ts';
import { containerStatePhrase } from '../world/machines/observed-machine.ts';
import { runsKeepalived, virtualIpHolders, virtualIpOf } from '../world/machines/virtual-ip.ts';
import { memoize } from '../world/memoize.ts';
import {
  type BackendBlacklistEntry,
  blacklistEntriesForBackend,
} from '../world/nodes/blacklists.ts';
import { MOUNT_IT, RUN_DEPLOY } from '../world/nodes/node-advice.ts';
import { emptiedStorageFolders, isRunningWithLostData } from '../world/nodes/node-state.ts';
import {
  isProxy,
  KEEPALIVED,
  openedPorts,
  type ServicePlacement,
  servicePlacementsOf,
} from '../world/nodes/placement.ts';
import { placeOfNode } from '../world/refusal.ts';
import { describeNodes, groupDrift, isSetByHand } from '../world/settings/setting-drift.ts';
import {
  findReachedMachine,
  isNodeResponding,
  nodeKey,
  reachedMachines,
  type World,
} from '../world/world.ts';
import type { Deviation } from './deviation.ts';
import { uncomparedLoginDeviations } from './unread-accounts.ts';

/** Returns a deviation for each BE that an FE has blacklisted. Its row stays alive, so nothing else shows that. */
export const blacklistDeviations = (view: ClusterView): Deviation[] =>
  blacklistedBackends(view).flatMap(node => blacklistDeviationsOfBackend(view.world, node));

/** Returns one deviation for each author of the entries of this BE. */
function blacklistDeviationsOfBackend(world: World, node: BeNode): Deviation[] {
  const entriesByAuthor = Map.groupBy(
    blacklistEntriesForBackend(world, node),
    ({ addedBy }) => addedBy,
  );

  return [...entriesByAuthor.values()].flatMap((entries): Deviation[] => {
    const [{ addedBy }] = entries;
    // Skip a dead BE that StarRocks has blacklisted by itself: it is already reported as dead.
    if (addedBy === 'starrocks' && node.row?.alive !== true) return [];

    const frontends = joinWithAnd(entries.map(({ frontendAddress }) => frontendAddress));
    return [
      {
        kind: 'blacklisted',
        severity: addedBy === 'run' ? 'error' : 'warning',
        node: node.key,
        expected: 'in use for queries and writes',
        found: `on the blacklist of ${frontends}, ${AUTHORS[addedBy]}`,
        ...adviceForBlacklisted(node, addedBy),
      },
    ];
  });
}

const AUTHORS: Readonly<Record<BackendBlacklistEntry['addedBy'], string>> = {
  run: 'where a run has put it for a stop',
  person: 'where a person has put it',
  starrocks: 'after failed connections',
};

function adviceForBlacklisted(
  node: BeNode,
  addedBy: BackendBlacklistEntry['addedBy'],
): Pick<Deviation, 'hint' | 'ways_out'> {
  if (addedBy === 'run') {
    const cost = isComputeNode(node) ? 'it gets no queries' : 'writes fail if one more BE stops';
    return way`Unless that run still works, run ${command('start', placeOfNode(node))}: until then, ${cost}.`;
  }

  if (addedBy === 'starrocks')
    return {
      hint: 'StarRocks removes the entry when the FE reaches all its ports again. If it stays, check the network between them.',
    };

  const list = isComputeNode(node) ? 'COMPUTE NODE' : 'BACKEND';
  return {
    hint: `Deploys count it as down. To use it again, send \`DELETE ${list} BLACKLIST ${node.row?.id}\` to each of these FEs.`,
  };
}

/** Finds BEs that keep running after they have lost data. Nothing else shows that: they answer, and stay alive. */
export const lostDataDeviations = (desired: ClusterJson, world: World): Deviation[] =>
  readOnlyView(desired, world)
    .backends.filter(isRunningWithLostData)
    .map(node => ({
      kind: 'data-lost',
      severity: 'error',
      node: node.key,
      expected: 'its data',
      found: `${emptiedStorageFolders(node).join(' and ')} empty, while the BE runs`,
      ...anyOf(
        'Queries that read there may fail.',
        way`If a disk is not mounted, ${MOUNT_IT}.`,
        way`Otherwise ${RUN_DEPLOY} now: that stops the BE first.`,
      ),
    }));

const keyOfOnlyNode = (nodes: readonly ClusterNode[]): string | null =>
  nodes.length === 1 ? (nodes[0]?.key ?? null) : null;

/**
 * Warns of settings that somebody changed on running nodes, and that cluster.yaml does not mention. A deploy does not
 * reset them, because somebody may depend on them.
 */
export const manuallyChangedSettingWarnings = (view: ClusterView): Deviation[] =>
  groupDrift(view, isSetByHand).map(
    ({ name, running_value, expected_value, nodes, nodesText, howToKeepValue }) => {
      const value = `${running_value || 'an empty value'}${nodes.length === 1 ? '' : ` on ${nodesText}`}`;
      const ofDefault = expected_value === '' ? '' : ` of ${expected_value}`;

      return {
        kind: 'set-by-hand',
        severity: 'warning',
        node: keyOfOnlyNode(nodes),
        expected: `${name} at its default${ofDefault}`,
        found: value,
        message: `${name} was changed from its default${ofDefault} to ${value}, and is not in cluster.yaml.`,
        hint: `The next restart reverts it. ${howToKeepValue}`,
      };
    },
  );

/** Returns a warning for running settings, global variables and logins that could not be read, and so were not compared. */
export const unreadableSettingDeviations = (view: ClusterView): Deviation[] => [
  ...unreadNodeSettingDeviations(view),
  ...(view.desired.variables !== undefined && view.rows?.variables === undefined
    ? [UNREAD_VARIABLES]
    : []),
  ...uncomparedLoginDeviations(view),
];

const UNREAD_VARIABLES: Deviation = {
  kind: 'settings-unread',
  severity: 'warning',
  node: null,
  expected: 'the values of its global variables',
  found: 'none, because StarRocks did not report them',
  hint: 'Look again later: this run has neither compared nor set them.',
};

function unreadNodeSettingDeviations({ frontends, backends, world }: ClusterView): Deviation[] {
  const unread = [...frontends, ...backends].flatMap(node => {
    const drift = world.setting_drift_by_node?.[node.key];
    return drift?.known === false ? [{ node, reason: drift.reason }] : [];
  });

  const groups = Map.groupBy(unread, ({ node, reason }) => `${node.service.kind} ${reason}`);
  return [...groups.values()].map(group => {
    const nodes = group.map(({ node }) => node);
    return {
      kind: 'settings-unread',
      severity: 'warning',
      node: keyOfOnlyNode(nodes),
      expected: `the running settings of ${describeNodes(nodes)}`,
      found: `none, because ${group[0].reason}`,
      hint: 'Look again later: this run has compared only their conf files.',
    };
  });
}

const sqlDeviationsByNode = memoize((view: ClusterView) => {
  const differences = sqlReconcilers.flatMap(([, reconciler]) => reconciler.differences(view));
  const deviations = differences.flatMap(({ nodeOrHost, deviationIfUnfixed }): Deviation[] => {
    const node =
      nodeOrHost === null || typeof nodeOrHost === 'string' ? nodeOrHost : nodeOrHost.key;
    return deviationIfUnfixed === undefined
      ? []
      : [{ severity: 'error', node, ...deviationIfUnfixed }];
  });

  return Map.groupBy(deviations, ({ node }) => node ?? '');
});

/**
 * Returns the deviations in configuration that is applied with SQL, such as root's password or a location label.
 * @param node `address/service`; null for the whole cluster
 */
export const sqlManagedConfigDeviations = (
  view: ClusterView,
  node: string | null,
): readonly Deviation[] => sqlDeviationsByNode(view).get(node ?? '') ?? [];

/** Reports each proxy or monitoring service that does not work, and machines that wrongly have the virtual IP. */
export const proxyAndMonitoringDeviations = (desired: ClusterJson, after: World): Deviation[] => [
  ...silentToolDeviations(desired, after),
  ...strayAddressDeviations(desired, after),
];

function silentToolDeviations(desired: ClusterJson, after: World): Deviation[] {
  return servicePlacementsOf(desired.hosts).tools.flatMap((tool): Deviation[] => {
    const trouble = troubleOf(tool, after);
    if (trouble === null) return [];

    const { host, service, key } = tool;
    const logs = command('logs', { host: host.address, service: service.name });
    const advice = way`${RUN_DEPLOY}: it starts what does not run. If that does not help, read the log: ${logs}.`;

    // A change that is not deployed yet is no reason for an alarm.
    const severity = trouble === OUTDATED ? 'warning' : 'error';
    const isNew =
      trouble === NO_CONTAINER &&
      findReachedMachine(after.hosts, host.address)?.last_deploy === null;
    return [
      {
        kind: isNew ? 'missing' : 'silent',
        severity,
        node: key,
        expected: `an answer at ${urlOf(tool)}`,
        found: trouble,
        ...advice,
      },
    ];
  });
}

/**
 * Finds machines that have the virtual IP and should not. Clients then alternate between machines, and lose their
 * connections.
 */
function strayAddressDeviations(desired: ClusterJson, { hosts }: World): Deviation[] {
  const leftBehind = addressesLeftByKeepalived(hosts);
  if (leftBehind.length > 0) return leftBehind;

  const address = virtualIpOf(desired.hosts)?.address;
  const holders = address === undefined ? [] : virtualIpHolders(address, hosts);
  if (holders.length < 2) return [];

  return [
    {
      kind: 'stray-address',
      severity: 'error',
      node: null,
      expected: `${address} on one machine`,
      found: `it is on ${holders.join(' and ')}`,
      message: `The virtual IP ${address} is on ${joinWithAnd(holders)} at once.`,
      hint: 'Let IP protocol 112 (VRRP) pass between these machines, in their firewalls and in those of the network.',
    },
  ];
}

function addressesLeftByKeepalived(hosts: World['hosts']): Deviation[] {
  return [...reachedMachines(hosts)].flatMap(([host, machine]): Deviation[] => {
    const { keepalived } = machine;
    if (keepalived?.holds_virtual_ip !== true || runsKeepalived(machine)) return [];

    const { virtual_ip } = keepalived;
    const prefixLength = isIpv6(virtual_ip) ? 128 : 32;
    const found = `keepalived was killed, and has left ${virtual_ip} on the machine`;
    return [
      {
        kind: 'stray-address',
        severity: 'error',
        node: nodeKey(host, KEEPALIVED),
        expected: `no ${virtual_ip} without keepalived`,
        found,
        message: `${found}.`,
        hint: `If cluster.yaml still has keepalived there, deploy. If not, run \`ip address flush to ${virtual_ip}/${prefixLength}\` there.`,
      },
    ];
  });
}

type Row = Readonly<Record<string, string>>;

/** Returns one row of the status table for each monitoring service. */
export const monitoringTableRows = (desired: ClusterJson, after: World): Row[] =>
  servicePlacementsOf(desired.hosts).tools.flatMap(tool =>
    isProxy(tool.service.name)
      ? []
      : { Monitoring: tool.service.kind, ...urlAndStateOf(tool, after) },
  );

/** Returns one row for each proxy through which clients connect. */
export const proxyTableRows = (desired: ClusterJson, after: World): Row[] =>
  servicePlacementsOf(desired.hosts).tools.flatMap(tool =>
    isProxy(tool.service.name)
      ? { 'For clients': proxyNameOf(tool, after), ...urlAndStateOf(tool, after) }
      : [],
  );

/**
 * Returns a proxy's name for the status table. For keepalived it adds the host, because all instances share one URL.
 */
function proxyNameOf(
  { host, service: { kind, moving_address } }: ServicePlacement<AuxiliaryService>,
  { hosts }: World,
): string {
  if (moving_address === undefined) return kind;

  const hasVirtualIp = virtualIpHolders(moving_address, hosts).includes(host.address);
  return `${kind} on ${host.address}${hasVirtualIp ? ' (has the virtual IP)' : ''}`;
}

const urlAndStateOf = (tool: ServicePlacement<AuxiliaryService>, after: World): Row => ({
  URL: urlOf(tool),
  State:
    after.hosts[tool.host.address]?.known === true
      ? (troubleOf(tool, after) ?? 'answers')
      : 'unknown',
});

function urlOf({
  host,
  service: { name, port, moving_address, local_address },
}: ServicePlacement<AuxiliaryService>): string {
  if (local_address !== undefined)
    return `http://${hostPort(local_address, port)} on ${host.address}`;
  return `${isProxy(name) ? 'mysql' : 'http'}://${hostPort(moving_address ?? host.address, port)}`;
}

const NO_CONTAINER = 'no container';
const OUTDATED = 'its container has another definition';

/** Says why a proxy or monitoring service does not work; null if it works, or if its machine did not answer. */
function troubleOf(
  { host, service, key }: ServicePlacement<AuxiliaryService>,
  { hosts, node_answers }: World,
): string | null {
  const machine = findReachedMachine(hosts, host.address);
  if (machine === undefined) return null;

  const ports = Object.values(openedPorts(service));
  const rival = machine.listeners.find(
    listener => ports.includes(listener.port) && listener.service !== service.name,
  );
  if (rival !== undefined)
    return `port ${rival.port} is in use by ${rival.service ?? rival.owner_process}`;

  const container = machine.containers.find(candidate => candidate.service === service.name);
  if (container === undefined) return NO_CONTAINER;
  if (container.state !== 'running') {
    const code =
      container.exit === undefined ? '' : `, and its last exit code was ${container.exit.code}`;
    return `its container ${containerStatePhrase(container)}${code}`;
  }
  if (container.digest !== service.digest) return OUTDATED;

  return isNodeResponding(node_answers, key) ? null : 'no answer';
}
