import { readFile } from 'node:fs/promises';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import { compile } from '#compiler/compile.ts';
import type { BeIndex, BeService, ClusterJson, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { beDisplayName, isEphemeralPort } from '#compiler/ports/names.ts';
import { type PortsToWrite, rewritePorts } from '#compiler/ports/rewrite.ts';
import type { BePorts, FePorts } from '#compiler/schema/cluster-yaml.ts';
import { decodeText } from '#compiler/source/decode.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import { blockingConditionProblems, evaluateCondition } from '../../planner/conditions/condition.ts';
import { isUndeployedMachine, PORTS_ARE_FREE } from '../../planner/conditions/ports.ts';
import { openedPorts } from '../../planner/world/nodes/placement.ts';
import { socketConflictsWithHostAddress } from '../../remote/machine/nodes/processes.ts';
import { parseObservedMachine, readMachineStateCommand } from '../../remote/machine/observation/observation.ts';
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
  summary: 'find ports that are free on machines not deployed yet, and write them into the cluster file',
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
  const reach = await openSshPoolWithUserKeys(options, cluster);
  const ask = async (host: CompiledHost): Promise<NewMachinePorts | DeployedMachinePorts> => {
    try {
      return await readTakenPorts(host, cluster, await reach.connect({ ...host.ssh, address: host.address }));
    } catch (error) {
      if (error instanceof DeployError) return { problems: [error.problem] };
      throw error;
    }
  };
  const asked = await Promise.all(cluster.hosts.filter(host => !host.maintenance).map(ask)).finally(() =>
    reach.close(),
  );
  const problems = asked.flatMap(one => ('problems' in one ? one.problems : []));
  for (const problem of problems) printNotice(problemText(problem));
  const code = problems.length > 0 ? 1 : 0;
  const fresh = asked.flatMap(one => ('portsInUse' in one ? [one] : []));
  const wanted = chooseFreePorts(cluster, fresh);
  const found =
    Object.keys(wanted.fe).length + wanted.be.length > 0
      ? await writePorts(options, wanted, cluster)
      : fresh.length > 0
        ? [`Every port is free on the ${plural(fresh.length, 'machine')} not deployed yet.`]
        : ['No machine is new, and deployed nodes keep their ports.'];
  for (const line of found) process.stdout.write(`${line}\n`);
  return code;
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
const LISTENING = 'cat /proc/net/tcp /proc/net/tcp6 2>/dev/null; true';

/** Asks a machine which ports are taken there. */
export async function readTakenPorts(
  host: CompiledHost,
  cluster: ClusterJson,
  connection: SshConnection,
): Promise<NewMachinePorts | DeployedMachinePorts> {
  const limits = { timeoutMs: cluster.timeouts.query * 1000, maxBytes: 64 * 2 ** 20 };
  const asked = Date.now();
  const answer = await connection.exec(readMachineStateCommand(host, cluster.timeouts), limits);
  const machine = parseObservedMachine(host, cluster, answer, asked);
  if (!isUndeployedMachine(machine, cluster)) {
    const found = evaluateCondition(PORTS_ARE_FREE, {
      host,
      machine,
      fleet: { desired: cluster, machines: new Map() },
    });
    return { problems: found === null ? [] : blockingConditionProblems(host.address, [found]) };
  }
  const { stdout } = await connection.exec(LISTENING, limits);
  const lines = stdout.split('\n');
  const taken = lines.flatMap(line => {
    const [, local, , state] = line.trim().split(/\s+/);
    const [address = '', port = ''] = local?.split(':') ?? [];
    return state === '0A' && socketConflictsWithHostAddress(address, host.address) ? [Number.parseInt(port, 16)] : [];
  });
  return { host, portsInUse: new Set(taken) };
}

interface WantedPorts {
  readonly fe: Partial<FePorts>;
  readonly be: { readonly address: string; readonly index: BeIndex; readonly ports: Partial<BePorts> }[];
}

/**
 * Picks the next free port above each taken one: BE ports per host, FE ports for all FEs alike.
 * @throws DeployError E_FE_PORT_TAKEN, E_NO_FREE_PORT
 */
export function chooseFreePorts(cluster: ClusterJson, fresh: readonly NewMachinePorts[]): WantedPorts {
  const carriers = fresh.filter(({ host }) => host.fe !== null);
  // All FEs must use the same ports, so no FE port can change once any FE is deployed.
  const fixed = carriers.length < cluster.hosts.filter(host => host.fe !== null).length;
  const used = new Set(cluster.hosts.flatMap(host => host.be.flatMap(portsOf)));
  const others = new Set(cluster.hosts.flatMap(host => portsOf(host.fe)));
  const fe: Record<string, number> = {};
  for (const [name, port] of Object.entries(cluster.fe_ports)) {
    const taken = (candidate: number) => carriers.some(one => one.portsInUse.has(candidate));
    const squatted = carriers.find(one => one.portsInUse.has(port));
    if (squatted === undefined) continue;
    if (fixed) throw fixedPort(name, port, squatted.host.address);
    fe[name] = nextFree(
      port,
      candidate =>
        taken(candidate) || used.has(candidate) || others.has(candidate) || Object.values(fe).includes(candidate),
    );
  }
  const fePorts = new Set([...cluster.hosts.flatMap(host => portsOf(host.fe)), ...Object.values(fe)]);
  const be = fresh.flatMap(({ host, portsInUse }) => {
    const own = new Set(host.be.flatMap(portsOf));
    return host.be.flatMap(one => {
      const moved: Record<string, number> = {};
      for (const [name, port] of Object.entries(one.ports)) {
        if (!portsInUse.has(port)) continue;
        moved[name] = nextFree(
          port,
          candidate => portsInUse.has(candidate) || own.has(candidate) || fePorts.has(candidate),
        );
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

/**
 * The text of cluster.yaml after new ports were written into it. `unwrittenPorts` lists the hosts (or `defaults`) whose ports
 * could not be written automatically, so the user has to edit them.
 */
interface RewrittenClusterFile {
  readonly text: string;
  readonly unwrittenPorts: readonly string[];
}

/**
 * Returns the text of cluster.yaml with the `wanted` ports written in. Compiles the result to verify the edit.
 * @param before the compiled cluster before the edit
 * @param conf returns the text of the conf files that were compiled before the edit
 * @throws DeployError E_NOT_WRITTEN
 */
export function withChangedPorts(
  text: string,
  wanted: PortsToWrite,
  before: ClusterJson,
  conf?: () => string,
): RewrittenClusterFile {
  const { text: next, unplacedAddresses } = rewritePorts(formatClusterYamlWithoutVerifying(text), wanted);
  const { clusterJson, diagnostics } = compile({
    file: 'cluster.yaml',
    text: next,
    previous: JSON.stringify(before),
    ...(conf === undefined ? {} : { readPreviousConf: conf }),
  });
  const placed = {
    fe: unplacedAddresses.includes('defaults') ? {} : wanted.fe,
    be: wanted.be.filter(({ address }) => !unplacedAddresses.includes(address)),
  };
  const why = clusterJson === null ? diagnostics[0]?.message : difference(before, clusterJson, placed);
  if (why === undefined) return { text: next, unwrittenPorts: unplacedAddresses };
  throw new DeployError({
    code: 'E_NOT_WRITTEN',
    message: `The cluster file was not changed, because these ports cannot be written into it: ${why}`,
    hint: `Write them yourself: ${describePorts(wanted).join('; ')}.`,
  });
}

/** Returns the first port that the edited file gets wrong, as a sentence; undefined if all are right. */
function difference(before: ClusterJson, after: ClusterJson, { fe, be }: PortsToWrite): string | undefined {
  const ports = { ...after.fe_ports };
  for (const [name, port] of Object.entries(fe))
    if (Object.entries(ports).every(one => one[0] !== name || one[1] !== port)) return `${name} would not be ${port}.`;
  for (const host of after.hosts) {
    const moved = be.filter(one => one.address === host.address);
    const old = before.hosts.find(one => one.address === host.address)?.be ?? [];
    for (const service of host.be) {
      const own = moved.find(one => one.index === service.index);
      if (moved.length > 0 && own === undefined) continue;
      const should = { ...old.find(one => one.index === service.index)?.ports, ...own?.ports };
      const wrong = Object.entries(service.ports).find(([name, port]) =>
        Object.entries(should).some(one => one[0] === name && one[1] !== port),
      );
      if (wrong !== undefined) return `${host.address} would get ${wrong[0]} ${wrong[1]}.`;
    }
  }
  return undefined;
}

export const describePorts = ({ fe, be }: PortsToWrite): string[] => [
  ...Object.entries(fe).map(([name, port]) => `all FEs: ${name} ${port}`),
  ...be.flatMap(({ address, index, ports }) =>
    Object.entries(ports).map(([name, port]) => `${address}, ${beDisplayName(index)}: ${name} ${port}`),
  ),
];

/** Writes the ports into the cluster file. @returns the lines to print */
async function writePorts(
  { cluster: file, generated }: { readonly cluster: string; readonly generated: string },
  wanted: PortsToWrite,
  before: ClusterJson,
): Promise<string[]> {
  const old = decodeText(await readFile(file));
  const { text, unwrittenPorts } = withChangedPorts(old, wanted, before, () => readCompiledConf(generated));
  if (text !== old) writeFileAtomically(file, text);
  const shared = unwrittenPorts.map(place => `${place}: write these yourself, its entry is shared with others`);
  const changed = text === old ? `${file} did not change.` : `${file} changed. Now run ${quoteCommand('compile')}.`;
  return [...describePorts(wanted), ...shared, changed];
}
