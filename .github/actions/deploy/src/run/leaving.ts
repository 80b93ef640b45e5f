import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { leavingHosts } from '../repository/leaving-hosts.ts';
import { oldLocations } from '../repository/old-locations.ts';
import { oneWay } from '../repository/one-way.ts';
import { settingsToChange } from '../repository/settings-to-change.ts';
import { movesOf } from '../world/data-moves.ts';
import { hasMoved } from '../world/moved-machines.ts';
import { servicesOf } from '../world/place.ts';
import { computing, lookAt, stale } from '../world/situation.ts';
import { unknown, type World } from '../world/world.ts';
import { cameBack, UNSEEN } from './came-back.ts';
import type { Machines } from './fleet.ts';
import type { RunOptions } from './run-state.ts';

/**
 * Adds what an observation does not show: which settings change, which nodes were removed from cluster.yaml, and which
 * tables have few replicas. An unreachable machine that is leaving does not stop the run, because SQL alone can remove
 * its nodes.
 */
export async function withLeaving(
  options: RunOptions,
  machines: Machines,
  seen: World,
): Promise<{ readonly world: World; readonly notes: readonly string[] }> {
  const { desired, generated } = options;
  const { cluster } = desired;
  const [known, back, old_locations, one_way, thin, low] = await Promise.all([
    leavingHosts(generated, cluster, seen),
    cameBack(options, seen),
    oldLocations(generated, cluster, seen),
    oneWay(generated, cluster, seen, names => machines.live.beSettings(names)),
    singleReplicas(cluster, machines, seen),
    lowReplicas(options, machines, seen),
  ]);
  const returned = back.filter(({ address }) => known.every(host => host.address !== address));
  const leaving = [...known, ...returned];
  const world = await machines.follow(
    { ...seen, ...settingsToChange(desired, seen), old_locations, one_way, ...thin, ...low },
    leaving,
  );
  const notes = world.leaving.flatMap(host => {
    const { address } = host;
    const answer = world.hosts[address];
    if (answer?.known !== false || cluster.hosts.some(one => one.address === address)) return [];
    if (hasMoved(cluster.hosts, world, address)) return [];
    return [
      `${address} ${UNSEEN}: ${answer.reason}. If it gets power again, its containers start again: run ${removal(host)} there.`,
    ];
  });
  return { world, notes: [...notes, ...returned.map(runsAgain)] };
}

/** This queries every table, so it runs only if the answer could block a move of data folders. */
async function singleReplicas(
  desired: ClusterJson,
  machines: Machines,
  seen: World,
): Promise<Pick<World, 'single_replica_tables'>> {
  const moves = lookAt(desired, seen).backends.some(({ service, machine }) => movesOf(service, machine).length > 0);
  const thin = moves && !desired.allow_outage && isLed(seen) ? await machines.live.thinTables(seen) : null;
  return thin?.known === true ? { single_replica_tables: thin.value.one_replica } : {};
}

/** This also queries every table, so it runs only if a BE with tablets may have to stop. */
async function lowReplicas(
  { desired, request }: RunOptions,
  machines: Machines,
  seen: World,
): Promise<Pick<World, 'low_replica_tables'>> {
  const { rows, backends } = lookAt(desired.cluster, seen);
  const stopsAny = request.intent === 'restart' || request.intent === 'reboot';
  if (!backends.some(node => !computing(node) && (stopsAny || stale(node)))) return {};
  return {
    low_replica_tables:
      rows === null ? unknown('no leader answered when the run began') : await machines.live.lowReplicaTables(rows),
  };
}

const removal = (host: CompiledHost): string =>
  `\`docker rm -f ${servicesOf(host)
    .map(({ name }) => name)
    .join(' ')}\``;

const runsAgain = (host: CompiledHost): string =>
  `${host.address} left the cluster while it was down, and its containers run again. A deploy removes them, as ${removal(host)} there does.`;

export const isLed = ({ cluster }: World): boolean => cluster.known && cluster.value.leader !== null;

/** Whether the leader has shown more leaving nodes since the run began. Only a leader knows them all. */
export async function moreLeave({ generated, desired, signal }: RunOptions, world: World | null): Promise<boolean> {
  if (signal.aborted || world === null || !isLed(world)) return false;
  const leaving = await leavingHosts(generated, desired.cluster, world);
  return leaving.some(host => world.leaving.every(({ address }) => address !== host.address));
}
