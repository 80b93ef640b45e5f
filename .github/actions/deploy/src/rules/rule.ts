import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { reasonsToRestart } from '#compiler/emit/next-restart.ts';
import { renderSize } from '#compiler/rules/size.ts';
import type { Problem } from '../error.ts';
import { blacklistings, unreadBlacklists } from '../world/blacklists.ts';
import { type DataMove, movesOf } from '../world/data-moves.ts';
import type { Gate } from '../world/gates.ts';
import { gatesOf, type Operation, statementOn } from '../world/operation.ts';
import { leftBehind } from '../world/place.ts';
import type { BeNode, FeNode, Node, View } from '../world/situation.ts';
import {
  blacklistedBackends,
  computing,
  missesData,
  running,
  staleFiles,
  unhealthyBefore,
  up,
} from '../world/situation.ts';
import type { Next, Postponed, Step } from '../world/step.ts';
import type { Container, MemoryChange } from '../world/world.ts';

/** Returns the next decision, or null to leave it to the next rule. */
export type Rule = (v: View) => Next | null;

export const wave = (title: string, steps: readonly Step[]): Next | null =>
  steps.length > 0 ? { kind: 'wave', title, steps } : null;

/** A declared service, and the container with its name on the machine. */
interface Carried {
  readonly host: CompiledHost;
  readonly service: { readonly name: ServiceName; readonly digest: string };
  readonly container: Container | null;
}

export const step = (
  node: Pick<Carried, 'host' | 'service'>,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly Gate[] = [],
): Step => ({
  action,
  host: node.host.address,
  service: node.service.name,
  reason,
  operations,
  gates: [...gates, ...gatesOf(operations)],
  outage: null,
});

/** A step about a machine as a whole, or about the cluster if `host` is null. */
export const machineStep = (
  host: string | null,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly Gate[] = [],
  outage: string | null = null,
): Step => ({ action, host, service: null, reason, operations, gates, outage });

export const activate = (node: Carried): Operation => ({
  kind: 'activate',
  host: node.host.address,
  service: node.service.name,
  expects: node.container?.digest ?? null,
  digest: node.service.digest,
});

/**
 * Returns the operations that give the node its declared definition. Data that belongs in other folders moves first.
 */
export function activations(node: Node): readonly Operation[] {
  const folders = movesOf(node.service, node.machine);
  const { host, service } = seen(node);
  const expects = node.container?.digest ?? null;
  return folders.length === 0
    ? [activate(node)]
    : [{ kind: 'moveData', host, service, expects, folders }, activate(node)];
}

export const addBackend = (node: BeNode): Operation =>
  statementOn(node, computing(node) ? 'addComputeNode' : 'addBackend');

/** How a rolling restart brings a node back. */
export type Roll = (node: Node) => Pick<Step, 'action' | 'reason' | 'operations'>;

export const towardsDefinition =
  (v: View): Roll =>
  node => {
    const moves = movesOf(node.service, node.machine);
    const about =
      moves.length === 0
        ? ({ action: 'restart', reason: whatDiffers(v, node) } as const)
        : ({ action: 'move', reason: whereTo(moves) } as const);
    return { ...about, operations: activations(node) };
  };

/** Names where the data goes: `its data moves to /data1/be`. */
export const whereTo = (moves: readonly DataMove[]): string =>
  `its data moves to ${moves.map(({ to }) => to).join(' and ')}`;

/**
 * Describes why the node restarts: changed container values, changed settings or files, and storage that it gives up.
 */
export function whatDiffers(v: View, node: Node): string {
  const { key, service, container } = node;
  const left = container === null ? [] : leftBehind(service, container);
  const without = left.length === 0 ? '' : `; it no longer uses ${left.join(' and ')} (no tablets there)`;
  const known = [v.world.changed_definitions?.[key], changeOfFiles(v, node)].filter(one => one !== undefined);
  if (known.length > 0) return `${known.join(', ')}${without}`;
  const memory = v.world.memory_changes?.[key];
  return `${memory?.from === undefined ? 'its definition differs' : limitText(memory)}${without}`;
}

function changeOfFiles({ world }: View, { host, service, machine }: Node): string | undefined {
  const stale = new Set(machine === null ? [] : staleFiles(host, machine));
  const own = host.files.filter(file => file.service === service.name && stale.has(file.path)).map(file => file.path);
  const settings = own.map(path => world.changed_settings?.[`${host.address}/${path}`]);
  if (own.length > 0 && !settings.includes(undefined)) return settings.join(', ');
  const forced = reasonsToRestart(service.name);
  if (forced.length > 0) return forced.join(', ');
  return own.length === 0 ? undefined : `${own.join(', ')} ${own.length === 1 ? 'differs' : 'differ'}`;
}

/** Returns `memory limit 2G → 5G`. */
export const limitText = ({ before, after }: MemoryChange): string =>
  `memory limit ${[before, after].map(bytes => (bytes === 0 ? 'none' : renderSize(bytes))).join(' → ')}`;

export const asItIs: Roll = node => ({
  action: 'restart',
  reason: 'requested for this run',
  operations: [asBefore(node)],
});

