import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { electing, type Gate, holds, neededForDrop } from '../world/gates.ts';
import { machineOf, renamed } from '../world/renamed.ts';
import { placeOf } from '../world/row.ts';
import type { BeNode, FeNode, Node, View } from '../world/situation.ts';
import { choosesHost, choosesService, computing, down, reachable, running } from '../world/situation.ts';
import type { Statement } from '../world/sql-operations.ts';
import type { Next, Step } from '../world/step.ts';
import type { BackendRow, FrontendRow } from '../world/world.ts';
import { stopIfSpared } from './leave.ts';
import { outageOf } from './outage.ts';
import {
  addBackend,
  asBefore,
  blocked,
  blockedBy,
  machineStep,
  notYet,
  refusal,
  step,
  stop,
  stopRank,
  wave,
} from './rule.ts';

/**
 * Stops `register` and `drop` where a declared node is registered by a name: they know nodes by their addresses, so it
 * would be registered twice, or taken out.
 */
export function refuseRenamed(v: View): Next | null {
  const { request } = v;
  const problems = renamed(v)
    .filter(({ row, nodes, isReplaced }) =>
      request.intent === 'drop' ? !isReplaced && choosesHost(request, row.host) : nodes.some(node => node.selected),
    )
    .map(one => refusal('E_RENAMED', machineOf(one), one.message, one.hint));
  return blockedBy(problems);
}

/** Registers BEs that run but have no row. */
export function registerBackends(v: View): Next | null {
  const lost = v.backends.filter(node => reachable(node) && node.row === null && running(node));
  return wave(
    'register BEs',
    lost.map(node => step(node, 'register', 'it runs and is not registered', [addBackend(node)])),
  );
}

export const startStep = (node: Node): Step =>
  step(
    node,
    'start',
    `its container is ${node.container?.state}`,
    [asBefore(node)],
    [{ kind: 'already-down', node: node.key }],
  );

const asleep = (node: Node): boolean => reachable(node) && node.container !== null && !running(node) && down(node);

/** Starts all FEs together, because they open their ports only when a majority runs. */
export const startFrontendsAsTheyAre = (v: View): Next | null =>
  wave('start FEs', v.frontends.filter(asleep).map(startStep));

export const startBackendsAsTheyAre = (v: View): Next | null =>
  wave('start BEs', v.backends.filter(asleep).map(startStep));

/** Stops the chosen nodes: BEs first, then observers and followers, and the leader last. */
export function stopChosen(v: View): Next | null {
  const whole = v.request.hosts === null && v.request.service === null;
  const awake = (node: Node) => reachable(node) && running(node);
  const backends = v.backends.filter(awake);
  const frontends = v.frontends.filter(awake);
  return whole ? stopAll(v, backends, frontends) : (stopBackend(v, backends) ?? stopFrontend(v, frontends));
}

const stopStep = (node: Node, reason: string, gates: readonly Gate[] = []): Step =>
  step(node, 'stop', reason, [stop(node)], gates);

/** Stops the whole cluster. All BEs stop first and together, so that none accepts writes that the others miss. */
function stopAll(v: View, backends: readonly BeNode[], frontends: readonly FeNode[]): Next | null {
  const reason = 'the whole cluster is stopped';
  const stop = (title: string, nodes: readonly Node[]) =>
    wave(
      title,
      nodes.map(node => stopStep(node, reason)),
    );
  const leader = v.rows?.leader ?? null;
  const others = frontends.filter(node => node.host.address !== leader);
  return stop('stop the BEs', backends) ?? stop('stop the other FEs', others) ?? stop('stop the leader', frontends);
}

/** Stops one BE at a time, because it stays down until somebody starts it. */
function stopBackend(v: View, backends: readonly BeNode[]): Next | null {
  const [first] = backends;
  if (first === undefined) return null;
  const gate: Gate = { kind: 'replicas-without', nodes: [first.key] };
  if (!down(first) && !computing(first) && outageOf(v, first) !== null) {
    return blocked(
      first,
      'E_OUTAGE',
      `Stopping ${first.key} makes its data unavailable: there are too few replicas of each tablet.`,
      'To stop the whole cluster instead, run stop without choosing hosts.',
    );
  }
  const reason = holds(gate, v);
  return reason === null
    ? wave('stop a BE', [stopStep(first, 'requested for this run', [gate])])
    : notYet(v, first, reason, v.desired.timeouts.be_ready, 'stopped');
}

function stopFrontend(v: View, frontends: readonly FeNode[]): Next | null {
  const [first] = frontends.toSorted((a, b) => stopRank(v, a) - stopRank(v, b));
  if (first === undefined) return null;
  return stopIfSpared(v, first, { title: 'stop an FE', reason: 'requested for this run', what: 'stopped' });
}

