import { abbreviateList, joinWithAnd } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { installedFilters, isNewMachine } from '../world/firewall/wanted-filters.ts';
import type { Step, StepAction } from '../world/step.ts';

const MEMBER_ACTIONS: ReadonlySet<StepAction> = new Set(['found', 'join', 'add', 'drop', 'remove']);

/** Leaves out the steps of filters if nodes come or go, because it goes without saying that the filters follow them. */
export const withoutImpliedFilterSteps = (steps: readonly Step[]): readonly Step[] =>
  steps.some(({ action }) => MEMBER_ACTIONS.has(action))
    ? steps.filter(({ action }) => action !== 'filter')
    : steps;

/** Warns if a new address joins while another one is away, because that one boots with its old packet filter. */
export function outdatedFilterDangers(view: ClusterView, steps: readonly Step[]): string[] {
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

  const proxyPort = hosts
    .flatMap(({ tools = [] }) => tools)
    .find(({ kind }) => kind === 'haproxy')?.http_port;
  const ways = [
    ...(proxyPort === undefined ? [] : [`through the proxy's port ${proxyPort}`]),
    ...(firewall.allow.length === 0 ? [] : [`from ${abbreviateList(firewall.allow, 3)}`]),
  ];
  if (ways.length > 0)
    return [
      `Stream Load works ${joinWithAnd(ways)}. The BEs' ports are closed to other computers.`,
    ];

  return [
    "The BEs' ports are closed to other computers. For Stream Load, list the loaders in `firewall: { allow: [...] }`, or add a proxy with `clients`.",
  ];
}
