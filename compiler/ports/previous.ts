import { jsonField, jsonList } from '../contract/any-json.ts';
import type { BeIndex, BePorts, FePorts } from '../contract/cluster-json.ts';
import { type BePortName, bePortNames, fePortNames } from './names.ts';

/** The ports that the previous cluster.json assigned. */
export interface PreviousPorts {
  readonly fe: Partial<FePorts>;
  /** Keyed by `beInstanceKey`. */
  readonly be: ReadonlyMap<string, Partial<BePorts>>;
}

export const beInstanceKey = (address: string, index: BeIndex): string => `${address}/${index}`;

/**
 * Reads the ports from a previous cluster.json of any release, and ignores everything that is not a valid port.
 * @param previous parsed JSON, or undefined if there is none
 * @param tried true if these ports were never deployed; then only BEs that share a machine keep theirs
 */
export function readPreviousPorts(previous: unknown, tried = false): PreviousPorts {
  const be = new Map<string, Partial<BePorts>>();
  for (const host of jsonList(previous, 'hosts')) {
    const address = jsonField(host, 'address');
    const services = jsonList(host, 'be');
    if (tried && services.length < 2) continue;
    for (const service of services) {
      const index = jsonField(service, 'index');
      if (typeof address !== 'string' || (typeof index !== 'number' && index !== 'cn')) continue;
      be.set(beInstanceKey(address, index), portsOf(jsonField(service, 'ports'), bePortNames));
    }
  }
  return { fe: tried ? {} : portsOf(jsonField(previous, 'fe_ports'), fePortNames), be };
}

function portsOf<Name extends keyof FePorts | BePortName>(
  value: unknown,
  names: readonly Name[],
): Partial<Record<Name, number>> {
  const ports: Partial<Record<Name, number>> = {};
  for (const name of names) {
    const port = jsonField(value, name);
    if (typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= 65535) ports[name] = port;
  }
  return ports;
}
