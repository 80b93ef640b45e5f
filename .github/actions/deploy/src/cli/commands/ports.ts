import { readFile } from 'node:fs/promises';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { decodeText } from '#compiler/base/decode-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import { compile } from '#compiler/compile.ts';
import type {
  BeIndex,
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { beDisplayName, isEphemeralPort } from '#compiler/ports/names.ts';
import { type PortsToWrite, rewritePorts } from '#compiler/ports/rewrite.ts';
import type { BePorts, FePorts } from '#compiler/schema/cluster-yaml.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import {
  blockingConditionProblems,
  evaluateCondition,
} from '../../planner/conditions/condition.ts';
import { isUndeployedMachine, PORTS_ARE_FREE } from '../../planner/conditions/ports.ts';
import { openedPorts } from '../../planner/world/nodes/placement.ts';
import { socketConflictsWithHostAddress } from '../../remote/machine/nodes/processes.ts';
import {
  parseObservedMachine,
  readMachineStateCommand,
} from '../../remote/machine/observation/observation.ts';
import { assertGeneratedIsFresh } from '../../remote/repository/check-generated.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import type { SshConnection } from '../../remote/ssh/connection.ts';
import { problemText } from '../../report/note-renderers.ts';
import { openSshPoolWithUserKeys } from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { SHARED_OPTIONS } from '../options.ts';
import { printNotice } from '../output.ts';

export const PORTS_COMMAND: CommandDefinition = {
  name: 'ports',
  summary:
    'find ports that are free on machines not deployed yet, and write them into the cluster file',
  group: 'describe',
  npmScriptDocs: [
    {
      description:
        'finds [free ports](cluster-yaml.md#ports) on machines that are not deployed yet, and writes them into `cluster.yaml`',
    },
  ],
  declareOptions: command =>
    command
      .option(...SHARED_OPTIONS.generated)
      .option(...SHARED_OPTIONS.cluster)
      .option(...SHARED_OPTIONS.knownHosts)
      .option(...SHARED_OPTIONS.identity),
  run: ports,
};

interface PortsOptions {
  readonly generated: string;
  readonly cluster: string;
  readonly knownHosts: string;
  readonly identity?: string;
}

/**
 * Asks every machine that is not deployed yet which ports are taken, and writes free ones into the cluster file: BE
 * ports per host, FE ports for all FEs alike.
 */
async function ports(options: PortsOptions): Promise<number> {
  const { cluster } = await readDesiredState(options.generated);
  await assertGeneratedIsFresh(options.cluster, options.generated);

  const pool = await openSshPoolWithUserKeys(options, cluster);
  const askMachine = async (
    host: CompiledHost,
  ): Promise<NewMachinePorts | DeployedMachinePorts> => {
    try {
      return await readTakenPorts(
        host,
        cluster,
        await pool.connect({ ...host.ssh, address: host.address }),
      );
    } catch (error) {
      if (error instanceof DeployError) return { problems: [error.problem] };
      throw error;
    }
  };

  const hosts = cluster.hosts.filter(host => !host.maintenance);
  const answers = await Promise.all(hosts.map(askMachine)).finally(() => pool.close());
  const problems = answers.flatMap(answer => ('problems' in answer ? answer.problems : []));
  for (const problem of problems) printNotice(problemText(problem));

  const newMachines = answers.flatMap(answer => ('portsInUse' in answer ? [answer] : []));
  const freePorts = chooseFreePorts(cluster, newMachines);
  const hasPortsToMove = Object.keys(freePorts.fe).length + freePorts.be.length > 0;
  const lines = hasPortsToMove
    ? await writePorts(options, freePorts, cluster)
    : [nothingToMoveSentence(newMachines)];
  for (const line of lines) process.stdout.write(`${line}\n`);
  return problems.length > 0 ? 1 : 0;
}

function nothingToMoveSentence(newMachines: readonly NewMachinePorts[]): string {
  if (newMachines.length === 0) return 'No machine is new, and deployed nodes keep their ports.';
  return `Every port is free on the ${plural(newMachines.length, 'machine')} not deployed yet.`;
}

/** A machine that has never been deployed to, with the TCP ports that are already in use there. */
interface NewMachinePorts {
  readonly host: CompiledHost;
  readonly portsInUse: ReadonlySet<number>;
}

/** The port conflicts on a deployed machine. Deployed nodes cannot change ports, so the conflicting program has to. */
interface DeployedMachinePorts {
  readonly problems: readonly Problem[];
}

/** Reads the sockets from /proc, so that the machine needs neither `ss` nor `netstat`. */
const LIST_SOCKETS_COMMAND = 'cat /proc/net/tcp /proc/net/tcp6 2>/dev/null; true';

/** The state of a listening socket in /proc/net/tcp. */
const TCP_LISTEN = '0A';

