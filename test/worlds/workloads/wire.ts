/** The ends of the program at which time passes: statements, and operations on machines. */
import type { Duplex } from 'node:stream';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { MachineOperation } from '#deploy/planner/world/machine-operations.ts';
import { serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import type {
  MachineSession,
  MachineSessionContext,
} from '#deploy/remote/machine/session/session.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { sitesDuringOperation } from '../words/operations.ts';
import {
  isRunning,
  type Node,
  nodesOf,
  withContainer,
  withoutFrontendProcess,
} from '../words/site.ts';
import { currentStage } from '../words/stage.ts';
import {
  connectSql as connectAtSite,
  httpGet as httpGetAtSite,
  openMachineSession as openSessionAtSite,
} from '../words/wire.ts';
import { currentScene, elapsedMs, pass } from './scene.ts';
import { answerBesideJobs, leaderMetrics } from './starrocks.ts';

const STATEMENT_MS = 10;
const OPERATION_MS = 300;
const REBOOT_MS = 60_000;
/** From the end of a process until its successor listens. */
const START_MS = 15_000;
/** How long a node takes from its signal to its end, at least and at most. */
const EXIT_MS = {
  be: [10_000, 100_000],
  graceful: [15_000, 60_000],
  abrupt: [1000, 1000],
} as const;

export async function connectSql(connect: () => Promise<Duplex>): Promise<SqlConnection> {
  const stream = await connect();
  const connection = await connectAtSite(async () => stream);
  const session = { host: (stream as unknown as { node: Node }).node.host, forwards: false };

  const query = async (statement: string) => {
    pass(STATEMENT_MS);
    currentScene().statementCount += 1;
    await connection.ping?.();
    return answerBesideJobs(session, statement);
  };
  return { ...connection, query };
}

export async function httpGet(stream: Duplex, request: { readonly path: string }) {
  const answer = await httpGetAtSite(stream, request);
  return request.path === '/metrics' ? { ...answer, body: leaderMetrics() } : answer;
}

/** The program would take these machines from git. */
export async function findHostsAwaitingRemoval(): Promise<CompiledHost[]> {
  const { nodes } = currentStage().site;
  return currentScene().removedHosts.filter(({ address }) =>
    nodes.some(({ host }) => host === address),
  );
}

function stopNode(node: Node, operation: MachineOperation): void {
  const stage = currentStage();
  const { warehouse, stopsMs } = currentScene();
  const isGraceful = 'graceful' in operation && operation.graceful;
  const [leastMs, mostMs] = EXIT_MS[node.kind === 'be' ? 'be' : isGraceful ? 'graceful' : 'abrupt'];
  pass(Math.max(leastMs, Math.min(mostMs, warehouse.beginStop(node) + 1)));

  warehouse.endProcess(node);
  stopsMs.push(elapsedMs());
  const ended = node.kind === 'be' ? stage.site : withoutFrontendProcess(stage.site, node.host);
  stage.site = withContainer(ended, node, { state: 'exited' });
}

function runOperation(operation: MachineOperation): void {
  const stage = currentStage();
  const isMeant = ({ host, service }: Node): boolean =>
    host === operation.host && service === serviceStoppedBy(operation)?.service;

  const node = stage.site.nodes.find(isMeant);
  if (node !== undefined && isRunning(stage.site, node)) stopNode(node, operation);
  const starts = operation.kind === 'activate' || operation.kind === 'restart';
  pass(starts ? START_MS : operation.kind === 'reboot' ? REBOOT_MS : OPERATION_MS);

  // A new BE registers itself.
  const joining = starts && node === undefined ? nodesOf(stage.site.desired).filter(isMeant) : [];
  const site = { ...stage.site, nodes: [...stage.site.nodes, ...joining] };
  stage.site = sitesDuringOperation(site, operation).at(-1) ?? site;
  if (starts && node !== undefined) currentScene().warehouse.noteStart(node);
  currentScene().waitsSinceMs = elapsedMs();
}

export async function openMachineSession(
  connection: unknown,
  host: CompiledHost,
  context: MachineSessionContext,
): Promise<Partial<MachineSession>> {
  const session = await openSessionAtSite(connection, host, context);
  const run: MachineSession['run'] = async operation => runOperation(operation);
  return {
    ...session,
    run,
    runAndObserve: operation => run(operation).then(session.observe),
  };
}
