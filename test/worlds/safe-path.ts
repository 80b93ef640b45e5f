import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import type { SimulatedClusterState } from '#deploy/planner/prove/fault.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { stateKey } from '#deploy/planner/prove/state-key.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { type BackendRow, isBackendAt } from '#deploy/planner/world/nodes/status-rows.ts';
import { type Operation, worldAfterOperation } from '#deploy/planner/world/operation.ts';
import { nodeKey, type World } from '#deploy/planner/world/world.ts';
import { undone } from './undone.ts';

/** One change of one node, without any order. */
interface Move {
  readonly title: string;
  readonly host: string | null;
  readonly operations: readonly Operation[];
}

interface Place {
  readonly world: World;
  readonly left: number;
  readonly path: readonly string[];
}

/**
 * Looks for any order of single steps that leads to the declared state and that the invariants allow, without the
 * planner. Tries the nearest state first. Returns null after this many states, or if none is left.
 */
export function safePath(
  desired: ClusterJson,
  was: ClusterJson,
  truth: SimulatedClusterState,
  places: number,
): readonly string[] | null {
  if (leavesUnseen(truth.world)) return null;
  const start = worldAfterHeartbeats(desired, keepingTablets(desired, pessimistic(truth.world)));
  // The model loses the content of the rows at a new election.
  if (truth.world.cluster.known && !start.cluster.known) return null;
  const open: Place[] = [{ world: start, left: undone(desired, was, start).length, path: [] }];
  const seen = new Set([stateKey(desired, { ...truth, world: start })]);
  for (let looked = 0; looked < places; looked += 1) {
    const here = nearest(open);
    if (here === undefined) return null;
    if (here.left === 0) return here.path;
    for (const move of moves(desired, here.world)) {
      if (!here.world.cluster.known && stopsSomething(move, here.world)) continue;
      if (invariantViolations(desired, { ...truth, world: here.world }, [asStep(move)]).length > 0)
        continue;
      let world = here.world;
      for (const operation of move.operations)
        world = worldAfterOperation(operation, desired, world);
      world = worldAfterHeartbeats(desired, world);
      const key = stateKey(desired, { ...truth, world });
      if (seen.has(key)) continue;
      seen.add(key);
      open.push({
        world,
        left: undone(desired, was, world).length,
        path: [...here.path, move.title],
      });
    }
  }
  return null;
}

/** An FE that is dropped while it runs answers from old metadata, and nobody can stop one on an unreachable machine. */
const leavesUnseen = ({ cluster, leaving_hosts, hosts }: World): boolean =>
  cluster.known &&
  cluster.value.frontends.some(
    ({ host, alive }) =>
      alive &&
      hosts[host]?.known !== true &&
      leaving_hosts.some(({ address, fe }) => address === host && fe !== null),
  );

/** Treats nodes on unreachable machines as down, because an unknown fact never permits a stop. */
function pessimistic(world: World): World {
  if (!world.cluster.known) return world;
  const rows = world.cluster.value;
  const seen = (row: { readonly host: string }) => world.hosts[row.host]?.known === true;
  return {
    ...world,
    cluster: knownValue({
      ...rows,
      frontends: rows.frontends.map(row => (seen(row) ? row : { ...row, alive: false })),
      backends: rows.backends.map(row => (seen(row) ? row : { ...row, alive: false })),
    }),
  };
}

/** Keeps tablets on a draining BE that cluster.yaml still names, because nobody drains such a BE only to restart it. */
function keepingTablets(desired: ClusterJson, world: World): World {
  if (!world.cluster.known) return world;
  const draining = world.cluster.value.backends.filter(
    row => row.system_decommissioned && row.tablet_num > 0,
  );
  const named = ({ host, heartbeat_port }: BackendRow) =>
    desired.hosts.some(
      ({ address, be }) =>
        address === host &&
        world.hosts[address]?.known === true &&
        be.some(({ ports }) => ports.heartbeat_service_port === heartbeat_port),
    );
  return draining
    .filter(named)
    .map(row => statement('cancelDecommission', row.host, row.heartbeat_port))
    .reduce((at, operation) => worldAfterOperation(operation, desired, at), world);
}

