import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { userInfo } from 'node:os';
import { basename, resolve } from 'node:path';
import { formatBytes, gibibyte } from '#compiler/base/byte-size.ts';
import { localCommand, quoteCommand } from '#compiler/base/command-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import {
  looksLikeMistypedAddress,
  MISTYPED_ADDRESS_HINT,
  shortIpv6,
} from '#compiler/contract/address.ts';
import { httpLoginOf } from '#compiler/contract/http-login.ts';
import { POWERS_BY_KEY } from '#compiler/firewall/admissions.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { DeployError } from '../base/error.ts';
import { readInputValue, splitMachineList } from '../base/input-kinds.ts';
import { splitList } from '../base/split-list.ts';
import type { NewClusterSettings } from '../features/install/owner-files.ts';
import {
  inspectNewMachineCommand,
  type NewMachineFacts,
  parseNewMachineFacts,
  suggestedLoginUser,
} from '../remote/machine/observation/new-machine.ts';
import { execOnce } from '../remote/ssh/connection-pool.ts';
import { newSshCounters } from '../remote/ssh/counters.ts';
import type { SshCredentials } from '../remote/ssh/credentials.ts';
import type { HostKey } from '../remote/ssh/known-hosts.ts';
import { readSshSettings } from '../remote/ssh/ssh-config.ts';
import { askLine, canPromptUser } from './ask.ts';
import { type ScannedHostKey, type SshAddress, scanAndConfirmHostKeys } from './host-keys.ts';
import { printNotice } from './output.ts';
import { describeSharedAddress, sshPortsOfTypedHosts } from './typed-routes.ts';
import { loadUserSshKeys } from './user-keys.ts';
import { fetchHostKeyAsUser, USER_ROUTES } from './user-routes.ts';

export interface NewClusterOptions {
  readonly name?: string;
  readonly hosts?: string;
  readonly version?: string;
  readonly sshUser?: string;
  readonly sshPort?: number;
  /** Folder on the machines for StarRocks and its data. */
  readonly data?: string;
  /** The entries of `firewall.loaders`, with commas between them. */
  readonly loaders?: string;
  /** The same for `firewall.allow`. */
  readonly allow?: string;
}

/** A person's answers about a cluster that does not exist yet. */
export interface NewClusterAnswers {
  readonly cluster: NewClusterSettings;
  /** The host keys whose fingerprints the user has confirmed. */
  readonly hostKeys: readonly ScannedHostKey[];
}

const DEFAULT_DATA_FOLDER = '/opt/starrocks-ha';

/**
 * Prompts for the settings of a new cluster that the command-line options leave out. Logs in to the machines to suggest
 * an SSH user and a data folder. Without a terminal, uses the defaults instead of prompting.
 * @param folder the cluster is named after this folder, unless `--name` is given
 * @param usualPort the SSH port of the repository's other clusters, which a person's new machines probably have too
 */
export async function askForNewCluster(
  options: NewClusterOptions,
  folder: string,
  usualPort = 22,
): Promise<NewClusterAnswers> {
  const name =
    options.name ??
    (clusterNameFromFolder(folder) ||
      (await askRequired('Name of the cluster, such as analytics: ', '--name')));
  const { typedHosts, addresses } = await askAddresses(options.hosts);
  const sshAliases = await aliasesWithOwnProxy(typedHosts, addresses);
  const servers = addresses.map(address => sshAliases[address] ?? address);
  const common = {
    name,
    hosts: addresses,
    ...(Object.keys(sshAliases).length > 0 && { sshAliases }),
    version: options.version ?? RECOMMENDED_RELEASE,
  };

  const { sshUser, sshPort, data } = options;
  const needsNoQuestions = sshUser !== undefined && data !== undefined;
  if (!canPromptUser() || needsNoQuestions)
    return {
      cluster: {
        ...common,
        ...sshSettings(sshUser ?? 'root', sshPort ?? 22),
        ...deployDirSetting(data ?? DEFAULT_DATA_FOLDER),
        ...firewallSetting(options),
      },
      hostKeys: [],
    };

  const ssh = await readSshSettings({ host: typedHosts[0] ?? '' });
  // If ~/.ssh/config names no user for the machine, `ssh -G` prints the local user name.
  const likelyUser = ssh.user === userInfo().username ? 'root' : ssh.user;
  const ports = sshPort === undefined ? await sshPortsOfTypedHosts(typedHosts, usualPort) : [];
  const port = sshPort ?? ports[0] ?? usualPort;
  const places = servers.map((host, index) => ({ host, port: ports[index] ?? port }));
  const ownPorts = addresses.flatMap((address, index) =>
    (ports[index] ?? port) === port ? [] : [[address, ports[index]]],
  );

  const hostKeys = await askToTrustHostKeys(places, sshUser ?? likelyUser);
  const usersToTry = sshUser === undefined ? [...new Set(['root', ssh.user])] : [sshUser];
  let probe = await probeNewMachines(hostKeys, usersToTry);
  const user =
    sshUser ?? (await askWithDefault('SSH user', '--ssh-user', probe.user ?? likelyUser));
  if (user !== probe.user) probe = await probeNewMachines(hostKeys, [user]);
  if (hostKeys.length > 0) printAccessProblems(user, servers, probe);

  return {
    cluster: {
      ...common,
      ...sshSettings(user, port),
      ...(ownPorts.length > 0 && { sshPorts: Object.fromEntries(ownPorts) }),
      ...deployDirSetting(data ?? (await askDataFolder(probe))),
      ...firewallSetting(
        (options.loaders ?? options.allow) === undefined
          ? { loaders: await askWhoLoads(common.version) }
          : options,
      ),
    },
    hostKeys,
  };
}

