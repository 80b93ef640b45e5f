/** An FE loads every replica into memory when it starts. The rates are from "A large catalog" in test/docs/results.md. */
import { reachedMachines, type World } from '../world.ts';

const REPLICAS_LOADED_PER_SECOND = 12_700;
const IMAGE_BYTES_PER_REPLICA = 237;

/**
 * Returns how many seconds longer than with an empty catalog an FE takes to start. The leader counts the replicas.
 * Without a leader, as in a cold start, the size of the metadata images tells their number.
 */
export function catalogLoadSeconds({ cluster, hosts }: World): number {
  const counted = cluster.known
    ? [cluster.value.backends.reduce((sum, row) => sum + row.tablet_num, 0)]
    : [];
  const inImages = [...reachedMachines(hosts).values()].flatMap(({ fe }) =>
    fe.image_file === undefined ? [] : fe.image_file.bytes / IMAGE_BYTES_PER_REPLICA,
  );
  return Math.round(Math.max(0, ...counted, ...inImages) / REPLICAS_LOADED_PER_SECOND);
}