/** Asks a machine which ports are taken there. */
export async function readTakenPorts(
  host: CompiledHost,
  cluster: ClusterJson,
  connection: SshConnection,
): Promise<NewMachinePorts | DeployedMachinePorts> {
  const limits = { timeoutMs: cluster.timeouts.query * 1000, maxBytes: 64 * 2 ** 20 };
  const askedAtMs = Date.now();
  const answer = await connection.exec(readMachineStateCommand(host, cluster.timeouts), limits);
  const machine = parseObservedMachine(host, cluster, answer, askedAtMs);

  if (!isUndeployedMachine(machine, cluster)) {
    const result = evaluateCondition(PORTS_ARE_FREE, {
      host,
      machine,
      fleet: { desired: cluster, machines: new Map() },
    });
    return { problems: result === null ? [] : blockingConditionProblems(host.address, [result]) };
  }

  const { stdout } = await connection.exec(LIST_SOCKETS_COMMAND, limits);
  const lines = stdout.split('\n');
  const taken = lines.flatMap(line => {
    const [, local, , state] = line.trim().split(/\s+/);
    const [address = '', port = ''] = local?.split(':') ?? [];
    const blocksPort =
      state === TCP_LISTEN && socketConflictsWithHostAddress(address, host.address);
    return blocksPort ? [Number.parseInt(port, 16)] : [];
  });
  return { host, portsInUse: new Set(taken) };
}

interface ChosenPorts {
  readonly fe: Partial<FePorts>;
  readonly be: {
    readonly address: string;
    readonly index: BeIndex;
    readonly ports: Partial<BePorts>;
  }[];
}

/**
 * Picks the next free port above each taken one: BE ports per host, FE ports for all FEs alike.
 * @throws DeployError E_FE_PORT_TAKEN, E_NO_FREE_PORT
 */
export function chooseFreePorts(
  cluster: ClusterJson,
  newMachines: readonly NewMachinePorts[],
): ChosenPorts {
  const fe = chooseFePorts(cluster, newMachines);
  const fePorts = new Set([
    ...cluster.hosts.flatMap(host => portsOf(host.fe)),
    ...Object.values(fe),
  ]);
  return { fe, be: newMachines.flatMap(machine => chooseBePorts(machine, fePorts)) };
}

function chooseFePorts(
  cluster: ClusterJson,
  newMachines: readonly NewMachinePorts[],
): Record<string, number> {
  const newFeMachines = newMachines.filter(({ host }) => host.fe !== null);
  // All FEs must use the same ports, so no FE port can change once any FE is deployed.
  const isAnyFeDeployed =
    newFeMachines.length < cluster.hosts.filter(host => host.fe !== null).length;
  const declaredPorts = new Set(
    cluster.hosts.flatMap(host => [...host.be, host.fe].flatMap(portsOf)),
  );

  const moved: Record<string, number> = {};
  const isTaken = (port: number): boolean =>
    newFeMachines.some(({ portsInUse }) => portsInUse.has(port)) ||
    declaredPorts.has(port) ||
    Object.values(moved).includes(port);

  for (const [name, port] of Object.entries(cluster.fe_ports)) {
    const conflicting = newFeMachines.find(({ portsInUse }) => portsInUse.has(port));
    if (conflicting === undefined) continue;
    if (isAnyFeDeployed) throw fePortTakenError(name, port, conflicting.host.address);
    moved[name] = nextFreePort(port, isTaken);
  }
  return moved;
}

function chooseBePorts(
  { host, portsInUse }: NewMachinePorts,
  fePorts: ReadonlySet<number>,
): ChosenPorts['be'] {
  const bePorts = new Set(host.be.flatMap(portsOf));
  const isTaken = (port: number): boolean =>
    portsInUse.has(port) || bePorts.has(port) || fePorts.has(port);

  return host.be.flatMap(backend => {
    const moved: Record<string, number> = {};
    for (const [name, port] of Object.entries(backend.ports)) {
      if (!portsInUse.has(port)) continue;
      moved[name] = nextFreePort(port, isTaken);
      bePorts.add(moved[name]);
    }
    return Object.keys(moved).length === 0
      ? []
      : [{ address: host.address, index: backend.index, ports: moved }];
  });
}

/** Returns all ports of a service, including those that only its conf file names. */
const portsOf = (service: BeService | FeService | null): number[] =>
  service === null ? [] : Object.values(openedPorts(service));

const HIGHEST_PORT = 65_535;

function nextFreePort(port: number, isTaken: (candidate: number) => boolean): number {
  for (let candidate = port + 1; candidate <= HIGHEST_PORT; candidate += 1)
    if (!isTaken(candidate) && !isEphemeralPort(candidate)) return candidate;
  throw new DeployError({
    code: 'E_NO_FREE_PORT',
    message: `No port above ${port} is free.`,
    hint: 'Choose the ports yourself.',
  });
}