/** Returns the options that have a value, each as a person types it. */
export const givenFlags = ({
  name,
  hosts,
  version,
  sshUser,
  sshPort,
  data,
  loaders,
  allow,
}: NewClusterOptions): [flag: string, value: string][] =>
  Object.entries({
    name,
    hosts,
    version,
    'ssh-user': sshUser,
    'ssh-port': sshPort,
    data,
    loaders,
    allow,
  })
    .filter(([, value]) => value !== undefined)
    .map(([option, value]) => [`--${option}`, String(value)]);

/** Returns the options of `init` that give these answers again. */
export const optionsForAnswers = ({
  name,
  hosts,
  version,
  ssh,
  deploy_dir,
  firewall,
}: NewClusterSettings): string =>
  givenFlags({
    name,
    hosts: hosts.join(),
    version,
    sshUser: ssh?.user ?? 'root',
    ...(ssh?.port !== undefined && { sshPort: ssh.port }),
    data: deploy_dir ?? DEFAULT_DATA_FOLDER,
    ...(firewall?.loaders && { loaders: firewall.loaders.join() }),
    ...(firewall?.allow && { allow: firewall.allow.join() }),
  })
    .map(words => localCommand(...words))
    .join(' ');

/**
 * Derives a cluster name from a folder name. Keeps only letters, digits and hyphens, as it is used in container labels.
 */
const clusterNameFromFolder = (folder: string): string =>
  basename(resolve(folder))
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^[^a-z]+|-+$/g, '');

async function askRequired(question: string, option: string): Promise<string> {
  const answer = canPromptUser() ? await askLine(question, option) : null;
  if (answer) return answer;

  throw new DeployError({
    code: 'E_INPUT',
    message: `A new cluster needs ${option}.`,
    hint: 'For example: --name analytics --hosts 192.168.1.10,192.168.1.11,192.168.1.12',
  });
}

async function askWithDefault(question: string, option: string, proposal: string): Promise<string> {
  return (await askLine(`${question} [${proposal}]: `, option)) || proposal;
}

/** Resolves host names that the person types, and asks again if one has no address. */
async function askAddresses(
  given: string | undefined,
): Promise<{ readonly typedHosts: string[]; readonly addresses: string[] }> {
  if (given !== undefined) {
    const typedHosts = splitList(given);
    return { typedHosts, addresses: typedHosts.map(host => shortIpv6(host) ?? host) };
  }

  for (;;) {
    const typed = splitMachineList(
      await askRequired('Addresses of its machines, the bootstrap FE first: ', '--hosts'),
    );
    // A resolver would read `10.0.1` as 10.0.0.1, and a search domain may answer for any name.
    const mistyped = typed.filter(looksLikeMistypedAddress);
    if (mistyped.length > 0) {
      printNotice(`${mistyped.join(', ')}: this is no address or range. ${MISTYPED_ADDRESS_HINT}`);
      continue;
    }

    const resolved = await Promise.all(typed.map(addressOf));
    const sharedAddressAdvice = describeSharedAddress(typed, resolved);
    if (sharedAddressAdvice !== null) {
      printNotice(sharedAddressAdvice);
      continue;
    }

    const unresolvedHosts = typed.filter((_, index) => resolved[index] === null);
    if (unresolvedHosts.length === 0)
      return { typedHosts: typed, addresses: resolved.flatMap(address => address ?? []) };

    printNotice(
      unresolvedHosts.some(host => /:\d+$/.test(host))
        ? 'Type the addresses without a port. For another SSH port, start again with `--ssh-port PORT`.'
        : `${unresolvedHosts.join(', ')}: no IPv4 address was found.`,
    );
  }
}

