import { DeployError } from '../error.ts';
import { Semaphore } from '../semaphore.ts';
import { newSshCounters } from '../ssh/counters.ts';
import type { SshCredentials } from '../ssh/credentials.ts';
import type { KnownHosts } from '../ssh/known-hosts.ts';
import { execOnce } from '../ssh/reach.ts';
import { type Known, known, unknown } from '../world/world.ts';
import { inventoryCommand, parseInventory } from './inventory.ts';
import type { InventoryByAddress, MachineInventory } from './machine-seen.ts';

export interface InventorySshOptions {
  readonly user: string;
  readonly port: number;
  readonly credentials: SshCredentials;
  readonly knownHosts: KnownHosts;
}

/** Limits of an inventory: machines in parallel, machines in total, and seconds for each login and each answer. */
const LIMITS = { atOnce: 8, machines: 100, login: 10, answer: 60 };

/** Lists the StarRocks processes on each machine. A machine that refuses the login is unknown. */
export async function inventoryMachines(
  addresses: readonly string[],
  ssh: InventorySshOptions,
): Promise<InventoryByAddress> {
  const gate = new Semaphore(LIMITS.atOnce);
  const ask = async (address: string, at: number): Promise<[string, Known<MachineInventory>]> => [
    address,
    at < LIMITS.machines
      ? await gate.run(() => inventoryOf(address, ssh))
      : unknown(`only ${LIMITS.machines} machines were asked`),
  ];
  return Object.fromEntries(await Promise.all(addresses.map(ask)));
}

async function inventoryOf(
  address: string,
  { user, port, credentials, knownHosts }: InventorySshOptions,
): Promise<Known<MachineInventory>> {
  const access = { address, host: address, port, user, sudo: false, bastion: null, host_key: null };
  try {
    const { stdout } = await execOnce(access, inventoryCommand(address), {
      credentials,
      knownHosts,
      counters: newSshCounters(),
      signal: new AbortController().signal,
      limitSeconds: LIMITS.login,
      timeoutMs: LIMITS.answer * 1000,
      maxBytes: 8_000_000,
    });
    const seen = parseInventory(address, stdout);
    return seen === null ? unknown('its answer was cut off') : known(seen);
  } catch (error) {
    if (error instanceof DeployError) return unknown(sshFailureReason(error, user));
    throw error;
  }
}

/** Words each cause the same way for every machine, so that the report can group the machines in one line. */
function sshFailureReason({ problem }: DeployError, user: string): string {
  switch (problem.code) {
    case 'E_HOST_KEY_UNKNOWN':
      return `host key not in known_hosts: compare its fingerprint in a first \`ssh ${user}@ADDRESS\``;
    case 'E_AUTH':
      return `SSH does not let ${user} in with this key: --ssh-user and --identity choose others`;
    case 'E_UNREACHABLE':
    case 'E_SSH_TIMEOUT':
    case 'E_CONNECTION_REFUSED_EARLY':
      return 'SSH does not answer';
    default:
      return problem.message.replace(/\.$/, '');
  }
}
