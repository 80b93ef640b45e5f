import { updateClusterRows } from '../build-world.ts';
import { type ClusterNode, type ClusterView, isSelectedAndReachable } from '../cluster-view.ts';
import type { MachineOperation } from '../machine-operations.ts';
import type { SqlConfigReconciler } from './entry.ts';

/*
 * StarRocks accepts a storage volume that it cannot write to, and a cluster with tables cannot be founded again on
 * another one. So a deploy tests a write before it founds the cluster, and before it changes the volume.
 */

/** Returns the operations that test a write to object storage from the node's machine; [] without shared data. */
export const objectStorageWriteTestOperations = (
  { desired }: ClusterView,
  { host }: Pick<ClusterNode, 'host'>,
): readonly MachineOperation[] =>
  desired.shared_data === undefined ? [] : [{ kind: 'tryVolume', host: host.address }];

/** Creates the storage volume or updates its properties and secrets, and makes it the default volume. */
export const storageVolumeReconciler: SqlConfigReconciler<{ readonly kind: 'setVolume' }> = {
  kind: 'setVolume',
  title: 'set the storage volume',
  text: 'setting the storage volume',
  differences(v) {
    const found = v.rows?.volume;
    if (found === undefined || (found?.current && found.is_default)) return [];
    const from = v.frontends.find(isSelectedAndReachable);
    if (from === undefined) return [];
    const reason =
      found === null
        ? 'the cluster has no storage volume yet'
        : found.current
          ? `${found.name} is not the default`
          : 'its properties or secrets differ';
    const statement = { kind: 'setVolume' } as const;
    return [
      {
        wave: storageVolumeReconciler.title,
        at: from.host.address,
        reason,
        first: objectStorageWriteTestOperations(v, from),
        statement,
      },
    ];
  },
  after: (world, _, { shared_data }) =>
    updateClusterRows(world, () => ({
      volume: { name: 'volume', location: shared_data?.location ?? '', is_default: true, current: true },
    })),
  founded: ({ shared_data }) => (shared_data === undefined ? {} : { volume: null }),
  reviewed(world, base, head) {
    const current = JSON.stringify(base.shared_data) === JSON.stringify(head.shared_data);
    return updateClusterRows(world, rows => (rows.volume ? { volume: { ...rows.volume, current } } : {}));
  },
  proofKey: (_, rows) => JSON.stringify(rows.volume) ?? '',
};
