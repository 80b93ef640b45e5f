import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { formerAddress } from '../world/machines/moved-machines.ts';
import {
  isRestartUnseenByLeader,
  memberEndpoint,
  reportedStartTime,
} from '../world/nodes/member-rows.ts';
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

interface ChangedColumn {
  readonly name: string;
  readonly before: string;
  readonly after: string;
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

  const leaders = after.leaders_during_run ?? [];
  const restarting = new Set(leaders.length > 1 ? leaders : []);
  const snapshotsAfter = new Map(
    snapshotRows(declared, after, restarting).map(node => [node.nodeKey, node]),
  );

  // A BE keeps its id when a step gives it the new address of its machine.
  const namedIds = new Set(
    [...snapshotsAfter.values()].flatMap(node =>
      named.has(node.nodeKey) ? (idOf(node) ?? []) : [],
    ),
  );
  const isNamed = (node: RowSnapshot): boolean =>
    named.has(node.nodeKey) || namedIds.has(idOf(node) ?? '');
  // Ignore the old address of a BE that has moved: a later step may drop that row if the BE's storage is gone.
  const formerEndpoints = formerEndpointsOf(declared, before, named);

  return snapshotRows(declared, before.cluster.value, restarting)
    .filter(node => !formerEndpoints.has(node.endpoint))
    .filter(node => !isNamed(node) && !startedBefore(node, before))
    .flatMap(node => {
      const changes = changedColumns(node, snapshotsAfter.get(node.nodeKey));
      return changes.length === 0 ? [] : [changeDeviation(node, changes)];
    });
}

const changeDeviation = (
  { nodeKey }: RowSnapshot,
  changes: readonly ChangedColumn[],
): Deviation => ({
  kind: 'changed-although-not-named',
  severity: 'error',
  node: nodeKey,
  expected: changes.map(({ name, before }) => `${name} ${before}`).join(', '),
  found: changes.map(({ name, after }) => `${name} ${after}`).join(', '),
  hint: 'No step touched this node: check who else works on the cluster, and read its log.',
});

/** Returns `address:port` that the named nodes had, if their machines have other addresses now. */
function formerEndpointsOf(
  declared: readonly CompiledHost[],
  { hosts }: World,
  named: ReadonlySet<string>,
): Set<string> {
  const places = servicePlacementsOf(declared).nodes.filter(({ key }) => named.has(key));
  return new Set(
    places.flatMap(place => {
      const address = formerAddress({
        ...place,
        machine: findReachedMachine(hosts, place.host.address) ?? null,
      });
      return address === null
        ? []
        : [declaredEndpoint({ ...place, host: { ...place.host, address } })];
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

function changedColumns(before: RowSnapshot, after: RowSnapshot | undefined): ChangedColumn[] {
  if (after === undefined) return [{ name: 'row', before: 'present', after: 'gone' }];
  // A node that was down may recover on its own, and then its whole row changes.
  if (!before.alive) return [];

  return before.comparedColumns.flatMap(([name, oldValue], index) => {
    const newValue = after.comparedColumns[index]?.[1] ?? null;
    return newValue === oldValue
      ? []
      : [{ name, before: oldValue ?? 'NULL', after: newValue ?? 'NULL' }];
  });
}

/**
 * Returns a snapshot of each FE and BE row. Its key is `address/service`, or `address:port` for an undeclared node.
 * @param restarting hosts whose FEs may have restarted after an election
 */
function snapshotRows(
  declared: readonly CompiledHost[],
  rows: ClusterStatusRows,
  restarting: ReadonlySet<string>,
): RowSnapshot[] {
  const keys = new Map(
    servicePlacementsOf(declared).nodes.map(place => [declaredEndpoint(place), place.key]),
  );
  const snapshotOf = (
    row: FrontendRow | BackendRow,
    comparedColumns: readonly Trait[],
  ): RowSnapshot => ({
    nodeKey: keys.get(memberEndpoint(row)) ?? memberEndpoint(row),
    endpoint: memberEndpoint(row),
    alive: row.alive,
    startTime: reportedStartTime(row),
    comparedColumns,
  });

  return [
    ...rows.frontends.map(row => snapshotOf(row, frontendTraits(row, restarting.has(row.host)))),
    ...rows.backends.map(row => snapshotOf(row, backendTraits(row))),
  ];
}

const frontendTraits = (row: FrontendRow, mayRestart: boolean): Trait[] => [
  ['Alive', String(row.alive)],
  ['Name', row.name],
  ['EditLogPort', String(row.edit_log_port)],
  ['QueryPort', String(row.query_port)],
  ['Role', row.role === 'LEADER' ? 'FOLLOWER' : row.role],
  ...(mayRestart ? [] : [['StartTime', row.start_time] as const]),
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