export const restartStep = (node: Node, roll: Roll, gates: readonly Gate[], outage: string | null): Step => {
  const { action, reason, operations } = roll(node);
  return { ...step(node, action, reason, operations, gates), outage };
};

/** Identifies the observed container by its digest, so that the host can refuse any other one. */
export const seen = (node: Carried) => ({
  host: node.host.address,
  service: node.service.name,
  expects: node.container?.digest ?? '',
});

/** Restarts the container without its new definition. */
export const asBefore = (node: Node): Operation => ({ kind: 'restart', ...seen(node) });

export const stop = (node: Carried): Operation => ({ kind: 'stop', ...seen(node) });

export const removeContainer = (node: Carried): Operation => ({ kind: 'removeContainer', ...seen(node) });

/** Uploads the compiled folder of the host. */
export const stage = ({ address, digest }: CompiledHost): Operation => ({ kind: 'stage', host: address, digest });

export const pull = ({ address }: CompiledHost, image: string): Operation => ({ kind: 'pull', host: address, image });

/** FEs stop in the order of this number: observers, followers, and then the leader. */
export const stopRank = ({ rows }: View, { row, host }: FeNode): number =>
  row?.role === 'OBSERVER' ? 0 : host.address === rows?.leader ? 2 : 1;

/**
 * Decides what to do about a closed gate. Waits up to `limit` seconds if a recovering node or tablet may open it.
 * Otherwise postpones the step, because the wait would never end.
 */
export function notYet(v: View, node: Node, reason: string, limit: number, what = 'restarted'): Next {
  const recovering = [...v.frontends, ...v.backends].filter(
    other =>
      other.machine !== null && running(other) && other.row !== null && !up(other, v.memory) && !missesData(other),
  );
  const tablets_left = isKeptOut(v) ? 0 : (v.rows?.unhealthy_tablets ?? 0) - unhealthyBefore(v);
  if (recovering.length > 0 || tablets_left > 0 || blacklistsSettle(v)) {
    return {
      kind: 'wait',
      reason: `${node.key} may be ${what}`,
      hosts: recovering.map(other => other.host.address),
      service: null,
      limit_seconds: limit,
      ...(tablets_left > 0 && { tablets_left }),
    };
  }
  return later([notNow(node, reason, what)]);
}

/** A BE that works and stays blacklisted misses every new write, so no wait makes its tablets healthy. */
const isKeptOut = (v: View): boolean =>
  blacklistedBackends(v).some(
    node => up(node, v.memory) && blacklistings(v.world, node).some(({ by }) => by !== 'starrocks'),
  );

/** Whether an FE has yet to show its blacklist, or to remove an entry of its own for a BE that works. */
const blacklistsSettle = (v: View): boolean =>
  unreadBlacklists(v.world).length > 0 ||
  blacklistedBackends(v).some(
    node => up(node, v.memory) && blacklistings(v.world, node).some(({ by }) => by === 'starrocks'),
  );

/** Like `waitOrPostpone`, for several nodes. The first node must be the one whose gate opens most easily. */
export function notYetAny<N extends Node>(
  v: View,
  nodes: readonly N[],
  why: (node: N) => string,
  { limit, what }: { readonly limit: number; readonly what?: string },
): Next | null {
  const [first] = nodes;
  if (first === undefined) return null;
  const answer = notYet(v, first, why(first), limit, what);
  return answer.kind === 'blocked' ? later(nodes.map(node => notNow(node, why(node), what))) : answer;
}

const notNow = (node: Node, reason: string, what = 'restarted'): Problem =>
  problemAt(
    node,
    'E_GATE',
    `${node.service.name} on ${node.host.address} cannot be ${what} now: ${reason}.`,
    'Fix the nodes named here, then deploy again.',
  );

/** @param host null for the whole cluster */
export const refusal = (code: Problem['code'], host: string | null, message: string, hint: string): Problem => ({
  code,
  host,
  step: 'plan',
  message,
  hint,
});

export const problemAt = (node: Node, code: Problem['code'], message: string, hint: string): Problem =>
  refusal(code, node.host.address, message, hint);

/** Ends the run before its first step if there are problems. */
export const blockedBy = (problems: readonly Problem[]): Next | null =>
  problems.length > 0 ? { kind: 'blocked', problems } : null;

/** Ends the run before its first step. */
export const blocked = (node: Node, code: Problem['code'], message: string, hint: string): Next => ({
  kind: 'blocked',
  problems: [problemAt(node, code, message, hint)],
});

/** Leaves these changes for a later run. A deploy goes on with the following rules; a repair command ends here. */
export const later = (problems: readonly Postponed[]): Next => ({ kind: 'blocked', problems, optional: true });

/** Returns the first decision of the rules that is no postponement; otherwise all postponed changes, or null. */
export function firstOf(rules: readonly Rule[], v: View): Next | null {
  const waiting: Postponed[] = [];
  for (const rule of rules) {
    const answer = rule(v);
    if (answer === null) continue;
    if (answer.kind === 'blocked' && answer.optional === true) waiting.push(...answer.problems);
    // The run may end with this wait.
    else return answer.kind === 'wait' && waiting.length > 0 ? { ...answer, waiting } : answer;
  }
  return waiting.length === 0 ? null : later(waiting);
}