const fePortTakenError = (name: string, port: number, host: string): DeployError =>
  new DeployError({
    code: 'E_FE_PORT_TAKEN',
    host,
    message: `${name} ${port} is in use on ${host}, but the deployed FEs use this port, and all FEs must use the same ports.`,
    hint: 'Stop the program that uses it there, or give that machine no FE (`fe: none`).',
  });

/**
 * The text of cluster.yaml after new ports were written into it. `unwrittenPorts` lists the hosts (or `defaults`) whose ports
 * could not be written automatically, so the user has to edit them.
 */
interface RewrittenClusterFile {
  readonly text: string;
  readonly unwrittenPorts: readonly string[];
}

/**
 * Returns the text of cluster.yaml with `newPorts` written in. Compiles the result to verify the edit.
 * @param before the compiled cluster before the edit
 * @param readPreviousConf returns the text of the conf files that were compiled before the edit
 * @throws DeployError E_NOT_WRITTEN
 */
export function withChangedPorts(
  text: string,
  newPorts: PortsToWrite,
  before: ClusterJson,
  readPreviousConf?: () => string,
): RewrittenClusterFile {
  const { text: newText, unplacedAddresses } = rewritePorts(
    formatClusterYamlWithoutVerifying(text),
    newPorts,
  );
  const { clusterJson, diagnostics } = compile({
    file: 'cluster.yaml',
    text: newText,
    previous: JSON.stringify(before),
    ...(readPreviousConf === undefined ? {} : { readPreviousConf }),
  });

  const placed = {
    fe: unplacedAddresses.includes('defaults') ? {} : newPorts.fe,
    be: newPorts.be.filter(({ address }) => !unplacedAddresses.includes(address)),
  };
  const flaw =
    clusterJson === null ? diagnostics[0]?.message : findWrongPort(before, clusterJson, placed);
  if (flaw === undefined) return { text: newText, unwrittenPorts: unplacedAddresses };

  throw new DeployError({
    code: 'E_NOT_WRITTEN',
    message: `The cluster file was not changed, because these ports cannot be written into it: ${flaw}`,
    hint: `Write them yourself: ${describePorts(newPorts).join('; ')}.`,
  });
}

/** Returns the first port that the edited file gets wrong, as a sentence; undefined if all are right. */
function findWrongPort(
  before: ClusterJson,
  after: ClusterJson,
  { fe, be }: PortsToWrite,
): string | undefined {
  const fePortsAfter = new Map(Object.entries(after.fe_ports));
  for (const [name, port] of Object.entries(fe)) {
    if (fePortsAfter.get(name) !== port) return `${name} would not be ${port}.`;
  }

  for (const host of after.hosts) {
    const movesOnHost = be.filter(({ address }) => address === host.address);
    const backendsBefore = before.hosts.find(({ address }) => address === host.address)?.be ?? [];

    for (const backend of host.be) {
      const move = movesOnHost.find(({ index }) => index === backend.index);
      if (movesOnHost.length > 0 && move === undefined) continue;

      const portsBefore = backendsBefore.find(({ index }) => index === backend.index)?.ports;
      const expected = new Map(Object.entries({ ...portsBefore, ...move?.ports }));
      for (const [name, port] of Object.entries(backend.ports)) {
        if (expected.has(name) && expected.get(name) !== port)
          return `${host.address} would get ${name} ${port}.`;
      }
    }
  }
  return undefined;
}

export const describePorts = ({ fe, be }: PortsToWrite): string[] => [
  ...Object.entries(fe).map(([name, port]) => `all FEs: ${name} ${port}`),
  ...be.flatMap(({ address, index, ports }) =>
    Object.entries(ports).map(
      ([name, port]) => `${address}, ${beDisplayName(index)}: ${name} ${port}`,
    ),
  ),
];

/** Writes the ports into the cluster file. @returns the lines to print */
async function writePorts(
  { cluster: file, generated }: { readonly cluster: string; readonly generated: string },
  newPorts: PortsToWrite,
  before: ClusterJson,
): Promise<string[]> {
  const oldText = decodeText(await readFile(file));
  const { text, unwrittenPorts } = withChangedPorts(oldText, newPorts, before, () =>
    readCompiledConf(generated),
  );
  if (text !== oldText) writeFileAtomically(file, text);

  const unwrittenLines = unwrittenPorts.map(
    place => `${place}: write these yourself, its entry is shared with others`,
  );
  const resultLine =
    text === oldText
      ? `${file} did not change.`
      : `${file} changed. Now run ${quoteCommand('compile')}.`;
  return [...describePorts(newPorts), ...unwrittenLines, resultLine];
}