async function addressOf(name: string): Promise<string | null> {
  if (isIP(name) !== 0) return shortIpv6(name) ?? name;

  const { hostName } = await USER_ROUTES.settingsOf({ host: name, port: 22 });
  const address =
    isIP(hostName) === 0 ? await lookUpIpv4(hostName) : (shortIpv6(hostName) ?? hostName);
  if (address !== null) printNotice(`${name} is ${address}.`);
  return address;
}

/**
 * Returns, by address, the typed names for which ~/.ssh/config has another proxy than for the address. Other aliases
 * stay out of cluster.yaml, because colleagues and workflows do not have them.
 */
async function aliasesWithOwnProxy(
  typed: readonly string[],
  addresses: readonly string[],
): Promise<Record<string, string>> {
  const aliases: Record<string, string> = {};
  for (const [index, address] of addresses.entries()) {
    const alias = typed[index] ?? address;
    if (alias === address) continue;

    const [ofAlias, ofAddress] = await Promise.all([
      readSshSettings({ host: alias }),
      readSshSettings({ host: address }),
    ]);
    const proxy = ofAlias.proxyJump ?? ofAlias.proxyCommand;
    const hasOwnProxy = proxy !== null && proxy !== (ofAddress.proxyJump ?? ofAddress.proxyCommand);
    const hasOwnKey =
      ofAlias.identityAgent !== ofAddress.identityAgent ||
      ofAlias.identityFiles.join() !== ofAddress.identityFiles.join();

    if (hasOwnProxy) aliases[address] = alias;
    else if (hasOwnKey)
      printNotice(`To use the key of ${alias}, add ${address} to its Host line in ~/.ssh/config.`);
  }
  return aliases;
}

async function lookUpIpv4(name: string): Promise<string | null> {
  const answer = await lookup(name, { family: 4 }).catch(() => null);

  return answer === null || answer.address.startsWith('127.') ? null : answer.address;
}

/** Fetches the machines' host keys and asks the user to confirm them. Returns [] unless the user says yes. */
async function askToTrustHostKeys(
  hosts: readonly SshAddress[],
  user: string,
): Promise<readonly ScannedHostKey[]> {
  printNotice(`Asking ${plural(hosts.length, 'machine')} …`);
  const places = hosts.map(place => ({ ...place, user }));
  const port = [...new Set(hosts.map(place => place.port))].join(' or ');
  const { keys, confirmation, hasAllKeys } = await scanAndConfirmHostKeys(
    places,
    place => fetchHostKeyAsUser(place, NEW_MACHINE_SSH_TIMEOUT_S),
    {},
  );

  if (!hasAllKeys)
    printNotice(`If SSH does not listen on port ${port}, start again with \`--ssh-port PORT\`.`);
  if (confirmation === 'yes') return keys;

  printNotice(
    `You did not type "yes", so no host key is saved. Without a login, the suggestions are the defaults. ${quoteCommand('deploy')} asks again.`,
  );
  return [];
}

/**
 * Returns the `ssh` section of the new cluster file, if it needs one. Users other than root need sudo: containers write
 * as root.
 */
function sshSettings(user: string, port: number): Pick<NewClusterSettings, 'ssh'> {
  if (user === 'root' && port === 22) return {};

  const userSettings = user === 'root' ? {} : { user, sudo: true as const };
  return { ssh: { ...userSettings, ...(port !== 22 && { port }) } };
}

const deployDirSetting = (data: string): Pick<NewClusterSettings, 'deploy_dir'> =>
  data === DEFAULT_DATA_FOLDER ? {} : { deploy_dir: data };

