/** Says who loses a port when the packet filters change, or when the BEs begin to ask for a login. */

import { abbreviateList } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { coversRange } from '#compiler/contract/network.ts';
import { ADMISSION_KEYS } from '#compiler/firewall/admissions.ts';
import { type FilterRules, portsOpenedBy } from '#compiler/firewall/filter-rules.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { callersText } from '../world/firewall/filter-advice.ts';
import { isRecordLost, type PacketFilter, rulesOfFilter } from '../world/firewall/packet-filter.ts';
import {
  connectedOutsidersOf,
  installedFilters,
  isNewMachine,
  isReinstalled,
} from '../world/firewall/wanted-filters.ts';
import { countNodesByNoun } from '../world/nodes/placement.ts';
import type { Step } from '../world/step.ts';

interface FilterChange {
  readonly machine: string;
  /** Absent if the machine has no filter. */
  readonly before: PacketFilter | undefined;
  readonly after: FilterRules;
}

/** Returns the filters that the steps give to machines whose nodes may have clients. */
function filterChangesOf(view: ClusterView, steps: readonly Step[]): FilterChange[] {
  const lastFilters = new Map(
    steps
      .flatMap(({ operations }) => operations)
      .flatMap(operation =>
        operation.kind === 'writeFilter' ? [[operation.host, operation.filter] as const] : [],
      ),
  );

  // Only the filters of other machines show that the ports were closed before the containers went.
  const hasHadFilters = [...installedFilters(view).values()].some(
    ({ filter }) => !isRecordLost(filter),
  );
  const hasNoClients = (machine: string): boolean =>
    isNewMachine(view, machine) || (hasHadFilters && isReinstalled(view, machine));

  return [...lastFilters].flatMap(([machine, filter]) =>
    filter === null || hasNoClients(machine)
      ? []
      : {
          machine,
          before: installedFilters(view).get(machine)?.filter,
          after: rulesOfFilter(filter),
        },
  );
}

/** Returns the closed ports that the whole of this address or range does not reach. */
function portsRefusing(rules: FilterRules, range: string): number[] {
  const opened = ADMISSION_KEYS.filter(key =>
    rules[key].some(entry => coversRange(entry, range)),
  ).flatMap(key => portsOpenedBy(key, rules));
  return rules.closed.filter(port => !opened.includes(port));
}

const portsText = (ports: readonly number[]): string =>
  abbreviateList([...new Set(ports)].sort((a, b) => a - b).map(String), 8);

export function lockOutDangers(view: ClusterView, steps: readonly Step[]): string[] {
  const changes = filterChangesOf(view, steps);
  return [
    ...describeClosedPorts(changes),
    ...describeNarrowedEntries(changes),
    ...describeCutConnections(view, changes),
  ];
}

/** Names the ports of loaders and readers that were open to everybody. */
function describeClosedPorts(changes: readonly FilterChange[]): string[] {
  const ports = changes.flatMap(({ before, after }) =>
    portsOpenedBy('allow', after).filter(
      port => after.closed.includes(port) && (before?.watched.includes(port) ?? true),
    ),
  );
  return ports.length === 0 ? [] : [closedPortsText(`the ports ${portsText(ports)}`)];
}

export const closedPortsText = (ports: string): string =>
  `Loaders, readers and a Prometheus lose ${ports}, unless \`firewall\` lists them or they use the proxy.`;

function describeNarrowedEntries(changes: readonly FilterChange[]): string[] {
  const losses = changes.flatMap(({ before, after }) => {
    if (before === undefined || isRecordLost(before)) return [];

    const rules = rulesOfFilter(before);
    return [...new Set(ADMISSION_KEYS.flatMap(key => rules[key]))].flatMap(range => {
      const refusedBefore = portsRefusing(rules, range);
      return portsRefusing(after, range)
        .filter(port => rules.closed.includes(port) && !refusedBefore.includes(port))
        .map(port => ({ address: range, port }));
    });
  });
  if (losses.length === 0) return [];

  const isUpdate = changes.some(
    ({ before }) => before?.allow_opens_all_ports && before.allow.length > 0,
  );
  const advice = isUpdate
    ? ' `firewall.allow` no longer opens the ports that only nodes use. Write a broker, another cluster, and the NAT or tunnel addresses of your machines into `firewall.trusted`.'
    : '';
  return [`These computers lose ports: ${callersText(losses)}.${advice}`];
}

function describeCutConnections(view: ClusterView, changes: readonly FilterChange[]): string[] {
  const callers = changes.flatMap(({ machine, after }) =>
    connectedOutsidersOf(view, machine).filter(({ address, port }) =>
      portsRefusing(after, address).includes(port),
    ),
  );
  return callers.length === 0
    ? []
    : [`The packet filters cut off callers that are connected now: ${callersText(callers)}.`];
}

/** Warns if running BEs get the login of their HTTP port, as by an update, an upgrade or a line in `be_conf`. */
export function httpLoginWarning(base: ClusterJson | null, head: ClusterJson): string[] {
  const hostsBefore = new Map(base?.hosts.map(host => [host.address, host]));
  const newLogins = head.hosts.flatMap(({ address, be }) =>
    be.flatMap(({ name, http_login }) => {
      const before = hostsBefore.get(address)?.be.find(service => service.name === name);
      const isNew = before !== undefined && before.http_login !== http_login;
      // A BE with the default may still be waiting for a reader.
      const mayLackIt = isNew && before.http_login !== 'declared';
      return mayLackIt && http_login !== undefined ? [{ name, http_login }] : [];
    }),
  );
  if (newLogins.length === 0) return [];

  const readers = newLogins.some(({ http_login }) => http_login === 'declared')
    ? 'Your own Prometheus needs a StarRocks user then.'
    : 'That waits if the deploy sees your own Prometheus, but any other reader of the metrics needs a StarRocks user.';
  return [
    `After the next start, the HTTP port of ${countNodesByNoun(newLogins.map(({ name }) => name))} asks for a login. ${readers} Loaders read rejected rows from the ErrorURL, because \`load_tracking_logs\` cannot.`,
  ];
}
