import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';

/**
 * Returns the part of a world that planner/world/operation.ts predicts, in a form that makes the model's `now`, `new`
 * and `pulled` comparable with what real machines report.
 */
export function modelView(
  desired: ClusterJson,
  world: World,
  before: World,
): Readonly<Record<string, unknown>> {
  const id = world.cluster.known ? (world.cluster.value.frontends[0]?.cluster_id ?? null) : null;
  return {
    rows: rowsOf(world),
    answers: sorted(
      Object.entries(world.node_answers).map(([key, answer]) => [
        key,
        answer.known ? answer.value : null,
      ]),
    ),
    blacklisted: Object.entries(world.blacklists_by_fe ?? {})
      .flatMap(([frontend, list]) =>
        list.known ? list.value.map(({ backend_id }) => `${frontend} ${backend_id}`) : [],
      )
      .sort(),
    // A run reads the switches only during a release change.
    switches: releaseChanges(desired, world) ? world.upgrade_overrides_by_fe : {},
    hosts: sorted(
      Object.entries(world.hosts).map(([address, answer]) => {
        const then = before.hosts[address];
        return [
          address,
          answer.known
            ? machineOf(answer.value, then?.known === true ? then.value : null, id)
            : null,
        ];
      }),
    ),
  };
}

function releaseChanges({ hosts }: ClusterJson, world: World): boolean {
  return hosts.some(({ address, fe, be }) => {
    const answer = world.hosts[address];
    if (answer?.known !== true) return false;
    const images = new Map<string, string>(
      [fe, ...be].flatMap(one => (one === null ? [] : [[one.name, one.image]])),
    );
    const { containers, fe: data } = answer.value;
    return (
      data?.state.settings_before_upgrade != null ||
      containers.some(one => images.get(one.service) !== one.image)
    );
  });
}

/** Removes the commit from a version such as `3.3.18-0fee310`. */
const release = (version: string | null): string | null => version?.split('-')[0] ?? null;

const sorted = <T>(entries: readonly (readonly [string, T])[]): Record<string, T> =>
  Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));

function rowsOf({ cluster }: World): unknown {
  if (!cluster.known) return null;
  const { frontends, backends, root_lacks_password } = cluster.value;
  return {
    root_lacks_password,
    // The model cannot predict which follower wins an election.
    led: frontends.filter(row => row.role === 'LEADER' && row.alive).length,
    frontends: sorted(
      frontends.map(row => [
        `${row.host}:${row.edit_log_port}`,
        {
          role: row.role === 'OBSERVER' ? 'observer' : 'voter',
          join: row.join,
          alive: row.alive,
          heard: row.last_heartbeat !== null,
          version: release(row.version),
        },
      ]),
    ),
    backends: sorted(
      backends.map(row => [
        `${row.host}:${row.heartbeat_port}`,
        {
          alive: row.alive,
          decommissioned: row.system_decommissioned,
          heard: row.last_heartbeat !== null,
          location: row.location,
          version: release(row.version),
        },
      ]),
    ),
  };
}

function machineOf(
  machine: ObservedMachine,
  before: ObservedMachine | null,
  id: string | null,
): unknown {
  const ours = (cluster: string | null): string | null =>
    cluster !== null && cluster === id ? 'ours' : cluster;
  const { fe } = machine;
  return {
    file_hashes: machine.file_hashes,
    staged_digests: [...new Set(machine.staged_digests)].sort(),
    images: sorted(
      Object.entries(machine.image_ids_by_reference).map(([image, there]) => [
        image,
        there !== null,
      ]),
    ),
    containers: sorted(machine.containers.map(one => [one.service, containerOf(one, before)])),
    hand_made_containers: machine.hand_made_containers.map(one => one.service).sort(),
    fe:
      fe === null
        ? null
        : {
            meta: fe.metadata,
            cluster: ours(fe.cluster_id),
            member: ours(fe.state.joined_cluster_id),
            joining: fe.state.joining,
            founding: fe.state.founding,
            refused: fe.state.metadata_refused,
            switches: fe.state.settings_before_upgrade,
          },
    be: sorted(
      Object.entries(machine.be).flatMap(([name, data]) =>
        data === undefined
          ? []
          : [
              [
                name,
                {
                  storage: data.storage,
                  cluster: ours(data.cluster_id),
                  member: ours(data.joined_cluster_id),
                  blacklisted_on_fes: data.blacklisted_on_fes,
                },
              ] as const,
            ],
      ),
    ),
  };
}

function containerOf(container: Container, before: ObservedMachine | null): unknown {
  const { service, digest, image, state } = container;
  // The planner uses only these mounts, not the env file, scripts and logs.
  const mounts = sorted(
    Object.entries(container.mount_sources_by_target).filter(([path]) =>
      /\/(meta|storage(-\d+)?|state-copy)$/.test(path),
    ),
  );
  const then = before?.containers.find(one => one.service === service);
  return { digest, image, state, mounts, started: container.started_at !== then?.started_at };
}