function firewallSetting({
  loaders,
  allow,
}: NewClusterOptions): Pick<NewClusterSettings, 'firewall'> {
  const firewall = {
    ...(loaders && { loaders: splitList(loaders) }),
    ...(allow && { allow: splitList(allow) }),
  };
  return Object.keys(firewall).length === 0 ? {} : { firewall };
}

/** Returns the addresses and ranges that the person types, with commas between them; '' for none. */
async function askWhoLoads(release: string): Promise<string> {
  printNotice(
    httpLoginOf({ release, conf: {} }) === undefined
      ? `Other computers can use SQL, and load through a proxy, which \`clients\` in cluster.yaml adds. For Stream Load without it, the packet filter must admit them. They can then also ${POWERS_BY_KEY.loaders}.`
      : 'Other computers can use SQL. For Stream Load, the packet filter must admit them.',
  );

  for (;;) {
    const answer = await askWithDefault(
      'Who loads data? Addresses, or ranges such as 10.0.5.0/24',
      '--loaders',
      'nobody',
    );
    if (answer === 'nobody') return '';

    try {
      return readInputValue('networks', answer, 'Who loads data');
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;
      printNotice(`${error.message} ${error.problem.hint}`);
    }
  }
}

function printAccessProblems(
  user: string,
  hosts: readonly string[],
  { factsByAddress }: NewMachinesProbe,
): void {
  if (factsByAddress.size === 0) {
    printNotice(`${user} cannot log in to any machine, so the suggestions are the defaults.`);
    return;
  }

  const hostsWithoutLogin = hosts.filter(host => !factsByAddress.has(host));
  if (hostsWithoutLogin.length > 0)
    printNotice(`${user} cannot log in to ${hostsWithoutLogin.join(', ')} yet.`);

  const hostsWithoutSudo = [...factsByAddress].flatMap(([host, { isRoot, hasPasswordlessSudo }]) =>
    isRoot || hasPasswordlessSudo ? [] : [host],
  );
  if (hostsWithoutSudo.length > 0)
    printNotice(
      `${user} needs sudo without a password on ${hostsWithoutSudo.join(', ')}: ${quoteCommand('doctor')} says how.`,
    );
}

async function askDataFolder({ factsByAddress }: NewMachinesProbe): Promise<string> {
  const disks = disksPresentOnAllMachines([...factsByAddress.values()]);
  const free = disks
    .map(({ mountPoint, freeBytes }) => `${mountPoint} ${formatBytes(freeBytes)}`)
    .join(', ');
  printNotice(
    `Choose a large disk: to move the data later, a deploy copies all of it.${free === '' ? '' : ` Free on every machine: ${free}.`}`,
  );

  for (;;) {
    const folder = await askWithDefault(
      'Folder for the data, on every machine',
      '--data',
      suggestDataFolder(disks),
    );
    if (/^\/[^/]/.test(folder)) {
      printDiskOfFolder(folder, disks);
      return folder.replace(/\/+$/, '');
    }
    printNotice('Write an absolute path, such as /data/starrocks-ha.');
  }
}

/** Says on which disk the folder is, and whether another one has much more room. */
function printDiskOfFolder(folder: string, disks: readonly Disk[]): void {
  const [folderDisk] = disks
    .filter(({ mountPoint }) =>
      `${folder}/`.startsWith(mountPoint === '/' ? '/' : `${mountPoint}/`),
    )
    .toSorted((a, b) => b.mountPoint.length - a.mountPoint.length);
  if (folderDisk === undefined) return;

  const where =
    folderDisk.mountPoint === '/' ? 'the root disk' : `the disk of ${folderDisk.mountPoint}`;
  const [largest] = disks;
  const hasMuchMoreRoom = largest !== undefined && largest.freeBytes >= 2 * folderDisk.freeBytes;
  const largerDiskSentence = hasMuchMoreRoom
    ? ` ${largest.mountPoint} has ${formatBytes(largest.freeBytes)}.`
    : '';
  printNotice(
    `Data goes to ${folder}, on ${where}, with ${formatBytes(folderDisk.freeBytes)} free.${largerDiskSentence}`,
  );
}

/** Disks with less free space are not proposed, except the root disk. */
const MIN_DISK_BYTES = 20 * gibibyte;

interface Disk {
  readonly mountPoint: string;
  /** Free bytes on the machine that has the fewest. */
  readonly freeBytes: number;
}

