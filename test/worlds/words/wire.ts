/**
 * The ends of the program at which it would reach SSH, SQL, HTTP and git. In the bundle, each export replaces the
 * program's function of that name, and answers from the site. All code above them is the program's own.
 */
import type { Duplex } from 'node:stream';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { MachineTraces } from '#deploy/features/history/traces.ts';
import type {
  LockOwner,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { parseObservedMachine as parseOutputOfScript } from '#deploy/remote/machine/observation/observation.ts';
import observeScript from '#deploy/remote/machine/observation/observe.sh';
import type { ProbeAnswer, ProbeQuestion } from '#deploy/remote/machine/observation/probe.ts';
import type { TaskRecordFile } from '#deploy/remote/machine/records/history.ts';
import type {
  MachineSession,
  MachineSessionContext,
} from '#deploy/remote/machine/session/session.ts';
import { sshUnreachableError } from '#deploy/remote/ssh/route-failure.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { sitesDuringOperation } from './operations.ts';
import { containerOf, isRunning, listens, type Node, type Site, withMachine } from './site.ts';
import { currentStage } from './stage.ts';
import { answerStatement, FE_METRICS } from './starrocks.ts';

const portsOf = ({ kind, index }: Node): number[] =>
  kind === 'be' ? [8040 + index, 9050 + index] : [8030, 9030];

const listenerAt = (site: Site, host: string, port: number): Node | undefined =>
  site.nodes.find(
    node => node.host === host && portsOf(node).includes(port) && listens(site, node),
  );

/** Nobody reads or writes such a stream. It only says where it leads. */
function streamTo(node: Node): Duplex {
  const stream = { node, on: () => stream, once: () => stream, destroy: () => stream };
  return stream as unknown as Duplex;
}

/** @throws SqlFailure if the node answers too late */
function nodeBehind(stream: Duplex): Node {
  const { node } = stream as unknown as { readonly node: Node };
  if (currentStage().site.hidden.answers.includes(node.key))
    throw new SqlFailure('timeout', 'no answer within 20 s');
  return node;
}

export async function openSshConnection({ address }: { readonly address: string }) {
  const { deadHosts, hidden } = currentStage().site;
  if (deadHosts.includes(address) || hidden.ssh.includes(address))
    throw sshUnreachableError(address, address, 'no route to host');

  return {
    address,
    closedSignal: new AbortController().signal,
    // The functions that read the output of a command are replaced too, and need only the address.
    exec: async () => ({ stdout: address, stderr: '', exitCode: 0 }),
    async forward(host: string, port: number): Promise<Duplex> {
      const node = listenerAt(currentStage().site, host, port);
      if (node === undefined) throw Object.assign(new Error('Connection refused'), { reason: 2 });
      return streamTo(node);
    },
    close: () => undefined,
  };
}

export async function dialTcp(host: string, port: number): Promise<Duplex> {
  const { site } = currentStage();
  const node = listenerAt(site, host, port);
  if (node !== undefined) return streamTo(node);
  if (site.deadHosts.includes(host))
    throw new DeployError({
      code: 'E_UNREACHABLE',
      message: `${host}:${port} cannot be reached: no answer.`,
      hint: '',
    });
  throw new DeployError({ code: 'E_PORT_CLOSED', message: `${host}:${port} is closed.`, hint: '' });
}

export async function connectSql(connect: () => Promise<Duplex>): Promise<SqlConnection> {
  const stage = currentStage();
  const node = nodeBehind(await connect());
  const session = { host: node.host, forwards: false };
  const startedAt = containerOf(stage.site, node)?.started_at;

  const ping = async (): Promise<void> => {
    const isOpen =
      listens(stage.site, node) && containerOf(stage.site, node)?.started_at === startedAt;
    if (!isOpen) throw new SqlFailure('closed', 'The connection to the FE ended.');
  };
  const query = (statement: string) =>
    ping().then(() => answerStatement(stage.site, session, statement));
  return { ping, query, close: () => undefined };
}

export async function httpGet(stream: Duplex, { path }: { readonly path: string }) {
  nodeBehind(stream);
  return { status: 200, body: path === '/metrics' ? FE_METRICS : '{"status": "OK"}' };
}

/** Commands run outside of a clone. */
export const runProgram = async () => ({
  exitCode: 128,
  stdout: '',
  stderr: 'fatal: not a git repository',
});

export const readMachineStateCommand = (): string => 'observe';
export const probeCommand = (): string => 'probe';
export const readAuditRecordsCommand = (): string => 'history';

/** Until 0.10.0, the script reported a timeout as an empty error. */
const DOCKER_TIMEOUT = observeScript.includes('no-answer') ? 'no-answer' : '';

export function parseObservedMachine(host: CompiledHost, cluster: ClusterJson): ObservedMachine {
  const { site } = currentStage();
  const machine = site.machines[host.address];
  if (machine === undefined) throw new Error(`no machine has the address ${host.address}`);

  const listeners = site.nodes
    .filter(node => node.host === host.address && listens(site, node))
    .flatMap(node =>
      portsOf(node).map(port => ({
        port,
        owner_process: 'starrocks (812)',
        service: node.service,
      })),
    );
  if (!site.hidden.docker.includes(host.address)) return { ...machine, listeners };

  const clock = Math.floor(site.nowMs / 1000);
  // The program's own parser decides what it makes of a Docker that has not answered.
  const facts = {
    'docker-error': DOCKER_TIMEOUT,
    machine: `67108864\n${clock}\n${clock}`,
    listening: listeners.map(({ port }) => `00000000 ${port} ${port}\n`).join(''),
    holders: listeners
      .map(
        ({ port }) =>
          `${port}\n812 1\n0::/system.slice/docker-${'a'.repeat(64)}.scope\nstarrocks\n`,
      )
      .join(''),
    end: '',
  };
  const output = Object.entries(facts).map(([name, text]) => `${name} ${text.length}\n${text}\n`);
  const stdout = `seen ${Buffer.from(output.join('')).toString('base64')}\n`;
  const seen = parseOutputOfScript(host, cluster, { stdout, stderr: '', exitCode: 0 }, site.nowMs);
  const { docker, containers, hand_made_containers, image_ids_by_reference } = seen;
  return {
    ...seen,
    ...machine,
    docker,
    containers,
    hand_made_containers,
    image_ids_by_reference,
    listeners: seen.listeners,
  };
}

export function parseProbeAnswer(
  questions: readonly ProbeQuestion[],
  address: string,
): ProbeAnswer {
  const { site } = currentStage();
  const containers = site.nodes.flatMap(node => {
    const container =
      node.host === address && !site.hidden.docker.includes(address) && containerOf(site, node);
    if (!container) return [];
    const { state: status, restarts, exit } = container;
    return [
      [
        node.service,
        { status, restarts, exit_code: exit?.code ?? 0, oom_killed: false, error: '' },
      ],
    ];
  });
  const connections = questions.flatMap(question => {
    if (question.kind !== 'tcp') return [];
    const { address: to, port } = question;
    const isOpen = site.nodes.some(
      node =>
        node.host === to &&
        isRunning(site, node) &&
        (node.kind === 'be' ? port % 10 === node.index : true),
    );
    return [
      [`${to}:${port}`, site.deadHosts.includes(to) ? 'timeout' : isOpen ? 'open' : 'refused'],
    ];
  });
  return {
    containers: Object.fromEntries(containers),
    logs: [],
    connectResultsByTarget: Object.fromEntries(connections),
    machineFacts: {},
  };
}

export const splitAuditRecords = (address: string): readonly string[] =>
  currentStage().site.records[address] ?? [];

function keepRecord(address: string, text: string): void {
  const stage = currentStage();
  const { records } = stage.site;
  stage.site = {
    ...stage.site,
    records: { ...records, [address]: [...(records[address] ?? []), text] },
  };
}

export async function writeTaskRecord(
  _: unknown,
  { address }: CompiledHost,
  { text }: TaskRecordFile,
): Promise<boolean> {
  keepRecord(address, text);
  return true;
}

export const readMachineTraces = async (
  _: unknown,
  { address }: CompiledHost,
): Promise<MachineTraces> => ({
  bootMs: 0,
  writtenMsByPath: new Map(),
  electionsMs: [],
  changes: currentStage()
    .site.logged.flatMap(({ host, ...line }) =>
      host === address ? { kind: 'config' as const, ...line } : [],
    )
    .reverse(),
  unreadLogs: [],
});

const OPERATION_MS = 2000;

/** Lets the time of an operation pass, and goes through its states. */
export function play(states: (site: Site) => readonly Site[]): void {
  const stage = currentStage();
  for (const site of states({ ...stage.site, nowMs: stage.site.nowMs + OPERATION_MS })) {
    stage.site = site;
    stage.onChange(site);
  }
  stage.site = { ...stage.site, nowMs: stage.site.nowMs + OPERATION_MS };
}

export async function openMachineSession(
  _: unknown,
  host: CompiledHost,
  { cluster, lockOwner }: MachineSessionContext,
): Promise<Partial<MachineSession>> {
  const stage = currentStage();
  const { address } = host;
  let isLocked = false;
  const setLock = (lock: LockOwner | null) => {
    isLocked = lock !== null;
    stage.site = withMachine(stage.site, address, machine => ({ ...machine, lock }));
  };
  const observe = async () => parseObservedMachine(host, cluster);
  const run: MachineSession['run'] = async operation =>
    play(site => sitesDuringOperation(site, operation));

  return {
    observe,
    run,
    runAndObserve: operation => run(operation).then(observe),
    async lock() {
      const owner = stage.site.machines[address]?.lock ?? null;
      if (owner !== null && !isLocked) return { locked: false, owner };
      setLock({ ...lockOwner, since: new Date().toISOString() });
      return { locked: true, machine: await observe() };
    },
    isAlive: async () => true,
    logs: async () => '',
    markDeploy: async () => undefined,
    record: async text => keepRecord(address, text),
    writeOpenRuns(text) {
      stage.site = withMachine(stage.site, address, machine => ({
        ...machine,
        open_runs: JSON.parse(text),
      }));
    },
    async close() {
      if (isLocked) setLock(null);
    },
  };
}

/** The site has no clients that a run could measure. */
export const startSimulatedClients = (_: unknown, fleet: unknown) => ({
  fleet,
  prepareBeforeSteps: async () => false,
});

/** The proof has its own tests, prints nothing here, and would take most of the time. */
export const provePlan = () => ({ coverageText: null, problem: null });
