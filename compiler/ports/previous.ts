import { field, listAt } from '../contract/any-json.ts';
import type { BeIndex, BePorts, FePorts } from '../contract/cluster-json.ts';
import { type BePortName, bePortNames, fePortNames } from './names.ts';

/** The ports that the previous cluster.json assigned. */
export interface Allocations {
  readonly fe: Partial<FePorts>;
  /** Keyed by `beInstanceKey`. */
  readonly be: ReadonlyMap<string, Partial<BePorts>>;
}

export const beKey = (address: string, index: BeIndex): string => `${address}/${index}`;

/**
 * Reads the ports from a previous cluster.json of any release, and ignores everything that is not a valid port.
 * @param previous parsed JSON, or undefined if there is none
 * @param tried true if these ports were never deployed; then only BEs that share a machine keep theirs
 */
export function readAllocations(previous: unknown, tried = false): Allocations {
  const be = new Map<string, Partial<BePorts>>();
  for (const host of listAt(previous, 'hosts')) {
    const address = field(host, 'address');
    const services = listAt(host, 'be');
    if (tried && services.length < 2) continue;
    for (const service of services) {
      const index = field(service, 'index');
      if (typeof address !== 'string' || (typeof index !== 'number' && index !== 'cn')) continue;
      be.set(beKey(address, index), portsOf(field(service, 'ports'), bePortNames));
    }
  }
  return { fe: tried ? {} : portsOf(field(previous, 'fe_ports'), fePortNames), be };
}

function portsOf<Name extends keyof FePorts | BePortName>(
  value: unknown,
  names: readonly Name[],
): Partial<Record<Name, number>> {
  const ports: Partial<Record<Name, number>> = {};
  for (const name of names) {
    const port = field(value, name);
    if (typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= 65535) ports[name] = port;
  }
  return ports;
}
