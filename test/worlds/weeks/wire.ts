/** Further ends of the program for a week: the checkout, and the nodes' files of secrets. */
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import { sessionRequestFor } from '#deploy/remote/machine/session/requests.ts';
import type {
  MachineSession,
  MachineSessionContext,
} from '#deploy/remote/machine/session/session.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { runOptions } from '../../unit/run/run-options.ts';
import { isRunning } from '../words/site.ts';
import { currentStage } from '../words/stage.ts';
import { openMachineSession as openSessionAtSite } from '../words/wire.ts';
import type { Touch } from './trace.ts';

/** The part of the truth that a site lacks. Its values are replaced and never edited, so a killed run is an earlier copy. */
export interface Backstage {
  /** The text of each node's file of secrets, by `address/service`. */
  secrets: Readonly<Record<string, string>>;
  /** The environment of the runs. */
  variables: Readonly<Record<string, string>>;
  touches: readonly Touch[];
}

export const backstage: Backstage = { secrets: {}, variables: {}, touches: [] };

export const optionsAtSite = (more: Partial<RunOptions>): RunOptions =>
  runOptions(currentStage().site.desired, {
    parallelism: 32,
    service_secrets: backstage.variables,
    ...more,
  });

export const readDeclaredState = async () => ({
  desired: { cluster: currentStage().site.desired },
});

export const prepareRunWithoutSql = async () => optionsAtSite({ mode: 'status' });

export async function readSecretsFiles(_: unknown, { address, be }: CompiledHost) {
  const linesOf = (node: string) => [...(backstage.secrets[node] ?? '').matchAll(/(\w+)=(.*)/g)];
  const nodes = be.map(({ name }) => `${address}/${name}`);
  return new Map(
    nodes.map(node => [node, new Map(linesOf(node).map(([, name, value]) => [name, value]))]),
  );
}

/** The real hash takes longer than the rest of a week. */
export const slowHash = (value: string, salt: string): string => `${salt}-${value}`;

export async function openMachineSession(
  connection: unknown,
  host: CompiledHost,
  context: MachineSessionContext,
) {
  const session = await openSessionAtSite(connection, host, context);

  // Records are told apart by their time, and no real run gets this far in the millisecond of its start.
  const stage = currentStage();
  stage.site = { ...stage.site, nowMs: stage.site.nowMs + 1 };

  const run: MachineSession['run'] = async (operation, ...rest) => {
    const { site } = currentStage();
    const node = site.nodes.find(
      one => one.host === host.address && one.service === serviceStoppedBy(operation)?.service,
    );
    if (node !== undefined) {
      const touch = {
        node: node.key,
        atMs: site.nowMs,
        wasWorking: isRunning(site, node) && site.leader !== null,
      };
      backstage.touches = [...backstage.touches, touch];
    }

    const starts = operation.kind === 'activate' || operation.kind === 'restart';
    const request = starts ? await sessionRequestFor(operation, host, context) : null;
    // A machine writes the file right before the container starts, which is the last state of the operation.
    if (request !== null && node !== undefined) incoming.set(node.key, String(request.payload));
    await session.run?.(operation, ...rest);
  };
  return {
    ...session,
    run,
    runAndObserve: (...request: Parameters<typeof run>) => run(...request).then(session.observe),
  };
}

/** The files that operations under way bring. */
const incoming = new Map<string, string>();

/** Call this in each state of a run. A node that has started again has got its new file. */
export function deliverSecrets(hasStarted: (node: string) => boolean): void {
  for (const [node, text] of incoming) {
    if (!hasStarted(node)) continue;
    backstage.secrets = { ...backstage.secrets, [node]: text };
    incoming.delete(node);
  }
}

export const forgetIncomingSecrets = (): void => incoming.clear();
