/*
 * Docker routes the whole range of a bridge into that bridge, by default 172.17.0.0/16. The machine then neither reaches nor
 * answers anybody whom the network has there. Our containers use the machine's network, so the bridges serve only others.
 */

import { abbreviateList } from '#compiler/base/message-text.ts';
import { isIpv4 } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { coversRange, firstAddressOf, isInRange, prefixOf } from '#compiler/contract/network.ts';
import { admissionsOf, rangesReaching } from '#compiler/firewall/admissions.ts';
import type { MachineCheckInput, MachineCondition } from './condition.ts';
import { resolvedPeerIps } from './host-names.ts';
import { type Route, routesFrom } from './routes.ts';

/** The range that Docker takes unless daemon.json names another. */
export const DEFAULT_BRIDGE_RANGE = '172.17.0.0/16';

/**
 * The line of daemon.json that gives docker0 a range that no router forwards, and that avoids the services of clouds, such
 * as 169.254.169.254. With `"bridge": "none"`, other people's containers and builds would have no network.
 */
export const BRIDGE_SETTING = '"bip": "169.254.123.1/24"';

const BRIDGE_NAME = 'docker0|docker_gwbridge|br-[0-9a-f]{12}';

/** A line of the kernel's table of IPv4 routes. */
interface KernelRoute {
  readonly device: string;
  readonly range: string;
  readonly prefix: number;
}

/** Reads /proc/net/route, whose lines may also end with `;`. It has each address in hexadecimal, last byte first. */
export function parseKernelRoutes(table: string): KernelRoute[] {
  const bytesOf = (hex: string): number[] =>
    (hex.match(/../g) ?? []).map(pair => Number.parseInt(pair, 16)).reverse();

  return table.split(/[;\n]/).flatMap(line => {
    const [, device, network = '', mask = ''] =
      /^(\S+)\s+([\dA-F]{8})\s(?:.*\s)?([\dA-F]{8})(?:\s+\d{1,5})*\s*$/.exec(line) ?? [];
    if (device === undefined) return [];

    const prefix = Number.parseInt(mask, 16).toString(2).replaceAll('0', '').length;
    return [{ device, range: `${bytesOf(network).join('.')}/${prefix}`, prefix }];
  });
}

const isBridge = ({ device }: KernelRoute): boolean =>
  new RegExp(`^(${BRIDGE_NAME})$`).test(device);

/** Returns the bridge of Docker into which these routes lead an IP address; undefined if they lead it elsewhere. */
export function bridgeThatHides(
  address: string,
  routes: readonly KernelRoute[],
): KernelRoute | undefined {
  const matching = isIpv4(address) ? routes.filter(({ range }) => isInRange(address, range)) : [];
  const [best] = matching.toSorted((a, b) => b.prefix - a.prefix);
  return best !== undefined && isBridge(best) ? best : undefined;
}

const ROUTES_FACT = 'routes_beside_docker';

/** Facts that the run supplies: the IP addresses of buckets as `NAME=ADDRESS`, and the machines whose bridges hide this one. */
export const BUCKET_ADDRESSES_FACT = 'bucket_addresses';
const HIDDEN_FROM_FACT = 'hidden_from';

const factOf = ({ probeAnswer }: MachineCheckInput, name: string): string =>
  probeAnswer?.machineFacts[name] ?? '';

export const hasDockerBridge = (examined: MachineCheckInput): boolean =>
  parseKernelRoutes(factOf(examined, ROUTES_FACT)).some(isBridge);

/** Returns the host names and IP addresses in the endpoints of the cluster's buckets. */
export const bucketHostsOf = ({ shared_data, backup }: ClusterJson): string[] => [
  ...new Set(
    [shared_data, backup].flatMap(
      bucket =>
        /^(?:\w+:\/\/)?([\w.-]+)/.exec(bucket?.properties?.['aws.s3.endpoint'] ?? '')?.[1] ?? [],
    ),
  ),
];

interface Hidden {
  readonly bridge: KernelRoute;
  /** Such as `the machine 172.17.0.10`. */
  readonly text: string;
}

/** Returns the other machines that a bridge of this one hides. A machine that has answered is a container on that bridge. */
function hiddenMachines(examined: MachineCheckInput): (Hidden & { readonly address: string })[] {
  if (!hasDockerBridge(examined)) return [];

  const { host, fleet, probeAnswer } = examined;
  const routes = parseKernelRoutes(factOf(examined, ROUTES_FACT));
  const results = Object.entries(probeAnswer?.connectResultsByTarget ?? {});
  const hasAnswered = (address: string): boolean =>
    results.some(
      ([target, result]) =>
        target.startsWith(`${address}:`) && (result === 'open' || result === 'refused'),
    );

  return fleet.desired.hosts.flatMap(({ address }) => {
    const bridge = bridgeThatHides(resolvedPeerIps([address], examined)?.[0] ?? '', routes);
    const isHidden = bridge !== undefined && address !== host.address && !hasAnswered(address);
    return isHidden ? [{ bridge, address, text: `the machine ${address}` }] : [];
  });
}

