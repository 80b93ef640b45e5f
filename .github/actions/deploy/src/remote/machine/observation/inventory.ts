import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { Semaphore } from '../../../base/async-limits.ts';
import { DeployError } from '../../../base/error.ts';
import { execOnce } from '../../ssh/connection-pool.ts';
import { newSshCounters } from '../../ssh/counters.ts';
import type { SshCredentials } from '../../ssh/credentials.ts';
import type { KnownHosts } from '../../ssh/known-hosts.ts';
import { BastionError, StalledLoginError } from '../../ssh/route-failure.ts';
import { containerIdsInCgroups } from '../nodes/processes.ts';
import { parseImageEnv, parseJsonOrNull } from '../session/command-output.ts';
import inventoryScript from './inventory.sh';
import type {
  InventoryByAddress,
  InventoryContainer,
  MachineInventory,
  RunningNode,
} from './inventory-types.ts';
import { type ProbeQuestion, parseProbeAnswer, probeCommand } from './probe.ts';

export interface InventorySshOptions {
  readonly user: string;
  readonly port: number;
  readonly credentials: SshCredentials;
  readonly knownHosts: KnownHosts;
}

/**
 * Limits for `inventoryMachines`: how many machines it asks at once and in total, and how many seconds each login and
 * each answer may take.
 */
const LIMITS = { atOnce: 8, machines: 100, login: 10, answer: 60 };

/** Lists the StarRocks processes on each machine. A machine that refuses the login is unknown. */
export async function inventoryMachines(
  addresses: readonly string[],
  ssh: InventorySshOptions,
): Promise<InventoryByAddress> {
  const slots = new Semaphore(LIMITS.atOnce);
  const ask = async (
    address: string,
    index: number,
  ): Promise<[string, KnownOrUnknown<MachineInventory>]> => [
    address,
    index < LIMITS.machines
      ? await slots.run(() => inventoryOf(address, ssh))
      : unknownWithReason(`only ${LIMITS.machines} machines were asked`),
  ];

  return Object.fromEntries(await Promise.all(addresses.map(ask)));
}

async function inventoryOf(
  address: string,
  { user, port, credentials, knownHosts }: InventorySshOptions,
): Promise<KnownOrUnknown<MachineInventory>> {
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
    if (stdout.endsWith('\ndocker-timed-out\n'))
      return unknownWithReason('its Docker did not answer in time');

    const inventory = parseInventory(address, stdout);
    return inventory === null ? unknownWithReason('its answer was cut off') : knownValue(inventory);
  } catch (error) {
    if (error instanceof DeployError) return unknownWithReason(sshFailureReason(error, user));
    throw error;
  }
}

/**
 * Returns why an SSH login failed. Common reasons do not name the machine, so that the report can group machines with
 * the same reason in one line.
 */
function sshFailureReason(error: DeployError, user: string): string {
  const { problem } = error;
  const message = problem.message.replace(/\.$/, '');
  switch (problem.code) {
    case 'E_HOST_KEY_UNKNOWN':
      return `host key not in known_hosts: compare its fingerprint in a first \`ssh ${user}@ADDRESS\``;
    case 'E_AUTH':
      return `SSH does not let ${user} in with this key: --ssh-user and --identity choose others`;
    case 'E_UNREACHABLE':
    case 'E_SSH_TIMEOUT':
      return error instanceof BastionError || error instanceof StalledLoginError
        ? message
        : 'SSH does not answer';
    default:
      return message;
  }
}

const machineQuestions = (address: string): ProbeQuestion[] => [
  { kind: 'machine', address, deployFolder: '/' },
];

/**
 * A shell wrapper that runs the script in `$0` with sudo if that needs no password, because only root sees the
 * processes of other users. Passing the script as `$0` saves quoting it a second time.
 */
const AS_ROOT =
  'if [ "$(id -u)" != 0 ] && sudo -n true 2>/dev/null; then exec sudo -n sh -c "$0"; else exec sh -c "$0"; fi';

/** Returns the read-only command that lists the StarRocks processes on the machine with this address. */
export function inventoryCommand(address: string): string {
  const script = `${probeCommand(machineQuestions(address))}\n${inventoryScript}`;
  return ['sh', '-c', shellQuote(AS_ROOT), shellQuote(script)].join(' ');
}

/**
 * Reads the answer of `inventoryCommand`.
 * @returns null if it is incomplete
 * @throws DeployError E_PROBE if the machine's facts are incomplete
 */