/** Drops rows that cluster.yaml does not name, one FE at a time, or nothing if a single row is unsafe to drop. */
export function dropUndeclared(v: View): Next | null {
  const { rows } = v;
  if (rows === null) return null;
  const declared = declaredRows(v);
  const { request } = v;
  const chosen = (row: FrontendRow | BackendRow) => choosesHost(request, row.host) && !declared.has(row);
  const frontends = choosesService(request, 'starrocks-fe') ? rows.frontends.filter(chosen) : [];
  const backends = request.service === 'starrocks-fe' ? [] : rows.backends.filter(chosen);
  const problems = [
    ...stillDeclared(v),
    ...frontends.flatMap(row => mayDropFrontend(v, row)),
    ...backends.flatMap(row => mayDropBackend(v, row)),
  ];
  if (problems.length > 0) return { kind: 'blocked', problems };
  const [first] = frontends;
  if (first !== undefined) return wave('drop an FE', [dropFrontend(first)]);
  return wave('drop BEs', backends.map(dropBackend));
}

const declaredRows = (v: View) => new Set([...v.frontends, ...v.backends].map(node => node.row));

const dropStep = (host: string, service: ServiceName, statement: Statement): Step => ({
  ...machineStep(host, 'drop', 'it is not in cluster.yaml', [{ kind: 'sql', statement }]),
  service,
});

const dropFrontend = ({ host, edit_log_port: port, role }: FrontendRow): Step =>
  dropStep(host, 'starrocks-fe', { kind: role === 'OBSERVER' ? 'dropObserver' : 'dropFollower', host, port });

const dropBackend = ({ host, heartbeat_port: port, computes }: BackendRow): Step =>
  computes === true
    ? dropStep(host, 'starrocks-cn', { kind: 'dropComputeNode', host, port })
    : dropStep(host, 'starrocks-be', { kind: 'dropBackend', host, port });

/** People who choose a host that is still in cluster.yaml need a deploy, not `drop`. */
const stillDeclared = (v: View): Problem[] =>
  v.desired.hosts
    .filter(({ address }) => v.request.hosts?.has(address) === true)
    .filter(({ address }) =>
      [...v.frontends, ...v.backends].some(node => node.host.address === address && node.row !== null),
    )
    .filter(({ address }) => !undeclaredAt(v, address))
    .map(({ address }) =>
      refusal(
        'E_DECLARED',
        address,
        `${address} is in cluster.yaml, so it is not dropped.`,
        'Remove it from cluster.yaml first.',
      ),
    );

const undeclaredAt = (v: View, address: string): boolean => {
  const declared = declaredRows(v);
  const all = [...(v.rows?.frontends ?? []), ...(v.rows?.backends ?? [])];
  return all.some(row => row.host === address && !declared.has(row));
};

function mayDropFrontend(v: View, row: FrontendRow): Problem[] {
  const at = placeOf(row);
  if (row.host === v.rows?.leader) {
    return [
      refusal(
        'E_LEADER',
        row.host,
        `The FE ${at} is the leader, so it cannot be dropped.`,
        'Stop its process, so that another FE is elected, and run drop again.',
      ),
    ];
  }
  if (row.alive) {
    return [
      refusal(
        'E_STILL_RUNS',
        row.host,
        `The FE ${at} still runs. If it is dropped now, it keeps answering from old metadata.`,
        'Stop its process on that machine, and run drop again.',
      ),
    ];
  }
  if (row.role === 'OBSERVER') return [];
  const others = electing(v).filter(one => one !== row);
  const up = others.filter(one => one.alive && one.join).length;
  const needed = neededForDrop(v);
  if (up >= needed) return [];
  return [
    refusal(
      'E_QUORUM',
      row.host,
      `Without ${at}, ${up} of ${others.length} followers are up, but a majority needs ${needed}.`,
      'Start the other followers first.',
    ),
  ];
}

function mayDropBackend(v: View, row: BackendRow): Problem[] {
  if (row.computes === true) return [];
  const at = placeOf(row);
  // StarRocks itself refuses only if a tablet has a single replica. Other tablets would keep too few replicas.
  if (row.tablet_num > 0) {
    return [
      refusal(
        'E_TABLETS',
        row.host,
        `The BE ${at} still holds ${row.tablet_num} tablets, so it cannot be dropped.`,
        'A deploy drains it (DECOMMISSION) and drops it when none is left.',
      ),
    ];
  }
  if (row.alive && !row.system_decommissioned) {
    return [
      refusal(
        'E_STILL_RUNS',
        row.host,
        `The BE ${at} still runs and can receive tablets at any moment.`,
        `Stop its process, or drain it with ALTER SYSTEM DECOMMISSION BACKEND "${at}", and run drop again.`,
      ),
    ];
  }
  const left = (v.rows?.backends ?? []).filter(one => one !== row && one.alive && one.computes !== true).length;
  if (left >= v.desired.default_replication_num) return [];
  return [
    refusal(
      'E_REPLICAS',
      row.host,
      `Without ${at}, ${left} BEs are alive, but each tablet needs ${v.desired.default_replication_num} replicas.`,
      'Start more BEs first.',
    ),
  ];
}
