import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../error.ts';
import { splitList } from '../listed-in.ts';
import { readDesiredState } from '../repository/desired.ts';
import { readKnownHosts } from '../repository/known-hosts-file.ts';
import { checkAddressesKnown, chosenHosts } from '../run/chosen-hosts.ts';
import { newSshCounters } from '../ssh/counters.ts';
import type { KnownHosts } from '../ssh/known-hosts.ts';
import type { SshTarget } from '../ssh/login-failure.ts';
import { ConnectionPool } from '../ssh/reach.ts';
import type { FeRoutes } from '../starrocks/leader-session.ts';
import { surveyMembers } from '../starrocks/survey.ts';
import { parseFeAddress } from './fe-address.ts';
import { loadUserKeys } from './own-keys.ts';
import { readProjectAndUserKnownHosts } from './own-known-hosts.ts';
import { withPasswordPrompt } from './starrocks-login.ts';

/** The options that say how to reach a cluster, with or without a cluster.yaml. */
export interface ClusterAccessOptions {
  readonly generated: string;
  readonly knownHosts: string;
  readonly identity?: string;
  readonly hosts?: string;
  /** An FE of a cluster that no cluster.yaml describes. */
  readonly address?: string;
  /** StarRocks user, SSH user and SSH port there. */
  readonly user?: string;
  readonly sshUser: string;
  readonly sshPort: number;
}

type KeyOptions = Pick<ClusterAccessOptions, 'address' | 'knownHosts' | 'identity'>;

export interface TargetMachine {
  readonly access: SshTarget;
  /** null where no cluster.yaml describes the machine. */
  readonly host: CompiledHost | null;
}

export const hostsInOption = (options: { readonly hosts?: string }): string[] => splitList(options.hosts ?? '');

/** Seconds for the login to a machine that no cluster.yaml describes. */
const LOGIN_S = 10;

/**
 * Finds the chosen machines: those of cluster.yaml that are not in maintenance, or those that an FE names.
 * @throws DeployError E_UNKNOWN_HOST, those of generated/, or those of a login to StarRocks
 */
export async function findTargetMachines(options: ClusterAccessOptions): Promise<readonly TargetMachine[]> {
  const wanted = hostsInOption(options);
  if (options.address === undefined) {
    const { cluster } = await readDesiredState(options.generated);
    return chosenHosts(cluster, wanted)
      .filter(({ address, maintenance }) => !maintenance || wanted.includes(address))
      .map(host => ({ host, access: { ...host.ssh, address: host.address } }));
  }
  const { sshUser: user, sshPort: port } = options;
  const where = { ...parseFeAddress(options.address), user: options.user ?? 'root' };
  const { frontends, backends, compute_nodes } = await withPasswordPrompt(where, access => surveyMembers(access));
  const addresses = [...new Set([...frontends, ...backends, ...compute_nodes].map(({ host }) => host))];
  checkAddressesKnown(addresses, wanted, 'in that cluster');
  return addresses
    .filter(address => wanted.length === 0 || wanted.includes(address))
    .map(address => ({
      host: null,
      access: { address, host: address, port, user, sudo: false, bastion: null, host_key: null },
    }));
}

/** Returns a pool of SSH connections with the keys of the person at the terminal. */
export async function openUserPool(options: KeyOptions, limitSeconds = LOGIN_S): Promise<ConnectionPool> {
  return new ConnectionPool({
    credentials: await loadUserKeys(options.identity),
    knownHosts: await trustedHostKeys(options),
    counters: newSshCounters(),
    signal: new AbortController().signal,
    limitSeconds,
  });
}

/** A declared cluster trusts only the project's file, as in a deploy. With `--address`, ~/.ssh counts too. */
export const trustedHostKeys = ({ address, knownHosts }: KeyOptions): Promise<KnownHosts> =>
  address === undefined ? readKnownHosts(knownHosts) : readProjectAndUserKnownHosts(knownHosts);

/** Reaches each FE through the SSH server of its machine. */
export function feRoutesOverSsh({ hosts, fe_ports }: ClusterJson, reach: ConnectionPool): FeRoutes {
  const frontends = new Map(
    hosts.flatMap(({ address, ssh, fe, maintenance }) =>
      fe === null || maintenance ? [] : [[address, { ...ssh, address }] as const],
    ),
  );
  return {
    addresses: [...frontends.keys()],
    query_port: fe_ports.query_port,
    to: async address => {
      const access = frontends.get(address);
      if (access === undefined) throw notDeclared(address);
      const { forward } = await reach.connect(access);
      return { address, clock_skew_ms: 0, forward };
    },
  };
}

const notDeclared = (address: string): DeployError =>
  new DeployError({
    code: 'E_UNKNOWN_HOST',
    message: `${address} leads, but cluster.yaml does not name it.`,
    hint: 'Run `npm run status`.',
  });