/** Without a leader, nobody knows whether a running node is needed. */
function stopsSomething({ operations }: Move, world: World): boolean {
  return operations.some(operation => {
    if (operation.kind !== 'activate' && operation.kind !== 'stop') return false;
    const answer = world.hosts[operation.host];
    const containers = answer?.known === true ? answer.value.containers : [];
    return containers.some(one => one.service === operation.service && one.state === 'running');
  });
}

function nearest(open: Place[]): Place | undefined {
  let best = 0;
  for (const [at, place] of open.entries()) {
    const other = open[best];
    if (
      other !== undefined &&
      place.left * 3 + place.path.length < other.left * 3 + other.path.length
    )
      best = at;
  }
  return open.splice(best, 1)[0];
}

const asStep = ({ host, operations }: Move) => ({
  action: 'restart' as const,
  host,
  service: null,
  reason: '',
  operations,
  gates: [],
  outage: null,
});

function moves(desired: ClusterJson, world: World): Move[] {
  return [
    ...desired.hosts
      .filter(host => !host.maintenance)
      .flatMap(host => [
        ...(host.fe === null ? [] : ofFrontend(host, host.fe, world)),
        ...host.be.flatMap(be => ofBackend(host, be, world)),
      ]),
    ...world.leaving_hosts.flatMap(host => [
      ...(host.fe === null ? [] : ofLeavingFrontend(host, host.fe, world)),
      ...host.be.flatMap(be => ofLeavingBackend(host, be, world)),
    ]),
  ];
}

function seen({ address }: CompiledHost, service: string, world: World) {
  const answer = world.hosts[address];
  const machine = answer?.known === true ? answer.value : null;
  const container = machine?.containers.find(one => one.service === service) ?? null;
  const rows = world.cluster.known ? world.cluster.value : null;
  return { machine, container, rows };
}

function ofFrontend(host: CompiledHost, fe: FeService, world: World): Move[] {
  const { address } = host;
  const { machine, container, rows } = seen(host, fe.name, world);
  if (machine === null) return [];
  const row = rows?.frontends.find(one => one.host === address) ?? null;
  const key = nodeKey(address, fe.name);
  const activate: Operation = {
    kind: 'activate',
    host: address,
    service: fe.name,
    ...digests(container, fe),
  };
  const others =
    rows?.frontends.filter(one => one.host !== address && one.role !== 'OBSERVER') ?? [];
  const peers: Operation = {
    kind: 'writeState',
    host: address,
    peers: others.map(one => one.host),
  };
  const add = statement(
    fe.role === 'observer' ? 'addObserver' : 'addFollower',
    address,
    fe.ports.edit_log_port,
  );
  const stop: Operation = { kind: 'stop', host: address, service: fe.name, expected_digest: '' };
  const meta = machine.fe.metadata;
  const usable = meta === 'whole' && !machine.fe.state.joining;
  const other = row !== null && (row.role === 'OBSERVER') !== (fe.role === 'observer');
  const drop = statement(
    row?.role === 'OBSERVER' ? 'dropObserver' : 'dropFollower',
    address,
    fe.ports.edit_log_port,
  );
  const copy: Operation = { kind: 'copyMetadata', host: address, release: '', expected_digest: '' };
  return [
    ...(usable && !(container?.state === 'running' && container.digest === fe.digest)
      ? [
          {
            title: `activate ${key}`,
            host: address,
            operations: container === null ? [activate] : [copy, activate],
          },
        ]
      : []),
    ...(meta === 'empty' && rows !== null
      ? [
          {
            title: `join ${key}`,
            host: address,
            operations: [peers, activate, ...(row === null ? [add] : [])],
          },
        ]
      : []),
    ...(meta !== 'empty' && (!usable || row === null || other)
      ? [
          {
            title: `aside ${key}`,
            host: address,
            operations: [stop, { kind: 'asideMetadata', host: address, reason: '' } as const],
          },
        ]
      : []),
    ...(other ? [{ title: `drop ${key}`, host: address, operations: [drop] }] : []),
    ...(other && container?.state === 'running'
      ? [{ title: `stop ${key}`, host: address, operations: [stop] }]
      : []),
  ];
}

