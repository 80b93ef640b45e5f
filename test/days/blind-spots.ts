import { backendPlacesIn, type ClusterFile, placesIn } from './cluster-file.ts';
import { isClone, type Transition } from './life.ts';
import type { BlindSpot } from './ordinary-judge.ts';
import { replicasOf } from './ordinary-yaml.ts';

/**
 * A review reads two files. Returns where a deploy may answer otherwise, because it also sees machines and tables.
 * Such an answer still needs a way out.
 * @param first the file with which the tables were created
 * @param addresses of the lab's machines, as in cluster.yaml
 */
export function blindSpotsOf(
  { commit: { mishap }, was, now }: Transition,
  first: ClusterFile,
  addresses: readonly string[],
): BlindSpot[] {
  const at = (place: number): BlindSpot => ({ host: addresses[place] ?? '' });
  const losingDisks = backendPlacesIn(now).filter(
    one => was.hosts[one]?.disks === 2 && now.hosts[one]?.disks !== 2,
  );
  const isNodeDown =
    mishap?.kind === 'pruned container' || mishap?.kind === 'clone of a stopped BE';
  const followersIn = (file: ClusterFile): number[] =>
    placesIn(file, ({ fe }) => fe === 'follower');
  const leavingOfTwo =
    followersIn(was).length === 2
      ? followersIn(was).filter(one => !followersIn(now).includes(one))
      : [];
  const losesOneOfTwo = leavingOfTwo.length === 1 && followersIn(now).length === 1;
  const isOnlyFollowerPruned =
    mishap?.kind === 'pruned container' &&
    mishap.node === 'fe' &&
    followersIn(was).join() === `${mishap.machine}`;
  return [
    ...(isClone(mishap) ? [at(now.hosts.length - 1)] : []),
    ...(mishap?.kind === 'loaded hand edit' ? [at(mishap.machine)] : []),
    // A node that is down starts with its new definition, so no restart has to wait.
    ...(isNodeDown ? [{ ...at(mishap.machine), code: 'E_OUTAGE' }] : []),
    // No run starts an FE that cluster.yaml no longer has, so nobody can let its successor join.
    ...(isOnlyFollowerPruned && now.hosts[mishap.machine]?.fe == null
      ? [{ code: 'E_FOUNDING_REFUSED' }]
      : []),
    // One of two followers leaves with an outage only if it is the leader.
    ...(losesOneOfTwo ? leavingOfTwo.map(place => ({ ...at(place), code: 'E_OUTAGE' })) : []),
    // The disk may hold tablets.
    ...losingDisks.map(place => ({ ...at(place), code: 'E_DATA_MOVED' })),
    // The review assumes that tables have the default number of replicas.
    ...(replicasOf(first) < replicasOf(now) ? [{ code: 'E_OUTAGE' }] : []),
  ];
}
