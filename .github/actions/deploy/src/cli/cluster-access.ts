import { quoteCommand } from '#compiler/base/command-text.ts';
import { DEFAULT_PASSWORD_VARIABLE } from '#compiler/base/password-variables.ts';
import { looksLikeMistypedAddress, shortIpv6, splitPort } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../base/error.ts';
import { readSecret } from '../base/secret-sources.ts';
import { splitList } from '../base/split-list.ts';
import { type DesiredState, readDesiredState } from '../remote/repository/desired-state.ts';
import { readKnownHosts } from '../remote/repository/known-hosts-file.ts';
import { ConnectionPool } from '../remote/ssh/connection-pool.ts';
import { newSshCounters } from '../remote/ssh/counters.ts';
import type { KnownHosts } from '../remote/ssh/known-hosts.ts';
import type { SshTarget } from '../remote/ssh/login-failure.ts';
import type { FeAddressesAndConnector } from '../remote/starrocks/session/leader-session.ts';
import { isPasswordError } from '../remote/starrocks/session/login.ts';
import { SqlFailure } from '../remote/starrocks/session/sql-failure.ts';
import { readClusterMembersFromFe } from '../remote/starrocks/survey.ts';
import { rejectUnknownAddresses, selectHostsByAddress } from '../run/inputs/chosen-hosts.ts';
import { canPromptUser, promptForSecret } from './ask.ts';
import { readProjectAndUserKnownHosts } from './host-keys.ts';
import { loadUserSshKeys } from './user-keys.ts';

/** The options that say how to reach a cluster, with or without a cluster.yaml. */
export interface ClusterAccessOptions {
  readonly generated: string;
  readonly knownHosts: string;
  readonly identity?: string;
  readonly hosts?: string;
  /** The address of an FE, to reach a cluster that has no cluster.yaml. */
  readonly address?: string;
  /** The StarRocks user. Like `sshUser` and `sshPort`, it is for a cluster that is reached with `--address`. */
  readonly user?: string;
  readonly sshUser: string;
  readonly sshPort: number;
}

type KeyOptions = Pick<ClusterAccessOptions, 'address' | 'knownHosts' | 'identity'>;

export interface TargetMachine {
  readonly sshTarget: SshTarget;
  /** The machine's entry in the compiled cluster.yaml; null for a machine that was found with `--address`. */
  readonly host: CompiledHost | null;
}

interface Targets {
  readonly machines: readonly TargetMachine[];
  /** The compiled cluster.yaml; null for a cluster that is reached with `--address`. */
  readonly desired: DesiredState | null;
}

export const parseHostsOption = (options: { readonly hosts?: string }): string[] =>
  splitList(options.hosts ?? '');

/** The SSH login timeout with `--address`, where no cluster.yaml sets one. */
const LOGIN_SECONDS = 10;

/**
 * Returns the machines that a command is to run on. They come from cluster.yaml, or with `--address` from the member
 * list of that FE. Machines in maintenance are included only if `--hosts` names them.
 * @throws DeployError E_UNKNOWN_HOST, or the error from reading generated/ or from logging in to StarRocks
 */
export async function findTargetMachines(options: ClusterAccessOptions): Promise<Targets> {
  const chosenAddresses = parseHostsOption(options);
  if (options.address === undefined) {
    const desired = await readDesiredState(options.generated);
    const machines = selectHostsByAddress(desired.cluster, chosenAddresses)
      .filter(({ address, maintenance }) => !maintenance || chosenAddresses.includes(address))
      .map(host => ({ host, sshTarget: { ...host.ssh, address: host.address } }));
    return { machines, desired };
  }

  const { sshUser: user, sshPort: port } = options;
  const login = { ...parseFeAddress(options.address), user: options.user ?? 'root' };
  const { frontends, backends, compute_nodes } = await withPasswordPrompt(login, access =>
    readClusterMembersFromFe(access),
  );

  const addresses = [
    ...new Set([...frontends, ...backends, ...compute_nodes].map(({ host }) => host)),
  ];
  rejectUnknownAddresses(addresses, chosenAddresses, 'in that cluster');

  const machines = addresses
    .filter(address => chosenAddresses.length === 0 || chosenAddresses.includes(address))
    .map(address => ({
      host: null,
      sshTarget: { address, host: address, port, user, sudo: false, bastion: null, host_key: null },
    }));
  return { machines, desired: null };
}

/**
 * Returns a pool of SSH connections with the keys of the person at the terminal.
 * @param cluster sets the login timeout, and may have a key of its own; undefined for a cluster that is reached with `--address`
 */
