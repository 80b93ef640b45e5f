import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { quoteCommand } from '#compiler/base/command-text.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  knownHostsName,
  type SshServer,
  serversWithUnknownHostKey,
} from '../../diagnose/host-keys.ts';
import { assertGeneratedIsFresh } from '../../remote/repository/check-generated.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { KNOWN_HOSTS_FILE, readKnownHosts } from '../../remote/repository/known-hosts-file.ts';
import { ConnectionPool } from '../../remote/ssh/connection-pool.ts';
import { newSshCounters } from '../../remote/ssh/counters.ts';
import { trustedFingerprints } from '../../remote/ssh/host-key.ts';
import { type KnownHosts, sshHostName } from '../../remote/ssh/known-hosts.ts';
import type { CommandDefinition } from '../command.ts';
import {
  addHostKeys,
  type ServerFingerprint,
  scanAndConfirmHostKeys,
  warnOfSharedHostKeys,
} from '../host-keys.ts';
import { SHARED_OPTIONS } from '../options.ts';
import { loadUserSshKeys } from '../user-keys.ts';
import { type FetchedHostKey, fetchHostKeyAsUser } from '../user-routes.ts';

export const TRUST_COMMAND: CommandDefinition = {
  name: 'trust',
  summary: "show the machines' host key fingerprints, and save those that you confirm",
  group: 'deploy',
  npmScriptDocs: [
    { description: "shows the machines' host keys, and saves those that you confirm" },
  ],
  declareOptions: command =>
    command
      .option(...SHARED_OPTIONS.generated)
      .option(...SHARED_OPTIONS.cluster)
      .option('--known-hosts <file>', 'where they are written', KNOWN_HOSTS_FILE)
      .option('--identity <file>', 'private key for bastions; default: as for every other command')
      .option('--yes', 'do not ask, because you have compared the fingerprints'),
  run: (options: TrustOptions & { readonly cluster: string }, command: Command) => {
    // Check that generated/ is up to date, unless the user gave `--generated` without `--cluster`: that folder may
    // belong to another cluster.yaml.
    const isTyped = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
    return trustHostKeys(
      isTyped('generated') && !isTyped('cluster')
        ? options
        : { ...options, freshFor: options.cluster },
    );
  },
};

export interface TrustOptions {
  readonly generated: string;
  /** A cluster.yaml with which `generated` must be up to date. The check is skipped if that file does not exist. */
  readonly freshFor?: string;
  readonly knownHosts: string;
  /** The private key, which is used only to log in to bastions. */
  readonly identity?: string;
  /** The person has compared the fingerprints already. */
  readonly yes?: boolean;
}

/** Fetches the host keys that are not known yet, shows their fingerprints, and saves them after a yes. */
export async function trustHostKeys(options: TrustOptions): Promise<number> {
  const { freshFor } = options;
  if (freshFor !== undefined && existsSync(freshFor))
    await assertGeneratedIsFresh(freshFor, options.generated);
  const { cluster } = await readDesiredState(options.generated);

  const knownBefore = await readKnownHosts(options.knownHosts);
  const directServers = serversWithUnknownHostKey(cluster, knownBefore).filter(
    ({ hostBehindBastion }) => hostBehindBastion === null,
  );
  const trusted = fingerprintsOfMachines(cluster, knownBefore);
  const directResult = await collectHostKeys(directServers, { ...options, trusted }, place =>
    fetchHostKeyAsUser(place, cluster.timeouts.ssh),
  );

  // Machines behind a bastion can be asked only after the bastion's own key is known.
  const known = await readKnownHosts(options.knownHosts);
  const serversBehindBastion = serversWithUnknownHostKey(cluster, known).filter(
    place => place.hostBehindBastion !== null,
  );
  if (directServers.length + serversBehindBastion.length === 0) {
    warnOfSharedHostKeys(trusted);
    process.stdout.write(
      'Every machine has a host key already, in cluster.yaml or in the known_hosts file. To replace one, delete it there.\n',
    );
    return 0;
  }

  if (directResult === 'refused') return 1;
  if (serversBehindBastion.length > 0 && directResult === 'only shown') {
    process.stdout.write(
      `Not asked yet, because they are behind a bastion: ${serversBehindBastion.map(knownHostsName).join(', ')}.\n`,
    );
    return 1;
  }

  const bastionResult = await collectHostKeysBehindBastions(
    serversBehindBastion,
    options,
    cluster,
    known,
  );
  const hasFailed = [directResult, bastionResult].some(
    result => result === 'incomplete' || result === 'refused',
  );
  return hasFailed ? 1 : 0;
}

const fingerprintsOfMachines = (
  { hosts }: Pick<ClusterJson, 'hosts'>,
  known: KnownHosts,
): ServerFingerprint[] =>
  hosts.flatMap(({ ssh: { host, port, host_key } }) =>
    trustedFingerprints(host, port, host_key, known).map(fingerprint => ({
      name: sshHostName(host, port),
      fingerprint,
    })),
  );

/**
 * The result of collecting host keys. `only shown`: nobody was there to confirm them. `refused`: the user said no.
 * `incomplete`: some machine did not send its key.
 */
type CollectionResult = 'written' | 'only shown' | 'refused' | 'incomplete';

async function collectHostKeysBehindBastions(
  serversBehindBastion: readonly SshServer[],
  options: TrustOptions,
  { cluster, hosts, timeouts }: ClusterJson,
  knownHosts: KnownHosts,
): Promise<CollectionResult> {
  if (serversBehindBastion.length === 0) return 'written';

  using pool = new ConnectionPool({
    credentials: await loadUserSshKeys(options.identity, cluster),
    knownHosts,
    counters: newSshCounters(),
    signal: new AbortController().signal,
    limitSeconds: timeouts.ssh,
  });
  return await collectHostKeys(
    serversBehindBastion,
    { ...options, trusted: fingerprintsOfMachines({ hosts }, knownHosts) },
    async place => {
      const { address, ssh } = place.hostBehindBastion as CompiledHost;
      const tunnel = (host: string, port: number) => pool.tunnelTo({ ...ssh, address, host, port });
      const { route = [], ...key } = await fetchHostKeyAsUser(place, timeouts.ssh, tunnel);
      return { ...key, route: [`the bastion ${ssh.bastion?.host}`, ...route] };
    },
  );
}

const WHY_NOT_WRITTEN = {
  'only shown': () => `: compare the fingerprints, then run ${quoteCommand('trust --yes')}.`,
  refused: () => `, because the answer was not "yes". Run ${quoteCommand('trust')} again.`,
};

async function collectHostKeys(
  servers: readonly SshServer[],
  options: TrustOptions & { readonly trusted: readonly ServerFingerprint[] },
  fetch: (place: SshServer) => Promise<FetchedHostKey>,
): Promise<CollectionResult> {
  if (servers.length === 0) return 'written';

  const { keys, confirmation, hasAllKeys } = await scanAndConfirmHostKeys(servers, fetch, options);
  const scanResult = hasAllKeys ? 'written' : 'incomplete';
  if (keys.length === 0) return scanResult;
  if (confirmation !== 'yes') {
    process.stdout.write(`Nothing was written${WHY_NOT_WRITTEN[confirmation]()}\n`);
    return hasAllKeys ? confirmation : scanResult;
  }

  await addHostKeys(options.knownHosts, keys);
  process.stdout.write(`${keys.length} written to ${options.knownHosts}. Commit it.\n`);
  return scanResult;
}
