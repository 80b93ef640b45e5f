import { abbreviateList } from '#compiler/base/message-text.ts';
import type { FilterObstacle, PortCaller } from './packet-filter.ts';

/** The machine keeps its filter here, on the root disk: `deploy_dir` may be mounted after Docker has started. */
export const FILTER_FOLDER = '/etc/starrocks-ha/firewall';

const FILTER_SCRIPT = `${FILTER_FOLDER}/filter.sh`;

/** Loads the filter on a machine without systemd, whose start script of Docker reads the file with this line. */
export const LOAD_FILTER_LINE = `[ ! -e ${FILTER_SCRIPT} ] || sh ${FILTER_SCRIPT} load`;

export const REMOVE_FILTER_LINE = `[ ! -e ${FILTER_SCRIPT} ] || sh ${FILTER_SCRIPT} remove`;

/** For each obstacle: what follows the machine's address in a sentence, and what removes the obstacle. */
export const FILTER_OBSTACLES: Readonly<
  Record<FilterObstacle, { readonly fault: string; readonly todo: string }>
> = {
  'no-program': {
    fault: 'has neither nft nor iptables',
    todo: 'Install the package nftables there',
  },
  'no-iproute': {
    fault: 'lacks the programs ip and ss',
    todo: 'Install the package iproute2 or iproute there',
  },
  'no-boot': {
    fault: 'has no systemd, so nothing would load a packet filter at a boot',
    todo: `Add the line \`${LOAD_FILTER_LINE}\` to /etc/default/docker or /etc/conf.d/docker there`,
  },
  'temporary-address': {
    fault: 'has temporary IPv6 addresses, which no packet filter can follow',
    todo: 'Set `use_tempaddr` to 0 for its network interfaces',
  },
};

export const OPEN_ALL_PORTS_TEXT =
  'write `firewall: false` in cluster.yaml, which leaves the ports open';

/** Returns `10.0.5.7 (8040, 9060), 10.0.5.8 (8040)`. Of many callers, it names the first in the list. */
export function callersText(callers: readonly PortCaller[], maxNamed = 8): string {
  const texts = [...Map.groupBy(callers, ({ address }) => address)].map(([address, calls]) => {
    const ports = new Set(calls.map(({ port }) => port));
    return `${address} (${[...ports].sort((a, b) => a - b).join(', ')})`;
  });
  return abbreviateList(texts, maxNamed);
}