/** Returns up to four mount points that exist on every machine, the one with the most free space first. */
export function disksPresentOnAllMachines(machines: readonly NewMachineFacts[]): Disk[] {
  const [first, ...others] = machines;

  return [...(first?.freeBytesByMount ?? [])]
    .filter(([mount]) => others.every(({ freeBytesByMount }) => freeBytesByMount.has(mount)))
    .map(([mount]) => ({
      mountPoint: mount,
      freeBytes: Math.min(
        ...machines.map(({ freeBytesByMount }) => freeBytesByMount.get(mount) ?? 0),
      ),
    }))
    .filter(({ mountPoint, freeBytes }) => mountPoint === '/' || freeBytes >= MIN_DISK_BYTES)
    .sort((a, b) => b.freeBytes - a.freeBytes)
    .slice(0, 4);
}

/** Proposes the default data folder, or a folder on another disk if that disk has much more free space. */
export function suggestDataFolder(disks: readonly Disk[]): string {
  const [largest] = disks;
  const defaultDisk =
    disks.find(({ mountPoint }) => mountPoint === '/opt') ??
    disks.find(({ mountPoint }) => mountPoint === '/');
  if (largest === undefined || largest.mountPoint === '/opt' || largest === defaultDisk)
    return DEFAULT_DATA_FOLDER;

  const isDefaultLargeEnough = largest.freeBytes < 2 * (defaultDisk?.freeBytes ?? 0);
  return isDefaultLargeEnough ? DEFAULT_DATA_FOLDER : `${largest.mountPoint}/starrocks-ha`;
}

/** The timeout for first contacting a new machine. It is short, so that a machine that is off does not delay `init`. */
export const NEW_MACHINE_SSH_TIMEOUT_S = 8;

interface NewMachinesProbe {
  /** A user who can log in to every machine that answered; null if none was found. */
  readonly user: string | null;
  /** The machines that let this user in, by address. */
  readonly factsByAddress: ReadonlyMap<string, NewMachineFacts>;
}

/**
 * Logs in to new machines and reads their free disk space and the user's sudo rights. Changes nothing there.
 * @param users the SSH users to try, the most likely first
 */
async function probeNewMachines(
  keys: readonly ScannedHostKey[],
  users: readonly string[],
): Promise<NewMachinesProbe> {
  const credentials = await loadUserSshKeys(undefined).catch(() => null);

  const [first] = keys;
  if (credentials === null || first === undefined) return { user: null, factsByAddress: new Map() };

  const usersToTry = [...users];
  for (const user of usersToTry) {
    const output = await probeNewMachine(first, user, credentials);
    const suggestedUser = suggestedLoginUser(output);
    if (suggestedUser !== undefined && !usersToTry.includes(suggestedUser))
      usersToTry.push(suggestedUser);
    if (parseNewMachineFacts(output) === null) continue;

    const answers = await Promise.all(
      keys.map(
        async key =>
          [key.host, parseNewMachineFacts(await probeNewMachine(key, user, credentials))] as const,
      ),
    );
    return {
      user,
      factsByAddress: new Map(
        answers.flatMap(([host, facts]) => (facts === null ? [] : [[host, facts] as const])),
      ),
    };
  }
  return { user: null, factsByAddress: new Map() };
}

/**
 * Logs in to one new machine and runs the inspection script. Returns its output; '' if the login or the script fails.
 */
async function probeNewMachine(
  { host, port, key }: ScannedHostKey,
  user: string,
  credentials: SshCredentials,
): Promise<string> {
  const access = {
    address: host,
    host,
    port,
    user,
    sudo: false,
    bastion: null,
    host_key: pinOf(key),
  };
  try {
    const { stdout, stderr } = await execOnce(access, inspectNewMachineCommand, {
      credentials,
      knownHosts: [],
      counters: newSshCounters(),
      signal: AbortSignal.timeout(2 * NEW_MACHINE_SSH_TIMEOUT_S * 1000),
      limitSeconds: NEW_MACHINE_SSH_TIMEOUT_S,
      timeoutMs: NEW_MACHINE_SSH_TIMEOUT_S * 1000,
      maxBytes: 2 ** 20,
    });
    return `${stdout}\n${stderr}`;
  } catch (error) {
    if (error instanceof DeployError) return '';
    throw error;
  }
}

const pinOf = ({ type, blob }: HostKey): string => `${type} ${blob.toString('base64')}`;
