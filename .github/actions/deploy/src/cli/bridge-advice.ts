/* A machine that SSH does not reach can tell nothing, so `doctor` looks for a bridge of Docker from this side. */
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { isInRange } from '#compiler/contract/network.ts';
import {
  bridgeThatHides,
  DEFAULT_BRIDGE_RANGE,
  MOVE_BRIDGE_ADVICE,
  parseKernelRoutes,
} from '../planner/conditions/docker-bridges.ts';

/** The network of the computer that runs the command. */
export interface OwnNetwork {
  readonly addresses: readonly string[];
  /** The text of /proc/net/route; '' on other systems than Linux. */
  readonly routeTable: string;
}

export const readOwnNetwork = async (): Promise<OwnNetwork> => ({
  addresses: Object.values(networkInterfaces()).flatMap(entries =>
    (entries ?? []).map(({ address }) => address),
  ),
  routeTable: await readFile('/proc/net/route', 'utf8').catch(() => ''),
});

/**
 * Returns the hint for a machine that does not answer this computer.
 * @param usualHint names the other causes
 */
export function hintForSilentMachine(address: string, usualHint: string, own: OwnNetwork): string {
  const routes = parseKernelRoutes(own.routeTable);
  const bridge = bridgeThatHides(address, routes);
  if (bridge !== undefined)
    return `Docker's bridge ${bridge.device} (${bridge.range}) on this computer hides ${address}. Give the bridge another range: for docker0, that is \`bip\` in /etc/docker/daemon.json.`;

  const hidden = own.addresses.find(
    ip =>
      !ip.includes(':') &&
      isInRange(ip, DEFAULT_BRIDGE_RANGE) &&
      bridgeThatHides(ip, routes) === undefined,
  );
  if (hidden === undefined) return usualHint;
  return `This computer has the address ${hidden}. If ${address} has a Docker with its default bridge docker0 (${DEFAULT_BRIDGE_RANGE}), it cannot answer. ${MOVE_BRIDGE_ADVICE}. Otherwise: ${usualHint}`;
}
