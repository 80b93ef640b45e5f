import {
  type BackendRow,
  type ClusterRows,
  type FeData,
  type FrontendRow,
  isBackendAt,
  known,
  type ObservedMachine,
  type World,
} from './world.ts';

/** Changes a machine in the world. A machine that did not answer stays unknown. */
export function updateMachine(
  world: World,
  address: string,
  change: (machine: ObservedMachine) => ObservedMachine,
): World {
  const answer = world.hosts[address];
  if (answer?.known !== true) return world;
  return { ...world, hosts: { ...world.hosts, [address]: known(change(answer.value)) } };
}

export const updateFeData = (machine: ObservedMachine, change: (fe: FeData) => FeData): ObservedMachine => ({
  ...machine,
  fe: change(machine.fe),
});

/** Changes the rows of the leader. Without a leader, the world stays as it is. */
export function updateRows(world: World, change: (rows: ClusterRows) => Partial<ClusterRows>): World {
  if (!world.cluster.known) return world;
  const { value } = world.cluster;
  return { ...world, cluster: known({ ...value, ...change(value) }) };
}

export const updateBackendRow = (
  world: World,
  node: Parameters<typeof isBackendAt>[1],
  change: Partial<BackendRow>,
): World =>
  updateRows(world, rows => ({
    backends: rows.backends.map(row => (isBackendAt(row, node) ? { ...row, ...change } : row)),
  }));

/** Returns the world in which the FE on `host` leads, and the former leader is a follower. */
export function withNewLeader(world: World, host: string): World {
  const role = (row: FrontendRow) =>
    row.host === host ? ('LEADER' as const) : row.role === 'LEADER' ? ('FOLLOWER' as const) : row.role;
  return updateRows(world, ({ frontends }) => ({
    leader: host,
    frontends: frontends.map(row => ({ ...row, role: role(row) })),
  }));
}
