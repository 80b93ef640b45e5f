import {
  type BackendRow,
  type ClusterRows,
  type FeData,
  type FrontendRow,
  type HostWorld,
  isAt,
  known,
  type World,
} from './world.ts';

/** Changes a machine in the world. A machine that did not answer stays unknown. */
export function onHost(world: World, address: string, change: (machine: HostWorld) => HostWorld): World {
  const answer = world.hosts[address];
  if (answer?.known !== true) return world;
  return { ...world, hosts: { ...world.hosts, [address]: known(change(answer.value)) } };
}

export const withFe = (machine: HostWorld, change: (fe: FeData) => FeData): HostWorld => ({
  ...machine,
  fe: change(machine.fe),
});

/** Changes the rows of the leader. Without a leader, the world stays as it is. */
export function withRows(world: World, change: (rows: ClusterRows) => Partial<ClusterRows>): World {
  if (!world.cluster.known) return world;
  const { value } = world.cluster;
  return { ...world, cluster: known({ ...value, ...change(value) }) };
}

export const changedBackend = (world: World, node: Parameters<typeof isAt>[1], change: Partial<BackendRow>): World =>
  withRows(world, rows => ({ backends: rows.backends.map(row => (isAt(row, node) ? { ...row, ...change } : row)) }));

/** Returns the world in which the FE on `host` leads, and the former leader is a follower. */
export function ledBy(world: World, host: string): World {
  const role = (row: FrontendRow) =>
    row.host === host ? ('LEADER' as const) : row.role === 'LEADER' ? ('FOLLOWER' as const) : row.role;
  return withRows(world, ({ frontends }) => ({
    leader: host,
    frontends: frontends.map(row => ({ ...row, role: role(row) })),
  }));
}