function hiddenBuckets(examined: MachineCheckInput, routes: readonly KernelRoute[]): Hidden[] {
  const resolved = factOf(examined, BUCKET_ADDRESSES_FACT).split(' ');

  return bucketHostsOf(examined.fleet.desired).flatMap(name => {
    const address =
      resolved.find(pair => pair.startsWith(`${name}=`))?.slice(name.length + 1) ?? name;
    const bridge = bridgeThatHides(address, routes);
    return bridge === undefined ? [] : [{ bridge, text: `the bucket at ${name}` }];
  });
}

/**
 * Whether an entry of `firewall` may stand for the containers of a bridge: it has the bridge's whole range, or only
 * addresses from its first 256, which Docker hands out first.
 */
const mayMeanContainers = (entry: string, { range }: KernelRoute): boolean =>
  coversRange(entry, range) ||
  (prefixOf(entry) >= 24 && isInRange(firstAddressOf(entry), `${firstAddressOf(range)}/24`));

function hiddenClients({ fleet }: MachineCheckInput, routes: readonly KernelRoute[]): Hidden[] {
  return rangesReaching(admissionsOf(fleet.desired.firewall), 'loaders').flatMap(entry => {
    const bridge = bridgeThatHides(firstAddressOf(entry), routes);
    return bridge === undefined || mayMeanContainers(entry, bridge)
      ? []
      : [{ bridge, text: `clients at ${entry}` }];
  });
}

function allHidden(examined: MachineCheckInput): Hidden[] {
  const routes = parseKernelRoutes(factOf(examined, ROUTES_FACT));
  return [
    ...hiddenMachines(examined),
    ...hiddenBuckets(examined, routes),
    ...hiddenClients(examined, routes),
  ];
}

/** Tells each machine whose bridges swallow the answers to it, so that it does not blame a firewall. */
export function withBridgesOfPeers<Examined extends MachineCheckInput>(
  machines: readonly Examined[],
): Examined[] {
  const hiding = machines.flatMap(examined =>
    hiddenMachines(examined).map(({ address }) => ({ hider: examined.host.address, address })),
  );

  return machines.map(examined => {
    const { host, probeAnswer } = examined;
    const hiders = hiding
      .filter(({ address }) => address === host.address)
      .map(({ hider }) => hider);
    if (probeAnswer === undefined || hiders.length === 0) return examined;

    const machineFacts = { ...probeAnswer.machineFacts, [HIDDEN_FROM_FACT]: hiders.join(' ') };
    return { ...examined, probeAnswer: { ...probeAnswer, machineFacts } };
  });
}

/** Returns the machines with which this one cannot talk because of a bridge, on either side. */
export const cutOffByBridges = (examined: MachineCheckInput): ReadonlySet<string> =>
  new Set([
    ...hiddenMachines(examined).map(({ address }) => address),
    ...factOf(examined, HIDDEN_FROM_FACT).split(' '),
  ]);

/**
 * A new machine needs all its connections. Between machines that are deployed, only a vital one is a reason to refuse: the
 * cluster serves without the others, and a refusal would hold back its restarts and repairs.
 */
export function refusalForLostRoutes(
  { fleet }: MachineCheckInput,
  lost: readonly Route[],
): 'E_BLOCKED' | null {
  const isNew = (address: string): boolean => fleet.machines.get(address)?.containers.length === 0;
  const isRefused = ({ isVital, fromAddress, toAddress }: Route): boolean =>
    isVital || isNew(fromAddress) || isNew(toAddress);
  return lost.some(isRefused) ? 'E_BLOCKED' : null;
}

export const MOVE_BRIDGE_ADVICE = `Write \`${BRIDGE_SETTING}\` into /etc/docker/daemon.json there, and restart Docker while no container runs`;

export const BRIDGES_HIDE_NOBODY: MachineCondition = {
  name: "Docker's bridges hide nobody",
  appliesTo: 'all',
  checkedBefore: 'start',
  refusalCode: examined => {
    const hidden = new Set(hiddenMachines(examined).map(({ address }) => address));
    const needed = routesFrom(examined.fleet, examined.host, 'nodes');
    return refusalForLostRoutes(
      examined,
      needed.filter(({ toAddress }) => hidden.has(toAddress)),
    );
  },
  factCommands: {
    [ROUTES_FACT]: `if grep -qsE '^(${BRIDGE_NAME})[[:space:]]' "$machine_root/proc/net/route"; then awk 'NR <= 2000 { printf "%s %s %s;", $1, $2, $8 }' "$machine_root/proc/net/route"; fi`,
  },
  findFault: examined => {
    if (examined.probeAnswer?.machineFacts[ROUTES_FACT] === undefined) return null;

    const hidden = allHidden(examined);
    const bridges = [
      ...new Set(hidden.map(({ bridge }) => `${bridge.device} (${bridge.range})`)),
    ].join(' and ');
    const whom = abbreviateList(
      hidden.map(({ text }) => text),
      6,
    );
    return (
      hidden.length > 0 && `Docker's bridge ${bridges} on ${examined.host.address} hides ${whom}.`
    );
  },
  whyItMatters:
    'The machine sends every packet for that range into the bridge, and not to its gateway.',
  fix: examined => {
    const isDefaultBridge = allHidden(examined).some(({ bridge }) => bridge.device === 'docker0');
    return isDefaultBridge
      ? { todo: MOVE_BRIDGE_ADVICE, command: '' }
      : {
          todo: 'Remove that network of Docker, or create it anew with a `--subnet` that nobody uses',
          command: 'docker network ls',
        };
  },
};
