import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { formerAddress } from '../world/machines/moved-machines.ts';
import { isRestartUnseenByLeader, memberEndpoint, reportedStartTime } from '../world/nodes/member-rows.ts';
import { declaredEndpoint, servicePlacementsOf } from '../world/nodes/placement.ts';
import type { BackendRow, ClusterStatusRows, FrontendRow } from '../world/nodes/status-rows.ts';
import { findNodeContainer, findReachedMachine, type World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';

/** A column whose change shows that somebody touched the node, and its value. */
type Trait = readonly [name: string, value: string | null];

interface RowSnapshot {
  readonly nodeKey: string;
  /** `address:port` */
  readonly endpoint: string;
  readonly alive: boolean;
  readonly startTime: string | null;
  readonly comparedColumns: readonly Trait[];
}

/**
 * Returns a finding for each node whose row changed although no step named it. An election does not count: roles move,
 * and an FE that loses the leadership exits and restarts (seen on a real FE).
 */
export function unexpectedMemberChanges(
  declared: readonly CompiledHost[],
  before: World,
  after: ClusterStatusRows,
  named: ReadonlySet<string>,
): Deviation[] {
  if (!before.cluster.known) return [];
  const led = after.leaders_during_run ?? [];
  const restarting = new Set(led.length > 1 ? led : []);
  const now = new Map(nodes(declared, after, restarting).map(node => [node.nodeKey, node]));
  // A BE keeps its id when a step gives it the new address of its machine.
  const moved = new Set([...now.values()].flatMap(node => (named.has(node.nodeKey) ? (idOf(node) ?? []) : [])));
  // Ignore the old address of a BE that has moved: a later step may drop that row if the BE's storage is gone.
  const former = formerPlaces(declared, before, named);
  return nodes(declared, before.cluster.value, restarting)
    .filter(node => !former.has(node.endpoint))
    .filter(node => !named.has(node.nodeKey) && !moved.has(idOf(node) ?? '') && !startedBefore(node, before))
    .flatMap(node => {
      const differing = differences(node, now.get(node.nodeKey));
      if (differing.length === 0) return [];
      const text = (at: 1 | 2) => differing.map(([name, ...values]) => `${name} ${values[at - 1]}`).join(', ');
      return [
        {
          kind: 'changed-although-not-named',
          severity: 'error',
          node: node.nodeKey,
          expected: text(1),
          found: text(2),
          hint: 'No step touched this node: check who else works on the cluster, and read its log.',
        } satisfies Deviation,
      ];
    });
}

/** Returns `address:port` that the named nodes had, if their machines have other addresses now. */
function formerPlaces(declared: readonly CompiledHost[], { hosts }: World, named: ReadonlySet<string>): Set<string> {
  const places = servicePlacementsOf(declared).nodes.filter(({ key }) => named.has(key));
  return new Set(
    places.flatMap(place => {
      const address = formerAddress({ ...place, machine: findReachedMachine(hosts, place.host.address) ?? null });
      return address === null ? [] : [declaredEndpoint({ ...place, host: { ...place.host, address } })];
    }),
  );
}

/** The BackendId; undefined for an FE. */
const idOf = ({ comparedColumns }: RowSnapshot): string | null | undefined =>
  comparedColumns.find(([name]) => name === 'BackendId')?.[1];

/** Whether an earlier, killed run restarted the node, and the leader had not noticed when this run began. */
function startedBefore({ nodeKey, startTime }: RowSnapshot, { hosts }: World): boolean {
  const container = findNodeContainer(hosts, nodeKey);
  return container !== undefined && isRestartUnseenByLeader(container.started_at, startTime);
}

function differences(was: RowSnapshot, is: RowSnapshot | undefined): (readonly [string, string, string])[] {
  if (is === undefined) return [['row', 'present', 'gone']];
  // A node that was down may recover on its own, and then its whole row changes.
  if (!was.alive) return [];
  return was.comparedColumns.flatMap(([name, value], at) => {
    const found = is.comparedColumns[at]?.[1] ?? null;
    return found === value ? [] : [[name, value ?? 'NULL', found ?? 'NULL'] as const];
  });
}

/**
 * Returns a snapshot of each FE and BE row. Its key is `address/service`, or `address:port` for an undeclared node.
 * @param restarting hosts whose FEs may have restarted after an election
 */
function nodes(
  declared: readonly CompiledHost[],
  rows: ClusterStatusRows,
  restarting: ReadonlySet<string>,
): RowSnapshot[] {
  const keys = new Map(servicePlacementsOf(declared).nodes.map(place => [declaredEndpoint(place), place.key]));
  const seen = (row: FrontendRow | BackendRow, comparedColumns: readonly Trait[]): RowSnapshot => ({
    nodeKey: keys.get(memberEndpoint(row)) ?? memberEndpoint(row),
    endpoint: memberEndpoint(row),
    alive: row.alive,
    startTime: reportedStartTime(row),
    comparedColumns,
  });
  return [
    ...rows.frontends.map(row => seen(row, frontendTraits(row, restarting.has(row.host)))),
    ...rows.backends.map(row => seen(row, backendTraits(row))),
  ];
}

const frontendTraits = (row: FrontendRow, restarting: boolean): Trait[] => [
  ['Alive', String(row.alive)],
  ['Name', row.name],
  ['EditLogPort', String(row.edit_log_port)],
  ['QueryPort', String(row.query_port)],
  ['Role', row.role === 'LEADER' ? 'FOLLOWER' : row.role],
  ...(restarting ? [] : [['StartTime', row.start_time] as const]),
  ['Version', row.version],
];

const backendTraits = (row: BackendRow): Trait[] => [
  ['Alive', String(row.alive)],
  ['BackendId', row.id],
  ['BePort', String(row.be_port)],
  ['HttpPort', String(row.http_port)],
  ['BrpcPort', String(row.brpc_port)],
  ['SystemDecommissioned', String(row.system_decommissioned)],
  ['LastStartTime', row.last_start_time],
  ['Location', row.location],
  ['Version', row.version],
];
