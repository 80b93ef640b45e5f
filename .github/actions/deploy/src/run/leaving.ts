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
 * Adds what only files tell: which settings change, and the nodes that cluster.yaml no longer names. A machine that
 * leaves and is not reached stops no run, because SQL does what is left to do for it.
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

/** The question is about every table, so it is asked only if the answer can keep data from moving. */
async function singleReplicas(
  desired: ClusterJson,
  machines: Machines,
  seen: World,
): Promise<Pick<World, 'single_replica_tables'>> {
  const moves = lookAt(desired, seen).backends.some(({ service, machine }) => movesOf(service, machine).length > 0);
  const thin = moves && !desired.allow_outage && isLed(seen) ? await machines.live.thinTables(seen) : null;
  return thin?.known === true ? { single_replica_tables: thin.value.one_replica } : {};
}

/** This question is about every table too, so it is asked only if a BE with tablets may have to stop. */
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

/** Only a leader knows all nodes that leave. Returns true if it has named some since the run began. */
export async function moreLeave({ generated, desired, signal }: RunOptions, world: World | null): Promise<boolean> {
  if (signal.aborted || world === null || !isLed(world)) return false;
  const leaving = await leavingHosts(generated, desired.cluster, world);
  return leaving.some(host => world.leaving.every(({ address }) => address !== host.address));
}
