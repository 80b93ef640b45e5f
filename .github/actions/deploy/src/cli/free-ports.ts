import type { BeIndex, BePorts, BeService, ClusterJson, FePorts, FeService } from '#compiler/contract/cluster-json.ts';
import { isEphemeralPort } from '#compiler/ports/client-ports.ts';
import { DeployError } from '../error.ts';
import { openedPorts } from '../world/place.ts';
import type { NewMachinePorts } from './occupied.ts';

interface Wanted {
  readonly fe: Partial<FePorts>;
  readonly be: { readonly address: string; readonly index: BeIndex; readonly ports: Partial<BePorts> }[];
}

/**
 * Picks the next free port above each taken one: BE ports per host, FE ports for all FEs alike.
 * @throws DeployError E_FE_PORT_TAKEN, E_NO_FREE_PORT
 */
export function chooseFreePorts(cluster: ClusterJson, fresh: readonly NewMachinePorts[]): Wanted {
  const carriers = fresh.filter(({ host }) => host.fe !== null);
  // All FEs share their ports, so none can move once one FE is deployed.
  const fixed = carriers.length < cluster.hosts.filter(host => host.fe !== null).length;
  const used = new Set(cluster.hosts.flatMap(host => host.be.flatMap(portsOf)));
  const others = new Set(cluster.hosts.flatMap(host => portsOf(host.fe)));
  const fe: Record<string, number> = {};
  for (const [name, port] of Object.entries(cluster.fe_ports)) {
    const taken = (candidate: number) => carriers.some(one => one.taken.has(candidate));
    const squatted = carriers.find(one => one.taken.has(port));
    if (squatted === undefined) continue;
    if (fixed) throw fixedPort(name, port, squatted.host.address);
    fe[name] = nextFree(
      port,
      candidate =>
        taken(candidate) || used.has(candidate) || others.has(candidate) || Object.values(fe).includes(candidate),
    );
  }
  const fePorts = new Set([...cluster.hosts.flatMap(host => portsOf(host.fe)), ...Object.values(fe)]);
  const be = fresh.flatMap(({ host, taken }) => {
    const own = new Set(host.be.flatMap(portsOf));
    return host.be.flatMap(one => {
      const moved: Record<string, number> = {};
      for (const [name, port] of Object.entries(one.ports)) {
        if (!taken.has(port)) continue;
        moved[name] = nextFree(port, candidate => taken.has(candidate) || own.has(candidate) || fePorts.has(candidate));
        own.add(moved[name]);
      }
      return Object.keys(moved).length === 0 ? [] : [{ address: host.address, index: one.index, ports: moved }];
    });
  });
  return { fe, be };
}

/** Returns all ports of a service, including those that only its conf file names. */
const portsOf = (service: BeService | FeService | null): number[] =>
  service === null ? [] : Object.values(openedPorts(service));

const HIGHEST = 65_535;

function nextFree(port: number, taken: (candidate: number) => boolean): number {
  for (let candidate = port + 1; candidate <= HIGHEST; candidate += 1)
    if (!taken(candidate) && !isEphemeralPort(candidate)) return candidate;
  throw new DeployError({
    code: 'E_NO_FREE_PORT',
    message: `No port above ${port} is free.`,
    hint: 'Choose the ports yourself.',
  });
}

const fixedPort = (name: string, port: number, host: string): DeployError =>
  new DeployError({
    code: 'E_FE_PORT_TAKEN',
    host,
    message: `${name} ${port} is in use on ${host}, but the deployed FEs use this port, and all FEs must use the same ports.`,
    hint: 'Stop the program that uses it there, or give that machine no FE (`fe: none`).',
  });
