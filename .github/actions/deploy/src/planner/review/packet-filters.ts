import { mapKnown } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, joinWithAnd } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { admissionsOf, rangesReaching } from '#compiler/firewall/admissions.ts';
import { hasAllowOpenedAllPorts } from '#compiler/stored/earlier-generated.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { installedFilters, isNewMachine } from '../world/firewall/wanted-filters.ts';
import type { Step, StepAction } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { lockOutDangers } from './locked-out.ts';

const MEMBER_ACTIONS: ReadonlySet<StepAction> = new Set(['found', 'join', 'add', 'drop', 'remove']);

/** Leaves out the steps of filters if nodes come or go, because it goes without saying that the filters follow them. */
export const withoutImpliedFilterSteps = (steps: readonly Step[]): readonly Step[] =>
  steps.some(({ action }) => MEMBER_ACTIONS.has(action))
    ? steps.filter(({ action }) => action !== 'filter')
    : steps;

/** Gives the simulated machines the filters of the version that has compiled the base of a pull request. */
export function withFiltersOfBase(
  world: World,
  baseTextsByPath: ReadonlyMap<string, string>,
): World {
  if (!hasAllowOpenedAllPorts(baseTextsByPath)) return world;

  const hosts = Object.entries(world.hosts).map(([address, answer]) => [
    address,
    mapKnown(answer, ({ packet_filter: installed, ...machine }) => ({
      ...machine,
      ...(installed && {
        packet_filter: {
          ...installed,
          filter: { ...installed.filter, allow_opens_all_ports: true },
        },
      }),
    })),
  ]);
  return { ...world, hosts: Object.fromEntries(hosts) };
}

/** Warns of the clients and machines that the packet filters will refuse after these steps. */
export const outdatedFilterDangers = (view: ClusterView, steps: readonly Step[]): string[] => [
  ...lockOutDangers(view, steps),
  ...absentMachineDangers(view, steps),
];

/** Warns if a new address joins while another one is away, because that one boots with its old packet filter. */
function absentMachineDangers(view: ClusterView, steps: readonly Step[]): string[] {
  if (view.desired.firewall === undefined || installedFilters(view).size === 0) return [];

  const joining = steps.flatMap(({ action, host }) =>
    host !== null &&
    (action === 'readdress' ||
      ((action === 'add' || action === 'join') && isNewMachine(view, host)))
      ? host
      : [],
  );
  const away = [...view.frontends, ...view.backends].flatMap(({ host, machine, row }) =>
    machine === null && row !== null ? host.address : [],
  );
  if (joining.length === 0 || away.length === 0) return [];

  const listed = (addresses: readonly string[]) => abbreviateList([...new Set(addresses)], 3);
  return [
    `Deploy as soon as ${listed(away)} is back. Until then its packet filter refuses ${listed(joining)}, so queries that need both fail.`,
  ];
}

/** Says how loads get into a new cluster; [] if it has no packet filter. */
export function describeWayOfLoads({ firewall, hosts }: ClusterJson): string[] {
  if (firewall === undefined) return [];

  const loaders = rangesReaching(admissionsOf(firewall), 'loaders');
  if (loaders.some(range => range.endsWith('/0')))
    return ["Stream Load works from everywhere: `firewall` opens the BEs' ports to everybody."];

  const proxyPort = hosts
    .flatMap(({ tools = [] }) => tools)
    .find(({ kind }) => kind === 'haproxy')?.http_port;
  const ways = [
    ...(proxyPort === undefined ? [] : [`through the proxy's port ${proxyPort}`]),
    ...(loaders.length === 0 ? [] : [`from ${abbreviateList(loaders, 3)}`]),
  ];
  if (ways.length > 0)
    return [
      `Stream Load works ${joinWithAnd(ways)}. The BEs' ports are closed to other computers.`,
    ];

  return [
    "The BEs' ports are closed to other computers. For Stream Load, add a proxy with `clients`, or list the loaders in `firewall: { loaders: [...] }`.",
  ];
}