export function parseInventory(address: string, stdout: string): MachineInventory | null {
  const start = stdout.lastIndexOf(`\nbegin ${Buffer.from('starrocks-ha\n').toString('base64')}`);
  const facts = decodeFacts(stdout.slice(start + 1));
  if (start < 0 || facts.at(-1)?.name !== 'end') return null;

  const textOf = (name: string): string =>
    facts.find(fact => fact.name === name)?.text.trim() ?? '';
  const containers = containersOf(textOf('inspected'), parseImageEnv(textOf('images')));

  const nodes = facts.flatMap(({ name, text }, index) => {
    if (name !== 'node') return [];
    // Processes in containers are listed a second time without their container: skip those entries.
    if (/^container $/m.test(text) && containerIdsInCgroups(text).length > 0) return [];

    const laterFacts = facts.slice(index + 1);
    const nextNode = laterFacts.findIndex(fact => fact.name === 'node');
    return [nodeOf(text, nextNode < 0 ? laterFacts : laterFacts.slice(0, nextNode), containers)];
  });

  return {
    probeFactsByName: parseProbeAnswer(machineQuestions(address), stdout.slice(0, start))
      .machineFacts,
    nodes,
    ...(textOf('memory') !== '' && { memory_bytes: Number(textOf('memory')) * 1024 }),
    ranAsRoot: textOf('user') === '0',
  };
}

interface InventoryFact {
  readonly name: string;
  readonly text: string;
}

/** Decodes the lines `<name> <base64>`, and skips all others. */
const decodeFacts = (output: string): InventoryFact[] =>
  output.split('\n').flatMap(line => {
    const [, name, base64 = ''] = /^([a-z]+) ([A-Za-z0-9+/=]*)$/.exec(line) ?? [];
    return name === undefined
      ? []
      : [{ name, text: Buffer.from(base64, 'base64').toString('utf8') }];
  });

function nodeOf(
  text: string,
  factsOfNode: readonly InventoryFact[],
  containers: ReadonlyMap<string, InventoryContainer>,
): RunningNode {
  const value = (key: string): string =>
    new RegExp(`^${key}\\s(.*)$`, 'm').exec(text)?.[1]?.trim() ?? '';
  const [free = Number.NaN, total = Number.NaN] = value('meta_space').split(' ').map(Number);
  const kind = value('kind');
  const environ = factsOfNode.find(({ name }) => name === 'environ')?.text ?? '';

  return {
    kind: kind === 'fe' || kind === 'cn' ? kind : 'be',
    starRocksHome: value('home'),
    container: containers.get(value('container')) ?? null,
    systemdUnit: value('unit'),
    confText: factsOfNode.find(({ name }) => name === 'conf')?.text ?? null,
    env: parseEnvLines(environ.split('\n')),
    ...(value('zone') !== '' && { timeZone: value('zone') }),
    limits: { nofile: value('nofile'), nproc: value('nproc') },
    user: value('user'),
    cpuset: value('cpus') === value('all_cpus') ? '' : value('cpus'),
    memory_nodes: value('bound') || (value('mems') === value('all_mems') ? '' : value('mems')),
    metadataFolder:
      value('meta') === '' || !(total > 0)
        ? null
        : { path: value('meta'), free_bytes: free, total_bytes: total },
  };
}

const parseEnvLines = (lines: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    lines.flatMap(line => {
      const [, name, value = ''] = /^([A-Za-z_]\w*)=(.*)$/.exec(line) ?? [];
      return name === undefined ? [] : [[name, value] as const];
    }),
  );

/** The fields of `docker inspect` that this file reads. */
interface DockerInspectOutput {
  readonly Id: string;
  /** The id of the image. */
  readonly Image: string;
  readonly Name?: string;
  readonly Config: { readonly Image: string; readonly Env?: readonly string[] | null };
  readonly HostConfig?: {
    readonly Memory?: number;
    readonly NetworkMode?: string;
    readonly ExtraHosts?: readonly string[] | null;
  };
  readonly Mounts?: readonly { readonly Source: string; readonly Destination: string }[];
}

function containersOf(
  text: string,
  envByImage: ReadonlyMap<string, ReadonlySet<string>>,
): Map<string, InventoryContainer> {
  const inspected = parseJsonOrNull<readonly DockerInspectOutput[]>(text) ?? [];
  return new Map(
    inspected.map(output => [output.Id, containerOf(output, envByImage.get(output.Image))]),
  );
}

function containerOf(
  { Name = '', Config, HostConfig, Mounts = [] }: DockerInspectOutput,
  imageEnv: ReadonlySet<string> | undefined,
): InventoryContainer {
  return {
    name: Name.replace(/^\//, ''),
    image: Config.Image,
    network: HostConfig?.NetworkMode ?? '?',
    mount_sources_by_target: Object.fromEntries(
      Mounts.map(({ Source, Destination }) => [Destination, Source]),
    ),
    env: parseEnvLines((Config.Env ?? []).filter(entry => !imageEnv?.has(entry))),
    ...(HostConfig?.Memory ? { memory_limit_bytes: HostConfig.Memory } : {}),
    extra_hosts: (HostConfig?.ExtraHosts ?? []).flatMap(entry => {
      const [, host, address] = /^([^:=]+)[:=]\[?(.+?)\]?$/.exec(entry) ?? [];
      return host === undefined || address === undefined ? [] : [[host, address] as const];
    }),
  };
}