export async function openSshPoolWithUserKeys(
  options: KeyOptions,
  cluster: Pick<ClusterJson, 'cluster' | 'timeouts'> | undefined,
): Promise<ConnectionPool> {
  return new ConnectionPool({
    credentials: await loadUserSshKeys(options.identity, cluster?.cluster),
    knownHosts: await trustedHostKeys(options),
    counters: newSshCounters(),
    signal: new AbortController().signal,
    limitSeconds: cluster?.timeouts.ssh ?? LOGIN_SECONDS,
  });
}

/**
 * Reads the trusted host keys from the project's known_hosts file, as a deploy does. With `--address`, also reads
 * ~/.ssh/known_hosts.
 */
export const trustedHostKeys = ({ address, knownHosts }: KeyOptions): Promise<KnownHosts> =>
  address === undefined ? readKnownHosts(knownHosts) : readProjectAndUserKnownHosts(knownHosts);

/** Reaches each FE through the SSH server of its machine. */
export function sshTunnelsToFrontends(
  { hosts, fe_ports }: ClusterJson,
  pool: ConnectionPool,
): FeAddressesAndConnector {
  const sshTargets = new Map(
    hosts.flatMap(({ address, ssh, fe, maintenance }) =>
      fe === null || maintenance ? [] : [[address, { ...ssh, address }] as const],
    ),
  );
  return {
    addresses: [...sshTargets.keys()],
    query_port: fe_ports.query_port,
    routeTo: async address => {
      const sshTarget = sshTargets.get(address);
      if (sshTarget === undefined) throw undeclaredLeaderError(address);

      const { forward } = await pool.connect(sshTarget);
      return { address, clock_skew_ms: 0, forward };
    },
  };
}

const undeclaredLeaderError = (address: string): DeployError =>
  new DeployError({
    code: 'E_UNKNOWN_HOST',
    message: `${address} leads, but cluster.yaml does not name it.`,
    hint: `Run ${quoteCommand('status')}.`,
  });

const QUERY_PORT = 9030;

/**
 * Reads `ADDRESS` or `ADDRESS:QUERY_PORT`. An IPv6 address needs brackets if a port follows.
 * @throws DeployError E_ADDRESS
 */
export function parseFeAddress(given: string): {
  readonly host: string;
  readonly query_port: number;
} {
  const { host: written, port = QUERY_PORT } = splitPort(given.trim());
  const host = /^[A-Za-z0-9][\w.-]*$/.test(written)
    ? written
    : shortIpv6(written.replace(/^\[(.*)\]$/, '$1'));
  const query_port = Number(port);

  const isHost = host !== undefined && !looksLikeMistypedAddress(host);
  const isPort = query_port > 0 && query_port < 65_536;
  if (isHost && isPort) return { host, query_port };

  throw new DeployError({
    code: 'E_ADDRESS',
    message: `${JSON.stringify(given)} is not the address of an FE.`,
    hint: `Write an address or a name, and the query_port where it is not ${QUERY_PORT}: 10.0.0.11 or 10.0.0.11:9030.`,
  });
}

const TRIES = 3;

interface PasswordPromptSubject {
  readonly user: string;
  /** The FE address or cluster name that the password prompt shows. */
  readonly host: string;
}

/**
 * Runs `work` with the password from the environment, or with none, and asks for another one while StarRocks denies
 * access.
 * @param variable the environment variable with the password
 * @throws DeployError E_SQL_LOGIN if nobody is there to ask, or the right password was not typed
 */
export async function withPasswordPrompt<W extends PasswordPromptSubject, T>(
  login: W,
  work: (access: W & { readonly password: string | null }) => Promise<T>,
  variable = DEFAULT_PASSWORD_VARIABLE,
): Promise<T> {
  let password = readSecret(variable, process.env) || null;
  for (let promptCount = 0; ; promptCount += 1) {
    try {
      return await work({ ...login, password });
    } catch (error) {
      if (!isAccessDenied(error)) throw error;

      const question = `StarRocks password of ${login.user} on ${login.host}: `;
      const typed =
        promptCount < TRIES && canPromptUser() ? await promptForSecret(question, variable) : null;
      if (!typed) throw loginError(error, variable);
      password = typed;
    }
  }
}

const isAccessDenied = (error: unknown): error is DeployError =>
  isPasswordError(error) || (error instanceof SqlFailure && error.kind === 'access-denied');

const loginError = ({ message }: DeployError, variable: string): DeployError =>
  new DeployError({
    code: 'E_SQL_LOGIN',
    message,
    hint: `Put the password into the environment variable ${variable}, or run this in a terminal, where it is asked for. --user names another user.`,
  });