function ofBackend(host: CompiledHost, be: BeService, world: World): Move[] {
  const { address } = host;
  const { machine, container, rows } = seen(host, be.name, world);
  const data = machine?.be[be.name];
  // The start script refuses a member whose storage is empty, until a person has given that data up.
  if (machine === null || (data?.storage === 'empty' && data.joined_cluster_id !== null)) return [];
  const port = be.ports.heartbeat_service_port;
  const row = rows?.backends.find(one => isBackendAt(one, { host: address, port })) ?? null;
  const key = nodeKey(address, be.name);
  const ready = container?.state === 'running' && container.digest === be.digest;
  const activate: Operation = {
    kind: 'activate',
    host: address,
    service: be.name,
    ...digests(container, be),
  };
  const label: Operation = {
    kind: 'sql',
    statement: { kind: 'setLocation', host: address, port, location: host.location ?? '' },
  };
  return [
    ...(ready ? [] : [{ title: `activate ${key}`, host: address, operations: [activate] }]),
    ...(row === null && rows !== null
      ? [
          {
            title: `add ${key}`,
            host: address,
            operations: [statement('addBackend', address, port)],
          },
        ]
      : []),
    ...(row?.system_decommissioned === true
      ? [
          {
            title: `undrain ${key}`,
            host: address,
            operations: [statement('cancelDecommission', address, port)],
          },
        ]
      : []),
    ...(row !== null && host.location !== null && row.location !== host.location
      ? [{ title: `label ${key}`, host: address, operations: [label] }]
      : []),
  ];
}

function ofLeavingFrontend(host: CompiledHost, fe: FeService, world: World): Move[] {
  const { address } = host;
  const { container, rows } = seen(host, fe.name, world);
  const row = rows?.frontends.find(one => one.host === address);
  const key = nodeKey(address, fe.name);
  const kind = row?.role === 'OBSERVER' ? 'dropObserver' : 'dropFollower';
  return [
    ...(container?.state === 'running'
      ? [
          {
            title: `stop ${key}`,
            host: address,
            operations: [
              { kind: 'stop', host: address, service: fe.name, expected_digest: '' } as const,
            ],
          },
        ]
      : []),
    ...(row === undefined
      ? []
      : [
          {
            title: `drop ${key}`,
            host: address,
            operations: [statement(kind, address, fe.ports.edit_log_port)],
          },
        ]),
  ];
}

function ofLeavingBackend(host: CompiledHost, be: BeService, world: World): Move[] {
  const { address } = host;
  const { rows } = seen(host, be.name, world);
  const port = be.ports.heartbeat_service_port;
  const row = rows?.backends.find(one => isBackendAt(one, { host: address, port }));
  if (row === undefined) return [];
  const key = nodeKey(address, be.name);
  return [
    row.system_decommissioned
      ? {
          title: `drop ${key}`,
          host: address,
          operations: [statement('dropBackend', address, port)],
        }
      : {
          title: `drain ${key}`,
          host: address,
          operations: [statement('decommissionBackend', address, port)],
        },
  ];
}

const digests = (
  container: { readonly digest: string } | null,
  service: { readonly digest: string },
) => ({
  expected_digest: container?.digest ?? null,
  digest: service.digest,
});

type Addressed =
  | 'addFollower'
  | 'addObserver'
  | 'addBackend'
  | 'dropFollower'
  | 'dropObserver'
  | 'dropBackend'
  | 'decommissionBackend'
  | 'cancelDecommission';

const statement = (kind: Addressed, host: string, port: number): Operation => ({
  kind: 'sql',
  statement: { kind, host, port },
});
